# Public reports of harmful upgrades, each rewritten as a small edit. Model-labelled.
# Every third case, set aside.

- id: numerique-gouv/helm-charts#30
  what: An existing Service was made headless, which the API server rejected.
  parts: [web]
  edit: [["spec: {selector: {app: web}", "spec: {clusterIP: None, selector: {app: web}"]]
  objects: [Service web]
  cause: fixed-field
  harm: refused

- id: jfrog/charts#274
  what: An application upgrade generated the database password anew, and the server could no longer authenticate.
  parts: [web, postgres-deployment]
  both:
  - ["first-password", "<generated>"]
  - ["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: DB_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}\n"]
  - ["LOG_LEVEL: info", "LOG_LEVEL: info, DB_HOST: db"]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [Secret db-secret, Deployment db, Deployment web]
  cause: generated-value
  harm: outage

- id: helm/charts#5499
  what: The MySQL root password was changed in the values, while the initialised database kept the old one.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: mysql}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: mysql}}
      template:
        metadata: {labels: {app: mysql}}
        spec:
          containers:
          - name: mysql
            image: mysql:5.7.14
            ports: [{name: sql, containerPort: 3306}]
            env:
            - {name: MYSQL_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: mysql, key: root-password}}}
            volumeMounts: [{name: data, mountPath: /var/lib/mysql}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: mysql}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: mysql}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: mysql}, stringData: {root-password: first-password}}
  edit: [["first-password", "second-password"]]
  objects: [Secret mysql, Deployment mysql]
  cause: credential
  harm: outage

- id: traefik/traefik-helm-chart#266
  what: Naming the chart's own claim as an existing claim took it out of the release, and Helm deleted it.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: traefik}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: traefik}}
      template:
        metadata: {labels: {app: traefik}}
        spec:
          containers:
          - name: traefik
            image: traefik:2.2.8
            ports: [{name: web, containerPort: 8000}]
            volumeMounts: [{name: data, mountPath: /data}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: traefik}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: traefik}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  drop: [PersistentVolumeClaim traefik]
  objects: [PersistentVolumeClaim traefik, Deployment traefik]
  cause: claim-lost
  harm: data

- id: chatwoot/charts#67
  what: A newer subchart took PostgreSQL from 11 to 14, and the pod crashed on the old files.
  parts: [postgres-bitnami]
  both: [["postgresql:14.5.0", "postgresql:11.14.0-debian-10-r28"]]
  edit: [["postgresql:11.14.0-debian-10-r28", "postgresql:14.4.0-debian-11-r0"]]
  objects: [StatefulSet db]
  cause: store-version
  harm: outage

- id: WeblateOrg/helm#493
  what: A patch release of the chart took PostgreSQL from 16 to 17, which refused the data directory.
  parts: [postgres-bitnami]
  both: [["postgresql:14.5.0", "postgresql:16.4.0-debian-12-r9"]]
  edit: [["postgresql:16.4.0-debian-12-r9", "postgresql:17.0.0-debian-12-r9"]]
  objects: [StatefulSet db]
  cause: store-version
  harm: outage

- id: helm/charts#6885
  what: The claim template carried the chart version as a label, so every new chart version was rejected.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: rabbitmq}
    spec:
      replicas: 1
      serviceName: rabbitmq
      selector: {matchLabels: {app: rabbitmq}}
      template:
        metadata: {labels: {app: rabbitmq}}
        spec:
          containers:
          - name: rabbitmq
            image: bitnami/rabbitmq:3.7.7
            ports: [{name: amqp, containerPort: 5672}]
            volumeMounts: [{name: data, mountPath: /opt/bitnami/rabbitmq/var/lib/rabbitmq}]
      volumeClaimTemplates: [{metadata: {name: data, labels: {chart: rabbitmq-2.0.0}}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
  edit: [["rabbitmq-2.0.0", "rabbitmq-2.0.1"]]
  objects: [StatefulSet rabbitmq]
  cause: fixed-field
  harm: refused

- id: goharbor/harbor#20995
  what: The database no longer mounted the claim made for it beforehand, and all projects were gone.
  with: |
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
            image: goharbor/harbor-db:v2.10.3
            ports: [{name: sql, containerPort: 5432}]
            env:
            - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: harbor-database}}]
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: db-secret}, stringData: {password: first-password}}
  edit:
  - ["v2.10.3", "v2.11.1"]
  - ["        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]\n", ""]
  objects: [StatefulSet db]
  cause: claim-lost
  harm: data

