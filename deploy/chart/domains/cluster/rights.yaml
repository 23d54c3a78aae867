policies:
  # An agent aborts an application whose update fails (D34). RBAC cannot limit it to that annotation.
  agent-stages:
    resources: [stages]
    operations: [UPDATE]
    limitsAgents: true
    rules:
    - expression: >-
        variables.new.?spec == variables.old.?spec && !variables.changesOwners
        && variables.new.metadata.?labels == variables.old.metadata.?labels
        && variables.new.metadata.?finalizers == variables.old.metadata.?finalizers
        && variables.changedAnnotations.all(key, key == 'konfidence.cloud/aborted')
        && size(variables.new.metadata.?annotations[?'konfidence.cloud/aborted'].orValue('')) > 0
        && size(variables.new.metadata.annotations['konfidence.cloud/aborted']) <= 16384
      message: an agent may change nothing of a Stage but its status, and abort its rollout
