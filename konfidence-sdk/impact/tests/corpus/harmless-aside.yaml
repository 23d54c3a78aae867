# Invented edits that look dangerous and are not. Model-labelled.
# Every third case, set aside.

- id: harmless/size-in-other-unit
  what: The claim template's size is written in another unit.
  parts: [postgres]
  edit: [["8Gi", "8192Mi"]]

- id: harmless/service-port-renamed
  what: The Service's port is renamed, while the Ingress refers to it by number.
  parts: [web]
  edit: [["{name: http, port: 80", "{name: public, port: 80"]]

- id: harmless/password-secret-renamed
  what: The database's Secret is renamed with its reference and keeps its value.
  parts: [postgres]
  edit: [["db-secret", "db-credentials"]]

- id: harmless/pgdata-as-subpath
  what: The folder that PGDATA named is mounted directly as a subPath.
  parts: [postgres]
  edit:
  - ["value: /var/lib/postgresql/data/pgdata", "value: /var/lib/postgresql/data"]
  - ["mountPath: /var/lib/postgresql/data}", "mountPath: /var/lib/postgresql/data, subPath: pgdata}"]

- id: harmless/cache-downgraded
  what: A Redis cache that stores nothing goes back a major version.
  with: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: cache}
    spec:
      replicas: 1
      selector: {matchLabels: {app: cache}}
      template:
        metadata: {labels: {app: cache}}
        spec:
          containers:
          - name: cache
            image: redis:7.4.2
            ports: [{name: redis, containerPort: 6379}]
            args: [--save, "", --appendonly, "no"]
    ---
    {apiVersion: v1, kind: Service, metadata: {name: cache}, spec: {selector: {app: cache}, ports: [{name: tcp, port: 6379}]}}
  edit: [["7.4.2", "6.2.17"]]

- id: harmless/generated-test-token
  what: A value generated at each upgrade is used only by a test Job, beside a database with a fixed password.
  parts: [web, postgres]
  with: |
    {apiVersion: v1, kind: Secret, metadata: {name: smoke}, stringData: {password: <generated>}}
    ---
    apiVersion: batch/v1
    kind: Job
    metadata: {name: smoke, annotations: {helm.sh/hook: "post-upgrade"}}
    spec:
      template:
        spec: {restartPolicy: Never, containers: [{name: job, image: "busybox:1.36", command: [sh, -c, "wget -qO- http://web/?run=$TEST_PASSWORD"], env: [{name: TEST_PASSWORD, valueFrom: {secretKeyRef: {name: smoke, key: password}}}]}]}
  edit: [["unprivileged:1.27.3", "unprivileged:1.27.4"]]

- id: harmless/role-rules-merged
  what: Two rules of a role are merged into one with the same rights.
  parts: [web]
  with: |
    {apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: web}, rules: [{apiGroups: [""], resources: [pods], verbs: [get, list]}, {apiGroups: [""], resources: [configmaps], verbs: [get, list]}]}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: web}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: web}, subjects: [{kind: ServiceAccount, name: web}]}
  both: [["      containers:\n      - name: web\n", "      serviceAccountName: web\n      containers:\n      - name: web\n"]]
  edit: [["[pods], verbs: [get, list]}, {apiGroups: [\"\"], resources: [configmaps]", "[configmaps, pods]"]]

- id: harmless/hook-job-changed
  what: The pod of a Job changes, but the Job is a hook that is made anew each time.
  parts: [postgres]
  with: |
    apiVersion: batch/v1
    kind: Job
    metadata: {name: wait, annotations: {helm.sh/hook: "post-install,post-upgrade"}}
    spec:
      template:
        spec: {restartPolicy: Never, containers: [{name: job, image: "postgres:16.4", command: [pg_isready, -h, db]}]}
  edit: [["\"postgres:16.4\"", "\"postgres:17.2\""]]

- id: harmless/claim-grows
  what: A claim grows in a storage class that allows it.
  parts: [postgres-deployment]
  with: |
    {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: growing}, provisioner: ebs.csi.aws.com, allowVolumeExpansion: true}
  both: [["spec: {accessModes", "spec: {storageClassName: growing, accessModes"]]
  edit: [["8Gi", "20Gi"]]

- id: harmless/service-becomes-load-balancer
  what: A Service with a cluster address also gets a load balancer.
  parts: [web]
  edit: [["spec: {selector: {app: web}", "spec: {type: LoadBalancer, selector: {app: web}"]]

- id: harmless/major-with-upgrader
  what: PostgreSQL goes from 16 to 17 with an init container that converts the data first.
  parts: [postgres]
  edit:
  - ["postgres:16.4", "postgres:17.2"]
  - ["      containers:\n", "      initContainers:\n      - name: upgrade\n        image: pgautoupgrade/pgautoupgrade:17-bookworm\n        env: [{name: PGAUTO_ONESHOT, value: \"yes\"}, {name: POSTGRES_PASSWORD, valueFrom: {secretKeyRef: {name: db-secret, key: password}}}, {name: PGDATA, value: /var/lib/postgresql/data/pgdata}]\n        volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]\n      containers:\n"]

- id: harmless/budget-reworded
  what: The budget of three Redis pods is written as one unavailable instead of two available.
  parts: [redis]
  with: |
    {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: redis}, spec: {minAvailable: 2, selector: {matchLabels: {app: redis}}}}
  both: [["replicas: 1", "replicas: 3"]]
  edit: [["minAvailable: 2", "maxUnavailable: 1"]]

- id: harmless/unused-key-dropped
  what: A key that nothing reads is dropped from the Secret of the database.
  parts: [postgres]
  both: [["password: first-password", "password: first-password, replication-password: unused"]]
  edit: [[", replication-password: unused", ""]]

- id: harmless/job-account-renamed
  what: A nightly job is renamed together with its account, role and binding.
  with: |
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: sweeper}
    spec:
      schedule: 0 3 * * *
      jobTemplate:
        spec:
          template:
            spec: {serviceAccountName: sweeper, restartPolicy: Never, containers: [{name: job, image: "registry.k8s.io/kubectl:v1.34.0", command: [kubectl, get, pods]}]}
    ---
    {apiVersion: v1, kind: ServiceAccount, metadata: {name: sweeper}}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: sweeper}, rules: [{apiGroups: [""], resources: [pods], verbs: [list]}]}
    ---
    {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: sweeper}, roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sweeper}, subjects: [{kind: ServiceAccount, name: sweeper}]}
  edit: [["sweeper", "janitor"]]

- id: harmless/definition-gains-version
  what: A custom resource definition gains a second served version with the same schema.
  with: |
    apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: widgets.example.com}
    spec:
      group: example.com
      scope: Namespaced
      names: {plural: widgets, kind: Widget}
      versions:
      - {name: v1beta1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
    ---
    {apiVersion: example.com/v1beta1, kind: Widget, metadata: {name: first}, spec: {size: 1}}
  edit: [["  versions:\n", "  versions:\n  - {name: v1, served: true, storage: false, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}\n"]]
