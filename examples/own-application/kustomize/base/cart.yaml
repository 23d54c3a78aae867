apiVersion: v1
kind: Service
metadata:
  name: cart
spec:
  selector: {app: cart}
  ports:
  - {name: http, port: 80, targetPort: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cart
spec:
  replicas: 1
  selector:
    matchLabels: {app: cart}
  template:
    metadata:
      labels: {app: cart}
    spec:
      containers:
      - name: cart
        image: docker.io/library/busybox:1.37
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
          items: [{key: cart, path: index.cgi}]
      # This httpd ignores SIGTERM, and so answers until the Service has dropped it.
      terminationGracePeriodSeconds: 5
