rights:
  # The verb exists for RBAC only (K91).
  approve: {verb: approve, resource: preparations}

roles:
  viewer:
  - resources: [approvals, clusters, environments, kitchens, orders, preparations, products, registries, servings]
    verbs: [get, list, watch]
  - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [get, list, watch]}
  # To promote is to write the spec of a Serving.
  editor:
  - {resources: [orders, products], verbs: [create, update, patch, delete]}
  - {resources: [servings], verbs: [update, patch]}
  approver:
  - {resources: [servings], verbs: [update, patch]}
  - {resources: [approvals], verbs: [create]}
  - {resources: [preparations], verbs: [approve]}
  # An Environment has the gates that authors cannot remove (K83).
  admin:
  - {resources: [clusters, environments, kitchens, registries], verbs: [create, update, patch, delete]}
  - {resources: [preparations], verbs: [delete]}

policies:
  # The history in a status opens the gate of the next stage.
  pipeline-status:
    resources:
    - approvals/status
    - clusters/status
    - environments/status
    - kitchens/status
    - orders/status
    - preparations/status
    - products/status
    - registries/status
    - servings/status
    admits: [policy]
    operations: [UPDATE]
    rules:
    - reserved: the status of an object of a pipeline

  # The controller signs every Preparation, and a Serving deploys it.
  pipeline-children:
    resources: [preparations, servings]
    operations: [CREATE, UPDATE]
    rules:
    - {reserved: creating a Preparation or a Serving, when: request.operation == 'CREATE'}
    # An Order replaces a Serving that it does not own, and the history would go with it.
    - reserved: changing the owners of a Preparation or a Serving
      when: variables.new.metadata.?ownerReferences.orValue([]) != variables.old.?metadata.?ownerReferences.orValue([])

  pipeline-votes:
    resources: [approvals]
    operations: [CREATE]
    variables:
    - {name: voter, expression: object.spec.approver}
    rules:
    - {action: voting, needs: approve, when: "true"}
    - expression: >-
        variables.voter.issuer == 'kubernetes' && variables.voter.subject == request.userInfo.username
        && variables.voter.?username.orValue('') == request.userInfo.username
      messageExpression: >-
        'the issuer of a vote must be kubernetes, and its subject and username your own user name, '
        + request.userInfo.username
    - expression: variables.voter.?groups.orValue([]).all(group, group in request.userInfo.?groups.orValue([]))
      message: the groups of a vote must be groups of your own
    # The garbage collector would delete a vote with its owner.
    - expression: size(object.metadata.?ownerReferences.orValue([])) == 0
      message: a vote has no owner

  # Without its Approval, a rejection would no longer hold the Preparation.
  pipeline-cast-votes:
    resources: [approvals]
    operations: [UPDATE, DELETE]
    rules:
    - reserved: changing or deleting a vote

  # The controller sends these Secrets to the address that the author of the object chose.
  pipeline-secrets:
    resources: [clusters, registries]
    operations: [CREATE, UPDATE]
    variables:
    - name: secrets
      expression: >-
        object.spec == variables.old.?spec.orValue({}) ? [] : [
        object.spec.?secretRef.?name.orValue(''),
        object.spec.?certSecretRef.?name.orValue(''),
        object.spec.?kubeconfig.?secretRef.?name.orValue('')].filter(name, name != '')
    rules:
    - expression: >-
        variables.secrets.all(name,
        authorizer.group('').resource('secrets').namespace(request.namespace).name(string(name)).check('get').allowed())
      message: naming a Secret in a Registry or a Cluster needs the permission get on that Secret
