{{- if .Values.master.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
{{- end }}
