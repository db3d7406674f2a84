{{- if .Values.run.enabled -}}
# A run fails if a job has failed, a table needs attention or the time limit has passed. Alert on that.
apiVersion: batch/v1
kind: CronJob
{{ include "lancemaster.metadata" (dict "root" $ "name" "lancemaster-run") }}
spec:
  schedule: {{ quote .Values.run.schedule }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800
  jobTemplate:
    spec:
      # The next run tries again.
      backoffLimit: 0
      # Longer than --timeout, so that the run ends by itself and says how far it came.
      activeDeadlineSeconds: {{ add .Values.run.timeoutSeconds 600 }}
      template:
        metadata:
          {{- include "lancemaster.podMetadata" (dict "name" "lancemaster-run" "part" .Values.run) | nindent 10 }}
        spec:
          restartPolicy: Never
          {{- include "lancemaster.podSpec" (dict "root" $ "part" .Values.run) | nindent 10 }}
          containers:
            - name: lancemaster
              {{- include "lancemaster.container" .Values.run | nindent 14 }}
              args:
                - run
                {{- toYaml .Values.run.args | nindent 16 }}
                - --data=/var/lib/lancemaster/data
                # Must exceed your longest build.
                - --timeout={{ int .Values.run.timeoutSeconds }}s
              {{- with .Values.run.env }}
              env:
                {{- toYaml . | nindent 16 }}
              {{- end }}
              volumeMounts:
                - {name: journal, mountPath: /var/lib/lancemaster}
                - {name: work, mountPath: /tmp}
                {{- with .Values.run.volumeMounts }}
                {{- toYaml . | nindent 16 }}
                {{- end }}
          volumes:
            - name: journal
              persistentVolumeClaim: {claimName: lancemaster-run}
            # Temporary files can be as large as an index.
            - name: work
              emptyDir: {sizeLimit: {{ .Values.run.tmpSize }}}
            {{- with .Values.run.volumes }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
{{- end }}
