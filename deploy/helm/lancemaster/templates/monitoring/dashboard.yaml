{{- if .Values.monitoring.dashboard.enabled -}}
apiVersion: v1
kind: ConfigMap
{{- $dashboard := .Values.monitoring.dashboard }}
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster-dashboard" "app" "lancemaster" "labels" $dashboard.labels "annotations" $dashboard.annotations) }}
data:
  {{- /* Compact, since kubectl apply copies the object into an annotation of at most 256 KiB. */}}
  lancemaster.json: {{ .Files.Get "files/dashboard.json" | mustFromJson | toRawJson | quote }}
{{- end }}
