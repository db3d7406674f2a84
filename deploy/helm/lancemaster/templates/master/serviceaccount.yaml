{{- if and .Values.master.enabled .Values.master.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
{{ include "lancemaster.metadata" (dict "root" $ "name" .Values.master.serviceAccount.name "app" "lancemaster" "annotations" .Values.master.serviceAccount.annotations) }}
automountServiceAccountToken: false
{{- end }}
