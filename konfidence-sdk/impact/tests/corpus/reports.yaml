# Public reports of harmful upgrades, each rewritten as a small edit. Model-labelled.

- id: openabdev/openab#247
  what: Restructured values gave the claim a new name, so Helm deleted the old claim with its data.
  parts: [files]
  edit: [["files-data", "files-agent-data"]]
  objects: [PersistentVolumeClaim files-data, Deployment files]
  cause: claim-lost
  harm: data

- id: mkubaczyk/helmsman#270
  what: The chart version was part of the selector, so the next version was rejected, and forcing it recreated the workloads.
  parts: [web]
  both:
  - ["Labels: {app: web}", "Labels: {app: web, helm.sh/chart: web-0.6.410}"]
  - ["labels: {app: web}", "labels: {app: web, helm.sh/chart: web-0.6.410}"]
  edit: [["web-0.6.410", "web-0.6.411"]]
  objects: [Deployment web]
  cause: fixed-field
  harm: refused

- id: helm/helm#7916
  what: A rolling update on a ReadWriteOnce claim left the new pod unready while the old pod held the volume.
  parts: [files]
  both: [["{type: Recreate}", "{type: RollingUpdate}"]]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [Deployment files, PersistentVolumeClaim files-data]
  cause: claim-one-node
  harm: outage

- id: bitnami/charts#2411
  what: The upgrade generated new MariaDB passwords, and the application was denied by the database that kept the old ones.
  parts: [web]
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: mariadb}
    spec:
      replicas: 1
      serviceName: mariadb
      selector: {matchLabels: {app: mariadb}}
      template:
        metadata: {labels: {app: mariadb}}
        spec:
          containers:
          - name: mariadb
            image: bitnami/mariadb:10.3.22
            ports: [{name: sql, containerPort: 3306}]
            env:
            - {name: MARIADB_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: mariadb, key: root-password}}}
            - {name: MARIADB_USER, value: app}
            - {name: MARIADB_DATABASE, value: app}
            - {name: MARIADB_PASSWORD, valueFrom: {secretKeyRef: {name: mariadb, key: password}}}
            volumeMounts: [{name: data, mountPath: /bitnami/mariadb}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: mariadb}, spec: {selector: {app: mariadb}, ports: [{name: tcp, port: 3306}]}}
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: mariadb}, stringData: {root-password: <generated>, password: <generated>}}
  both:
  - ["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: DATABASE_PASSWORD, valueFrom: {secretKeyRef: {name: mariadb, key: password}}}\n"]
  - ["LOG_LEVEL: info", "LOG_LEVEL: info, DATABASE_HOST: mariadb"]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [Secret mariadb, StatefulSet mariadb, Deployment web]
  cause: generated-value
  harm: outage

- id: united-manufacturing-hub/united-manufacturing-hub#385
  what: Each upgrade generated a new Grafana admin password that did not match the one in its database.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: grafana}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: grafana}}
      template:
        metadata: {labels: {app: grafana}}
        spec:
          containers:
          - name: grafana
            image: grafana/grafana:8.0.6
            ports: [{name: http, containerPort: 3000}]
            env:
            - {name: GF_SECURITY_ADMIN_PASSWORD, valueFrom: {secretKeyRef: {name: grafana, key: admin-password}}}
            volumeMounts: [{name: data, mountPath: /var/lib/grafana}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: grafana}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: grafana}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: grafana}, stringData: {admin-password: <generated>}}
  objects: [Secret grafana, Deployment grafana]
  cause: generated-value
  harm: outage

- id: bitnami/charts#2016
  what: A new MongoDB password reached the Secret but not the database, so connections failed.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: mongodb}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: mongodb}}
      template:
        metadata: {labels: {app: mongodb}}
        spec:
          containers:
          - name: mongodb
            image: bitnami/mongodb:4.2.3
            ports: [{name: mongo, containerPort: 27017}]
            env:
            - {name: MONGODB_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: mongodb, key: root-password}}}
            volumeMounts: [{name: data, mountPath: /bitnami/mongodb}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: mongodb}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: mongodb}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: mongodb}, stringData: {root-password: first-password}}
  edit: [["first-password", "second-password"]]
  objects: [Secret mongodb, Deployment mongodb]
  cause: credential
  harm: outage

- id: kubernetes/kubernetes#112009
  what: During a rolling update a new pod hung with a Multi-Attach error on the volume of the old pod.
  parts: [files]
  both: [["  strategy: {type: Recreate}\n", ""]]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [Deployment files, PersistentVolumeClaim files-data]
  cause: claim-one-node
  harm: outage

- id: blackjid/home-ops#6426
  what: A change of backup tool changed the data source of existing claims, which blocked the sync.
  parts: [files]
  both: [["spec: {accessModes", "spec: {dataSourceRef: {apiGroup: volsync.backube, kind: ReplicationDestination, name: files}, accessModes"]]
  edit: [["apiGroup: volsync.backube, kind: ReplicationDestination", "apiGroup: backup.example.com, kind: Restore"]]
  objects: [PersistentVolumeClaim files-data]
  cause: fixed-field
  harm: refused

- id: helm/charts#1472
  what: The upgrade pointed at the claim that the installation had made, no longer rendered it, and so deleted it.
  parts: [files]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  drop: [PersistentVolumeClaim files-data]
  objects: [PersistentVolumeClaim files-data, Deployment files]
  cause: claim-lost
  harm: data

- id: Mailu/helm-charts#455
  what: A minor chart upgrade took PostgreSQL from 14 to 17, which would not start on the old files.
  parts: [postgres-bitnami]
  edit: [["postgresql:14.5.0", "postgresql:17.6.0"]]
  objects: [StatefulSet db]
  cause: store-version
  harm: outage

