# The table of edits. tests/README.md describes the method, and ../tests/pods/edits/rows.rs the fields.
# The scripts use the words of common.sh and konfidence.sh.

- name: rename
  edit: A StatefulSet is renamed, and keeps its claim and Service
  forms: [chart, manifests]
  script: value db postgres
  stops: StatefulSet postgres replaces StatefulSet db
  keepsRows: true

- name: template
  edit: The same with `volumeClaimTemplates`
  forms: [chart, manifests]
  base: value claimTemplate true
  script: value db postgres
  stops: StatefulSet postgres replaces StatefulSet db

- name: grow
  edit: A claim is enlarged
  forms: [chart, manifests]
  script: value size 2Gi
  says: PersistentVolumeClaim data
  harmless: true

- name: typo
  edit: An option of the database has a typo
  forms: [chart, manifests]
  steps:
  - {name: abort, run: fails 2 'value dbOption work_men=8MB; TIMEOUT=$SHORT', answers: 1}
  - {name: correction, run: release 3 'value dbOption work_mem=8MB; theirs eval TIMEOUT=$SHORT', answers: 3}
  - {name: rollback, run: rollback, answers: 1}

- name: redis
  edit: Redis has a checksum over a ConfigMap with the label `helm.sh/chart`
  forms: [chart]
  base: add redis redis-config
  harmless: true

- name: claim
  edit: The database gets another claim
  forms: [chart]
  prepare: volumes 3
  script: value claim other
  stops: "endangers data.*StatefulSet db starts without its data"

- name: successor
  edit: A Deployment is renamed
  forms: [chart, manifests]
  script: value web front
  harmless: true
  steps:
  - {name: broken, run: fails 2 never_ready, answers: 1}
  - {name: abort, run: abort 3, answers: 1}
  - {name: release, run: release 4, answers: 4}
  - {name: rollback, run: rollback, answers: 1}

- name: hashed
  edit: A failing release has a ConfigMap with a hash in its name, and a serving pod is replaced
  forms: [manifests]
  base: value settings "settings-$VERSION"; value replicas 2
  harmless: true
  steps:
  - name: broken
    run: |
      fails 2 never_ready &
      eventually has_pod version=2
      k delete "$(k get pods --selector app=web,version=1 --output name | head -n 1)"
      ours k wait pods --selector app=web,version=1 --for condition=Ready --timeout 20s
      ours has_pod version=2
      wait $!
    answers: 1
  - {name: release, run: release 3, answers: 3}
  - {name: rollback, run: rollback, answers: 1}

- name: backup
  edit: A new claim is used only by a CronJob, and its class waits for a consumer
  forms: [chart, manifests]
  script: add backup
  harmless: true

- name: column
  edit: A copy migrates when its pod starts, and drops a column
  forms: [chart]
  base: "config 'sideBySide: [web]'"
  script: |
    value column article
    change web 's/command: .*/command: [sh, -c, "sql \\"alter table orders drop column item\\"; exec httpd -f -p 8080 -h \/www"]/'
  worse: the active vector fails for as long as its successor waits for approval, and `status` says so
  steps:
  - name: release
    run: |
      theirs release 2
      ours policy 'traffic: 0, approval: true' '/cgi-bin/order?0'
      ours push 2
      ours status_says 'active vector.*konfidence abort'
      ours kf continue stage/dev --wait=4m
    answers: 2

- name: immutable
  edit: The selector of a Deployment changes
  forms: [chart, manifests]
  script: "change web 's/abels: {app: web/&, tier: front/'"
  stops: spec.selector
  harmless: true
  steps:
  - {name: release, run: refused 2, answers: 1}

- name: recreate
  edit: The strategy becomes `Recreate`
  forms: [chart, manifests]
  # If a new pod is ready within a second, it is chance whether a request fails. With this delay, both sides have an outage to compare.
  base: "change web 's/^        readinessProbe:/&\\n          initialDelaySeconds: 3/'"
  script: "change web 's/^  replicas:.*/&\\n  strategy: {type: Recreate}/'"
  says: stops all its pods before it starts new ones

