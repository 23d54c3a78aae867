alerts:
  # `Deploying` is left to the application's own alerts and to the warning ActivationStalled.
  KonfidenceDeploymentBlocked:
    query: max by (reason) (konfidence_vector_deployments{$scope,reason!~"VectorDeployed|Deploying|Superseded|WaitingForPolicy|Migrating|Updating|Replaced|Preparing|Starting"}) > 0
    for: 10m
    severity: warning
    summary: A vector cannot be deployed from its template, with the reason {{ $labels.reason }}.
    remedy: "`konfidence explain` on the stage shows the cause. Most reasons need a correction of the template; for DeploymentStalled it has the command that tries again."
panels:
- title: VectorDeployments, by the reason of VectorDeployed
  query: max by (reason) (konfidence_vector_deployments{$scope}) > 0
  legend: "{{reason}}"
