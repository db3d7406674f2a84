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
{{- if and $master.enabled (not (dig "cluster" "members" "" $master.config)) }}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace "lancemaster" | dig "data" "lancemaster.yaml" "" | fromYaml }}
{{- $members := dig "cluster" "members" "" $installed }}
{{- if and (kindIs "map" $members) (ne (len $members) (int $master.replicas)) }}
{{- fail (printf "the cluster has %d members, and master.replicas does not change them: set it back, or see docs/reference/kubernetes.md#members" (len $members)) }}
{{- end }}
{{- end }}
