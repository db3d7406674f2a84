{{- if .Values.worker.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "lancemaster.metadata" (dict "root" $ "name" "lanceworker") }}
spec:
  maxUnavailable: 1
  {{- if semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version }}
  # Workers that never became ready must not keep a node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {app.kubernetes.io/name: lanceworker}
{{- end }}