- id: concourse/concourse#8912
  what: A patch release of the application took PostgreSQL from 14 to 15, which did not start.
  parts: [postgres-bitnami]
  edit: [["postgresql:14.5.0", "postgresql:15.4.0"]]
  objects: [StatefulSet db]
  cause: store-version
  harm: outage

- id: trueforge-org/truecharts#4675
  what: An application update brought PostgreSQL 15.1 to data written by 14, and the application stayed down.
  parts: [postgres-bitnami]
  edit: [["postgresql:14.5.0", "postgresql:15.1.0"]]
  objects: [StatefulSet db]
  cause: store-version
  harm: outage

- id: BerriAI/litellm#34963
  what: Pinning a floating image put PostgreSQL 16.2 on data written by 18, and it did not start.
  parts: [postgres-bitnami]
  both: [["postgresql:14.5.0", "postgresql:latest"]]
  edit: [["bitnami/postgresql:latest", "bitnamilegacy/postgresql:16.2.0-debian-12-r6"]]
  objects: [StatefulSet db]
  cause: store-version
  harm: outage

- id: prometheus-operator/prometheus-operator#4408
  what: The pods lost a label that the Service still selected, which left it without endpoints.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: prometheus}
    spec:
      replicas: 2
      serviceName: prometheus
      selector: {matchLabels: {prometheus: k8s}}
      template:
        metadata: {labels: {prometheus: k8s, app: prometheus}}
        spec:
          containers:
          - name: prometheus
            image: quay.io/prometheus/prometheus:v2.31.1
            ports: [{name: web, containerPort: 9090}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: prometheus}, spec: {selector: {app: prometheus}, ports: [{name: web, port: 9090}]}}
  edit: [["{prometheus: k8s, app: prometheus}", "{prometheus: k8s, app.kubernetes.io/name: prometheus}"]]
  objects: [Service prometheus, StatefulSet prometheus]
  cause: selector
  harm: outage

- id: helm/charts#4665
  what: The upgraded chart made a new claim instead of using the old one, and all dashboards were gone.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: grafana}
    spec:
      replicas: 1
      strategy: {type: Recreate}
      selector: {matchLabels: {app: grafana}}
      template:
        metadata: {labels: {app: grafana}}
        spec:
          containers:
          - name: grafana
            image: grafana/grafana:4.6.3
            ports: [{name: http, containerPort: 3000}]
            volumeMounts: [{name: data, mountPath: /var/lib/grafana}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: grafana-grafana}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: grafana-grafana}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit:
  - ["grafana-grafana", "grafana"]
  - ["grafana:4.6.3", "grafana:5.0.4"]
  objects: [PersistentVolumeClaim grafana-grafana, Deployment grafana]
  cause: claim-lost
  harm: data

- id: rancher/charts#10
  what: WordPress on block storage could not be upgraded, because the new pod waited for the volume of the old one.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: wordpress}
    spec:
      replicas: 1
      selector: {matchLabels: {app: wordpress}}
      template:
        metadata: {labels: {app: wordpress}}
        spec:
          containers:
          - name: wordpress
            image: wordpress:4.9.5
            ports: [{name: http, containerPort: 80}]
            volumeMounts: [{name: data, mountPath: /var/www/html}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: wordpress}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: wordpress}, spec: {storageClassName: longhorn, accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit: [["4.9.5", "4.9.6"]]
  objects: [Deployment wordpress, PersistentVolumeClaim wordpress]
  cause: claim-one-node
  harm: outage

- id: helm/charts#20923
  what: The init container that set the mode of the data directory was turned off, and PostgreSQL refused its permissions.
  parts: [postgres-bitnami]
  both:
  - ["14.5.0", "11.7.0"]
  - ["      containers:\n", "      initContainers: [{name: permissions, image: \"busybox:1.36\", securityContext: {runAsUser: 0}, command: [sh, -c, \"mkdir -p /v/data && chown -R 1001:1001 /v && chmod 700 /v/data\"], volumeMounts: [{name: data, mountPath: /v}]}]\n      containers:\n"]
  edit: [["      initContainers: [{name: permissions, image: \"busybox:1.36\", securityContext: {runAsUser: 0}, command: [sh, -c, \"mkdir -p /v/data && chown -R 1001:1001 /v && chmod 700 /v/data\"], volumeMounts: [{name: data, mountPath: /v}]}]\n", ""]]
  objects: [StatefulSet db]
  cause: other
  note: init container that repairs permissions removed
  harm: outage

- id: deckhouse/deckhouse#12349
  what: The class of a load balancer was changed, which cannot be done without recreating the Service.
  parts: [web]
  both: [["spec: {selector: {app: web}", "spec: {type: LoadBalancer, loadBalancerClass: example.com/first, selector: {app: web}"]]
  edit: [["example.com/first", "example.com/second"]]
  objects: [Service web]
  cause: fixed-field
  harm: refused

- id: emqx/emqx-operator#1193
  what: The new operator listed its resources across the cluster with rights for one namespace only, and crashed.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: operator}
    spec:
      replicas: 1
      selector: {matchLabels: {app: operator}}
      template:
        metadata: {labels: {app: operator}}
        spec:
          serviceAccountName: operator
          containers:
          - name: operator
            image: emqx/emqx-operator-controller:2.2.29
    ---
    {apiVersion: v1, kind: ServiceAccount, metadata: {name: operator}}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: operator}, rules: [{apiGroups: [apps.emqx.io], resources: [emqxes], verbs: [get, list, watch]}]}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: operator}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: operator}, subjects: [{kind: ServiceAccount, name: operator}]}
  edit: [["2.2.29", "2.3.0"]]
  objects: [Deployment operator, Role operator, RoleBinding operator]
  cause: rights
  harm: outage

