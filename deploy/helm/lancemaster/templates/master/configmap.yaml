{{- if .Values.master.enabled -}}
apiVersion: v1
kind: ConfigMap
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster") }}
data:
  lancemaster.yaml: |
    {{- include "lancemaster.config" . | nindent 4 }}
{{- end }}
