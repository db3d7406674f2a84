{{- define "lancemaster.defaultConfig" -}}
data_dir: /var/lib/lancemaster/data
report: {listen: "0.0.0.0:9020", tls: mutual}
http: {listen: "0.0.0.0:8030", tls: server}
raft: {listen: "0.0.0.0:9010", tls: mutual}
backend: {tls: mutual}
tls: {ca_file: /etc/lancemaster/tls/ca.crt}
log: {format: json}
{{- if not (dig "cluster" "members" "" .Values.master.config) }}
cluster:
  members:
    {{- range until (int .Values.master.replicas) }}
    lancemaster-{{ . }}: lancemaster-{{ . }}.lancemaster:9010
    {{- end }}
{{- end }}
{{- end }}

{{- define "lancemaster.config" -}}
{{ mergeOverwrite (include "lancemaster.defaultConfig" . | fromYaml) .Values.master.config | toYaml }}
{{- end }}
