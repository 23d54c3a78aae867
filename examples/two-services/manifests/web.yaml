# The service that users reach, below /web. It asks the cart of its own vector, and answers with what it knows.
apiVersion: v1
kind: Service
metadata:
  name: web
  annotations:
    konfidence.cloud/deployment-result: web
    konfidence.cloud/ingress: "true"
    konfidence.cloud/ingress-rewrite: strip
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
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      containers:
      - name: web
        image: web
        command: [httpd, -f, -p, "8080", -h, /www]
        env:
        - {name: VERSION, value: 1.0.0}
        - name: VECTOR_ID
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['konfidence.cloud/vector-deployment-name']"}}
        # All names of a vector end in this suffix. Without Konfidence it is empty, and the URL is http://cart.
        - name: SUFFIX
          valueFrom: {fieldRef: {fieldPath: "metadata.annotations['konfidence.cloud/name-suffix']"}}
        - {name: CART_URL, value: "http://cart$(SUFFIX)"}
        - name: CONFIG
          valueFrom: {fieldRef: {fieldPath: "metadata.annotations['konfidence.cloud/vector-config']"}}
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
        configMap: {name: web, defaultMode: 0555}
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
  name: web
data:
  index.cgi: |
    #!/bin/sh
    set -e
    cart=$(wget -q -O - "${CART_URL}")
    printf 'Content-Type: text/plain\r\n\r\n'
    echo "web: ${VERSION} of ${VECTOR_ID}"
    echo "cart: ${cart}"
    echo "x-vector-id: ${HTTP_X_VECTOR_ID}"
    echo "config: ${CONFIG}"
