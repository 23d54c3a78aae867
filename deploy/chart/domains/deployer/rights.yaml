# No role reads or writes templates: their objects act with the rights of Flux or Argo CD (R80).
roles:
  # The message of a VectorDeployment names the object that is not ready.
  viewer:
  - {apiGroups: [source.toolkit.fluxcd.io], resources: [ocirepositories], verbs: [get, list, watch]}
  - {apiGroups: [kustomize.toolkit.fluxcd.io], resources: [kustomizations], verbs: [get, list, watch]}
  - {apiGroups: [helm.toolkit.fluxcd.io], resources: [helmreleases], verbs: [get, list, watch]}
  - {apiGroups: [argoproj.io], resources: [applications], verbs: [get, list, watch]}

policies:
  # RBAC cannot limit writes to the namespaces of landscapes, and in its own namespace Flux is usually a cluster admin.
  # Argo CD makes this check itself, with the sourceNamespaces of a project. In an agent's cluster an Anchor stands for the owner.
  deployer-objects:
    group: "*"
    resources: [ocirepositories, kustomizations, helmreleases]
    operations: [CREATE, UPDATE]
    limitsControllers: true
    leavesTo:
      application: "!object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind in ['VectorDeployment', 'Anchor'])"
      git: >-
        request.operation == 'UPDATE' && request.resource.resource == 'helmreleases' && object.spec == oldObject.spec
        && !('konfidence.cloud/managed-by' in oldObject.metadata.?labels.orValue({}))
    rules:
    - expression: >-
        namespaceObject.metadata.?labels['konfidence.cloud/type'].orValue('') == 'landscape'
        && object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind in ['VectorDeployment', 'Anchor'])
      message: the Konfidence controllers create objects of Flux only for a VectorDeployment in the namespace of a Landscape
    - expression: >-
        oldObject == null
        || oldObject.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind in ['VectorDeployment', 'Anchor'])
      message: the Konfidence controllers change only those objects of Flux that belong to a VectorDeployment
