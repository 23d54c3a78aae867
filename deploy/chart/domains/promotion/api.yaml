api:
  # The requests of its operations, which the API sends as the user.
  actions:
  - {resources: [landscapes, stages, vectortemplates], verbs: [get, list]}
  - {resources: [vectorpromotionconfigs], verbs: [get, list, patch]}
  - {resources: [vectorpromotions], verbs: [get, list, create]}
  - {resources: [vectorpromotions/status], verbs: [patch]}
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
