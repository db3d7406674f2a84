{{- if .Values.master.enabled -}}
# The address for applications. Any ready master will do, since followers forward to the leader.
apiVersion: v1
kind: Service
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster-api" "app" "lancemaster" "annotations" .Values.master.service.annotations) }}
spec:
  type: {{ .Values.master.service.type }}
  selector: {app.kubernetes.io/name: lancemaster}
  ports:
    - {name: https, port: 8030, targetPort: http}
{{- end }}
