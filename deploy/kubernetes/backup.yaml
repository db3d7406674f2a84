# An hourly backup of the masters of lancemaster.yaml. Put your folder into its args.
# docs/reference/kubernetes.md has the Secrets to create first, and what to do before an upgrade.
# Generated from deploy/helm/lancemaster by make manifests. Edit the chart, or a copy of this file.
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: lancemaster-backup
  labels:
    app.kubernetes.io/name: lancemaster-backup
automountServiceAccountToken: false
---
# A run fails unless it has stored a verified snapshot. Alert on that.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: lancemaster-backup
  labels:
    app.kubernetes.io/name: lancemaster-backup
spec:
  schedule: "43 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3000
      template:
        metadata:
          labels:
            app.kubernetes.io/name: lancemaster-backup
        spec:
          restartPolicy: Never
          serviceAccountName: "lancemaster-backup"
          # No pod calls Kubernetes. Workload identity mounts a token of its own.
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            runAsGroup: 65532
            runAsNonRoot: true
            runAsUser: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: lancemaster
              image: "lancemaster:local"
              envFrom:
                - secretRef: {name: "lancemaster-store", optional: true}
              resources:
                limits:
                  memory: 1Gi
                requests:
                  cpu: 100m
                  ephemeral-storage: 1Gi
                  memory: 128Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              args:
                - snapshot
                - save
                - "s3://backups/lancemaster/"
                - --keep=72
                - --addr=lancemaster-0.lancemaster:8030,lancemaster-1.lancemaster:8030,lancemaster-2.lancemaster:8030
                - --token-file=/etc/lancemaster-backup/token
                - --tls-ca=/etc/lancemaster-backup/ca.crt
              volumeMounts:
                - {name: work, mountPath: /tmp}
                - {name: secrets, mountPath: /etc/lancemaster-backup, readOnly: true}
          volumes:
            - name: work
              emptyDir: {}
            - name: secrets
              projected:
                defaultMode: 0400
                sources:
                  - secret:
                      name: "lancemaster-backup"
                      items:
                        - {key: token, path: token}
                  # Of the masters' Secret, the pod sees only the CA.
                  - secret:
                      name: "lancemaster-tls"
                      items:
                        - {key: ca.crt, path: ca.crt}
