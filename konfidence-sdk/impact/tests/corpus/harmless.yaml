# Invented edits that look dangerous and are not. Model-labelled.

- id: harmless/exporter-first
  what: An exporter becomes the database's first container.
  parts: [postgres]
  edit: [["      containers:\n", "      containers:\n      - name: exporter\n        image: quay.io/prometheuscommunity/postgres-exporter:v0.15.0\n        ports: [{name: metrics, containerPort: 9187}]\n        env: [{name: DATA_SOURCE_URI, value: \"localhost:5432/postgres?sslmode=disable\"}, {name: DATA_SOURCE_USER, value: postgres}, {name: DATA_SOURCE_PASS, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}]\n"]]

- id: harmless/pgdata-into-configmap
  what: PGDATA moves into a ConfigMap with the same value.
  parts: [postgres]
  edit: [["        - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}\n", "        envFrom: [{configMapRef: {name: db-config}}]\n"]]
  add: |
    {apiVersion: v1, kind: ConfigMap, metadata: {name: db-config}, data: {PGDATA: /var/lib/postgresql/data/pgdata}}

- id: harmless/mount-and-variable-moved
  what: The mount and PGDATA move together, so the same folder of the volume is used.
  parts: [postgres]
  edit: [["/var/lib/postgresql/data", "/srv/postgres"]]

- id: harmless/postgres-minor-back
  what: PostgreSQL goes from 16.4 back to 16.3, which has the same format.
  parts: [postgres]
  edit: [["16.4", "16.3"]]

- id: harmless/worker-renamed-shared-claim
  what: A worker is renamed and keeps its ReadWriteMany claim.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: worker}
    spec:
      replicas: 2
      selector: {matchLabels: {app: worker}}
      template:
        metadata: {labels: {app: worker}}
        spec:
          containers:
          - name: worker
            image: busybox:1.36
            command: [sleep, infinity]
            volumeMounts: [{name: data, mountPath: /work}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: shared}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: shared}, spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 8Gi}}}}
  edit: [["worker", "consumer"]]

- id: harmless/redis-forward
  what: Redis goes from 7.2 to 7.4, which reads the older dump.
  parts: [redis]
  edit: [["7.2.8", "7.4.2"]]

- id: harmless/volume-renamed
  what: The pod's name for a volume changes, and the claim stays the same.
  parts: [postgres-deployment]
  edit: [["{name: data,", "{name: storage,"]]

- id: harmless/registry-mirror
  what: The same PostgreSQL image is pulled from a mirror.
  parts: [postgres]
  edit: [["postgres:16.4", "public.ecr.aws/docker/library/postgres:16.4"]]

- id: harmless/container-port-moved
  what: The program and its named port move to another number, and the Service and the probe follow the name.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: echo}
    spec:
      replicas: 2
      selector: {matchLabels: {app: echo}}
      template:
        metadata: {labels: {app: echo}}
        spec:
          containers:
          - name: echo
            image: traefik/whoami:v1.10.3
            ports: [{name: http, containerPort: 8080}]
            args: [--port, "8080"]
            readinessProbe: {httpGet: {path: /health, port: http}}
    ---
    {apiVersion: v1, kind: Service, metadata: {name: echo}, spec: {selector: {app: echo}, ports: [{port: 80, targetPort: http}]}}
  edit: [["8080", "9090"]]

- id: harmless/kept-claim-leaves-release
  what: A claim that Helm is told to keep leaves the release and is still mounted.
  parts: [postgres-deployment]
  both: [["metadata: {name: db-data}", "metadata: {name: db-data, annotations: {helm.sh/resource-policy: keep}}"]]
  drop: [PersistentVolumeClaim db-data]

- id: harmless/selector-narrowed
  what: The Service also selects on a label that the running pods already have.
  parts: [web]
  both: [["labels: {app: web}", "labels: {app: web, tier: front}"]]
  edit: [["spec: {selector: {app: web}", "spec: {selector: {app: web, tier: front}"]]

