apiVersion: v1
kind: Service
metadata:
  name: redis
spec:
  selector: {app: redis}
  ports:
  - {name: redis, port: 6379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redis
spec:
  serviceName: redis
  selector:
    matchLabels: {app: redis}
  template:
    metadata:
      labels: {app: redis, role: store}
      annotations:
        checksum/config: {{ include (print .Template.BasePath "/redis-config.yaml") . | sha256sum }}
    spec:
      imagePullSecrets: [{name: registry-login}]
      terminationGracePeriodSeconds: 1
      containers:
      - name: redis
        image: registry.test/library/redis:1
        command: [sleep, infinity]
        envFrom:
        - configMapRef: {name: redis}