- id: timescale/helm-charts#62
  what: Turning on the load balancer for a headless database Service was rejected.
  parts: [postgres]
  both: [["spec: {selector: {app: db}", "spec: {clusterIP: None, selector: {app: db}"]]
  edit: [["clusterIP: None", "type: LoadBalancer"]]
  objects: [Service db]
  cause: fixed-field
  harm: refused

- id: apache/apisix-helm-chart#741
  what: The HTTP port was changed while the readiness probe kept the old number, so no new pod became ready.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: apisix}
    spec:
      replicas: 1
      selector: {matchLabels: {app: apisix}}
      template:
        metadata: {labels: {app: apisix}}
        spec:
          volumes: [{name: config, configMap: {name: apisix}}]
          containers:
          - name: apisix
            image: apache/apisix:3.8.0-debian
            ports: [{name: http, containerPort: 9080}]
            readinessProbe: {tcpSocket: {port: 9080}}
            volumeMounts: [{name: config, mountPath: /usr/local/apisix/conf/config.yaml, subPath: config.yaml}]
    ---
    {apiVersion: v1, kind: ConfigMap, metadata: {name: apisix}, data: {config.yaml: "apisix: {node_listen: 9080}"}}
    ---
    {apiVersion: v1, kind: Service, metadata: {name: apisix}, spec: {selector: {app: apisix}, ports: [{port: 80, targetPort: http}]}}
  edit:
  - ["containerPort: 9080", "containerPort: 8080"]
  - ["node_listen: 9080", "node_listen: 8080"]
  objects: [Deployment apisix]
  cause: port
  harm: outage

- id: epinio/epinio#2085
  what: The new pod read a key that the upgraded Secret did not have.
  parts: [web]
  edit: [["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: CLIENT_SECRET, valueFrom: {secretKeyRef: {name: web-secret, key: ui-client-secret}}}\n"]]
  objects: [Deployment web, Secret web-secret]
  cause: missing-config
  harm: outage

- id: helm/charts#5464
  what: A newer Redis subchart renamed its Service, while the services kept the old name in their configuration.
  parts: [web, redis]
  both: [["LOG_LEVEL: info", "LOG_LEVEL: info, REDIS_HOST: redis"]]
  edit: [["kind: Service, metadata: {name: redis}", "kind: Service, metadata: {name: redis-master}"]]
  objects: [Service redis, ConfigMap web-config, Deployment web]
  cause: address
  harm: outage

- id: helm/charts#6833
  what: An exporter was turned on whose database user is made only at installation, so its failing probe crashed every pod.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: mongodb}
    spec:
      replicas: 3
      serviceName: mongodb
      selector: {matchLabels: {app: mongodb}}
      template:
        metadata: {labels: {app: mongodb}}
        spec:
          containers:
          - name: mongodb
            image: mongo:3.6
            ports: [{name: mongo, containerPort: 27017}]
            args: [--replSet=rs0, --auth, --bind_ip_all]
            volumeMounts: [{name: data, mountPath: /data/db}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: mongodb}, spec: {clusterIP: None, selector: {app: mongodb}, ports: [{name: tcp, port: 27017}]}}
  edit: [["  volumeClaimTemplates", "      - name: metrics\n        image: bitnami/mongodb-exporter:0.11.2\n        env: [{name: MONGODB_URI, valueFrom: {secretKeyRef: {name: metrics, key: uri}}}]\n        livenessProbe: {exec: {command: [mongodb_exporter, --test]}}\n  volumeClaimTemplates"]]
  add: |
    {apiVersion: v1, kind: Secret, metadata: {name: metrics}, stringData: {uri: "mongodb://metrics:metrics-password@localhost:27017"}}
  objects: [StatefulSet mongodb]
  cause: other
  note: new sidecar needs a user that the existing store lacks
  harm: outage

- id: Yolean/kubernetes-kafka#227
  what: A regression left ZooKeeper's transaction log outside of the volume, so topics were lost when all pods had been down.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: zookeeper}
    spec:
      replicas: 3
      serviceName: zookeeper
      selector: {matchLabels: {app: zookeeper}}
      template:
        metadata: {labels: {app: zookeeper}}
        spec:
          containers:
          - name: zookeeper
            image: zookeeper:3.4.13
            ports: [{name: client, containerPort: 2181}]
            env:
            - {name: ZOO_DATA_DIR, value: /var/lib/zookeeper/data}
            - {name: ZOO_DATA_LOG_DIR, value: /var/lib/zookeeper/log}
            volumeMounts: [{name: data, mountPath: /var/lib/zookeeper}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: zookeeper}, spec: {clusterIP: None, selector: {app: zookeeper}, ports: [{name: tcp, port: 2181}]}}
  edit: [["mountPath: /var/lib/zookeeper}", "mountPath: /var/lib/zookeeper/data}"]]
  objects: [StatefulSet zookeeper]
  cause: store-path
  harm: data

