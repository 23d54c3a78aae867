roles:
  viewer:
  - {resources: [notifiers], verbs: [get, list, watch]}
  # Not editors: the user who overrides a gate must not be able to silence the message about that.
  admin:
  - {resources: [notifiers], verbs: [create, update, patch, delete]}

policies:
  notifier-status:
    resources: [notifiers/status]
    operations: [UPDATE]
    rules:
    - reserved: the status of a Notifier

  notifiers:
    resources: [notifiers]
    operations: [CREATE, UPDATE]
    variables:
    - {name: isSame, expression: "variables.new.?spec == variables.old.?spec"}
    rules:
    - expression: >-
        variables.isSame
        || authorizer.group('').resource('secrets').namespace(request.namespace).name(object.spec.secretRef.name).check('get').allowed()
      message: naming a Secret in a Notifier needs the permission get on that Secret
    - expression: >-
        variables.isSame || !has(object.spec.upgradePlans)
        || authorizer.group('platform.syntasso.io').resource('upgraderuns').check('list').allowed()
      message: naming upgrade plans in a Notifier needs the permission list on upgraderuns
