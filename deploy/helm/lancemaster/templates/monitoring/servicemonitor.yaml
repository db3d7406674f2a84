{{- if .Values.monitoring.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster" "labels" .Values.monitoring.serviceMonitor.labels) }}
{{- $monitor := .Values.monitoring.serviceMonitor }}
spec:
  # Only the headless Service, so that each master is scraped once.
  selector:
    matchLabels: {app.kubernetes.io/name: lancemaster, app.kubernetes.io/component: members}
  endpoints:
    - port: http
      scheme: https
      interval: {{ $monitor.interval }}
      authorization:
        credentials: {name: {{ quote $monitor.secret }}, key: token}
      tlsConfig:
        ca:
          secret: {name: {{ quote $monitor.secret }}, key: ca.crt}
      relabelings:
        # The certificate is for the pod's DNS name.
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: __address__
          replacement: ${1}.lancemaster.{{ .Release.Namespace }}.svc:8030
        # A pod that moves is the same master.
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
        # The rules select and group by these.
        - {action: replace, targetLabel: job, replacement: lancemaster}
        - {action: replace, targetLabel: cluster, replacement: {{ include "lancemaster.cluster" . | quote }}}
{{- end }}
