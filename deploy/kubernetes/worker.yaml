# Workers with an autoscaler, beside the masters of lancemaster.yaml.
# docs/reference/kubernetes.md has the Secrets to create first, and what to do before an upgrade.
# Generated from deploy/helm/lancemaster by make manifests. Edit the chart, or a copy of this file.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lanceworker
  labels:
    app.kubernetes.io/name: lanceworker
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: lanceworker}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lancemaster}
      ports:
        - {port: jobs}
        - {port: heartbeats}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lanceworker
  labels:
    app.kubernetes.io/name: lanceworker
spec:
  maxUnavailable: 1
  # Workers that never became ready must not keep a node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: lanceworker}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lanceworker
  labels:
    app.kubernetes.io/name: lanceworker
automountServiceAccountToken: false
---
# The workers' DNS names, by which masters call them. A worker is ready only after such a call.
apiVersion: v1
kind: Service
metadata:
  name: lanceworker
  labels:
    app.kubernetes.io/name: lanceworker
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lanceworker}
  ports:
    - {name: jobs, port: 9060, targetPort: jobs}
    - {name: heartbeats, port: 9050, targetPort: heartbeats}
---
# Needs prometheus-adapter with deploy/helm/prometheus-adapter.yaml. Without the metric, the number of workers stays as it is,
# and kubectl scale changes it.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: lanceworker
  labels:
    app.kubernetes.io/name: lanceworker
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: lanceworker}
  minReplicas: 1
  maxReplicas: 10
  metrics:
    - type: External
      external:
        metric:
          name: lancemaster_workers_wanted
        target: {type: AverageValue, averageValue: "1"}
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
    scaleUp:
      stabilizationWindowSeconds: 60
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lanceworker
  labels:
    app.kubernetes.io/name: lanceworker
spec:
  serviceName: lanceworker
  # No replicas: each apply would reset what the autoscaler has chosen.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: lanceworker}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lanceworker
    spec:
      serviceAccountName: "lanceworker"
      # No pod calls Kubernetes. Workload identity mounts a token of its own.
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # Longer than --grace, in which a stopping worker finishes its jobs.
      terminationGracePeriodSeconds: 3660
      containers:
        - name: lanceworker
          image: "lanceworker:local"
          envFrom:
            - secretRef: {name: "lancemaster-store", optional: true}
          resources:
            limits:
              memory: 8Gi
            requests:
              cpu: "2"
              ephemeral-storage: 10Gi
              memory: 8Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args:
            - worker
            - --master=lancemaster-0.lancemaster:8030,lancemaster-1.lancemaster:8030,lancemaster-2.lancemaster:8030
            - --advertise=$(POD).lanceworker.$(NAMESPACE).svc
            - --grace=3600s
            - --token-file=/etc/lanceworker/token
            - --tls-cert=/etc/lanceworker/worker.crt
            - --tls-key=/etc/lanceworker/worker.key
            - --tls-ca=/etc/lanceworker/ca.crt
            - --log-format=json
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LANCEMASTER_HEALTH_PORT
              value: "9040"
          ports:
            - {name: jobs, containerPort: 9060}
            - {name: heartbeats, containerPort: 9050}
            - {name: health, containerPort: 9040}
          # Ready once the masters have accepted and reached it, so a rollout with a wrong token stalls at its first pod.
          # There is no liveness probe: a restart would end its builds, and masters reassign the jobs of a silent worker.
          readinessProbe:
            httpGet: {path: /readyz, port: health}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: work, mountPath: /tmp}
            - {name: secrets, mountPath: /etc/lanceworker, readOnly: true}
      volumes:
        # Temporary files can be as large as an index.
        - name: work
          emptyDir: {sizeLimit: 50Gi}
        - name: secrets
          secret: {secretName: "lanceworker", defaultMode: 0400}
