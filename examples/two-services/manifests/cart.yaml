# An inner service. It has no annotations, so no route leads to it.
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
  selector:
    matchLabels: {app: cart}
  template:
    metadata:
      labels: {app: cart}
    spec:
      containers:
      - name: cart
        image: cart
        command: [httpd, -f, -p, "8080", -h, /www]
        env:
        - {name: VERSION, value: 1.0.0}
        - name: VECTOR_ID
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['konfidence.cloud/vector-deployment-name']"}}
        readinessProbe:
          tcpSocket: {port: 8080}
          periodSeconds: 2
        volumeMounts:
        - {name: program, mountPath: /www/cgi-bin}
        securityContext:
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
      volumes:
      - name: program
        configMap: {name: cart, defaultMode: 0555}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        seccompProfile: {type: RuntimeDefault}
      # This httpd ignores SIGTERM.
      terminationGracePeriodSeconds: 1
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: cart
data:
  index.cgi: |
    #!/bin/sh
    set -e
    printf 'Content-Type: text/plain\r\n\r\n'
    echo "${VERSION} of ${VECTOR_ID}"
