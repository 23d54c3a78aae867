roles:
  viewer:
  - {resources: [deploymenttargets], verbs: [get, list, watch]}

policies:
  # The record says what is pushed next.
  git-record:
    resources: [deploymenttargets/status]
    operations: [UPDATE]
    rules:
    - reserved: the record of a DeploymentTarget (status.git)
      when: "object.?status.?git != oldObject.?status.?git"

  # CI names versions in this status, and must not publish a vector of its own there (V2).
  git-vectors:
    resources: [vectortemplates/status]
    operations: [UPDATE]
    admits: [assembly]
    rules:
    - reserved: the latest vector of a template that records tags
      when: >-
        oldObject.metadata.?annotations[?'konfidence.cloud/record-tags'].orValue('') == 'true'
        && object.?status.?latestVector != oldObject.?status.?latestVector
  # RBAC cannot limit `create` to the projects that have asked for new apps (V59).
  git-new-apps:
    option: autoJoin
    resources: [deploymenttargets, stages, vectorpromotionconfigs]
    operations: [CREATE]
    limitsControllers: true
    rules:
    - expression: namespaceObject.metadata.?labels[?'konfidence.cloud/auto-join'].orValue('') == 'true'
      message: the Konfidence controllers may add apps only to a project that was set up with --auto-join
    - expression: >-
        request.resource.resource == 'stages' ? variables.new.?spec.?vector.orValue('') == ''
        : request.resource.resource == 'deploymenttargets'
        ? variables.new.spec.type == 'konfidence.cloud/git' && variables.new.spec.?git.?app.hasValue()
        : variables.new.metadata.?annotations[?'konfidence.cloud/git-app'].hasValue()
        && variables.new.metadata.name == variables.new.spec.target.name + '-to-' + variables.new.spec.target.landscape
      message: the Konfidence controllers may create only an empty Stage, and the git target and the config of an app
  # With one ServiceAccount for all domains, the controllers may write the labels of a Landscape's namespace.
  git-auto-join:
    option: autoJoin
    group: ""
    resources: [namespaces, namespaces/*]
    operations: [CREATE, UPDATE]
    limitsControllers: true
    rules:
    - expression: >-
        variables.new.?metadata.?labels[?'konfidence.cloud/auto-join'] == variables.old.?metadata.?labels[?'konfidence.cloud/auto-join']
        && !('konfidence.cloud/git-setup' in variables.changedAnnotations)
      message: only an admin decides whether new apps join a project
  # A patch could point an Application at another repository (V16).
  git-applications:
    group: argoproj.io
    resources: [applications]
    operations: [UPDATE]
    limitsControllers: true
    leavesTo:
      deployer: "'konfidence.cloud/managed-by' in oldObject.metadata.?labels.orValue({})"
      pipeline: "true"
    rules:
    - expression: >-
        object.spec == oldObject.spec && object.?operation == oldObject.?operation
        && object.?status.?operationState.?operation == oldObject.?status.?operationState.?operation
        && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
      message: the Konfidence controllers may only refresh a team's Application, and end its sync
  # The same holds for a HelmRelease, whose other annotations can force an upgrade.
  git-helmreleases:
    group: helm.toolkit.fluxcd.io
    resources: [helmreleases]
    operations: [UPDATE]
    limitsControllers: true
    leavesTo:
      application: &own "object.spec != oldObject.spec || 'konfidence.cloud/managed-by' in oldObject.metadata.?labels.orValue({})"
      deployer: *own
    variables:
    - {name: before, expression: "oldObject.metadata.?annotations.orValue({})"}
    - {name: after, expression: "object.metadata.?annotations.orValue({})"}
    rules:
    - expression: >-
        object.spec == oldObject.spec && object.metadata.?labels == oldObject.metadata.?labels
        && object.metadata.?finalizers == oldObject.metadata.?finalizers
        && object.metadata.?ownerReferences == oldObject.metadata.?ownerReferences
        && variables.before.all(key, key in variables.after)
        && variables.after.all(key, key == 'reconcile.fluxcd.io/requestedAt' || variables.before[?key] == variables.after[?key])
      message: the Konfidence controllers may only ask Flux to reconcile a team's HelmRelease
