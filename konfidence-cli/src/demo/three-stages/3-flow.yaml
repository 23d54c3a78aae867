# The flow: dev follows the template at once; test and prod follow the stage before them when a user approves.
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata:
  namespace: bakery
  name: menu-to-dev
spec:
  source:
    kind: VectorTemplate
    name: menu
  target:
    kind: Stage
    landscape: lab
    name: dev
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata:
  namespace: bakery
  name: dev-to-test
spec:
  source:
    kind: Stage
    landscape: lab
    name: dev
  target:
    kind: Stage
    landscape: lab
    name: test
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata:
  namespace: bakery
  name: test-to-prod
spec:
  source:
    kind: Stage
    landscape: lab
    name: test
  target:
    kind: Stage
    landscape: eu
    name: prod
