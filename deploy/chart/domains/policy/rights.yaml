rights:
  approve: {verb: approve, resource: vectorpromotions}
  override: {verb: override, resource: stagepolicies}
  # A user who may change a gate may also override it.
  keepGates: {verb: update, resource: stagepolicies}

roles:
  viewer:
  - {resources: [gaterecords, stagepolicies, vectoractivations], verbs: [get, list, watch]}
  # An override counts only where the gate names its author, and so does a report.
  editor:
  - {resources: [gaterecords], verbs: [create]}
  - {resources: [stagepolicies], verbs: [override]}
  approver:
  - {resources: [gaterecords], verbs: [create]}
  - {resources: [stagepolicies], verbs: [override]}
  # An abort is an annotation of the Stage.
  - {resources: [stages], verbs: [patch]}
  gatekeeper:
  - {resources: [gaterecords], verbs: [create]}
  - {resources: [stagepolicies], verbs: [create, update, patch, delete, override]}
  - {apiGroups: [""], resources: [events], verbs: [create]}

# The annotations are reserved by promotion's table, because they stay in force while this domain is off.
policies:
  policy-status:
    resources: [stagepolicies/status]
    operations: [UPDATE]
    rules:
    - reserved: the status of a StagePolicy

  policy-lifts:
    resources: [stagepolicies]
    operations: [CREATE, UPDATE]
    rules:
    - expression: >-
        !('konfidence.cloud/lifted-by' in variables.changedAnnotations)
        || object.metadata.?annotations[?'konfidence.cloud/lifted-by'].orValue(request.userInfo.username) == request.userInfo.username
      messageExpression: "'the author of a lift must be your own user name, ' + request.userInfo.username"

  gate-records:
    resources: [gaterecords]
    operations: [CREATE]
    rules:
    - {action: voting or continuing a rollout, needs: approve, when: "object.spec.type in ['Vote', 'Continue']"}
    - {action: pausing a rollout, needs: approve, when: object.spec.type == 'Pause'}
    - {action: overriding a gate, needs: override, when: object.spec.type == 'Override'}
    - action: overriding a gate whose overriders do not include you is for gatekeepers, and
      needs: keepGates
      when: object.spec.?asGatekeeper.orValue(false)
    - expression: object.spec.author.name == request.userInfo.username
      messageExpression: "'the author of a record must be your own user name, ' + request.userInfo.username"
    - expression: object.spec.author.?groups.orValue([]).all(group, group in request.userInfo.?groups.orValue([]))
      message: the groups of a record must be groups of your own
    # The garbage collector would delete a record with its owner, and a finalizer would let a pass outlive a later failure.
    - expression: size(variables.new.metadata.?ownerReferences.orValue([])) + size(variables.new.metadata.?finalizers.orValue([])) == 0
      message: a record has no owner and no finalizer

  gate-record-changes:
    resources: [gaterecords]
    operations: [UPDATE, DELETE]
    rules:
    - reserved: changing or deleting a record

  # RBAC lets the controllers create Jobs everywhere, and a Job can use any account of its namespace.
  check-jobs:
    group: batch
    resources: [jobs]
    operations: [CREATE]
    limitsControllers: true
    rules:
    - expression: >-
        namespaceObject.metadata.?labels[?'konfidence.cloud/type'].orValue('') == 'landscape'
        || namespaceObject.metadata.?labels[?'konfidence.cloud/check-jobs'].orValue('') == 'true'
      message: the Jobs of checks run only in landscapes, and in namespaces with the label konfidence.cloud/check-jobs=true

  policy-namespace-writes:
    group: ""
    resources: [namespaces]
    operations: [UPDATE]
    limitsControllers: true
    unlessAccountOf: landscape
    rules:
    - expression: variables.onlyListsPolicies
      message: the policy controller may change only the annotation konfidence.cloud/guarded of a namespace
