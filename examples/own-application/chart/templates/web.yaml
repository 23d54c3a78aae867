apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: {app: web}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
      annotations:
        checksum/settings: {{ include (print $.Template.BasePath "/settings.yaml") . | sha256sum }}
    spec:
      containers:
      - name: web
        image: {{ .Values.images.busybox }}
        command: [httpd, -f, -p, "8080", -h, /www]
        envFrom:
        - configMapRef: {name: settings}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 2
        volumeMounts:
        - {name: program, mountPath: /www/cgi-bin}
      volumes:
      - name: program
        configMap:
          name: programs
          defaultMode: 0555
          items: [{key: web, path: index.cgi}]
      # This httpd ignores SIGTERM, and so answers until the Service has dropped it.
      terminationGracePeriodSeconds: 5
