apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Values.settings }}
data:
  COLUMN: {{ .Values.column }}
---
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
  name: {{ .Values.web }}
spec:
  replicas: {{ .Values.replicas }}
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web, version: "{{ .Values.version }}"}
    spec:
      imagePullSecrets: [{name: registry-login}]
      automountServiceAccountToken: false
      # This httpd ignores SIGTERM, and so answers until the Service has dropped it.
      terminationGracePeriodSeconds: 6
      containers:
      - name: web
        image: registry.test/edits/web:1
        command: [httpd, -f, -p, "8080", -h, /www]
        envFrom:
        - configMapRef: {name: {{ .Values.settings }}}
        env:
        - {name: VERSION, value: "{{ .Values.version }}"}
        - {name: BAD, value: "{{ .Values.bad }}"}
        readinessProbe:
          tcpSocket: {port: {{ .Values.readyPort }}}
          periodSeconds: 1
          timeoutSeconds: 5
