{{- if .Values.master.enabled -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster") }}
spec:
  serviceName: lancemaster
  replicas: {{ .Values.master.replicas }}
  # All at once: no master is ready without a quorum, so with OrderedReady the first would wait for the others forever.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
  template:
    metadata:
      {{- /* A file that is mounted by subPath never changes in a running pod. */}}
      {{- $checksum := dict "checksum/config" (include "lancemaster.config" . | sha256sum) }}
      {{- include "lancemaster.podMetadata" (dict "name" "lancemaster" "part" .Values.master "annotations" $checksum) | nindent 6 }}
    spec:
      {{- include "lancemaster.podSpec" (dict "root" $ "part" .Values.master) | nindent 6 }}
      {{- $grace := int (.Values.master.graceSeconds | default 86400) }}
      # For preStop, and then for shutdown_timeout, which is 10s by default.
      terminationGracePeriodSeconds: {{ add $grace 30 }}
      containers:
        - name: lancemaster
          {{- include "lancemaster.container" .Values.master | nindent 10 }}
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
            {{- if not (hasKey (dig "cluster" dict .Values.master.config) "await_init") }}
            - name: LANCEMASTER_CLUSTER_AWAIT_INIT
              value: "true"
            {{- end }}
            {{- with .Values.master.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: raft, containerPort: 9010}
            - {name: report, containerPort: 9020}
            - {name: http, containerPort: 8030}
          # A rolling update deletes a pod even while another is not ready. This one then serves on until that is back.
          lifecycle:
            preStop:
              exec:
                command: [/usr/bin/lancemaster, cluster, prepare-stop, --config, /etc/lancemaster/lancemaster.yaml, --timeout={{ $grace }}s]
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
            {{- with .Values.master.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: control
          emptyDir: {}
        - name: config
          configMap: {name: lancemaster}
        - name: tls
          # fsGroup makes it 0440: root's, and readable for this pod's group.
          {{- with .Values.master.certificateSecrets }}
          projected:
            defaultMode: 0400
            sources:
              {{- range $n, $secret := . }}
              - secret:
                  name: {{ quote $secret }}
                  items:
                    - {key: tls.crt, path: lancemaster-{{ $n }}.crt}
                    - {key: tls.key, path: lancemaster-{{ $n }}.key}
                    {{- if eq $n 0 }}
                    - {key: ca.crt, path: ca.crt}
                    {{- end }}
              {{- end }}
          {{- else }}
          secret: {secretName: {{ quote .Values.master.tlsSecret }}, defaultMode: 0400}
          {{- end }}
        {{- with .Values.master.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "lancemaster.claim" .Values.master.storage | nindent 8 }}
{{- end }}
