roles:
  # The message of a VectorDeployment names the object that is not ready.
  viewer:
  - {apiGroups: [source.toolkit.fluxcd.io], resources: [ocirepositories], verbs: [get, list, watch]}
  - {apiGroups: [kustomize.toolkit.fluxcd.io], resources: [kustomizations], verbs: [get, list, watch]}
  - {apiGroups: [helm.toolkit.fluxcd.io], resources: [helmreleases], verbs: [get, list, watch]}

policies:
  # RBAC cannot limit writes to the namespaces of landscapes, and an object of Flux without an account runs as Flux (D36).
  # The objects of a VectorDeployment are left to the deployer's policy, where that domain shares the account.
  application-objects:
    group: "*"
    resources: [ocirepositories, kustomizations, helmreleases]
    operations: [CREATE, UPDATE, DELETE]
    limitsControllers: true
    leavesTo:
      deployer: >-
        request.operation != 'DELETE'
        && object.metadata.?ownerReferences.orValue([]).exists(owner, owner.kind in ['VectorDeployment', 'Anchor'])
    rules:
    - expression: >-
        namespaceObject.metadata.?labels[?'konfidence.cloud/type'].orValue('') == 'landscape'
        && [variables.old, variables.new].all(it, size(it) == 0
        || it.metadata.?labels[?'konfidence.cloud/managed-by'].orValue('') == 'application-controller')
      message: the Konfidence controllers write only their own objects of Flux, and only in the namespace of a Landscape
    - expression: >-
        request.operation != 'DELETE' || request.resource.resource == 'ocirepositories'
        || request.resource.resource == 'kustomizations' && oldObject.metadata.name.startsWith('konfidence-copy-')
      message: the Konfidence controllers delete no object that would take an application with it
    - expression: >-
        request.operation == 'DELETE' || object.spec.?serviceAccountName.orValue('') == 'konfidence-deployer'
        && !has(object.spec.kubeConfig) && size(object.metadata.?ownerReferences.orValue([])) == 0
        && [object.spec.?targetNamespace, object.spec.?storageNamespace, object.spec.?sourceRef.?namespace,
        object.spec.?chartRef.?namespace].all(it, it.orValue(request.namespace) == request.namespace)
      message: an application is applied as the account konfidence-deployer, in its own namespace, by objects without an owner