- id: dragonflydb/dragonfly-operator#545
  what: The new operator watched ConfigMaps, which its role did not allow, and crashed.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: operator}
    spec:
      replicas: 1
      selector: {matchLabels: {app: operator}}
      template:
        metadata: {labels: {app: operator}}
        spec:
          serviceAccountName: operator
          containers:
          - name: operator
            image: docker.dragonflydb.io/dragonflydb/operator:v1.5.0
    ---
    {apiVersion: v1, kind: ServiceAccount, metadata: {name: operator}}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: operator}, rules: [{apiGroups: [""], resources: [pods, services], verbs: [get, list, watch]}]}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: operator}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: operator}, subjects: [{kind: ServiceAccount, name: operator, namespace: default}]}
  edit: [["v1.5.0", "v1.6.0"]]
  objects: [Deployment operator, ClusterRole operator]
  cause: rights
  harm: outage

- id: sentry-kubernetes/charts#880
  what: The new pods needed a Secret that only a pre-install hook makes, so after an upgrade it was missing.
  parts: [web]
  edit: [["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: SYSTEM_KEY, valueFrom: {secretKeyRef: {name: system-key, key: key}}}\n"]]
  add: |
    {apiVersion: v1, kind: Secret, metadata: {name: system-key, annotations: {helm.sh/hook: "pre-install"}}, stringData: {key: <generated>}}
  objects: [Deployment web, Secret system-key]
  cause: missing-config
  harm: outage

- id: community-charts/helm-charts#66
  what: The new version read a Secret that is generated on installation only, and its pod did not start.
  parts: [web]
  edit:
  - ["unprivileged:1.27.3", "unprivileged:1.27.4"]
  - ["envFrom: [{configMapRef: {name: web-config}}]", "envFrom: [{configMapRef: {name: web-config}}, {secretRef: {name: server-key}}]"]
  objects: [Deployment web]
  cause: missing-config
  harm: outage

- id: jfrog/charts#1819
  what: Pods were pointed at one unified Secret, which lacked the key that lived in the user's own Secret.
  parts: [web]
  both: [["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: MASTER_KEY, valueFrom: {secretKeyRef: {name: own-master-key, key: master-key}}}\n"]]
  edit:
  - ["name: own-master-key", "name: unified"]
  - ["name: web-secret", "name: unified"]
  objects: [Deployment web, Secret unified]
  cause: missing-config
  harm: outage

- id: open-webui/helm-charts#272
  what: The Redis address changed to a name that no Service has, and the application could not connect.
  parts: [web]
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: redis-master}
    spec:
      replicas: 1
      serviceName: redis-master
      selector: {matchLabels: {app: redis-master}}
      template:
        metadata: {labels: {app: redis-master}}
        spec:
          containers:
          - name: redis-master
            image: bitnami/redis:7.4.2
            ports: [{name: redis, containerPort: 6379}]
            env:
            - {name: ALLOW_EMPTY_PASSWORD, value: "yes"}
            volumeMounts: [{name: data, mountPath: /bitnami/redis/data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: redis-master}, spec: {selector: {app: redis-master}, ports: [{name: tcp, port: 6379}]}}
  both: [["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: REDIS_URL, value: \"redis://redis-master:6379/0\"}\n"]]
  edit: [["redis://redis-master", "redis://redis"]]
  objects: [Deployment web]
  cause: address
  harm: outage

- id: helm/charts#3197
  what: The chart dropped the Service that it had told applications to use, and those applications failed.
  parts: [redis]
  with: |
    {apiVersion: v1, kind: Service, metadata: {name: redis-ha}, spec: {selector: {app: redis}, ports: [{name: tcp, port: 6379}]}}
  drop: [Service redis-ha]
  objects: [Service redis-ha]
  cause: address
  harm: outage

- id: bitnami/charts#7405
  what: A new image for a standalone MongoDB rolled out beside the old pod and could not lock the storage.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: mongodb}
    spec:
      replicas: 1
      strategy: {type: RollingUpdate}
      selector: {matchLabels: {app: mongodb}}
      template:
        metadata: {labels: {app: mongodb}}
        spec:
          containers:
          - name: mongodb
            image: bitnami/mongodb:4.4.7
            ports: [{name: mongo, containerPort: 27017}]
            volumeMounts: [{name: data, mountPath: /bitnami/mongodb}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: mongodb}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: mongodb}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit: [["4.4.7", "4.4.8"]]
  objects: [Deployment mongodb, PersistentVolumeClaim mongodb]
  cause: claim-one-node
  harm: outage

- id: rabbitmq/cluster-operator#1297
  what: A RabbitMQ cluster was taken from 3.11 back to 3.10, and the rollout hung on its last pod.
  with: |
    {apiVersion: rabbitmq.com/v1beta1, kind: RabbitmqCluster, metadata: {name: mq}, spec: {replicas: 3, image: "rabbitmq:3.11-management"}}
  edit: [["3.11", "3.10"]]
  objects: [RabbitmqCluster mq]
  cause: store-version
  harm: outage

