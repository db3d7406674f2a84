{{- if .Values.worker.enabled -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "lancemaster.metadata" (dict "root" $ "name" "lanceworker") }}
spec:
  serviceName: lanceworker
  {{- if .Values.worker.autoscaling.enabled }}
  # No replicas: each apply would reset what the autoscaler has chosen.
  {{- else }}
  replicas: {{ .Values.worker.replicas }}
  {{- end }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: lanceworker}
  template:
    metadata:
      {{- include "lancemaster.podMetadata" (dict "name" "lanceworker" "part" .Values.worker) | nindent 6 }}
    spec:
      {{- include "lancemaster.podSpec" (dict "root" $ "part" .Values.worker) | nindent 6 }}
      # Longer than --grace, in which a stopping worker finishes its jobs.
      terminationGracePeriodSeconds: {{ add .Values.worker.graceSeconds 60 }}
      containers:
        - name: lanceworker
          {{- include "lancemaster.container" .Values.worker | nindent 10 }}
          args:
            - worker
            - --master={{ include "lancemaster.masters" . }}
            - --advertise=$(POD).lanceworker.$(NAMESPACE).svc
            - --grace={{ int .Values.worker.graceSeconds }}s
            - --token-file=/etc/lanceworker/token
            - --tls-cert=/etc/lanceworker/worker.crt
            - --tls-key=/etc/lanceworker/worker.key
            - --tls-ca=/etc/lanceworker/ca.crt
            - --log-format=json
            {{- with .Values.worker.args }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: LANCEMASTER_HEALTH_PORT
              value: "9040"
            {{- with .Values.worker.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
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
            {{- with .Values.worker.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        # Temporary files can be as large as an index.
        - name: work
          emptyDir: {sizeLimit: {{ .Values.worker.tmpSize }}}
        - name: secrets
          {{- with .Values.worker.certificateSecret }}
          projected:
            defaultMode: 0400
            sources:
              - secret:
                  name: {{ quote . }}
                  items:
                    - {key: tls.crt, path: worker.crt}
                    - {key: tls.key, path: worker.key}
                    - {key: ca.crt, path: ca.crt}
              - secret:
                  name: {{ quote $.Values.worker.secret }}
                  items:
                    - {key: token, path: token}
          {{- else }}
          secret: {secretName: {{ quote .Values.worker.secret }}, defaultMode: 0400}
          {{- end }}
        {{- with .Values.worker.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
