{{- if and .Values.worker.enabled .Values.worker.autoscaling.enabled -}}
# Needs prometheus-adapter with deploy/helm/prometheus-adapter.yaml. Without the metric, the number of workers stays as it is,
# and kubectl scale changes it.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
{{ include "lancemaster.metadata" (dict "root" $ "name" "lanceworker") }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: lanceworker}
  minReplicas: {{ .Values.worker.autoscaling.minReplicas }}
  maxReplicas: {{ .Values.worker.autoscaling.maxReplicas }}
  metrics:
    - type: External
      external:
        metric:
          name: lancemaster_workers_wanted
          {{- with include "lancemaster.cluster" . }}
          selector:
            matchLabels: {cluster: {{ quote . }}}
          {{- end }}
        target: {type: AverageValue, averageValue: "1"}
  {{- with .Values.worker.autoscaling.behavior }}
  behavior:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
