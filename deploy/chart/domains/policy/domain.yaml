group: konfidence.cloud
definitions: [gaterecords, stagepolicies]
needs: [promotion]
namespaceFlag: --check-namespace
ownNamespace: true
credentialsFlag: --check-credentials
flags:
  servers: --check-servers
# A Stage that is applied together with its policy has no mark yet.
changes:
  promotion:
    switches: [--await-policies]
    moreRules:
    - {apiGroups: [konfidence.cloud], resources: [stagepolicies], verbs: [list]}
