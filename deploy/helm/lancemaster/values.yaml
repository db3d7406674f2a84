# docs/reference/kubernetes.md has the steps of an installation. Install one release in a namespace: the names of the objects
# are fixed, since certificates and the journal hold them. No value takes a secret, only the name of a Secret.

imagePullSecrets: [] # such as [{name: registry}]

# Of all pods. On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

master:
  enabled: true
  # 1, 3 or 5 founding members. Another number does not change the members of a cluster that exists. With helm template, 1 needs
  # config: {cluster: {members: {lancemaster-0: "lancemaster-0.lancemaster:9010"}}}
  replicas: 3
  # Has ca.crt, and POD.crt and POD.key of each member.
  tlsSecret: lancemaster-tls
  # In place of that, a Secret for each member in turn, with tls.crt, tls.key and ca.crt, as cert-manager writes them.
  certificateSecrets: []
  # How long a master puts off its stop while the quorum depends on it.
  graceSeconds: 86400
  # Keys of docs/reference/configuration.md, such as {log: {level: debug}}. A change restarts the masters one at a time.
  config: {}
  # Kubernetes cannot change these after the installation.
  storage:
    size: 10Gi
    className: "" # empty: the default class
  # The Service lancemaster-api. Callers from outside of Kubernetes also need an ipBlock in networkPolicy.clients.
  service:
    type: ClusterIP
    annotations: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}

  # worker, backup and run have the following keys, too.
  image: lancemaster:local
  serviceAccount:
    create: true
    name: lancemaster
    annotations: {} # for workload identity, such as eks.amazonaws.com/role-arn
  # Has variables such as AWS_ACCESS_KEY_ID. It is read when a pod starts, and need not exist.
  storeSecret: lancemaster-store
  env: []
  volumes: []
  volumeMounts: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  # One master on a node. For a trial with fewer nodes, set this to null.
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {app.kubernetes.io/name: lancemaster}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: topology.kubernetes.io/zone
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {app.kubernetes.io/name: lancemaster}

worker:
  enabled: true
  # Without autoscaling.
  replicas: 2
  # Follows lancemaster_workers_wanted. It needs prometheus-adapter with deploy/helm/prometheus-adapter.yaml.
  autoscaling:
    enabled: false
    minReplicas: 1
    maxReplicas: 10
    behavior:
      # A burst may be over before a new pod has started.
      scaleUp: {stabilizationWindowSeconds: 60}
      # Builds mostly follow each other, and a new leader knows the backlog only once it has read the busy tables.
      scaleDown: {stabilizationWindowSeconds: 600}
  # Has ca.crt, worker.crt, worker.key and token.
  secret: lanceworker
  # Has tls.crt, tls.key and ca.crt, as cert-manager writes them. With it, the Secret above needs only the token.
  certificateSecret: ""
  # How long a stopping worker may go on with its jobs. After that another one resumes them.
  graceSeconds: 3600
  # More flags of lancemaster worker, such as [--slots=2].
  args: []
  # Temporary files can be as large as an index.
  tmpSize: 50Gi
  # See docs/indexes.md#memory-and-slots. Raise ephemeral-storage to the size of your largest index.
  resources:
    requests: {cpu: "2", memory: 8Gi, ephemeral-storage: 10Gi}
    limits: {memory: 8Gi}

  image: lanceworker:local
  serviceAccount:
    create: true
    name: lanceworker
    annotations: {}
  storeSecret: lancemaster-store
  env: []
  volumes: []
  volumeMounts: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  topologySpreadConstraints: []

# A CronJob that saves snapshots of the masters' state.
backup:
  enabled: false
  # At least daily, or the alert LancemasterBackupStopped may fire.
  schedule: "43 * * * *"
  # A folder in an object store, such as s3://backups/lancemaster, or a directory on one of volumeMounts.
  to: ""
  # Older snapshots are deleted once a new one is stored. 0 keeps all.
  keep: 72
  # Has a token of the role backup.
  secret: lancemaster-backup
  # A snapshot is unpacked for its check, which takes twice its size in ephemeral storage.
  resources:
    requests: {cpu: 100m, memory: 128Mi, ephemeral-storage: 1Gi}
    limits: {memory: 1Gi}

  image: "" # empty: that of the masters
  serviceAccount:
    create: true
    name: lancemaster-backup
    annotations: {}
  storeSecret: lancemaster-store
  env: []
  volumes: []
  volumeMounts: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  topologySpreadConstraints: []

# A CronJob of lancemaster run, instead of a cluster. Disable master and worker for it.
run:
  enabled: false
  schedule: "17 * * * *"
  # The URI and the flags, such as ["s3://lake/db", --index=vector, --keep-versions=7d].
  args: []
  # Must exceed your longest build.
  timeoutSeconds: 21600
  storage:
    size: 2Gi
    className: ""
  tmpSize: 50Gi
  resources:
    requests: {cpu: "2", memory: 8Gi, ephemeral-storage: 10Gi}
    limits: {memory: 8Gi}

  image: lanceworker:local
  serviceAccount:
    create: true
    name: lancemaster-run
    annotations: {}
  storeSecret: lancemaster-store
  env: []
  volumes: []
  volumeMounts: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  affinity: {}
  topologySpreadConstraints: []

# Who may connect to the masters besides the chart's own pods. Each list has peers of a NetworkPolicy; an empty one admits nobody.
networkPolicy:
  enabled: true
  # Applications, to the API.
  clients:
    - namespaceSelector:
        matchLabels: {lancemaster.example.com/clients: "true"}
    - podSelector:
        matchLabels: {lancemaster.example.com/clients: "true"}
  # Prometheus, to the same port.
  monitoring:
    - namespaceSelector:
        matchLabels: {lancemaster.example.com/monitoring: "true"}
  # Third-party backends, to the report port.
  backends:
    - namespaceSelector:
        matchLabels: {lancemaster.example.com/backends: "true"}

monitoring:
  # The label cluster of this release's series, by which the autoscaler selects its gauge. Empty: the ServiceMonitor uses the
  # namespace, and without that the autoscaler takes any series.
  cluster: ""
  # These two need the Prometheus Operator. Give them the labels that your Prometheus selects.
  serviceMonitor:
    enabled: false
    labels: {}
    interval: 30s
    # Has ca.crt, and a token of the role read.
    secret: lancemaster-prometheus
  # The rules and the dashboard cover all clusters of a Prometheus, so enable them in one release only.
  prometheusRule:
    enabled: false
    labels: {}
  # A ConfigMap for Grafana's sidecar.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}
    annotations: {}
