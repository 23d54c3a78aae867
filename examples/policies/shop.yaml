# The project shop without an application, for the guide to policies: two stages, and a flow between them.
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata: {namespace: shop, name: dev}
spec: {namespace: shop-dev}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata: {namespace: shop, name: prod}
spec: {namespace: shop-prod}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: shop-dev, name: dev}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata: {namespace: shop-prod, name: prod}
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: VectorPromotionConfig
metadata: {namespace: shop, name: to-prod}
spec:
  source: {kind: Stage, landscape: dev, name: dev}
  target: {kind: Stage, landscape: prod, name: prod}