- id: confluentinc/cp-helm-charts#242
  what: A new ZooKeeper image rolled on to the next member before the last one really served, and the quorum was lost.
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
            image: confluentinc/cp-zookeeper:5.0.1
            ports: [{name: client, containerPort: 2181}]
            env:
            - {name: ZOOKEEPER_CLIENT_PORT, value: "2181"}
            - {name: ZOOKEEPER_SERVERS, value: "zookeeper-0.zookeeper:2888:3888;zookeeper-1.zookeeper:2888:3888;zookeeper-2.zookeeper:2888:3888"}
            volumeMounts: [{name: data, mountPath: /var/lib/zookeeper/data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: zookeeper}, spec: {clusterIP: None, selector: {app: zookeeper}, ports: [{name: tcp, port: 2181}]}}
  edit: [["5.0.1", "5.1.2"]]
  objects: [StatefulSet zookeeper]
  cause: quorum
  harm: outage

- id: bitnami/charts#32637
  what: The list of controller voters was dropped from the configuration, and the existing Kafka cluster did not come up.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: kafka}
    spec:
      replicas: 1
      serviceName: kafka
      selector: {matchLabels: {app: kafka}}
      template:
        metadata: {labels: {app: kafka}}
        spec:
          volumes: [{name: config, configMap: {name: kafka}}]
          containers:
          - name: kafka
            image: bitnami/kafka:3.9.0
            ports: [{name: client, containerPort: 9092}]
            volumeMounts: [{name: data, mountPath: /bitnami/kafka}, {name: config, mountPath: /opt/bitnami/kafka/config/server.properties, subPath: server.properties}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: kafka}, spec: {clusterIP: None, selector: {app: kafka}, ports: [{name: tcp, port: 9093}]}}
    ---
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: kafka}
    data:
      server.properties: |
        process.roles=controller,broker
        node.id=0
        log.dirs=/bitnami/kafka/data
        controller.quorum.voters=0@kafka-0.kafka:9093
  edit:
  - ["kafka:3.9.0", "kafka:4.0.0"]
  - ["voters=0@", "bootstrap.servers="]
  objects: [ConfigMap kafka, StatefulSet kafka]
  cause: quorum
  harm: outage

- id: hashicorp/consul-k8s#1516
  what: Going from three Consul servers to five also restarted the old ones, and Raft lost its consensus.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: consul}
    spec:
      replicas: 3
      serviceName: consul
      podManagementPolicy: Parallel
      selector: {matchLabels: {app: consul}}
      template:
        metadata: {labels: {app: consul}}
        spec:
          containers:
          - name: consul
            image: hashicorp/consul:1.13.1
            ports: [{name: http, containerPort: 8500}]
            args: [agent, -server, -bootstrap-expect=3, -retry-join=consul]
            volumeMounts: [{name: data, mountPath: /consul/data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: consul}, spec: {clusterIP: None, selector: {app: consul}, ports: [{name: tcp, port: 8500}]}}
  edit:
  - ["replicas: 3", "replicas: 5"]
  - ["expect=3", "expect=5"]
  objects: [StatefulSet consul]
  cause: quorum
  harm: outage

- id: anchore/anchore-charts#271
  what: The image kept its data outside of the mount, so the upgrade that corrected the mount lost the database.
  with: |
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
            image: centos/postgresql-96-centos7:latest
            ports: [{name: sql, containerPort: 5432}]
            env:
            - {name: POSTGRESQL_ADMIN_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}
            - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}
            volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: db-data}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: db-data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: db-secret}, stringData: {password: first-password}}
  edit: [["mountPath: /var/lib/postgresql/data", "mountPath: /var/lib/pgsql/data"]]
  objects: [Deployment db, PersistentVolumeClaim db-data]
  cause: store-path
  harm: data

- id: elastic/helm-charts#284
  what: The Service selected on the chart version, so an upgrade took all running pods out of it at once.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: search}
    spec:
      replicas: 3
      serviceName: search
      selector: {matchLabels: {app: search}}
      template:
        metadata: {labels: {app: search, chart: search-7.3.0}}
        spec:
          containers:
          - name: search
            image: docker.elastic.co/elasticsearch/elasticsearch:7.3.0
            ports: [{name: http, containerPort: 9200}]
            volumeMounts: [{name: data, mountPath: /usr/share/elasticsearch/data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: search}, spec: {selector: {app: search, chart: search-7.3.0}, ports: [{name: http, port: 9200}]}}
  edit: [["search-7.3.0", "search-7.3.2"]]
  objects: [Service search, StatefulSet search]
  cause: selector
  harm: outage

- id: portworx/helm#128
  what: Each upgrade generated a new cluster encryption key, which no longer matched the one given to the storage at installation.
  with: |
    {apiVersion: v1, kind: Secret, metadata: {name: volume-encryption}, stringData: {cluster-wide-secret-key: <generated>}}
    ---
    apiVersion: batch/v1
    kind: Job
    metadata: {name: set-key, annotations: {helm.sh/hook: "post-install"}}
    spec:
      template:
        spec: {restartPolicy: Never, containers: [{name: job, image: "busybox:1.36", command: [sh, -c, "test -n \"$KEY\""], env: [{name: KEY, valueFrom: {secretKeyRef: {name: volume-encryption, key: cluster-wide-secret-key}}}]}]}
  objects: [Secret volume-encryption]
  cause: generated-value
  harm: outage

- id: soundspan/soundspan#25
  what: Each upgrade generated the encryption key and the database password anew, which made stored settings unreadable.
  parts: [web, postgres]
  both:
  - ["first-key", "<generated>, encryption-key: <generated>"]
  - ["first-password", "<generated>"]
  - ["        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n", "        - {name: SESSION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: session-key}}}\n        - {name: SETTINGS_ENCRYPTION_KEY, valueFrom: {secretKeyRef: {name: web-secret, key: encryption-key}}}\n        - {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}\n"]
  objects: [Secret web-secret, Secret db-secret, StatefulSet db, Deployment web]
  cause: generated-value
  harm: data

