# Three masters on Kubernetes. Apply with
#
#   kubectl create namespace lancemaster
#   kubectl -n lancemaster create secret generic lancemaster-tls --from-file=certificates/
#   kubectl -n lancemaster apply -f deploy/kubernetes/lancemaster.yaml
#
# Masters list and read your tables, and workers write them, so both need the credentials of the store. Give a role
# to the namespace's service account, or put variables such as AWS_ACCESS_KEY_ID into a Secret that both read at start:
#
#   kubectl -n lancemaster create secret generic lancemaster-store --from-env-file=store.env
#
# Each pod is one member: its name is its node id, and its address is its name in the headless service,
# which stays when the pod moves. The volume belongs to the member for ever; if it is lost, the new one is
# refused until `lancemaster cluster replace`.
#
# The folder certificates/ has ca.crt, and NODE.crt and NODE.key of each member; see docs/deploy.md. A
# member is dialled by two names: the other members use the short one, backends, which may be in other
# namespaces, the one with the namespace. Its certificate has both:
#
#   lancemaster tls cert --ca pki --out certificates --role master --name lancemaster-0 --node lancemaster-0 \
#     --host lancemaster-0.lancemaster,lancemaster-0.lancemaster.lancemaster.svc
#
# In another namespace, say jobs, the second is lancemaster-0.lancemaster.jobs.svc.
#
# People call the API with a certificate of their own, and make tokens for others:
#
#   lancemaster tls cert --ca pki --out ada --role admin --name ada
#   kubectl -n lancemaster port-forward lancemaster-0 8030
#   lancemaster cluster status --tls-ca ada/ca.crt --tls-cert ada/ada.crt --tls-key ada/ada.key \
#     --tls-server-name lancemaster-0.lancemaster
#
# The Secret has the keys of all members, and each pod sees all of it: a StatefulSet cannot choose a Secret by
# the pod's name, and a subPath would not follow a renewed certificate. That gives a pod no more than it
# has, since each member may do all that a member may. Whoever wants a key to be in one pod only lets a CSI
# driver issue it there.
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: lancemaster
  labels: {app.kubernetes.io/name: lancemaster}
data:
  lancemaster.yaml: |
    data_dir: /var/lib/lancemaster/data
    report: {listen: "0.0.0.0:9020", tls: server}
    http: {listen: "0.0.0.0:8030", tls: server}
    # Without certificates neither port opens to other pods; trusted_network would let them, for a cluster whose
    # every pod may be a master.
    raft: {listen: "0.0.0.0:9010", tls: mutual}
    # Workers show a certificate, and want one.
    backend: {tls: mutual}
    cluster:
      members:
        lancemaster-0: lancemaster-0.lancemaster:9010
        lancemaster-1: lancemaster-1.lancemaster:9010
        lancemaster-2: lancemaster-2.lancemaster:9010
    tls: {ca_file: /etc/lancemaster/tls/ca.crt}
    log: {format: json}
---
# The members' names. They are needed before a pod is ready: the cluster forms by them.
apiVersion: v1
kind: Service
metadata:
  name: lancemaster
  labels: {app.kubernetes.io/name: lancemaster}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lancemaster}
  ports:
    - {name: raft, port: 9010, targetPort: raft}
    - {name: report, port: 9020, targetPort: report}
    - {name: http, port: 8030, targetPort: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lancemaster
  labels: {app.kubernetes.io/name: lancemaster}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lancemaster
  labels: {app.kubernetes.io/name: lancemaster}
spec:
  serviceName: lancemaster
  replicas: 3
  # All at once: a founding member waits for the others.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lancemaster}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # shutdown_timeout is 10s.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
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
      containers:
        - name: lancemaster
          image: lancemaster:local
          args: [serve, --config, /etc/lancemaster/lancemaster.yaml]
          envFrom:
            - secretRef: {name: lancemaster-store, optional: true}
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
          ports:
            - {name: raft, containerPort: 9010}
            - {name: report, containerPort: 9020}
            - {name: http, containerPort: 8030}
          # Alive without a quorum; a restart does not bring one back.
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 60
          # A follower forwards, so it is ready too. A rolling update waits for this: the next pod goes
          # only when this one follows a leader, has heard from it how long the log is, and has all of it
          # but the newest 1000 entries.
          readinessProbe:
            httpGet: {path: "/readyz?standbyok", port: http, scheme: HTTPS}
            periodSeconds: 3
            timeoutSeconds: 3
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lancemaster}
            - {name: config, mountPath: /etc/lancemaster/lancemaster.yaml, subPath: lancemaster.yaml, readOnly: true}
            - {name: tls, mountPath: /etc/lancemaster/tls, readOnly: true}
      volumes:
        - name: config
          configMap: {name: lancemaster}
        - name: tls
          # fsGroup makes it 0440: root's, and readable for this pod's group.
          secret: {secretName: lancemaster-tls, defaultMode: 0400}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Raft among the members, reports from the backends, scrapes from the monitoring
# (deploy/prometheus/prometheus-kubernetes.yml). Label the namespaces
# that may: lancemaster.example.com/backends and lancemaster.example.com/monitoring.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: lancemaster
  labels: {app.kubernetes.io/name: lancemaster}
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
    - from: # worker.yaml
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lanceworker}
      ports:
        - {port: report}
        - {port: http}
    - from:
        - namespaceSelector:
            matchLabels: {lancemaster.example.com/backends: "true"}
          podSelector: {}
      ports:
        - {port: report}
    - from:
        - namespaceSelector:
            matchLabels: {lancemaster.example.com/monitoring: "true"}
          podSelector: {}
      ports:
        - {port: http}
