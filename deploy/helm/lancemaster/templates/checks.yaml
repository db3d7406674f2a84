{{- /* Refuses what values.schema.json cannot express. */}}
{{- $master := .Values.master }}
{{- $scaling := .Values.worker.autoscaling }}
{{- if and .Values.worker.enabled (not $master.enabled) }}
{{- fail "workers need masters: set master.enabled=true, or worker.enabled=false" }}
{{- end }}
{{- if and .Values.monitoring.serviceMonitor.enabled (not $master.enabled) }}
{{- fail "only masters have metrics: set monitoring.serviceMonitor.enabled=false" }}
{{- end }}
{{- if and .Values.run.enabled (not .Values.run.args) }}
{{- fail "run.args is empty: give it the URI of your tables" }}
{{- end }}
{{- if gt (int $scaling.minReplicas) (int $scaling.maxReplicas) }}
{{- fail "worker.autoscaling.minReplicas exceeds maxReplicas: lower it, or raise maxReplicas" }}
{{- end }}
{{- if and (.Values.backup).enabled (not $master.enabled) }}
{{- fail "only masters are backed up: set backup.enabled=false" }}
{{- end }}
