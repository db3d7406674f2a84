{{/* What the pods of master, worker, backup and run share. "part" is that section of the values. */}}

{{- define "lancemaster.podSpec" -}}
serviceAccountName: {{ .part.serviceAccount.name | quote }}
# No pod calls Kubernetes. Workload identity mounts a token of its own.
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- toYaml .root.Values.podSecurityContext | nindent 2 }}
{{- with .root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key, $value := pick .part "affinity" "nodeSelector" "priorityClassName" "tolerations" "topologySpreadConstraints" }}
{{- if $value }}
{{ toYaml (dict $key $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "lancemaster.podMetadata" -}}
labels:
  {{- merge (dict "app.kubernetes.io/name" .name) (.part.podLabels | default dict) | toYaml | nindent 2 }}
{{- with merge (.annotations | default dict) (.part.podAnnotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "lancemaster.container" -}}
image: {{ .image | quote }}
{{- with .storeSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}, optional: true}
{{- end }}
resources:
  {{- toYaml .resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "lancemaster.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}

{{/* The API of every master, with commas. */}}
{{- define "lancemaster.masters" -}}
{{- range until (int .Values.master.replicas) }}{{ if . }},{{ end }}lancemaster-{{ . }}.lancemaster:8030{{ end }}
{{- end }}
