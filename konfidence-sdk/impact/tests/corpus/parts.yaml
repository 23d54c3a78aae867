# Objects that the cases share.

web: |
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec:
        containers:
        - name: web
          image: nginxinc/nginx-unprivileged:1.27.3
          ports: [{name: http, containerPort: 8080}]
          readinessProbe: {httpGet: {path: /, port: http}}
          envFrom: [{configMapRef: {name: web-config}}]
          env:
          - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}
  ---
  {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{name: http, port: 80, targetPort: http}]}}
  ---
  apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: web}
  spec:
    ingressClassName: nginx
    tls: [{hosts: [shop.example.com], secretName: web-tls}]
    rules:
    - host: shop.example.com
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
  ---
  {apiVersion: v1, kind: ConfigMap, metadata: {name: web-config}, data: {LOG_LEVEL: info}}
  ---
  {apiVersion: v1, kind: Secret, metadata: {name: web-secret}, stringData: {session-key: first-key}}

postgres: |
  apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    replicas: 1
    serviceName: db
    selector: {matchLabels: {app: db}}
    template:
      metadata: {labels: {app: db}}
      spec:
        containers:
        - name: db
          image: postgres:16.4
          ports: [{name: sql, containerPort: 5432}]
          env:
          - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}
          - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
    volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
  ---
  {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{name: sql, port: 5432}]}}
  ---
  {apiVersion: v1, kind: Secret, metadata: {name: db-secret}, stringData: {password: first-password}}

postgres-deployment: |
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: db}
  spec:
    replicas: 1
    strategy: {type: Recreate}
    selector: {matchLabels: {app: db}}
    template:
      metadata: {labels: {app: db}}
      spec:
        containers:
        - name: db
          image: postgres:16.4
          ports: [{name: sql, containerPort: 5432}]
          env:
          - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}
          - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
          volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
        volumes: [{name: data, persistentVolumeClaim: {claimName: db-data}}]
  ---
  {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: db-data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  ---
  {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{name: sql, port: 5432}]}}
  ---
  {apiVersion: v1, kind: Secret, metadata: {name: db-secret}, stringData: {password: first-password}}

postgres-bitnami: |
  apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    replicas: 1
    serviceName: db
    selector: {matchLabels: {app: db}}
    template:
      metadata: {labels: {app: db}}
      spec:
        securityContext: {runAsUser: 1001, fsGroup: 1001}
        containers:
        - name: db
          image: bitnami/postgresql:14.5.0
          ports: [{name: sql, containerPort: 5432}]
          env:
          - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}
          - {name: PGDATA, value: /bitnami/postgresql/data}
          volumeMounts: [{name: data, mountPath: /bitnami/postgresql}]
    volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
  ---
  {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{name: sql, port: 5432}]}}
  ---
  {apiVersion: v1, kind: Secret, metadata: {name: db-secret}, stringData: {password: first-password}}

redis: |
  apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: redis}
  spec:
    replicas: 1
    serviceName: redis
    selector: {matchLabels: {app: redis}}
    template:
      metadata: {labels: {app: redis}}
      spec:
        containers:
        - name: redis
          image: redis:7.2.8
          ports: [{name: redis, containerPort: 6379}]
          volumeMounts: [{name: data, mountPath: /data}]
    volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
  ---
  {apiVersion: v1, kind: Service, metadata: {name: redis}, spec: {selector: {app: redis}, ports: [{name: redis, port: 6379}]}}

files: |
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: files}
  spec:
    replicas: 1
    strategy: {type: Recreate}
    selector: {matchLabels: {app: files}}
    template:
      metadata: {labels: {app: files}}
      spec:
        containers:
        - name: files
          image: nginxinc/nginx-unprivileged:1.27.3
          ports: [{name: http, containerPort: 8080}]
          volumeMounts: [{name: data, mountPath: /usr/share/nginx/html}]
        volumes: [{name: data, persistentVolumeClaim: {claimName: files-data}}]
  ---
  {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files-data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  ---
  {apiVersion: v1, kind: Service, metadata: {name: files}, spec: {selector: {app: files}, ports: [{name: http, port: 8080}]}}
