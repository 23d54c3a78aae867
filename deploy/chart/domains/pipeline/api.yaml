api:
  actions:
  - {resources: [environments, preparations, products], verbs: [get, list]}
  - {resources: [environments], verbs: [patch]}
  - {resources: [orders], verbs: [get, list, create, patch]}
  - {resources: [servings], verbs: [get, list, patch]}
  - {resources: [approvals], verbs: [get, list, create]}
