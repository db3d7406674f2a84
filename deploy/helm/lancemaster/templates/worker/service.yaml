{{- if .Values.worker.enabled -}}
# The workers' DNS names, by which masters call them. A worker is ready only after such a call.
apiVersion: v1
kind: Service
{{ include "lancemaster.metadata" (dict "root" $ "name" "lanceworker") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lanceworker}
  ports:
    - {name: jobs, port: 9060, targetPort: jobs}
    - {name: heartbeats, port: 9050, targetPort: heartbeats}
{{- end }}
