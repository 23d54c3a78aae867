rights:
  # The subresource exists for RBAC only (U89).
  approve: {verb: update, resource: upgraderuns/approve}

roles:
  viewer:
  - {resources: [upgradeplans, upgraderuns], verbs: [get, list, watch]}
  - {apiGroups: [platform.kratix.io], resources: [promiserevisions, resourcebindings], verbs: [get, list, watch]}
  - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [get, list, watch]}
  editor:
  - {resources: [upgraderuns], verbs: [create, update, patch, delete]}
  approver:
  - {resources: [upgraderuns], verbs: [patch]}
  - {resources: [upgraderuns/approve], verbs: [update]}
  # A plan defines its own gates, so editors may not write one.
  admin:
  - {resources: [upgradeplans], verbs: [create, update, patch, delete]}

policies:
  upgrade-runs:
    resources: [upgraderuns]
    operations: [CREATE, UPDATE]
    variables:
    - name: added
      expression: >-
        variables.new.spec.?approvals.orValue([]).filter(item, !(item in variables.old.?spec.?approvals.orValue([])))
    rules:
    - {action: adding an approval, needs: approve, when: size(variables.added) > 0}
    - expression: variables.added.all(item, item.approver == request.userInfo.username)
      messageExpression: "'the approver of an added approval must be your own user name, ' + request.userInfo.username"
    # A group whose resources are all skipped closes without its approval or health check, and the next one starts.
    - action: changing which resources a run skips
      needs: approve
      when: variables.new.spec.?skip.orValue([]) != variables.old.?spec.?skip.orValue([])
    # A new run may carry the others: that is how a restored one is recognized and stopped (U8).
    - reserved: changing a run's annotations of platform.syntasso.io, or marking a new run as scheduled,
      when: >-
        variables.changedAnnotations.exists(key, key == 'platform.syntasso.io/trigger-time'
        || request.operation == 'UPDATE' && key.startsWith('platform.syntasso.io/'))

  upgrade-status:
    resources: [upgradeplans/status, upgraderuns/status]
    operations: [UPDATE]
    rules:
    - reserved: the status of a plan or a run

  # A snapshot holds the run's copy of the plan, gates included, and the run accepts one that names it as its owner.
  upgrade-snapshots:
    group: ""
    resources: [configmaps]
    operations: [CREATE, UPDATE, DELETE]
    local: true
    rules:
    - reserved: the snapshot of an upgrade run
      when: >-
        [variables.old, variables.new].exists(it,
        it.?metadata.?annotations[?'platform.syntasso.io/shards'].hasValue()
        || it.?metadata.?labels[?'platform.syntasso.io/upgrade-run-uid'].hasValue()
        || it.?metadata.?ownerReferences.orValue([]).exists(owner, owner.kind == 'UpgradeRun'))
