# The examples on the pages of the kinds. `konfidence-cli/tests/book.rs` applies them beside examples/three-stages.
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorTemplate
metadata:
  namespace: bakery
  name: pastries
  annotations: {konfidence.cloud/mode: assemble}
spec:
  uploadTarget: registry.example/bakery/pastries
  components:
  - name: registry.example/bakery/web:latest
  - name: registry.example/bakery/cart:^1.0
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata: {namespace: bakery, name: asia}
spec:
  displayName: The shops in Asia
  namespace: bakery-asia
---
# Promotions write `spec.vector`, so a manifest leaves it out.
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: bakery-lab, name: tasting}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {namespace: bakery, name: test-to-tasting}
spec:
  source: {kind: Stage, landscape: lab, name: test}
  target: {kind: Stage, landscape: lab, name: tasting}
  requireApproval: true
---
apiVersion: konfidence.cloud/v1alpha1
kind: DeploymentTarget
metadata: {namespace: bakery-lab, name: services}
spec:
  type: konfidence.cloud/services
  connection: {type: local}
  template: flux
---
apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {namespace: bakery, name: careful}
spec:
  target: {landscape: lab, stages: [test]}
  gates:
  - name: one-baker
    approvals: {required: 1}
  rollout:
    steps:
    - {traffic: 10, duration: 5m, approval: true}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Notifier
metadata: {namespace: bakery, name: on-call}
spec:
  type: Slack
  secretRef: {name: on-call}
  events: [Failed, Aborted, RolledBack]
  stages: [eu/prod]
---
apiVersion: platform.syntasso.io/v1alpha1
kind: UpgradePlan
metadata: {name: mixers}
spec:
  promiseRef: {name: mixer}
  upgradePath: {from: [v1.4.0], to: v2.0.0}
  rolloutGroups:
  - name: kitchen
    selectors:
      matchLabels: {site: kitchen}
  - name: the-rest
    selectors: {matchAll: true}
    maxConcurrent: 2
    approval: Before
---
apiVersion: platform.syntasso.io/v1alpha1
kind: UpgradeRun
metadata: {name: mixers-monday}
spec:
  upgradePlanRef: {name: mixers}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Product
metadata: {namespace: bakery, name: till}
spec:
  source: {url: "oci://registry.example/charts/till", version: 1.0.0}
  render:
    helm:
      values: {replicas: 1}
  overrides:
    values: {policy: Listed, paths: [replicas]}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Order
metadata: {namespace: bakery, name: till-prod}
spec:
  productRef: {name: till}
  environmentRef: {name: prod}
  values: {replicas: 3}
  promotion: {mode: Manual}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Environment
metadata: {namespace: bakery, name: prod}
spec:
  clusterSelector:
    matchLabels: {delivery.kokumi.dev/in-cluster: "true"}
  deployer:
    type: ArgoCD
    argoCD: {project: default}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Cluster
metadata:
  namespace: bakery
  name: in-cluster
  labels: {delivery.kokumi.dev/in-cluster: "true"}
spec:
  connection: InCluster
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Registry
metadata: {namespace: bakery, name: charts}
spec:
  url: oci://registry.example/charts
  secretRef: {name: charts}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Kitchen
metadata: {namespace: kokumi, name: default}
spec: {}
