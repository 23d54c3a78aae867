# Objects to which nothing has happened yet, for the pictures of their empty pages.
apiVersion: v1
kind: Namespace
metadata: {name: bakery}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata: {namespace: bakery, name: eu}
spec: {namespace: bakery-eu}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: bakery-eu, name: prod}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorTemplate
metadata: {namespace: bakery, name: menu}
spec:
  uploadTarget: registry.example/bakery/menu
  components: [{name: "registry.example/bakery/recipes:2.1.0"}]
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {namespace: bakery, name: test-to-us}
spec:
  source: {kind: VectorTemplate, name: menu}
  target: {kind: Stage, landscape: eu, name: prod}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Product
metadata: {namespace: bakery, name: storefront}
spec:
  # Nothing can listen on this port.
  source: {url: "oci://127.0.0.1:0/storefront", version: 1.0.0}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Order
metadata: {namespace: bakery, name: storefront-web}
spec:
  productRef: {name: kiosk}
  environmentRef: {name: prod}
---
apiVersion: platform.syntasso.io/v1alpha1
kind: UpgradePlan
metadata: {name: ovens}
spec:
  promiseRef: {name: oven}
  upgradePath: {from: [v1.4.0], to: v2.0.0}
  rolloutGroups: [{name: kitchen, selectors: {matchLabels: {site: kitchen}}}]