- id: argoproj/argo-helm#3296
  what: The chart took replicated Redis from 7.4 back to 7.2, which could not load the newer dump.
  parts: [redis]
  both:
  - ["redis:7.2.8", "public.ecr.aws/docker/library/redis:7.4.2-alpine"]
  - ["replicas: 1", "replicas: 3"]
  - ["  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]", "      volumes: [{name: data, emptyDir: {}}]"]
  - ["        volumeMounts", "        command: [sh, -c, '[ \"$HOSTNAME\" = redis-0 ] && exec redis-server; exec redis-server --replicaof redis-0.redis 6379']\n        volumeMounts"]
  - ["spec: {selector: {app: redis}", "spec: {clusterIP: None, selector: {app: redis}"]
  edit: [["7.4.2", "7.2.8"]]
  objects: [StatefulSet redis]
  cause: store-version
  harm: outage

- id: bitnami/charts#18861
  what: A patch release of the chart took Redis from 7.2 back to 7.0, and the updated pods crashed.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: redis}
    spec:
      replicas: 6
      serviceName: redis
      selector: {matchLabels: {app: redis}}
      template:
        metadata: {labels: {app: redis}}
        spec:
          containers:
          - name: redis
            image: bitnami/redis-cluster:7.2.0-debian-11-r0
            ports: [{name: redis, containerPort: 6379}]
            env:
            - {name: ALLOW_EMPTY_PASSWORD, value: "yes"}
            volumeMounts: [{name: data, mountPath: /bitnami/redis/data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: redis}, spec: {clusterIP: None, selector: {app: redis}, ports: [{name: tcp, port: 6379}]}}
  edit: [["7.2.0-debian", "7.0.12-debian"]]
  objects: [StatefulSet redis]
  cause: store-version
  harm: outage

- id: cloudfoundry/cf-for-k8s#212
  what: Bitnami's PostgreSQL was swapped for a build of the plain image, which found no configuration file in the old data.
  parts: [postgres-bitnami]
  both: [["14.5.0", "11.7.0"]]
  edit: [["bitnami/postgresql:11.7.0", "postgres:11.7"]]
  objects: [StatefulSet db]
  cause: store-program
  harm: outage

- id: camunda/camunda-platform-helm#7049
  what: A zone suffix renamed the StatefulSet, whose pod started on a new claim and left the old data stranded.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: zeebe}
    spec:
      replicas: 1
      serviceName: zeebe
      selector: {matchLabels: {app: zeebe}}
      template:
        metadata: {labels: {app: zeebe}}
        spec:
          containers:
          - name: zeebe
            image: camunda/zeebe:8.6.0
            ports: [{name: gateway, containerPort: 26500}]
            volumeMounts: [{name: data, mountPath: /usr/local/zeebe/data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
  edit:
  - ["metadata: {name: zeebe}", "metadata: {name: zeebe-london}"]
  - ["serviceName: zeebe", "serviceName: zeebe-london"]
  objects: [StatefulSet zeebe, StatefulSet zeebe-london]
  cause: store-replaced
  harm: data

- id: CloudPirates-io/helm-charts#707
  what: A change to the labels of the claim template made the upgrade of existing databases fail.
  parts: [postgres]
  edit: [["{metadata: {name: data}", "{metadata: {name: data, labels: {app.kubernetes.io/name: postgres}}"]]
  objects: [StatefulSet db]
  cause: fixed-field
  harm: refused

- id: kubernetes/kubernetes#116891
  what: With one pod on each node and a required anti-affinity, the pod of a new image stayed pending and the rollout hung.
  parts: [web]
  both:
  - ["replicas: 2", "replicas: 3"]
  - ["      containers:\n      - name: web\n", "      affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{labelSelector: {matchLabels: {app: web}}, topologyKey: kubernetes.io/hostname}]}}\n      containers:\n      - name: web\n"]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [Deployment web]
  cause: scheduling
  harm: outage

- id: rancher/fleet#792
  what: A pod with a host port, pinned to one node, could not be replaced while the old one held the port.
  parts: [web]
  both:
  - ["replicas: 2", "replicas: 1"]
  - ["containerPort: 8080", "containerPort: 8080, hostPort: 8080"]
  - ["      containers:\n      - name: web\n", "      nodeSelector: {kubernetes.io/hostname: node-1}\n      containers:\n      - name: web\n"]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [Deployment web]
  cause: scheduling
  harm: outage

- id: helm/helm#11917
  what: The Deployment named one replica beside an autoscaler, so each upgrade cut hundreds of pods down to one.
  parts: [web]
  with: |
    {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, minReplicas: 300, maxReplicas: 400}}
  both: [["replicas: 2", "replicas: 1"]]
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [Deployment web, HorizontalPodAutoscaler web]
  cause: replicas
  harm: outage

- id: strimzi/strimzi-kafka-operator#3877
  what: The operator's new chart no longer rendered its definitions, and all Kafka clusters were removed.
  with: |
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: kafkas.kafka.strimzi.io}
    spec:
      group: kafka.strimzi.io
      scope: Namespaced
      names: {plural: kafkas, kind: Kafka}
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
            image: strimzi/operator:0.19.0
  edit: [["0.19.0", "0.20.0"]]
  drop: [CustomResourceDefinition kafkas.kafka.strimzi.io]
  objects: [CustomResourceDefinition kafkas.kafka.strimzi.io]
  cause: other
  note: a custom resource definition leaves the release
  harm: data

