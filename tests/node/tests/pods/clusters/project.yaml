# On the hub: dev in its own cluster, and prod in the cluster eu behind two approvals. The test creates the Stage prod.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: far}}
- {apiVersion: konfidence.cloud/v1alpha1, kind: Landscape, metadata: {namespace: far, name: lab}, spec: {namespace: far-lab}}
- {apiVersion: konfidence.cloud/v1alpha1, kind: Landscape, metadata: {namespace: far, name: eu}, spec: {namespace: far-eu}}
- {apiVersion: konfidence.cloud/v1alpha1, kind: Stage, metadata: {namespace: far-lab, name: dev}, spec: {}}
- apiVersion: konfidence.cloud/v1alpha1
  kind: DeploymentTarget
  metadata: {namespace: far-eu, name: services}
  spec: {type: konfidence.cloud/services, connection: {type: agent, cluster: eu}, template: far}
- apiVersion: konfidence.cloud/v1alpha1
  kind: VectorTemplate
  metadata: {namespace: far, name: far}
  spec: {uploadTarget: registry.test/far/app, components: [{name: unused}]}
- apiVersion: konfidence.cloud/v1alpha1
  kind: StagePolicy
  metadata: {namespace: far, name: votes}
  spec: {target: {landscape: eu, stages: [prod]}, gates: [{name: votes, approvals: {required: 2}}]}
- apiVersion: konfidence.cloud/v1alpha1
  kind: VectorPromotionConfig
  metadata: {namespace: far, name: to-dev}
  spec: {source: {kind: VectorTemplate, name: far}, target: {kind: Stage, landscape: lab, name: dev}}
- apiVersion: konfidence.cloud/v1alpha1
  kind: VectorPromotionConfig
  metadata: {namespace: far, name: to-prod, annotations: {konfidence.cloud/require-source-active: 0s}}
  spec: {source: {kind: Stage, landscape: lab, name: dev}, target: {kind: Stage, landscape: eu, name: prod}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: approvers}
  roleRef: {kind: ClusterRole, name: konfidence-approver}
  subjects: [{kind: User, name: anna}, {kind: User, name: ben}]
