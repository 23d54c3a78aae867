apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backup
spec: {accessModes: [ReadWriteOnce], storageClassName: {{ .Release.Namespace }}, resources: {requests: {storage: 1Gi}}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: backup
spec:
  schedule: 0 3 29 2 *
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - {name: backup, image: "registry.test/edits/web:1", command: ["true"], volumeMounts: [{name: backup, mountPath: /backup}]}
          volumes:
          - {name: backup, persistentVolumeClaim: {claimName: backup}}
