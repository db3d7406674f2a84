# Three masters with TLS.
# docs/reference/kubernetes.md has the Secrets to create first, and what to do before an upgrade.
# Generated from deploy/helm/lancemaster by make manifests. Edit the chart, or a copy of this file.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lancemaster
  labels:
    app.kubernetes.io/name: lancemaster
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lancemaster}
      ports:
        - {port: raft}
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lanceworker}
      ports:
        - {port: report}
        - {port: http}
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lancemaster-backup}
      ports:
        - {port: http}
    - from: # backends
        - namespaceSelector:
            matchLabels:
              lancemaster.example.com/backends: "true"
      ports:
        - {port: report}
    - from: # clients
        - namespaceSelector:
            matchLabels:
              lancemaster.example.com/clients: "true"
        - podSelector:
            matchLabels:
              lancemaster.example.com/clients: "true"
      ports:
        - {port: http}
    - from: # monitoring
        - namespaceSelector:
            matchLabels:
              lancemaster.example.com/monitoring: "true"
      ports:
        - {port: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lancemaster
  labels:
    app.kubernetes.io/name: lancemaster
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lancemaster
  labels:
    app.kubernetes.io/name: lancemaster
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: lancemaster
  labels:
    app.kubernetes.io/name: lancemaster
data:
  lancemaster.yaml: |
    backend:
      tls: mutual
    cluster:
      members:
        lancemaster-0: lancemaster-0.lancemaster:9010
        lancemaster-1: lancemaster-1.lancemaster:9010
        lancemaster-2: lancemaster-2.lancemaster:9010
    data_dir: /var/lib/lancemaster/data
    http:
      listen: 0.0.0.0:8030
      tls: server
    log:
      format: json
    raft:
      listen: 0.0.0.0:9010
      tls: mutual
    report:
      listen: 0.0.0.0:9020
      tls: mutual
    tls:
      ca_file: /etc/lancemaster/tls/ca.crt
---
# The address for applications. Any ready master will do, since followers forward to the leader.
apiVersion: v1
kind: Service
metadata:
  name: lancemaster-api
  labels:
    app.kubernetes.io/name: lancemaster
spec:
  type: ClusterIP
  selector: {app.kubernetes.io/name: lancemaster}
  ports:
    - {name: https, port: 8030, targetPort: http}
---
# The members' DNS names. The cluster forms by them, so they must resolve before a pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: lancemaster
  labels:
    app.kubernetes.io/component: members
    app.kubernetes.io/name: lancemaster
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lancemaster}
  ports:
    - {name: raft, port: 9010, targetPort: raft}
    - {name: report, port: 9020, targetPort: report}
    - {name: http, port: 8030, targetPort: http}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lancemaster
  labels:
    app.kubernetes.io/name: lancemaster
spec:
  serviceName: lancemaster
  replicas: 3
  # All at once: no master is ready without a quorum, so with OrderedReady the first would wait for the others forever.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: lancemaster
      annotations:
        checksum/config: 24118663cf7eb6ca631cbad1e1a35502d547f5bcc87fbec77c6c0e7cec375883
    spec:
      serviceAccountName: "lancemaster"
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
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: lancemaster
            topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/name: lancemaster
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      # For preStop, and then for shutdown_timeout, which is 10s by default.
      terminationGracePeriodSeconds: 86430
      containers:
        - name: lancemaster
          image: "lancemaster:local"
          envFrom:
            - secretRef: {name: "lancemaster-store", optional: true}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 100m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          args: [serve, --config, /etc/lancemaster/lancemaster.yaml]
          env:
            - name: LANCEMASTER_NODE_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            # With the namespace, since backends may be in another one.
            - name: LANCEMASTER_REPORT_ADVERTISE
              value: $(LANCEMASTER_NODE_ID).lancemaster.$(NAMESPACE).svc:9020
            - name: LANCEMASTER_TLS_CERT_FILE
              value: /etc/lancemaster/tls/$(LANCEMASTER_NODE_ID).crt
            - name: LANCEMASTER_TLS_KEY_FILE
              value: /etc/lancemaster/tls/$(LANCEMASTER_NODE_ID).key
            - name: LANCEMASTER_CONTROL_SOCKET
              value: /run/lancemaster/control.sock
            - name: LANCEMASTER_CLUSTER_AWAIT_INIT
              value: "true"
          ports:
            - {name: raft, containerPort: 9010}
            - {name: report, containerPort: 9020}
            - {name: http, containerPort: 8030}
          # A rolling update deletes a pod even while another is not ready. This one then serves on until that is back.
          lifecycle:
            preStop:
              exec:
                command: [/usr/bin/lancemaster, cluster, prepare-stop, --config, /etc/lancemaster/lancemaster.yaml, --timeout=86400s]
          # Alive without a quorum; a restart does not bring one back.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30 # a master that hangs is not waited for
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 60
            terminationGracePeriodSeconds: 30
          # A follower forwards, so it is ready too. A rolling update waits for this: the next pod goes
          # only when this one follows a leader, has heard from it how long the log is, and has all of it
          # but the newest 1000 entries.
          readinessProbe:
            httpGet: {path: "/readyz?standbyok", port: http, scheme: HTTPS}
            periodSeconds: 3
            timeoutSeconds: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/lancemaster}
            - {name: control, mountPath: /run/lancemaster}
            - {name: config, mountPath: /etc/lancemaster/lancemaster.yaml, subPath: lancemaster.yaml, readOnly: true}
            - {name: tls, mountPath: /etc/lancemaster/tls, readOnly: true}
      volumes:
        - name: control
          emptyDir: {}
        - name: config
          configMap: {name: lancemaster}
        - name: tls
          # fsGroup makes it 0440: root's, and readable for this pod's group.
          secret: {secretName: "lancemaster-tls", defaultMode: 0400}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
