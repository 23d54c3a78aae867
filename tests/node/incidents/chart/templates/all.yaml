{{- define "pod" -}}
imagePullSecrets: [{name: registry-login}], terminationGracePeriodSeconds: 2
{{- end }}
{{- /* The broker is down while the ConfigMap outage exists. */}}
{{- define "container" -}}
name: main, image: "{{ .Values.image }}", command: [sh, -ec], envFrom: [{configMapRef: {name: outage, optional: true}}],
        env: [{name: VERSION, value: "{{ .Values.version }}{{ .Values.password }}"}]
{{- end }}
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: 8080}]}
{{- $scripts := dict "web" "echo version $VERSION. >/tmp/index.html; exec httpd -f -p 8080 -h /tmp" }}
{{- with .Values.worker }}{{ $_ := set $scripts "worker" (print "test -z $DOWN; httpd -p 8080; " .) }}{{ end }}
{{- range $name, $script := $scripts }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}}
spec:
  replicas: 1
  selector: {matchLabels: {app: {{ $name }}}}
  template:
    metadata: {labels: {app: {{ $name }}}}
    spec: { {{- include "pod" $ }}, containers: [{ {{- include "container" $ }}, args: [{{ quote $script }}],
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2, timeoutSeconds: 5}}]}
{{- end }}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: report}
spec:
  schedule: 0 0 29 2 *
  suspend: false
  jobTemplate: {spec: {template: {spec: { {{- include "pod" . }}, restartPolicy: Never, containers: [{ {{- include "container" . }}, args: ["true"]}]}}}}
{{- if .Values.hasHook }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: announce, annotations: {helm.sh/hook: pre-upgrade}}
spec:
  backoffLimit: 0
  template: {spec: { {{- include "pod" . }}, restartPolicy: Never, containers: [{ {{- include "container" . }}, args: ["test -z $DOWN"]}]}}
{{- end }}
{{- with .Values.bridge }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kafka-bridge}
spec:
  serviceName: web
  selector: {matchLabels: {app: bridge}}
  template:
    metadata: {labels: {app: bridge}}
    spec: { {{- include "pod" $ }}, containers: [{name: main, image: "{{ . }}", command: [sleep, infinity], volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
{{- end }}
