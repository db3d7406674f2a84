{{- if .Values.backup.enabled -}}
{{- $backup := .Values.backup }}
{{- $folder := printf "%s/" (trimSuffix "/" $backup.to) }}
{{- $lasts := contains "://" $folder }}
{{- range $backup.volumeMounts }}
{{- $lasts = or $lasts (hasPrefix (printf "%s/" (trimSuffix "/" .mountPath)) $folder) }}
{{- end }}
{{- if not $lasts }}
{{- fail "backup.to must outlast the pod: give a URI such as s3://backups/lancemaster, or a directory on one of backup.volumeMounts" }}
{{- end -}}
# A run fails unless it has stored a verified snapshot. Alert on that.
apiVersion: batch/v1
kind: CronJob
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster-backup") }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3000
      template:
        metadata:
          {{- include "lancemaster.podMetadata" (dict "name" "lancemaster-backup" "part" $backup) | nindent 10 }}
        spec:
          restartPolicy: Never
          {{- include "lancemaster.podSpec" (dict "root" $ "part" $backup) | nindent 10 }}
          containers:
            - name: lancemaster
              {{- include "lancemaster.container" (merge (dict "image" ($backup.image | default .Values.master.image)) $backup) | nindent 14 }}
              args:
                - snapshot
                - save
                - {{ quote $folder }}
                - --keep={{ int $backup.keep }}
                - --addr={{ include "lancemaster.masters" . }}
                - --token-file=/etc/lancemaster-backup/token
                - --tls-ca=/etc/lancemaster-backup/ca.crt
              {{- with $backup.env }}
              env:
                {{- toYaml . | nindent 16 }}
              {{- end }}
              volumeMounts:
                - {name: work, mountPath: /tmp}
                - {name: secrets, mountPath: /etc/lancemaster-backup, readOnly: true}
                {{- with $backup.volumeMounts }}
                {{- toYaml . | nindent 16 }}
                {{- end }}
          volumes:
            - name: work
              emptyDir: {}
            - name: secrets
              projected:
                defaultMode: 0400
                sources:
                  - secret:
                      name: {{ quote $backup.secret }}
                      items:
                        - {key: token, path: token}
                  # Of the masters' Secret, the pod sees only the CA.
                  - secret:
                      name: {{ .Values.master.certificateSecrets | default list | first | default .Values.master.tlsSecret | quote }}
                      items:
                        - {key: ca.crt, path: ca.crt}
            {{- with $backup.volumes }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
{{- end }}
