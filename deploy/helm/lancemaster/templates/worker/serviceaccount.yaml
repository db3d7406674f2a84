{{- if and .Values.worker.enabled .Values.worker.serviceAccount.create -}}
apiVersion: v1
kind: ServiceAccount
{{ include "lancemaster.metadata" (dict "root" $ "name" .Values.worker.serviceAccount.name "app" "lanceworker" "annotations" .Values.worker.serviceAccount.annotations) }}
automountServiceAccountToken: false
{{- end }}