- id: harmless/optional-config-dropped
  what: An empty ConfigMap that the pods read as optional is dropped.
  parts: [web]
  with: |
    {apiVersion: v1, kind: ConfigMap, metadata: {name: overrides}}
  both: [["{configMapRef: {name: web-config}}", "{configMapRef: {name: web-config}}, {configMapRef: {name: overrides, optional: true}}"]]
  drop: [ConfigMap overrides]

- id: harmless/policy-admits-the-client
  what: A new network policy closes the database to all but its only client.
  parts: [web, postgres]
  both: [["LOG_LEVEL: info", "LOG_LEVEL: info, DB_HOST: db"]]
  add: |
    {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: db}, spec: {podSelector: {matchLabels: {app: db}}, policyTypes: [Ingress], ingress: [{from: [{podSelector: {matchLabels: {app: web}}}], ports: [{port: sql}]}]}}

- id: harmless/path-under-prefix-dropped
  what: An Ingress path is dropped that the remaining prefix sends to the same Service.
  parts: [web]
  both: [["paths: [", "paths: [{path: /api, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}, "]]
  edit: [["{path: /api, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}, ", ""]]

- id: harmless/stateless-scaled-down
  what: An idle web Deployment goes from six pods to three, above its budget of two.
  parts: [web]
  with: |
    {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web}, spec: {minAvailable: 2, selector: {matchLabels: {app: web}}}}
  both: [["replicas: 2", "replicas: 6"]]
  edit: [["replicas: 6", "replicas: 3"]]

- id: harmless/mysql-next-lts
  what: MySQL goes from 8.0 to 8.4, which upgrades its data by itself.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: mysql}
    spec:
      replicas: 1
      serviceName: mysql
      selector: {matchLabels: {app: mysql}}
      template:
        metadata: {labels: {app: mysql}}
        spec:
          containers:
          - name: mysql
            image: mysql:8.0.39
            ports: [{name: sql, containerPort: 3306}]
            env:
            - {name: MYSQL_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}
            volumeMounts: [{name: data, mountPath: /var/lib/mysql}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: mysql}, spec: {selector: {app: mysql}, ports: [{name: tcp, port: 3306}]}}
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: db-secret}, stringData: {password: first-password}}
  edit: [["8.0.39", "8.4.2"]]

- id: harmless/defaults-spelled-out
  what: Fixed fields of the StatefulSet are written out with their default values.
  parts: [postgres]
  edit:
  - ["  serviceName: db\n", "  serviceName: db\n  podManagementPolicy: OrderedReady\n"]
  - ["spec: {accessModes", "spec: {volumeMode: Filesystem, accessModes"]

- id: harmless/password-as-base64
  what: The same password is written under data instead of stringData.
  parts: [postgres]
  edit: [["stringData: {password: first-password}", "data: {password: Zmlyc3QtcGFzc3dvcmQ=}"]]

- id: harmless/backup-client-major
  what: The backup job, which has a claim of its own, gets the next major version of the PostgreSQL client.
  parts: [postgres]
  with: |
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: backup}
    spec:
      schedule: 0 3 * * *
      jobTemplate:
        spec:
          template:
            spec: {volumes: [{name: backup, persistentVolumeClaim: {claimName: backup}}], restartPolicy: Never, containers: [{name: job, image: "postgres:16.4", command: [pg_dump, -h, db, -U, postgres, -f, /backup/dump.sql], env: [{name: PGPASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}], volumeMounts: [{name: backup, mountPath: /backup}]}]}
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backup}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit: [["\"postgres:16.4\"", "\"postgres:17.2\""]]

- id: harmless/user-spelled-out
  what: The pod is told to run as the user that the image already switched to.
  parts: [postgres]
  edit: [["      containers:\n      - name: db\n", "      securityContext: {runAsUser: 999, runAsGroup: 999, runAsNonRoot: true}\n      containers:\n      - name: db\n"]]

