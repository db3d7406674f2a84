{{- if and .Values.run.enabled .Values.run.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
{{ include "lancemaster.metadata" (dict "root" $ "name" .Values.run.serviceAccount.name "app" "lancemaster-run" "annotations" .Values.run.serviceAccount.annotations) }}
automountServiceAccountToken: false
{{- end }}
