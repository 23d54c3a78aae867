api:
  actions:
  - {resources: [stagepolicies], verbs: [get, list, create, patch]}
  - {resources: [gaterecords], verbs: [get, list, create]}
  - {resources: [stages], verbs: [patch]}
  - {resources: [vectoractivations], verbs: [get]}
