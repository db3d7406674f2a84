{{- if and .Values.master.enabled .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster") }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: lancemaster}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lancemaster}
      ports:
        - {port: raft}
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lanceworker}
      ports:
        - {port: report}
        - {port: http}
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lancemaster-backup}
      ports:
        - {port: http}
    {{- range $peers, $port := dict "backends" "report" "clients" "http" "monitoring" "http" }}
    {{- /* A rule without peers would admit everybody. */}}
    {{- with get $.Values.networkPolicy $peers }}
    - from: # {{ $peers }}
        {{- toYaml . | nindent 8 }}
      ports:
        - {port: {{ $port }}}
    {{- end }}
    {{- end }}
{{- end }}
