{{- if and (.Values.backup).enabled ((.Values.backup).serviceAccount).create -}}
apiVersion: v1
kind: ServiceAccount
{{ include "lancemaster.metadata" (dict "root" $ "name" .Values.backup.serviceAccount.name "app" "lancemaster-backup" "annotations" .Values.backup.serviceAccount.annotations) }}
automountServiceAccountToken: false
{{- end }}
