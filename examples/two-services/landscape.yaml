# The content of the landscape: its stage, the template that deploys its vectors, and the account as which Flux does so.
apiVersion: konfidence.cloud/v1alpha1
kind: Stage
metadata:
  namespace: shop-lab
  name: dev
spec: {}
---
apiVersion: konfidence.cloud/v1alpha1
kind: DeploymentTarget
metadata:
  namespace: shop-lab
  name: services
spec:
  type: konfidence.cloud/services
  connection: {type: local}
  template: two-services
---
apiVersion: v1
kind: ServiceAccount
metadata:
  namespace: shop-lab
  name: deployer
# The login with which Flux fetches manifests and charts.
imagePullSecrets:
- name: registry-login
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: shop-lab
  name: deployer
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects:
- {kind: ServiceAccount, namespace: shop-lab, name: deployer}
