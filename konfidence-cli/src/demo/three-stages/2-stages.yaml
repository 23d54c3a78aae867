# Three stages, none of which has a vector yet: promotion writes spec.vector, and no manifest carries it. Their
# namespaces are made by the landscapes of 1-project.yaml:
#
#   kubectl wait --namespace bakery --for=condition=Ready landscape --all
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata:
  namespace: bakery-lab
  name: dev
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata:
  namespace: bakery-lab
  name: test
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata:
  namespace: bakery-eu
  name: prod
spec: {}
