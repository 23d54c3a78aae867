group: konfidence.cloud
options:
  listSecrets:
    moreRules:
    - {apiGroups: [""], resources: [secrets], verbs: [list]}
