{{- if and .Values.worker.enabled .Values.networkPolicy.enabled -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "lancemaster.metadata" (dict "root" $ "name" "lanceworker") }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: lanceworker}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: lancemaster}
      ports:
        - {port: jobs}
        - {port: heartbeats}
{{- end }}
