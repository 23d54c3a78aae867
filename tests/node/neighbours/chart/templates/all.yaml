{{- $name := .Release.Name }}
{{- if .Values.hasFrontEnd }}
{{- range compact (list $name .Values.service) }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ . }}}
spec:
  selector:
    app: web
    {{- if not $.Values.isLoose }}
    instance: {{ $name }}
    {{- end }}
  ports: [{name: http, port: 80, targetPort: 8080}]
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}}
spec:
  selector:
    matchLabels: {app: web, instance: {{ $name }}}
  template:
    metadata:
      labels: {app: web, instance: {{ $name }}}
    spec:
      imagePullSecrets: [{name: registry-login}]
      # This httpd ignores SIGTERM, and so answers until the Service has dropped it.
      terminationGracePeriodSeconds: 5
      containers:
      - name: web
        image: {{ .Values.images.busybox }}
        command: [sh, -ec]
        args:
        - |
          {{ if .Values.crashes }}echo '{{ $name }} cannot start'; exit 3{{ end }}
          mkdir -p /tmp/cgi-bin
          cat >/tmp/cgi-bin/index.cgi <<'END'
          #!/bin/sh
          {{- with .Values.calls }}
          nc -w 5 {{ . }} 5432 -e true || printf 'Status: 503 Service Unavailable\r\n'
          {{- end }}
          printf 'Content-Type: text/plain\r\n\r\n{{ $name }} {{ .Values.version }}\n'
          END
          chmod +x /tmp/cgi-bin/index.cgi
          exec httpd -f -p 8080 -h /tmp
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}
{{- end }}
{{- if .Values.hasDatabase }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}-db}
spec:
  selector: {app: db, instance: {{ $name }}}
  ports: [{name: postgres, port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}-db}
spec:
  serviceName: {{ $name }}-db
  selector:
    matchLabels: {app: db, instance: {{ $name }}}
  template:
    metadata:
      labels: {app: db, instance: {{ $name }}}
    spec:
      imagePullSecrets: [{name: registry-login}]
      securityContext: {runAsUser: 999, fsGroup: 999}
      containers:
      - name: db
        image: {{ .Values.images.postgres }}
        command: [sh, -ec, '[ -s "$PGDATA/PG_VERSION" ] || initdb --no-sync; exec postgres -h "*" -k /tmp']
        env: [{name: PGDATA, value: /data/pg}]
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 2, timeoutSeconds: 5}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{- end }}
{{- with .Values.hook }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ . }}
  annotations: {helm.sh/hook: "post-install,post-upgrade"}
spec:
  template:
    spec:
      imagePullSecrets: [{name: registry-login}]
      restartPolicy: Never
      containers: [{name: job, image: {{ $.Values.images.busybox }}, command: ["true"]}]
{{- end }}
