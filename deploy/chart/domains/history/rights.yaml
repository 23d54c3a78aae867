roles:
  viewer:
  - {resources: [stagehistories], verbs: [get, list, watch]}

policies:
  histories:
    resources: [stagehistories]
    operations: [CREATE, UPDATE, DELETE]
    rules:
    - reserved: the history of a stage