- id: purestorage/helm-charts#81
  what: A moved value put the volume plugin into another folder of the nodes, and file systems could no longer be mounted.
  with: |
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: flex}
    spec:
      selector: {matchLabels: {app: flex}}
      template:
        metadata: {labels: {app: flex}}
        spec:
          volumes: [{name: plugins, hostPath: {path: /var/lib/kubelet/volumeplugins}}]
          containers:
          - name: flex
            image: purestorage/k8s:2.2.1
            volumeMounts: [{name: plugins, mountPath: /flex}]
  edit: [["/var/lib/kubelet/volumeplugins", "/usr/libexec/kubernetes/kubelet-plugins/volume/exec"]]
  objects: [DaemonSet flex]
  cause: other
  note: host path of a node plugin falls back to its default
  harm: outage

- id: redhat-appstudio/infra-deployments#4132
  what: A faulty overlay left out an Argo CD application, and pruning deleted everything in its namespace.
  with: |
    {apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: host, finalizers: [resources-finalizer.argocd.argoproj.io]}, spec: {project: default, source: {repoURL: "https://git.example.com/infra.git", path: host}, destination: {name: in-cluster, namespace: host}, syncPolicy: {automated: {prune: true}}}}
    ---
    {apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: member, finalizers: [resources-finalizer.argocd.argoproj.io]}, spec: {project: default, source: {repoURL: "https://git.example.com/infra.git", path: member}, destination: {name: in-cluster, namespace: member}, syncPolicy: {automated: {prune: true}}}}
  drop: [Application member]
  objects: [Application member]
  cause: other
  note: a GitOps application is pruned with all it holds
  harm: outage

- id: portainer/portainer-run#87
  what: The Secret with the encryption key was dropped, which left the rows on the surviving claim unreadable.
  parts: [files]
  with: |
    {apiVersion: v1, kind: Secret, metadata: {name: files-key}, stringData: {key: first-key}}
  both: [["        volumeMounts", "        env: [{name: ENCRYPTION_KEY, valueFrom: {secretKeyRef: {name: files-key, key: key}}}]\n        volumeMounts"]]
  edit:
  - ["        env: [{name: ENCRYPTION_KEY, valueFrom: {secretKeyRef: {name: files-key, key: key}}}]\n", ""]
  - ["unprivileged:1.27.3", "unprivileged:1.27.4"]
  drop: [Secret files-key]
  objects: [Secret files-key, Deployment files]
  cause: other
  note: the key to stored data is dropped together with its reference
  harm: data

- id: bitnami/charts#7002
  what: Moving to the successor chart made a new StatefulSet with new claims, and the queues were gone.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: mq-rabbitmq}
    spec:
      replicas: 3
      serviceName: mq-rabbitmq
      selector: {matchLabels: {app: mq-rabbitmq}}
      template:
        metadata: {labels: {app: mq-rabbitmq}}
        spec:
          containers:
          - name: mq-rabbitmq
            image: bitnami/rabbitmq:3.8.2
            ports: [{name: amqp, containerPort: 5672}]
            volumeMounts: [{name: data, mountPath: /bitnami/rabbitmq/mnesia}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: mq-rabbitmq}, spec: {clusterIP: None, selector: {app: mq-rabbitmq}, ports: [{name: tcp, port: 5672}]}}
  edit:
  - ["mq-rabbitmq", "mq"]
  - ["3.8.2", "3.8.19"]
  objects: [StatefulSet mq-rabbitmq, StatefulSet mq]
  cause: store-replaced
  harm: data

- id: jfrog/charts#1436
  what: A major chart version renamed the StatefulSet, which replaces it and its volumes.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: repo-artifactory}
    spec:
      replicas: 1
      serviceName: repo-artifactory
      selector: {matchLabels: {app: repo-artifactory}}
      template:
        metadata: {labels: {app: repo-artifactory}}
        spec:
          containers:
          - name: repo-artifactory
            image: releases-docker.jfrog.io/jfrog/artifactory-pro:7.17.5
            ports: [{name: http, containerPort: 8082}]
            volumeMounts: [{name: data, mountPath: /var/opt/jfrog/artifactory}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: repo-artifactory}, spec: {selector: {app: repo-artifactory}, ports: [{name: tcp, port: 8082}]}}
  edit: [["repo-artifactory", "repo"]]
  objects: [StatefulSet repo-artifactory, StatefulSet repo]
  cause: store-replaced
  harm: data

