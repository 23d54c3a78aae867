api:
  actions:
  - {resources: [vectortemplates], verbs: [get, patch]}
