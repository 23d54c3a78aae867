group: agent.konfidence.cloud
hubGroup: konfidence.cloud
runs: [agent, application, delivery, deployer]
replaces: [landscape, promotion]
implies: [delivery]
namespaceFlag: --check-namespace
ownNamespace: true
credentialsFlag: --check-credentials
flags:
  cluster: --agent-cluster
  namespaces: --namespaces
  servers: --check-servers
requires:
  cluster: the name of this cluster, as the values from `konfidence cluster join` do
  namespaces: the namespaces that the hub may fill, as the values from `konfidence cluster join` do
