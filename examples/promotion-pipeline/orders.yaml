# Deploys every change of the Product.
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Order
metadata:
  name: till-dev
spec:
  productRef: {name: till}
  environmentRef: {name: dev}
  values: {greeting: Fresh from the test oven}
  promotion:
    mode: Automatic
---
# Deploys a change once it is healthy in till-dev.
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Order
metadata:
  name: till-staging
spec:
  productRef: {name: till}
  environmentRef: {name: staging}
  values: {greeting: Tasting only, replicas: 2}
  promotion:
    mode: Automatic
    after:
    - order: till-dev
---
# Deploys what you promote, once that change has been healthy in till-staging for a minute.
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Order
metadata:
  name: till-prod
spec:
  productRef: {name: till}
  environmentRef: {name: prod}
  values: {replicas: 3}
  promotion:
    mode: Manual
    after:
    - {order: till-staging, soakSeconds: 60}