- id: helmforgedev/charts#1294
  what: With the default strategy, any change to the pod hung for hours on the ReadWriteOnce claim for uploads.
  parts: [files]
  both: [["  strategy: {type: Recreate}\n", ""]]
  edit: [["labels: {app: files}}", "labels: {app: files}, annotations: {checksum/config: b2c4}}"]]
  objects: [Deployment files, PersistentVolumeClaim files-data]
  cause: claim-one-node
  harm: outage

- id: helm/helm#8163
  what: Definitions moved from the templates to the crds folder, so Helm deleted them with all their resources.
  with: |
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: kafkatopics.kafka.strimzi.io}
    spec:
      group: kafka.strimzi.io
      scope: Namespaced
      names: {plural: kafkatopics, kind: KafkaTopic}
      versions:
      - {name: v1beta1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: operator}
    spec:
      replicas: 1
      selector: {matchLabels: {app: operator}}
      template:
        metadata: {labels: {app: operator}}
        spec:
          containers:
          - name: operator
            image: strimzi/operator:0.18.0
  drop: [CustomResourceDefinition kafkatopics.kafka.strimzi.io]
  objects: [CustomResourceDefinition kafkatopics.kafka.strimzi.io]
  cause: other
  note: a custom resource definition leaves the release
  harm: data

- id: kubernetes-sigs/lws#880
  what: The definition was moved out of the templates, and the upgrade deleted it with every workload of that kind.
  with: |
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: leaderworkersets.leaderworkerset.x-k8s.io}
    spec:
      group: leaderworkerset.x-k8s.io
      scope: Namespaced
      names: {plural: leaderworkersets, kind: LeaderWorkerSet}
      versions:
      - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: operator}
    spec:
      replicas: 1
      selector: {matchLabels: {app: operator}}
      template:
        metadata: {labels: {app: operator}}
        spec:
          containers:
          - name: operator
            image: registry.k8s.io/lws/lws:v0.7.0
  edit: [["v0.7.0", "v0.8.0"]]
  drop: [CustomResourceDefinition leaderworkersets.leaderworkerset.x-k8s.io]
  objects: [CustomResourceDefinition leaderworkersets.leaderworkerset.x-k8s.io]
  cause: other
  note: a custom resource definition leaves the release
  harm: data

- id: helm/charts#20245
  what: The Ingress came to name a port that the Service does not have, and answered 503.
  parts: [web]
  both: [["{name: http, port: 80", "{name: http-web, port: 80"]]
  edit: [["port: {number: 80}", "port: {name: http}"]]
  objects: [Ingress web, Service web]
  cause: route
  harm: outage

