# The project: its namespace, the template whose vectors are promoted, and two landscapes.
#
# A landscape owns a namespace that its controller makes; the stages in 2-stages.yaml live there.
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
  - name: registry.example/bakery//cake:1.7.3
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata:
  namespace: bakery
  name: lab
spec:
  displayName: Where changes are tried
  namespace: bakery-lab
---
apiVersion: konfidence.cloud/v1alpha1
kind: Landscape
metadata:
  namespace: bakery
  name: eu
spec:
  displayName: Where customers are served
  namespace: bakery-eu
