# The project: a landscape, whose namespace Konfidence creates, and a flow from the template `shop` to its stage.
apiVersion: v1
kind: Namespace
metadata:
  name: shop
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
kind: VectorPromotionConfig
metadata:
  namespace: shop
  name: shop-to-dev
spec:
  source: {kind: VectorTemplate, name: shop}
  target: {kind: Stage, landscape: lab, name: dev}
