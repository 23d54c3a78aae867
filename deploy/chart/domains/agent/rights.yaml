policies:
  # RBAC lets the agent create Jobs everywhere, and a Job can use any account of its namespace.
  agent-jobs:
    group: batch
    resources: [jobs]
    operations: [CREATE]
    limitsControllers: true
    rules:
    - expression: "namespaceObject.metadata.?labels[?'konfidence.cloud/type'].orValue('') == 'landscape'"
      message: the Jobs of checks run only in landscapes