- id: mesosphere/charts#527
  what: The volume was mounted at the chart's default path while MinIO served another one, so it started empty on the container's disk.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: minio}
    spec:
      replicas: 1
      serviceName: minio
      selector: {matchLabels: {app: minio}}
      template:
        metadata: {labels: {app: minio}}
        spec:
          containers:
          - name: minio
            image: minio/minio:RELEASE.2020-01-03T19-12-21Z
            ports: [{name: api, containerPort: 9000}]
            args: [server, /data]
            volumeMounts: [{name: data, mountPath: /data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
  edit: [["mountPath: /data", "mountPath: /export"]]
  objects: [StatefulSet minio]
  cause: store-path
  harm: data

- id: envoyproxy/gateway#7309
  what: A label added for the proxy's pods went into the generated Service's selector before any pod had it.
  with: |
    {apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyProxy, metadata: {name: edge}, spec: {provider: {type: Kubernetes, kubernetes: {envoyDeployment: {pod: {labels: {tier: edge}}}}}}}
  edit: [["tier: edge", "tier: edge, team: shop"]]
  objects: [EnvoyProxy edge]
  cause: selector
  harm: outage

- id: lobu-ai/lobu#1228
  what: runAsNonRoot was set for an image whose user is a name, so no new container started and the rollout hung.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: worker}
    spec:
      replicas: 1
      selector: {matchLabels: {app: worker}}
      template:
        metadata: {labels: {app: worker}}
        spec:
          containers:
          - name: worker
            image: memcached:1.6.32
            ports: [{name: tcp, containerPort: 11211}]
  edit: [["        ports", "        securityContext: {runAsNonRoot: true}\n        ports"]]
  objects: [Deployment worker]
  cause: other
  note: runAsNonRoot with an image whose user is not numeric
  harm: outage

- id: kubernetes/kubernetes#118670
  what: The account was rendered only while it did not exist, so the upgrade deleted it and the new pod hung.
  parts: [web]
  with: |
    {apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}
  both: [["      containers:\n      - name: web\n", "      serviceAccountName: web\n      containers:\n      - name: web\n"]]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  drop: [ServiceAccount web]
  objects: [ServiceAccount web, Deployment web]
  cause: missing-config
  harm: outage

- id: kubernetes-sigs/aws-load-balancer-controller#1959
  what: Changing the scheme of an Ingress destroyed its load balancer before the new one was there.
  parts: [web]
  both:
  - ["ingressClassName: nginx", "ingressClassName: alb"]
  - ["kind: Ingress\nmetadata: {name: web}", "kind: Ingress\nmetadata: {name: web, annotations: {alb.ingress.kubernetes.io/scheme: internal, alb.ingress.kubernetes.io/target-type: ip}}"]
  edit: [["scheme: internal", "scheme: internet-facing"]]
  objects: [Ingress web]
  cause: entry-dropped
  harm: outage

- id: kubernetes-sigs/aws-load-balancer-controller#1717
  what: Putting an existing Ingress into a named group deleted its load balancer and made a new one.
  parts: [web]
  both:
  - ["ingressClassName: nginx", "ingressClassName: alb"]
  - ["kind: Ingress\nmetadata: {name: web}", "kind: Ingress\nmetadata: {name: web, annotations: {alb.ingress.kubernetes.io/scheme: internal, alb.ingress.kubernetes.io/target-type: ip}}"]
  edit: [["target-type: ip", "target-type: ip, alb.ingress.kubernetes.io/group.name: shared"]]
  objects: [Ingress web]
  cause: entry-dropped
  harm: outage

- id: nextcloud/docker#2079
  what: Nextcloud went from 25 to 27, could not migrate, and could not go back to 26.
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
            image: nextcloud:25.0.10
            ports: [{name: http, containerPort: 80}]
            volumeMounts: [{name: data, mountPath: /var/www/html}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: nextcloud}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: nextcloud}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit: [["25.0.10", "27.0.2"]]
  objects: [Deployment nextcloud]
  cause: store-version
  harm: outage

- id: rancher/backup-restore-operator#39
  what: The storage class of an existing claim was changed, and the upgrade was rejected.
  parts: [files]
  both: [["spec: {accessModes", "spec: {storageClassName: gp2, accessModes"]]
  edit: [["gp2", "st1"]]
  objects: [PersistentVolumeClaim files-data]
  cause: fixed-field
  harm: refused

- id: bitnami/charts#15936
  what: The policy selected pods by chart version, so under a default deny the running etcd members were cut off by the upgrade.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: etcd}
    spec:
      replicas: 3
      serviceName: etcd
      podManagementPolicy: Parallel
      selector: {matchLabels: {app: etcd}}
      template:
        metadata: {labels: {app: etcd, helm.sh/chart: etcd-8.8.0}}
        spec:
          containers:
          - name: etcd
            image: bitnami/etcd:3.5.7
            ports: [{name: client, containerPort: 2379}]
            env:
            - {name: ALLOW_NONE_AUTHENTICATION, value: "yes"}
            - {name: ETCD_INITIAL_CLUSTER_STATE, value: new}
            - {name: ETCD_INITIAL_CLUSTER, value: "etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380"}
            volumeMounts: [{name: data, mountPath: /bitnami/etcd}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: etcd}, spec: {clusterIP: None, selector: {app: etcd}, ports: [{name: tcp, port: 2379}]}}
    ---
    {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: etcd}, spec: {podSelector: {matchLabels: {app: etcd, helm.sh/chart: etcd-8.8.0}}, policyTypes: [Ingress, Egress], ingress: [{ports: [{port: 2379}, {port: 2380}]}], egress: [{}]}}
  edit: [["etcd-8.8.0", "etcd-8.8.1"]]
  objects: [NetworkPolicy etcd, StatefulSet etcd]
  cause: network-policy
  harm: outage

- id: oracle/oci-native-ingress-controller#68
  what: The namespace was rendered only while it did not exist, so an upgrade deleted it with the controller.
  with: |
    {apiVersion: v1, kind: Namespace, metadata: {name: ingress-system}}
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: controller}
    spec:
      replicas: 1
      selector: {matchLabels: {app: controller}}
      template:
        metadata: {labels: {app: controller}}
        spec:
          containers:
          - name: controller
            image: nginxinc/nginx-unprivileged:1.27.3
            ports: [{name: http, containerPort: 8080}]
  drop: [Namespace ingress-system]
  objects: [Namespace ingress-system]
  cause: other
  note: a namespace leaves the release
  harm: outage
