group: konfidence.cloud
definitions: [gaterecords, stagepolicies]
needs: [promotion]
namespaceFlag: --check-namespace
ownNamespace: true
credentialsFlag: --check-credentials
flags:
  servers: --check-servers