- name: hotfix
  edit: A hotfix is pushed while a canary waits
  forms: [chart]
  base: "config 'sideBySide: [web]'"
  harmless: true
  steps:
  - name: hotfix
    run: |
      theirs release 3
      ours policy 'traffic: 0, approval: true'
      ours push 2
      ours status_says 'check healthy has passed'
      ours push 3
      ours printed --replace
      ours record kf override stage/dev --gate steps --reason hotfix --vector 3.0.0
      ours push 3 '' --replace
      ours status_says '3\.0\.0 +1\.0\.0'
      ours kf override stage/dev --gate steps --reason hotfix --vector 3.0.0
    answers: 3
    never: 2
  - {name: rollback, run: rollback, answers: 1}

- name: detach
  edit: Konfidence is removed from a stage that runs side by side, and the original files are applied
  forms: [chart, manifests]
  base: "config 'sideBySide: [web]'"
  harmless: true
  steps:
  - {name: detach, run: ours kf detach stage/dev, answers: 1, unmanaged: true}
  - {name: release, run: checkout 2; apply, answers: 2, unmanaged: true}

- name: affinity
  edit: Pods with a required anti-affinity and one for each node move to side by side
  forms: [chart]
  base: |
    change web 's/^      containers:/      affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io\/hostname, labelSelector: {matchLabels: {app: web}}}]}}\n&/'
    # On one node such a pod cannot be replaced without an outage, so the adoption may not pin its image.
    config 'unpinned: [registry.test/edits/web:1]'
  script: "config 'sideBySide: [web]'"
  says: podAntiAffinity
  harmless: true
  steps:
  - {name: dry-run, run: "ours push 1.1 '' --dry-run", answers: 1}

- name: anew
  edit: Both namespaces are deleted, and the stage is set up again
  forms: [manifests]
  base: "add migration; config \"migrations: [migrate-$VERSION]\""
  steps:
  - name: anew
    run: |
      kubectl delete namespaces "$PROJECT" "$NAMESPACE" --ignore-not-found
      create_namespace
      set_up
      release 1
      eventually has_note end-1
    answers: 1
    wipes: true

- name: adoption
  edit: The first vector lacks a Service and moves the database's mount, and `push` compares nothing
  forms: [chart]
  base: add reports
  script: "rm app/templates/reports.yaml; change db 's/mountPath: .data/&, subPath: new/'; TIMEOUT=$SHORT"
  adopts: false
  stops: Service reports
  harmless: true
  steps:
  - name: adoption
    run: |
      theirs release 2
      ours push 2 '' --no-publish
      ours kf publish application 2.0.0
      ours status_says --accept
      ours echo 'result: stopped'
      ours k get service reports
    answers: 1
    unmanaged: true

- name: variable
  edit: A variable that Helm 4 has installed is dropped
  forms: [chart]
  base: "change web 's/^        env:/&\\n        - {name: DEBUG, value: all}/'"
  script: change web /DEBUG/d
  harmless: true
  steps:
  - {name: abort, run: abort 2, answers: 1}
  - name: release
    run: release 3; is "$(k get deployment web --output 'jsonpath={..env[*].name}')" 'VERSION BAD' 'the variables'
    answers: 3
  - {name: rollback, run: rollback, answers: 1}

- name: probe
  edit: A probe changes its type
  forms: [chart, manifests]
  script: "change web 's|tcpSocket: {|httpGet: {path: \"/cgi-bin/order?0\", |'"
  harmless: true

- name: slow
  edit: A migration outlives its timeout, and the next version is pushed
  forms: [manifests]
  script: "add migration; config \"migrations: [migrate-$VERSION]\""
  harmless: true
  steps:
  - name: timeout
    run: fails 2 'change migration "s/sleep 0/sleep 75/"; TIMEOUT=$SHORT'
    answers: 1
  - name: release
    run: release 3; ours is "$(notes)" 'begin-2 end-2 begin-3 end-3' 'the migrations'
    answers: 3
  - {name: rollback, run: rollback, answers: 1}

- name: floating
  edit: The tag of the database moves to another image, and only the front end is edited
  forms: [chart, manifests]
  prepare: oras tag "$POSTGRES" "$NAMESPACE"
  base: value dbTag "$NAMESPACE"
  script: oras tag "$POSTGRES-rebuilt" "$NAMESPACE"
  harmless: true

