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