- id: harmless/rolling-without-surge
  what: A pod on a ReadWriteOnce claim is updated by a rolling update that stops the old pod first.
  parts: [files]
  edit:
  - ["{type: Recreate}", "{type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}"]
  - ["unprivileged:1.27.3", "unprivileged:1.27.4"]

- id: harmless/redis-to-valkey
  what: Redis 7.2 is replaced by Valkey 7.2, which reads the same files.
  parts: [redis]
  edit: [["redis:7.2.8", "valkey/valkey:7.2.8"]]

- id: harmless/immutable-config-replaced
  what: An immutable ConfigMap is replaced by one of a new name, and the pods follow.
  parts: [web]
  both:
  - ["web-config", "web-config-5f7c"]
  - ["data: {LOG_LEVEL", "immutable: true, data: {LOG_LEVEL"]
  edit:
  - ["5f7c", "91ab"]
  - ["LOG_LEVEL: info", "LOG_LEVEL: debug"]

- id: harmless/address-to-outside-host
  what: A variable that named an outside host names another outside host, which has no Service either.
  parts: [web]
  both: [["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: SMTP_HOST, value: smtp-1.example.com}\n"]]
  edit: [["smtp-1", "smtp-2"]]

- id: harmless/soft-anti-affinity
  what: The pods gain an anti-affinity that is only preferred.
  parts: [web]
  edit: [["      containers:\n      - name: web\n", "      affinity: {podAntiAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {labelSelector: {matchLabels: {app: web}}, topologyKey: kubernetes.io/hostname}}]}}\n      containers:\n      - name: web\n"]]

- id: harmless/operator-store-grows
  what: A database of an operator gets a third instance and a newer minor version.
  with: |
    {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, metadata: {name: db}, spec: {instances: 2, imageName: "ghcr.io/cloudnative-pg/postgresql:16.3", storage: {size: 8Gi}}}
  edit:
  - ["instances: 2", "instances: 3"]
  - ["16.3", "16.4"]

- id: harmless/stateless-set-renamed
  what: A StatefulSet of workers that has no volumes and no Service in use is renamed.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: runner}
    spec:
      replicas: 3
      serviceName: runner
      selector: {matchLabels: {app: runner}}
      template:
        metadata: {labels: {app: runner}}
        spec:
          containers:
          - name: runner
            image: busybox:1.36
            command: [sleep, infinity]
  edit: [["runner", "agent"]]

- id: harmless/nextcloud-one-major
  what: Nextcloud goes up by exactly one major version.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: nextcloud}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: nextcloud}}
      template:
        metadata: {labels: {app: nextcloud}}
        spec:
          containers:
          - name: nextcloud
            image: nextcloud:28.0.14-apache
            ports: [{name: http, containerPort: 80}]
            volumeMounts: [{name: data, mountPath: /var/www/html}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: nextcloud}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: nextcloud}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit: [["28.0.14", "29.0.16"]]

- id: harmless/version-labels-outside-selector
  what: The chart version changes in the labels of a StatefulSet and of its pods, and in no selector.
  parts: [postgres]
  both:
  - ["kind: StatefulSet\nmetadata: {name: db}", "kind: StatefulSet\nmetadata: {name: db, labels: {helm.sh/chart: db-1.0.0}}"]
  - ["labels: {app: db}", "labels: {app: db, helm.sh/chart: db-1.0.0}"]
  edit: [["db-1.0.0", "db-2.0.0"]]

- id: harmless/scratch-volume-dropped
  what: The database loses an emptyDir for temporary files and keeps its claim.
  parts: [postgres]
  both: [["mountPath: /var/lib/postgresql/data}]\n", "mountPath: /var/lib/postgresql/data}, {name: tmp, mountPath: /tmp}]\n      volumes: [{name: tmp, emptyDir: {}}]\n"]]
  edit: [[", {name: tmp, mountPath: /tmp}]\n      volumes: [{name: tmp, emptyDir: {}}]", "]"]]
