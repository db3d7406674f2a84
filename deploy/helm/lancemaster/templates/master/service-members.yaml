{{- if .Values.master.enabled -}}
# The members' DNS names. The cluster forms by them, so they must resolve before a pod is ready.
apiVersion: v1
kind: Service
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster" "labels" (dict "app.kubernetes.io/component" "members")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lancemaster}
  ports:
    - {name: raft, port: 9010, targetPort: raft}
    - {name: report, port: 9020, targetPort: report}
    - {name: http, port: 8030, targetPort: http}
{{- end }}