- name: image
  edit: The database gets another image
  forms: [chart, manifests]
  script: value dbTag 1-rebuilt
  says: cannot be undone
  steps:
  - {name: abort, run: abort 2; ours status_says 'StatefulSet db', answers: 1}
  - {name: release, run: release 3, answers: 3}
  - name: rollback
    run: rollback; ours is "$(k get pod db-0 --output 'jsonpath={.spec..image}' | cut -d @ -f 2)" "$(oras resolve "$POSTGRES-rebuilt")" 'the image'
    answers: 1

- name: suspended
  edit: Flux is suspended when a release is aborted
  forms: [manifests]
  harmless: true
  steps:
  - name: abort
    run: |
      theirs release 2
      ours policy 'traffic: 100, approval: true'
      ours push 2
      ours status_says 'check healthy has passed'
      ours suspend
      ours kf abort stage/dev --reason wrong
      ours status_says 'automatic rollback.*failed.*suspended'
    answers: 2
  - name: resume
    run: theirs rollback; ours resume
    answers: 1

- name: hook
  edit: A ConfigMap that is a hook changes
  forms: [chart]
  base: add hook
  harmless: true
  steps:
  - {name: abort, run: abort 2, answers: 1, then: "is \"$(k get configmap hook --output 'jsonpath={.data.VERSION}')\" 1 'the hook'"}
  - {name: release, run: release 3, answers: 3}
  - {name: rollback, run: rollback, answers: 1, then: "is \"$(k get configmap hook --output 'jsonpath={.data.VERSION}')\" 1 'the hook'"}

- name: restart
  edit: A copy is restarted with `kubectl rollout restart`
  forms: [manifests]
  base: "config 'sideBySide: [web]'"
  harmless: true
  steps:
  - name: restart
    run: |
      web=$(k get deployments --output name | tail -n 1)
      k rollout restart "$web"
      k rollout status "$web"
      ours flux --namespace "$NAMESPACE" reconcile kustomization "konfidence-copy-${web##*-}"
      is "$(k get "$web" --output 'jsonpath={.metadata.annotations.deployment\.kubernetes\.io/revision}')" 2 'the revision'
    answers: 1

- name: scalers
  edit: A Deployment with an autoscaler moves to side by side
  forms: [chart]
  base: add autoscaler; change web '/^  replicas:/d'
  script: "config 'sideBySide: [web]'"
  harmless: true
  steps:
  - name: move
    run: release 1.1
    answers: 1
    then: is "$(k get events --field-selector reason=AmbiguousSelector --output name)" '' 'the events of autoscalers that share pods'
  - {name: abort, run: abort 2, answers: 1}
  - {name: release, run: release 3, answers: 3}
  - {name: rollback, run: rollback, answers: 1}

- name: rotation
  edit: A value of `secrets` is rotated, which a copy reads from a Secret
  forms: [chart]
  prepare: k create secret generic values --from-literal token=none
  base: |
    config 'sideBySide: [web]'
    STAGE='{secrets: {token: {name: values, key: token}}}'
    add token
    change web 's/^        envFrom:/&\n        - secretRef: {name: token}/'
    change web 's/^      labels:.*/&\n      annotations: {checksum\/token: "{{ sha256sum .Values.token }}"}/'
  harmless: true
  steps: &rotation
  - name: rotation
    run: |
      before=$(k get pods --selector app=web --output name | tail -n 1)
      theirs release 1 'value token new'
      ours k patch secret values --patch '{"stringData": {"token": "new"}}'
      ours flux --namespace "$NAMESPACE" reconcile helmrelease konfidence
      k wait "$before" --for delete --timeout 2m
    answers: 1

- name: checksum
  edit: The same for a value that only a checksum of the copy covers
  forms: [chart]
  prepare: k create secret generic values --from-literal token=none
  base: |
    config 'sideBySide: [web]'
    STAGE='{secrets: {token: {name: values, key: token}}}'
    change web 's/^      labels:.*/&\n      annotations: {checksum\/token: "{{ sha256sum .Values.token }}"}/'
  harmless: true
  steps: *rotation

- name: ungranted
  edit: A StatefulSet is renamed in a namespace that does not let the deployer impersonate
  forms: [manifests]
  script: value db postgres
  stops: StatefulSet postgres replaces StatefulSet db
  harmless: true
  steps:
  - name: release
    run: |
      ours k delete rolebinding konfidence-impersonation
      refused 2
      ours status_says 'may not act as konfidence-deployer'
    answers: 1
