# Where the stages run. All three select the same Cluster here; on a real platform each selects its own.
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Environment
metadata:
  name: dev
spec:
  clusterSelector:
    matchLabels: {delivery.kokumi.dev/in-cluster: "true"}
  deployer:
    type: ArgoCD
    argoCD: {project: default}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Environment
metadata:
  name: staging
spec:
  clusterSelector:
    matchLabels: {delivery.kokumi.dev/in-cluster: "true"}
  deployer:
    type: ArgoCD
    argoCD: {project: default}
---
apiVersion: delivery.kokumi.dev/v1alpha1
kind: Environment
metadata:
  name: prod
spec:
  clusterSelector:
    matchLabels: {delivery.kokumi.dev/in-cluster: "true"}
  deployer:
    type: ArgoCD
    argoCD: {project: default}
  # Authors of Orders cannot remove this gate: nothing reaches prod before it has run in staging for a minute.
  promotion:
    requireAfter:
    - {environment: staging, minSoakSeconds: 60}
