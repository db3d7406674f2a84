{{- if .Values.monitoring.prometheusRule.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster" "labels" .Values.monitoring.prometheusRule.labels) }}
spec:
  groups:
    {{- range $path, $_ := .Files.Glob "files/rules/*.yml" }}
    {{- ($.Files.Get $path | fromYaml).groups | required (printf "%s has no groups of rules" $path) | toYaml | nindent 4 }}
    {{- else }}
    {{- fail "files/rules must link to deploy/prometheus/rules: check out with symbolic links, or use a packaged chart" }}
    {{- end }}
{{- end }}