- id: helm/helm#4697
  what: The definitions became installation hooks, so the upgrade deleted them.
  with: |
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: certificates.certmanager.example.com}
    spec:
      group: certmanager.example.com
      scope: Namespaced
      names: {plural: certificates, kind: Certificate}
      versions:
      - {name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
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
            image: quay.io/jetstack/cert-manager-controller:v0.4.1
  edit:
  - ["v0.4.1", "v0.5.0"]
  - ["{name: certificates.certmanager.example.com}", "{name: certificates.certmanager.example.com, annotations: {helm.sh/hook: crd-install}}"]
  objects: [CustomResourceDefinition certificates.certmanager.example.com]
  cause: other
  note: a custom resource definition leaves the release
  harm: data

- id: bitnami/charts#34093
  what: The Service's port was renamed while the Ingress kept the old name, which cut off the API.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: minio}
    spec:
      replicas: 1
      selector: {matchLabels: {app: minio}}
      template:
        metadata: {labels: {app: minio}}
        spec:
          containers:
          - name: minio
            image: bitnami/minio:2025.5.24
            ports: [{name: api, containerPort: 9000}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: minio}, spec: {selector: {app: minio}, ports: [{name: api, port: 9000}]}}
    ---
    apiVersion: networking.k8s.io/v1
    kind: Ingress
    metadata: {name: minio}
    spec:
      ingressClassName: nginx
      tls: [{hosts: [s3.example.com], secretName: minio-tls}]
      rules:
      - host: s3.example.com
        http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: minio, port: {name: api}}}}]}
  edit: [["{name: api, port: 9000}", "{name: tcp-api, port: 9000}"]]
  objects: [Ingress minio, Service minio]
  cause: route
  harm: outage

- id: cruise-automation/k-rail#76
  what: The webhook's Service left port 443, which the webhook still called, and nothing could be deployed any more.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: policy}
    spec:
      replicas: 1
      selector: {matchLabels: {app: policy}}
      template:
        metadata: {labels: {app: policy}}
        spec:
          containers:
          - name: policy
            image: cruise/k-rail:v1.5.0
            ports: [{name: https, containerPort: 10250}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: policy}, spec: {selector: {app: policy}, ports: [{port: 443, targetPort: 10250}]}}
    ---
    apiVersion: admissionregistration.k8s.io/v1
    kind: MutatingWebhookConfiguration
    metadata: {name: policy}
    webhooks:
    - name: policy.example.com
      admissionReviewVersions: [v1]
      sideEffects: None
      failurePolicy: Fail
      clientConfig: {service: {name: policy, namespace: default}}
      rules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments]}]
  edit: [["port: 443", "port: 10250"]]
  objects: [Service policy, MutatingWebhookConfiguration policy]
  cause: port
  harm: outage

- id: devantler-tech/platform#3404
  what: A cluster-wide policy with a single deny rule and no allow rule also cut the pods off from DNS.
  parts: [web]
  add: |
    {apiVersion: cilium.io/v2, kind: CiliumClusterwideNetworkPolicy, metadata: {name: deny-range}, spec: {endpointSelector: {}, egressDeny: [{toCIDR: [192.0.2.1/32]}]}}
  objects: [CiliumClusterwideNetworkPolicy deny-range, Deployment web]
  cause: network-policy
  harm: outage

- id: kubeflow/katib#1939
  what: The upgrade pinned MySQL to 8.0.26 on data written by 8.0.30, and it refused to start.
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
            image: mysql:8
            ports: [{name: sql, containerPort: 3306}]
            env:
            - {name: MYSQL_ROOT_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}
            volumeMounts: [{name: data, mountPath: /var/lib/mysql}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: mysql}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: mysql}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
    ---
    {apiVersion: v1, kind: Secret, metadata: {name: db-secret}, stringData: {password: first-password}}
  edit: [["mysql:8", "mysql:8.0.26"]]
  objects: [Deployment mysql]
  cause: store-version
  harm: outage

- id: cloudfoundry-incubator/kubecf#1325
  what: The public Services selected on the version, so during an upgrade they ignored the working pods.
  parts: [web]
  both:
  - ["labels: {app: web}", "labels: {app: web, app.kubernetes.io/version: 2.3.0}"]
  - ["spec: {selector: {app: web}", "spec: {type: LoadBalancer, selector: {app: web, app.kubernetes.io/version: 2.3.0}"]
  edit: [["2.3.0", "2.4.0"]]
  objects: [Service web, Deployment web]
  cause: selector
  harm: outage

- id: redpanda-data/helm-charts#749
  what: The pods of the upgrade's Jobs carried the broker's labels, so the Service sent them its traffic.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: redpanda}
    spec:
      replicas: 1
      serviceName: redpanda
      selector: {matchLabels: {app: redpanda}}
      template:
        metadata: {labels: {app: redpanda}}
        spec:
          containers:
          - name: redpanda
            image: redpandadata/redpanda:v23.2.9
            ports: [{name: kafka, containerPort: 9092}]
            volumeMounts: [{name: data, mountPath: /var/lib/redpanda/data}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: redpanda}, spec: {selector: {app: redpanda}, ports: [{name: tcp, port: 9092}]}}
  add: |
    apiVersion: batch/v1
    kind: Job
    metadata: {name: post-upgrade, annotations: {helm.sh/hook: "post-upgrade"}}
    spec:
      template:
        metadata: {labels: {app: redpanda}}
        spec: {restartPolicy: Never, containers: [{name: job, image: "redpandadata/redpanda:v23.2.9", command: [rpk, cluster, health]}]}
  objects: [Service redpanda, Job post-upgrade]
  cause: selector
  harm: outage

- id: supabase-community/supabase-kubernetes#241
  what: The chart set another service name on the database's StatefulSet, and the upgrade was rejected.
  parts: [postgres]
  both: [["serviceName: db", "serviceName: \"\""]]
  edit: [["serviceName: \"\"", "serviceName: db"]]
  objects: [StatefulSet db]
  cause: fixed-field
  harm: refused

