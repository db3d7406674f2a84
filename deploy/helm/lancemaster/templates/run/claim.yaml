{{- if .Values.run.enabled -}}
# The journal. Without it, each run would forget what was measured.
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster-run" "annotations" (dict "helm.sh/resource-policy" "keep")) }}
spec:
  {{- include "lancemaster.claim" .Values.run.storage | nindent 2 }}
{{- end }}
