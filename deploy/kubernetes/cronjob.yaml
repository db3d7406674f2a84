# lancemaster run once an hour, without masters and workers. Put your URI and flags into its args.
# docs/reference/kubernetes.md has the Secrets to create first, and what to do before an upgrade.
# Generated from deploy/helm/lancemaster by make manifests. Edit the chart, or a copy of this file.
---
# The journal. Without it, each run would forget what was measured.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: lancemaster-run
  labels:
    app.kubernetes.io/name: lancemaster-run
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 2Gi}
---
# A run fails if a job has failed, a table needs attention or the time limit has passed. Alert on that.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: lancemaster-run
  labels:
    app.kubernetes.io/name: lancemaster-run
spec:
  schedule: "17 * * * *"
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 1800
  jobTemplate:
    spec:
      # The next run tries again.
      backoffLimit: 0
      # Longer than --timeout, so that the run ends by itself and says how far it came.
      activeDeadlineSeconds: 22200
      template:
        metadata:
          labels:
            app.kubernetes.io/name: lancemaster-run
        spec:
          restartPolicy: Never
          serviceAccountName: "default"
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
              image: "lanceworker:local"
              envFrom:
                - secretRef: {name: "lancemaster-store", optional: true}
              resources:
                limits:
                  memory: 8Gi
                requests:
                  cpu: "2"
                  ephemeral-storage: 10Gi
                  memory: 8Gi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              args:
                - run
                - s3://lake/db
                - --index=vector
                - --data=/var/lib/lancemaster/data
                # Must exceed your longest build.
                - --timeout=21600s
              volumeMounts:
                - {name: journal, mountPath: /var/lib/lancemaster}
                - {name: work, mountPath: /tmp}
          volumes:
            - name: journal
              persistentVolumeClaim: {claimName: lancemaster-run}
            # Temporary files can be as large as an index.
            - name: work
              emptyDir: {sizeLimit: 50Gi}