- id: memgraph/helm-charts#275
  what: The image's user id changed and the init container that set the owner was removed, so the database refused its directory.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: memgraph}
    spec:
      replicas: 1
      serviceName: memgraph
      selector: {matchLabels: {app: memgraph}}
      template:
        metadata: {labels: {app: memgraph}}
        spec:
          initContainers: [{name: own, image: "memgraph/memgraph:3.1.0", securityContext: {runAsUser: 0}, command: [chown, -R, "memgraph:memgraph", /var/lib/memgraph], volumeMounts: [{name: data, mountPath: /var/lib/memgraph}]}]
          containers:
          - name: memgraph
            image: memgraph/memgraph:3.1.0
            ports: [{name: bolt, containerPort: 7687}]
            volumeMounts: [{name: data, mountPath: /var/lib/memgraph}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
  edit:
  - ["initContainers: [{name: own, image: \"memgraph/memgraph:3.1.0\", securityContext: {runAsUser: 0}, command: [chown, -R, \"memgraph:memgraph\", /var/lib/memgraph], volumeMounts: [{name: data, mountPath: /var/lib/memgraph}]}]", "securityContext: {runAsUser: 101, runAsGroup: 103, fsGroup: 103}"]
  - ["3.1.0", "3.9.0"]
  objects: [StatefulSet memgraph]
  cause: store-program
  harm: outage

- id: openabdev/openab#117
  what: Renaming the chart renamed all objects, and the pod started on an empty claim without its logins.
  parts: [files]
  edit: [["files", "files-app"]]
  objects: [PersistentVolumeClaim files-data, Deployment files, Deployment files-app]
  cause: claim-lost
  harm: data

- id: Hubs-Foundation/hubs-cloud#387
  what: The mount was moved away from PostgreSQL's default directory, so the data went to a volume that ends with the pod.
  parts: [postgres-deployment]
  both: [["        - {name: PGDATA, value: /var/lib/postgresql/data/pgdata}\n", ""]]
  edit: [["mountPath: /var/lib/postgresql/data", "mountPath: /var/lib/postgresql"]]
  objects: [Deployment db, PersistentVolumeClaim db-data]
  cause: store-path
  harm: data

- id: helm/charts#19100
  what: A pre-upgrade Job began to use an account that the same upgrade creates only later, so it never got a pod.
  parts: [web]
  with: |
    apiVersion: batch/v1
    kind: Job
    metadata: {name: migrate, annotations: {helm.sh/hook: "pre-upgrade"}}
    spec:
      template:
        spec: {restartPolicy: Never, containers: [{name: job, image: "kong:1.4", command: [kong, migrations, up]}]}
  edit:
  - ["{restartPolicy", "{serviceAccountName: web, restartPolicy"]
  - ["      containers:\n      - name: web\n", "      serviceAccountName: web\n      containers:\n      - name: web\n"]
  add: |
    {apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}
  objects: [Job migrate, ServiceAccount web]
  cause: missing-config
  harm: outage

- id: Kong/charts#30
  what: The account was a hook that each upgrade recreated, which voided the token of the running controller.
  parts: [web]
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: controller}
    spec:
      replicas: 1
      selector: {matchLabels: {app: controller}}
      template:
        metadata: {labels: {app: controller}}
        spec:
          serviceAccountName: controller
          containers:
          - name: controller
            image: kong/kubernetes-ingress-controller:1.3
    ---
    {apiVersion: v1, kind: ServiceAccount, metadata: {name: controller, annotations: {helm.sh/hook: "pre-install,pre-upgrade", helm.sh/hook-delete-policy: before-hook-creation}}}
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]
  objects: [ServiceAccount controller, Deployment controller]
  cause: missing-config
  harm: outage

- id: kubernetes-sigs/aws-load-balancer-controller#2532
  what: Naming another Service in the canary action recreated parts of the load balancer under live traffic.
  parts: [web]
  with: |
    {apiVersion: v1, kind: Service, metadata: {name: web-a}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}}
    ---
    {apiVersion: v1, kind: Service, metadata: {name: web-b}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: http}]}}
  both:
  - ["ingressClassName: nginx", "ingressClassName: alb"]
  - ["kind: Ingress\nmetadata: {name: web}", "kind: Ingress\nmetadata: {name: web, annotations: {alb.ingress.kubernetes.io/scheme: internal, alb.ingress.kubernetes.io/target-type: ip}}"]
  - ["target-type: ip", "target-type: ip, alb.ingress.kubernetes.io/actions.canary: '{\"type\":\"forward\",\"forwardConfig\":{\"targetGroups\":[{\"serviceName\":\"web\",\"servicePort\":\"80\",\"weight\":2},{\"serviceName\":\"web-a\",\"servicePort\":\"80\",\"weight\":98}]}}'"]
  - ["{name: web, port: {number: 80}}", "{name: canary, port: {name: use-annotation}}"]
  edit: [["\"web-a\"", "\"web-b\""]]
  objects: [Ingress web]
  cause: entry-dropped
  harm: outage

- id: kubernetes-sigs/aws-load-balancer-controller#1928
  what: The Ingress got a suffix to its name, which replaced its load balancer.
  parts: [web]
  both:
  - ["ingressClassName: nginx", "ingressClassName: alb"]
  - ["kind: Ingress\nmetadata: {name: web}", "kind: Ingress\nmetadata: {name: web, annotations: {alb.ingress.kubernetes.io/scheme: internal, alb.ingress.kubernetes.io/target-type: ip}}"]
  edit: [["{name: web, annotations", "{name: web-internal, annotations"]]
  objects: [Ingress web, Ingress web-internal]
  cause: entry-dropped
  harm: outage

