{{- define "claim" -}}
{accessModes: [ReadWriteOnce], storageClassName: {{ .Release.Namespace }}, resources: {requests: {storage: {{ .Values.size }}}}}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  name: db
spec:
  selector: {app: db}
  ports:
  - {name: postgres, port: 5432}
{{- if not .Values.claimTemplate }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Values.claim }}
spec: {{ include "claim" . }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Values.db }}
spec:
  serviceName: db
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db, role: store}
    spec:
      imagePullSecrets: [{name: registry-login}]
      automountServiceAccountToken: false
      securityContext: {runAsUser: 999}
      containers:
      - name: db
        image: registry.test/library/postgres:{{ .Values.dbTag }}
        command: [postgres, -D, /data/shop, -c, {{ .Values.dbOption }}]
        readinessProbe:
          tcpSocket: {port: 5432}
          periodSeconds: 2
          timeoutSeconds: 5
        volumeMounts:
        - {name: data, mountPath: /data}
{{- if .Values.claimTemplate }}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {{ include "claim" . }}
{{- else }}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: {{ .Values.claim }}}
{{- end }}
