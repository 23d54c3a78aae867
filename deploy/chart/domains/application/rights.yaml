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
      git: >-
        request.operation == 'UPDATE' && request.resource.resource == 'helmreleases' && object.spec == oldObject.spec
        && !('konfidence.cloud/managed-by' in oldObject.metadata.?labels.orValue({}))
    variables:
    - {name: target, expression: "variables.new.?spec.?targetNamespace.orValue(request.namespace)"}
    - name: storage
      expression: >-
        request.resource.resource != 'helmreleases' ? variables.target
        : variables.new.?spec.?storageNamespace.orValue(request.namespace)
    rules:
    # Once the Landscape is gone, they can still suspend what they have left there (D288).
    - expression: >-
        (namespaceObject.metadata.?labels[?'konfidence.cloud/type'].orValue('') == 'landscape'
        || request.operation == 'UPDATE' && object.spec.?suspend.orValue(false))
        && [variables.old, variables.new].all(it, size(it) == 0
        || it.metadata.?labels[?'konfidence.cloud/managed-by'].orValue('') == 'application-controller')
      message: the Konfidence controllers write only their own objects of Flux, and only in the namespace of a Landscape
    - expression: >-
        request.operation != 'DELETE' || request.resource.resource == 'ocirepositories'
        || request.resource.resource == 'kustomizations' && oldObject.metadata.name.startsWith('konfidence-copy-')
      message: the Konfidence controllers delete no object that would take an application with it
    - expression: >-
        request.operation == 'DELETE' || (object.spec.?serviceAccountName.orValue('') == 'konfidence-deployer'
        || request.resource.resource == 'ocirepositories' && !has(object.spec.serviceAccountName)
        && object.spec.?provider.orValue('generic') != 'generic')
        && !has(object.spec.kubeConfig) && size(object.metadata.?ownerReferences.orValue([])) == 0
        && [object.spec.?sourceRef.?namespace, object.spec.?chartRef.?namespace]
        .all(it, it.orValue(request.namespace) == request.namespace)
      message: an application is applied as the ServiceAccount konfidence-deployer, in its own namespace, by objects without an owner
    # A DeploymentTarget is no consent to another namespace, because a tenant can write it. The account's right there is (D204).
    - expression: >-
        request.operation != 'CREATE' || variables.storage == variables.target && (variables.target == request.namespace
        || authorizer.serviceAccount(request.namespace, 'konfidence-deployer').group('').resource('services')
        .namespace(variables.target).check('create').allowed())
      message: an application is applied in its own namespace, or in one in which the ServiceAccount konfidence-deployer has permissions
    # Flux uninstalls a release when one of these changes (D205).
    - expression: >-
        request.operation != 'UPDATE' || object.spec.?releaseName == oldObject.spec.?releaseName
        && object.spec.?targetNamespace.orValue(request.namespace) == oldObject.spec.?targetNamespace.orValue(request.namespace)
        && object.spec.?storageNamespace.orValue(request.namespace) == oldObject.spec.?storageNamespace.orValue(request.namespace)
      message: an application stays in its own namespace and its Helm release until `konfidence detach`

  # Of two routes with one host the older wins, so a push to one stage could take the users of another (D122).
  bound-hosts:
    group: "*"
    resources: [ingresses, httproutes, grpcroutes]
    operations: [CREATE, UPDATE]
    variables:
    - name: bound
      expression: >-
        request.?namespace.orValue('') == '' ? '*'
        : namespaceObject.metadata.?annotations[?'konfidence.cloud/bound-hosts'].orValue('*').lowerAscii()
    # A rule without a host takes every host, and ingress-nginx takes further ones from an annotation.
    - name: hosts
      expression: >-
        request.resource.resource == 'ingresses'
        ? object.spec.?rules.orValue([{}]).map(rule, rule.?host.orValue('*'))
        + object.metadata.?annotations[?'nginx.ingress.kubernetes.io/server-alias'].orValue('').findAll('[^, ]+')
        : (object.spec.?parentRefs.orValue([]).all(parent, parent.?kind.orValue('') == 'Service') ? []
        : size(object.spec.?hostnames.orValue([])) == 0 ? ['*'] : object.spec.hostnames)
    rules:
    - expression: >-
        variables.bound == '*' || request.operation == 'UPDATE' && has(object.metadata.deletionTimestamp)
        || variables.hosts.all(host, variables.bound.findAll('[^, ]+').exists(pattern,
        host == pattern || pattern.startsWith('*') && host.endsWith(pattern.substring(1))))
      messageExpression: >-
        'this namespace is bound to the hosts "' + variables.bound + '" by its annotation konfidence.cloud/bound-hosts; '
        + 'give every rule one of those'