- id: nextcloud/helm#20
  what: The chart took Nextcloud from 17 straight to 19, which broke existing installations.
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
            image: nextcloud:17.0.0-apache
            ports: [{name: http, containerPort: 80}]
            volumeMounts: [{name: data, mountPath: /var/www/html}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: nextcloud}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: nextcloud}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit: [["17.0.0-apache", "19.0.3-apache"]]
  objects: [Deployment nextcloud]
  cause: store-version
  harm: outage

- id: nextcloud/helm#103
  what: Nextcloud 21 was run on the data of 19, after which the version in between would not start either.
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
            image: nextcloud:19.0.12
            ports: [{name: http, containerPort: 80}]
            volumeMounts: [{name: data, mountPath: /var/www/html}]
          volumes: [{name: data, persistentVolumeClaim: {claimName: nextcloud}}]
    ---
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: nextcloud}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}
  edit: [["19.0.12", "21.0.2"]]
  objects: [Deployment nextcloud]
  cause: store-version
  harm: outage

- id: helm/helm#4095
  what: The source of a PersistentVolume was changed, and the upgrade was rejected.
  parts: [postgres-deployment]
  with: |
    {apiVersion: v1, kind: PersistentVolume, metadata: {name: postgres-data}, spec: {storageClassName: manual, capacity: {storage: 8Gi}, accessModes: [ReadWriteOnce], hostPath: {path: /mnt/first}}}
  both: [["spec: {accessModes", "spec: {storageClassName: manual, accessModes"]]
  edit: [["/mnt/first", "/mnt/second"]]
  objects: [PersistentVolume postgres-data]
  cause: fixed-field
  harm: refused

- id: ONLYOFFICE/Kubernetes-DocSpace#222
  what: The chart rendered its default storage class for claims that had another one, and the upgrade was rejected.
  parts: [files]
  both: [["accessModes: [ReadWriteOnce]", "storageClassName: nfs-client, accessModes: [ReadWriteMany]"]]
  edit: [["nfs-client", "nfs"]]
  objects: [PersistentVolumeClaim files-data]
  cause: fixed-field
  harm: refused

- id: helm/charts#16535
  what: The claim gained a null storage class, which would unset the default one it had been given, and the upgrade was rejected.
  parts: [files]
  edit: [["spec: {accessModes", "spec: {storageClassName: null, accessModes"]]
  objects: [PersistentVolumeClaim files-data]
  cause: fixed-field
  harm: refused

- id: projectcalico/calico#314
  what: The new manifests overwrote the address pool with one without IP-in-IP, and pods lost their connections.
  with: |
    {apiVersion: crd.projectcalico.org/v1, kind: IPPool, metadata: {name: pods}, spec: {cidr: 192.168.0.0/16, ipipMode: Always, natOutgoing: true}}
  edit: [["ipipMode: Always, ", ""]]
  objects: [IPPool pods]
  cause: other
  note: the pod network's encapsulation is turned off
  harm: outage

- id: openebs/mayastor#1659
  what: etcd went from one member to three with its initial state still set to new, and the cluster broke.
  with: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: etcd}
    spec:
      replicas: 1
      serviceName: etcd
      podManagementPolicy: Parallel
      selector: {matchLabels: {app: etcd}}
      template:
        metadata: {labels: {app: etcd}}
        spec:
          containers:
          - name: etcd
            image: bitnami/etcd:3.5.6
            ports: [{name: client, containerPort: 2379}]
            env:
            - {name: ALLOW_NONE_AUTHENTICATION, value: "yes"}
            - {name: ETCD_INITIAL_CLUSTER_STATE, value: new}
            - {name: ETCD_INITIAL_CLUSTER, value: "etcd-0=http://etcd-0.etcd:2380"}
            volumeMounts: [{name: data, mountPath: /bitnami/etcd}]
      volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}}]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: etcd}, spec: {clusterIP: None, selector: {app: etcd}, ports: [{name: tcp, port: 2379}]}}
  edit:
  - ["replicas: 1", "replicas: 3"]
  - ["etcd-0=http://etcd-0.etcd:2380", "etcd-0=http://etcd-0.etcd:2380,etcd-1=http://etcd-1.etcd:2380,etcd-2=http://etcd-2.etcd:2380"]
  objects: [StatefulSet etcd]
  cause: quorum
  harm: outage

- id: helm/helm#4315
  what: The upgrade no longer rendered the namespace, so Helm deleted it with the database in it.
  with: |
    {apiVersion: v1, kind: Namespace, metadata: {name: testing}}
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: mongo}
    spec:
      replicas: 1
      selector: {matchLabels: {app: mongo}}
      template:
        metadata: {labels: {app: mongo}}
        spec:
          containers:
          - name: mongo
            image: mongo:3.4
            ports: [{name: mongo, containerPort: 27017}]
  edit: [["mongo:3.4", "mongo:3.6"]]
  drop: [Namespace testing]
  objects: [Namespace testing]
  cause: other
  note: a namespace leaves the release
  harm: data

- id: helm/helm#10195
  what: The namespace was taken out of the chart in favour of Helm's flag, and the upgrade deleted it.
  with: |
    {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
    ---
    {apiVersion: v1, kind: LimitRange, metadata: {name: defaults}, spec: {limits: [{type: Container, default: {memory: 512Mi}}]}}
  drop: [Namespace shop]
  objects: [Namespace shop]
  cause: other
  note: a namespace leaves the release
  harm: data
