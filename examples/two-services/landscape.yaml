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
# Add the kinds that your manifests need, but none of Flux's: an object of Flux without an account has Flux's own rights.
# The roles `edit` and `admin` include those kinds.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  namespace: shop-lab
  name: deployer
rules:
- apiGroups: ["", apps, autoscaling, batch, networking.k8s.io, policy]
  resources: [configmaps, persistentvolumeclaims, secrets, serviceaccounts, services, daemonsets, deployments, statefulsets,
    horizontalpodautoscalers, cronjobs, jobs, ingresses, networkpolicies, poddisruptionbudgets]
  verbs: [get, list, watch, create, update, patch, delete]
# Flux reads these to judge the health of a workload.
- apiGroups: ["", apps]
  resources: [pods, replicasets]
  verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  namespace: shop-lab
  name: deployer
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: deployer}
subjects:
- {kind: ServiceAccount, namespace: shop-lab, name: deployer}
