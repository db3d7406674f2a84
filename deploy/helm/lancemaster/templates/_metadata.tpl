{{/* The metadata of an object: its name, the app that it belongs to, and optional labels and annotations. */}}
{{- define "lancemaster.metadata" -}}
metadata:
  name: {{ toYaml .name }}
  namespace: {{ .root.Release.Namespace | quote }}
  labels:
    {{- merge (dict "app.kubernetes.io/name" (.app | default .name)) (.labels | default dict) | toYaml | nindent 4 }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{/* The label cluster of the release's series, or nothing if the chart does not know it. */}}
{{- define "lancemaster.cluster" -}}
{{ .Values.monitoring.cluster | default (ternary .Release.Namespace "" .Values.monitoring.serviceMonitor.enabled) }}
{{- end }}
