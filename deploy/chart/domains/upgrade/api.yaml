api:
  actions:
  - {resources: [upgradeplans], verbs: [get, patch]}
  - {resources: [upgraderuns], verbs: [get, create, patch, delete]}
  # An approval and a skip are checked against the run's snapshot.
  localActions:
  - {apiGroups: [""], resources: [configmaps], verbs: [get]}
