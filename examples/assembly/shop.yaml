# A project whose vectors Konfidence assembles from two images and promotes to a stage. docs/promotion/guide.md pushes the
# images to the registry of `konfidence dev --with-registry localhost:5050`.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorTemplate
metadata:
  namespace: shop
  name: shop
  annotations:
    konfidence.cloud/mode: assemble
spec:
  uploadTarget: http://localhost:5050/shop/vector
  components:
  - name: http://localhost:5050/shop/web:latest
  - name: http://localhost:5050/shop/cart:^1.0
  reconcileInterval: 10s
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata:
  namespace: shop
  name: lab
spec:
  namespace: shop-lab
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata:
  namespace: shop-lab
  name: dev
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata:
  namespace: shop
  name: shop-to-dev
spec:
  source:
    kind: VectorTemplate
    name: shop
  target:
    kind: Stage
    landscape: lab
    name: dev
