//! The Applications that a project gets on `konfidence dev --simulate-git`.

use konfidence_sdk::git::Credentials;
use konfidence_sdk_git::project::internal::Apps;

use crate::cluster::Cluster;
use crate::failure::Failure;

/// Returns `apps` with simulated Applications where they name none, if the server is that of `konfidence dev --simulate-git`.
pub(crate) async fn with_applications(cluster: &Cluster, apps: &Apps) -> Result<Option<Apps>, Failure> {
    let is_simulated = crate::simulate::git::runs_on(&cluster.client).await;
    is_simulated.then(|| apps.with_simulated_applications()).transpose().map_err(Failure::Other)
}

/// Creates the Applications of the simulated Argo CD, so that no Stage begins without its own.
pub(crate) async fn create_applications(cluster: &Cluster, apps: &Apps) -> Result<(), Failure> {
    // The plan reports a repository or a pattern that cannot be used.
    let Ok(trees) = apps.read(&crate::git::program(), &Credentials::default()).await else { return Ok(()) };
    let targets = apps.expand(&trees).into_iter().flat_map(|expansion| expansion.stages).map(|stage| stage.target);
    crate::simulate::git::create_applications(cluster.client.clone(), targets.collect()).await
}
