group: konfidence.cloud
needs: [delivery]
ownNamespace: true
agents:
  prefix: agent.
  domains: [agent, application, delivery, deployer]
  without: [deploymenttargets/status]
  definitions: [deploymenttargets, stages, stageversions, vectoractivations, vectordeployments]
