# The project: one landscape with two stages. dev follows the template at once, and prod follows dev when a user approves.
apiVersion: v1
kind: Namespace
metadata:
  name: bakery
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorTemplate
metadata:
  namespace: bakery
  name: menu
spec:
  uploadTarget: registry.example/bakery//menu
  components:
  - name: registry.example/bakery//bread:2.1.0
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata:
  namespace: bakery
  name: eu
spec:
  namespace: bakery-eu
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata:
  namespace: bakery-eu
  name: dev
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata:
  namespace: bakery-eu
  name: prod
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata:
  namespace: bakery
  name: menu-to-dev
spec:
  source: {kind: VectorTemplate, name: menu}
  target: {kind: Stage, landscape: eu, name: dev}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata:
  namespace: bakery
  name: dev-to-prod
spec:
  source: {kind: Stage, landscape: eu, name: dev}
  target: {kind: Stage, landscape: eu, name: prod}
