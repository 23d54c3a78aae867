apiVersion: v1
kind: Service
metadata:
  name: db
spec:
  selector: {app: db}
  ports:
  - {name: postgres, port: 5432}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: db
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  serviceName: db
  selector:
    matchLabels: {app: db}
  template:
    metadata:
      labels: {app: db}
    spec:
      securityContext: {runAsUser: 999, fsGroup: 999}
      containers:
      - name: db
        image: {{ .Values.images.postgres }}
        command: [sh, -ec]
        args:
        - |
          if [ ! -s "$PGDATA/PG_VERSION" ]; then
            echo "$PGPASSWORD" | initdb --username shop --pwfile /dev/stdin --no-sync
            echo 'host all all all scram-sha-256' >"$PGDATA/pg_hba.conf"
          fi
          exec postgres -h '*' -k /tmp
        env:
        - {name: PGDATA, value: /data/shop}
        - name: PGPASSWORD
          valueFrom: {secretKeyRef: {name: db, key: password}}
        readinessProbe:
          tcpSocket: {port: 5432}
          periodSeconds: 2
        volumeMounts:
        - {name: data, mountPath: /data}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: db}
