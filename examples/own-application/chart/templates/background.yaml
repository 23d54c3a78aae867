apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  selector:
    matchLabels: {app: worker}
  template:
    metadata:
      labels: {app: worker}
      annotations:
        checksum/settings: {{ include (print $.Template.BasePath "/settings.yaml") . | sha256sum }}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: worker
        image: {{ .Values.images.postgres }}
        command: [sh, -ec]
        args:
        - |
          while sleep 5; do psql -c "update orders set shipped = true where not shipped" || true; done
        envFrom:
        - configMapRef: {name: settings}
        env:
        - name: PGPASSWORD
          valueFrom: {secretKeyRef: {name: db, key: password}}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
spec:
  schedule: "0 6 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: report
            image: {{ .Values.images.postgres }}
            command: [sh, -ec]
            args:
            - |
              psql -c "select count(*) from orders"
            envFrom:
            - configMapRef: {name: settings}
            env:
            - name: PGPASSWORD
              valueFrom: {secretKeyRef: {name: db, key: password}}
