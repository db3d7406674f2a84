# Every option is on, and every list has an entry.
imagePullSecrets: [{name: registry}]
master:
  replicas: 5
  certificateSecrets: [a, b, c, d, e]
  graceSeconds: 2000000
  config:
    log: {level: debug}
    cluster: {id: 1234567890}
  storage: {size: 20Gi, className: fast}
  service:
    type: LoadBalancer
    annotations: {example.com/internal: "true"}
  serviceAccount:
    annotations: {example.com/role: reader}
  <<: &pod
    env: [{name: AWS_REGION, value: eu-west-1}]
    volumes: [{name: extra, emptyDir: {}}]
    volumeMounts: [{name: extra, mountPath: /extra}]
    podLabels: {azure.workload.identity/use: "true"}
    podAnnotations: {example.com/team: search}
    nodeSelector: {pool: lance}
    tolerations: [{key: lance, operator: Exists}]
worker:
  <<: *pod
  args: [--slots=2]
  certificateSecret: w
  graceSeconds: 2000000 # Helm prints such a number as 2e+06
  autoscaling: {enabled: true}
  serviceAccount:
    annotations: {example.com/role: writer}
backup:
  <<: *pod
  enabled: true
  to: /extra/backups
run:
  <<: *pod
  enabled: true
  args: ["s3://lake/db"]
monitoring:
  serviceMonitor: {enabled: true, labels: {release: prometheus}}
  prometheusRule: {enabled: true, labels: {release: prometheus}}
  dashboard: {enabled: true, annotations: {grafana_folder: Lance}}
