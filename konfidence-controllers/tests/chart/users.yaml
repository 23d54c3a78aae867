# `writer` may write everything and has none of the rights. The groups add one right, or a role in the whole cluster.
apiVersion: v1
kind: List
items:
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: writer},
  rules: [{apiGroups: ["*"], resources: ["*"], verbs: [get, list, create, patch, delete]}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: writer},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: writer}, subjects: [{kind: User, name: writer}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: promote},
  rules: [{apiGroups: [konfidence.cloud], resources: [vectorpromotions], verbs: [promote]}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: promote},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: promote}, subjects: [{kind: Group, name: promote}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: reject},
  rules: [{apiGroups: [konfidence.cloud], resources: [vectorpromotions], verbs: [reject]}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: reject},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: reject}, subjects: [{kind: Group, name: reject}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: fleet-editor},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: konfidence-editor}, subjects: [{kind: Group, name: fleet-editor}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: fleet-approver},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: konfidence-approver}, subjects: [{kind: Group, name: fleet-approver}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: fleet-admin},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: konfidence-admin}, subjects: [{kind: Group, name: fleet-admin}]}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: agents},
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: konfidence-agent-stages}, subjects: [{kind: Group, name: agents}]}
