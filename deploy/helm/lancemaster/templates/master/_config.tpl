{{- /* The configuration that the masters have now. It is empty under helm template. */}}
{{- define "lancemaster.installedConfig" -}}
{{ lookup "v1" "ConfigMap" .Release.Namespace "lancemaster" | dig "data" "lancemaster.yaml" "" }}
{{- end }}

{{- define "lancemaster.defaultConfig" -}}
{{- /* An upgrade must not lock out backends that report without a certificate. */}}
{{- $reports := include "lancemaster.installedConfig" . | fromYaml | dig "report" "tls" "" -}}
data_dir: /var/lib/lancemaster/data
report: {listen: "0.0.0.0:9020", tls: {{ eq $reports "server" | ternary "server" "mutual" }}}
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
