rights:
  promote: {verb: promote, resource: vectorpromotions}
  retry: {verb: retry, resource: vectorpromotions}
  approve: {verb: approve, resource: vectorpromotions}
  reject: {verb: reject, resource: vectorpromotions}
  deleteStage: {verb: delete, resource: stages}
  deleteTemplate: {verb: delete, resource: vectortemplates}

roles:
  viewer:
  - resources: [landscapes, stages, vectorpromotionconfigs, vectorpromotions, vectortemplates]
    verbs: [get, list, watch]
  # kubectl reads a subresource before it patches it.
  - {resources: [vectorpromotions/status, vectortemplates/status], verbs: [get]}
  # A Landscape's recorded namespace counts only if the labels of that namespace agree (P1).
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
  - {apiGroups: ["", events.k8s.io], resources: [events], verbs: [get, list, watch]}
  editor:
  - {resources: [stages, vectortemplates], verbs: [create, update, patch]}
  - {resources: [vectorpromotionconfigs], verbs: [create, update, patch, delete]}
  - {resources: [vectorpromotions], verbs: [create, promote, retry]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  approver:
  - {resources: [vectorpromotions], verbs: [create, promote, retry, approve, reject]}
  - {resources: [vectorpromotions/status, vectorpromotionconfigs], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  admin:
  - {resources: [stages, vectortemplates], verbs: [delete]}
  - {resources: [vectorpromotions], verbs: [update, patch, delete]}
  - {resources: [vectortemplates/status], verbs: [patch]}

policies:
  promotion-requests:
    resources: [vectorpromotions]
    operations: [CREATE]
    rules:
    # A retry needs this too: a policy cannot read the earlier promotion to compare the vectors.
    - {action: creating a promotion, needs: promote, when: "true"}
    - action: retrying a promotion
      needs: retry
      when: "'konfidence.cloud/retries' in variables.changedAnnotations"
    - action: creating a promotion that requires no approval
      needs: approve
      when: "!object.spec.?requireApproval.orValue(false)"
    # Deleting that owner would delete the promotion, and free its name for another vector.
    - action: giving a promotion an owner other than its config
      needs: approve
      when: >-
        variables.new.metadata.?ownerReferences.orValue([]).exists(owner, !owner.apiVersion.startsWith('konfidence.cloud/')
        || owner.kind != 'VectorPromotionConfig' || owner.name != object.spec.vectorPromotionConfigName)
    # With the last sequence used up, not even an approver could roll back. The limit grows, since one editor could
    # use up a fixed one for all others. The server sets creationTimestamp before it applies policies.
    - action: choosing a sequence above the Unix time in milliseconds
      needs: approve
      when: object.spec.sequence > int(timestamp(variables.new.metadata.creationTimestamp)) * 1000
    # It is copied to the Stage, whose annotations have room for all its configs together.
    - expression: "size(bytes(object.metadata.?annotations[?'konfidence.cloud/overrules'].orValue(''))) <= 8192"
      message: the annotation konfidence.cloud/overrules has at most 8192 bytes; use `konfidence promote`
    - reserved: counting attempts, failures and corrections
      when: "['attempt', 'failures', 'corrections'].exists(key, 'konfidence.cloud/' + key in variables.changedAnnotations)"
    - reserved: declaring an adoption from git, or what a promotion was offered to replace,
      when: "['adoption', 'offer'].exists(key, 'konfidence.cloud/' + key in variables.changedAnnotations)"
    - reserved: giving a promotion a clearance, or calling it automatic,
      when: "['clearance', 'automatic'].exists(key, 'konfidence.cloud/' + key in variables.changedAnnotations)"
    - expression: >-
        object.metadata.?annotations[?'konfidence.cloud/requested-by'].orValue(request.userInfo.username) == request.userInfo.username
      messageExpression: "'the requester of a promotion must be your own user name, ' + request.userInfo.username"
    # `promote` and `retry` copy require-source-active, which can only make a promotion wait.
    - reserved: opening the source gate of a promotion (its annotation source-active)
      when: "'konfidence.cloud/source-active' in variables.changedAnnotations"
    - expression: >-
        !('konfidence.cloud/overrules' in variables.changedAnnotations)
        || object.metadata.annotations['konfidence.cloud/overrules']
        .endsWith(',"by":' + strings.quote(request.userInfo.username) + '}')
      messageExpression: "'the author of a hold must be your own user name, ' + request.userInfo.username"

  promotions:
    resources: [vectorpromotions]
    operations: [UPDATE, DELETE]
    admits: [policy]
    rules:
    # Drift brings back the vector of a deleted rejection, and a hold that has not run ends with its promotion.
    - action: deleting a promotion, or changing its ttlAfterFinished,
      needs: approve
      when: variables.new.?spec != variables.old.?spec
    - reserved: changing the owners of a promotion, its config label or its annotations of konfidence.cloud
      when: >-
        request.operation == 'UPDATE' && (variables.changesOwners
        || variables.changedAnnotations.exists(key, key.startsWith('konfidence.cloud/'))
        || object.metadata.?labels[?'konfidence.cloud/promotion-config'] != oldObject.metadata.?labels[?'konfidence.cloud/promotion-config'])

  # Decisions read the conditions, not `approval` and `rejection`: a user writes each pair together, and nothing else.
  promotion-status:
    resources: [vectorpromotions/status]
    operations: [UPDATE]
    variables:
    - {name: before, expression: "variables.old.?status.orValue({})"}
    - {name: after, expression: "variables.new.?status.orValue({})"}
    - {name: was, expression: "variables.before.?conditions.orValue([])"}
    - {name: is, expression: "variables.after.?conditions.orValue([])"}
    - {name: outcome, expression: "variables.was.filter(c, c.type == 'Succeeded')"}
    - name: approves
      expression: >-
        variables.after.?approval != variables.before.?approval
        || variables.is.filter(c, c.type == 'Approved') != variables.was.filter(c, c.type == 'Approved')
    - name: rejects
      expression: >-
        variables.after.?rejection != variables.before.?rejection
        || variables.is.exists(c, c.reason == 'PromotionRejected' && !(c in variables.was))
    - name: written
      expression: "(variables.approves ? ['Approved', 'Commented'] : []) + (variables.rejects ? ['Succeeded'] : [])"
    - name: state
      expression: >-
        variables.rejects ? 'Failed' : !variables.approves ? variables.before.?state.orValue('')
        : size(variables.outcome) == 0 ? 'Ready' : variables.outcome[0].status == 'Unknown' ? 'Failed' : 'Blocked'
    # An approved promotion goes on waiting while its source gate is closed, or it has no clearance.
    - name: stillWaits
      expression: >-
        variables.approves && !variables.rejects && variables.after.?state.orValue('') == 'Waiting'
        && ['require-source-active', 'require-source-rollout', 'gated']
        .exists(key, variables.old.?metadata.?annotations[?('konfidence.cloud/' + key)].hasValue())
    rules:
    - {action: approving a promotion, needs: approve, when: variables.approves}
    - {action: rejecting a promotion, needs: reject, when: variables.rejects}
    - reserved: changing the status of a promotion that has started or ended
      when: >-
        variables.after != variables.before && !variables.outcome.all(c,
        c.status == 'Unknown' || c.status == 'False' && c.reason == 'PromotionTargetUnresolved')
    - expression: "!variables.approves || variables.after.?approval.?approvedBy.orValue('') == request.userInfo.username"
      messageExpression: "'status.approval.approvedBy must be your own user name, ' + request.userInfo.username"
    - expression: "!variables.rejects || variables.after.?rejection.?rejectedBy.orValue('') == request.userInfo.username"
      messageExpression: "'status.rejection.rejectedBy must be your own user name, ' + request.userInfo.username"
    - expression: >-
        !variables.approves || !has(variables.before.approval)
        && variables.is.filter(c, c.type == 'Approved').map(c, c.status + '/' + c.reason) == ['True/ManuallyApproved']
      message: an approval is written once, with the condition Approved=True/ManuallyApproved; use `konfidence approve`
    - expression: >-
        !variables.rejects
        || variables.is.filter(c, c.type == 'Succeeded').map(c, c.status + '/' + c.reason) == ['False/PromotionRejected']
      message: a rejection is written with the condition Succeeded=False/PromotionRejected; use `konfidence reject`
    - reserved: any status of a promotion beyond an approval or a rejection and the state that follows from it
      when: >-
        variables.is.filter(c, !(c.type in variables.written)) != variables.was.filter(c, !(c.type in variables.written))
        || !(variables.after.?state.orValue('') in [variables.state, variables.before.?state.orValue('')] || variables.stillWaits)
        || [variables.before, variables.after].exists(status, status.exists(field,
        !(field in ['approval', 'rejection', 'conditions', 'state']) && variables.before[?field] != variables.after[?field]))

  # A config without a gate approves every vector of its source for its target in advance.
  configs:
    resources: [vectorpromotionconfigs]
    operations: [CREATE, UPDATE, DELETE]
    admits: [git]
    variables:
    # The default of the gate depends on the kind of the source (P10).
    - name: wasOpen
      expression: oldObject != null && !oldObject.spec.?requireApproval.orValue(oldObject.spec.source.kind == 'Stage')
    - name: isOpen
      expression: object != null && !object.spec.?requireApproval.orValue(object.spec.source.kind == 'Stage')
    - name: releases
      expression: request.operation == 'UPDATE' && 'konfidence.cloud/released' in variables.changedAnnotations
    rules:
    - action: clearing requireApproval
      needs: approve
      when: >-
        object != null && variables.old.?spec.?requireApproval.orValue(false)
        && !object.spec.?requireApproval.orValue(false)
    - action: declaring a flow without approval, or changing its source or target,
      needs: approve
      when: >-
        variables.isOpen && !(variables.wasOpen
        && object.spec.source == oldObject.spec.source && object.spec.target == oldObject.spec.target)
    # Deleting the config, or pointing it at another source, would get around the gate as well.
    - action: changing or removing require-source-active, or the source or the owners of a config that has it,
      needs: approve
      when: >-
        variables.old.?metadata.?annotations[?'konfidence.cloud/require-source-active'].hasValue()
        && ('konfidence.cloud/require-source-active' in variables.changedAnnotations || variables.changesOwners
        || variables.new.?spec.?source != variables.old.?spec.?source)
    - action: resuming or deleting a suspended config, or changing its owners,
      needs: approve
      when: >-
        variables.old.?spec.?suspend.orValue(false)
        && (!variables.new.?spec.?suspend.orValue(false) || variables.changesOwners)
    # Each of these deletes promotions, with their approvals and rejections.
    - action: deleting a config that has had promotions, changing its owners or its TTL, or keeping fewer promotions,
      needs: approve
      when: >-
        variables.old.?status.?sequence.orValue(0) > 0 && (object == null || variables.changesOwners
        || object.spec.?ttlAfterFinished != oldObject.spec.?ttlAfterFinished
        || object.spec.?keepLastPromotions.orValue(10) < oldObject.spec.?keepLastPromotions.orValue(10))
    # Only managedFields still show such a gate (P57), and any writer can clear them.
    - action: changing a config whose requireApproval or suspend an older definition dropped, except to set it to true,
      needs: approve
      when: >-
        ['requireApproval', 'suspend'].exists(gate,
        !variables.old.?spec[?gate].hasValue() && !variables.new.?spec[?gate].orValue(false)
        && variables.old.?metadata.?managedFields.orValue([]).exists(entry,
        entry.?fieldsV1[?'f:spec'][?('f:' + gate)].hasValue()))
    - {action: releasing a hold, needs: promote, when: variables.releases}
    # Also behind a gate: anyone may add one, and the release outlasts it.
    - {action: releasing a hold, needs: approve, when: variables.releases}

  config-status:
    resources: [vectorpromotionconfigs/status]
    operations: [UPDATE]
    rules:
    - reserved: the status of a config

  stages:
    resources: [stages]
    operations: [CREATE, UPDATE]
    rules:
    - reserved: spec.vector of a Stage, which `konfidence promote` changes for you,
      when: variables.new.?spec.?vector.orValue('') != variables.old.?spec.?vector.orValue('')
    - reserved: the record of a Stage (its annotations promotions, promoted-by and fenced)
      when: "['promotions', 'promoted-by', 'fenced'].exists(key, 'konfidence.cloud/' + key in variables.changedAnnotations)"
    - {action: changing the owners of a Stage, needs: deleteStage, when: variables.changesOwners}
    - action: moving a Stage to another team, which `konfidence setup` does for you,
      needs: deleteStage
      when: request.operation == 'UPDATE' && variables.changesTeam
    # An acceptance lets a release endanger data (D100). It is not in `stage-marks`, which exempts further controllers and agents.
    - action: accepting what a release endangers, or withdrawing that,
      needs: approve
      when: "'konfidence.cloud/accepted' in variables.changedAnnotations"
    - expression: >-
        !('konfidence.cloud/accepted' in variables.changedAnnotations)
        || !variables.new.metadata.?annotations[?'konfidence.cloud/accepted'].hasValue()
        || [variables.new.metadata.annotations['konfidence.cloud/accepted']].all(it,
        size(it) <= 8192 && it.endsWith(',"who":' + strings.quote(request.userInfo.username) + '}'))
      message: an acceptance has to name you as its author; use `konfidence retry --accept`

  # The domain `git` gives a new app the team that the applied file names.
  stage-teams:
    resources: [stages]
    operations: [CREATE]
    admits: [git]
    rules:
    - {action: creating a Stage in a team, needs: deleteStage, when: variables.changesTeam}

  templates:
    resources: [vectortemplates]
    operations: [CREATE, UPDATE]
    rules:
    - {action: changing the owners of a template, needs: deleteTemplate, when: variables.changesOwners}
    # New apps get their teams and gates from it.
    - action: changing the applied konfidence.yaml, which `konfidence setup` does for you,
      needs: deleteTemplate
      when: "'konfidence.cloud/applied-file' in variables.changedAnnotations"

  template-file:
    resources: [vectortemplates]
    operations: [UPDATE]
    limitsControllers: true
    rules:
    - expression: "!('konfidence.cloud/applied-file' in variables.changedAnnotations)"
      message: only an admin applies konfidence.yaml; the controllers never do

  stage-marks:
    resources: [stages]
    operations: [CREATE, UPDATE]
    admits: [application, cluster, git, policy]
    admitsAgents: true
    variables:
    - {name: abort, expression: "variables.new.metadata.?annotations[?'konfidence.cloud/aborted'].orValue('')"}
    - {name: changesAbort, expression: "'konfidence.cloud/aborted' in variables.changedAnnotations"}
    rules:
    - reserved: what the policies of a Stage record on it
      when: >-
        ['mark', 'cleared', 'allowance', 'rollout', 'served', 'verified', 'rolled-back',
        'journal', 'outdated', 'recalled', 'returned', 'unproven', 'active-checks', 'activated', 'attended', 'taken-back',
        'in-git', 'adoption', 'versions', 'passed', 'held', 'version-history',
        'rollback-requested', 'rollback-started', 'overtaken-allowance', 'failed-vectors']
        .exists(key, 'konfidence.cloud/' + key in variables.changedAnnotations)
    - action: retrying an aborted rollout
      needs: approve
      when: variables.changesAbort && variables.old.?metadata.?annotations[?'konfidence.cloud/aborted'].hasValue()
    - expression: >-
        !variables.changesAbort || variables.abort == ''
        || size(variables.abort) <= 16384 && variables.abort.endsWith(',"who":' + strings.quote(request.userInfo.username) + '}')
      message: an abort has to name you as its author; use `konfidence abort`

  stage-clearance:
    resources: [stages]
    operations: [UPDATE]
    limitsControllers: true
    rules:
    - expression: >-
        !('konfidence.cloud/accepted' in variables.changedAnnotations)
        || !variables.new.metadata.?annotations[?'konfidence.cloud/accepted'].hasValue()
      message: only an approver accepts what a release endangers; the controllers may only remove an acceptance
    - expression: "!variables.changesTeam"
      message: only an admin moves a Stage to another team; the controllers never do
    # A promotion controller from before policies does not know the mark.
    - expression: >-
        !oldObject.metadata.?annotations[?'konfidence.cloud/mark'].hasValue()
        || variables.new.?spec.?vector == variables.old.?spec.?vector || 'konfidence.cloud/cleared' in variables.changedAnnotations
      message: this Stage has policies, and its vector changes only with a clearance; upgrade the promotion controller

  guarded-projects:
    group: ""
    resources: [namespaces, namespaces/*]
    operations: [UPDATE]
    admits: [policy]
    rules:
    - reserved: the list of a project's policies (its annotation guarded)
      when: "'konfidence.cloud/guarded' in variables.changedAnnotations"
