//! `konfidence setup` for apps: the ports that the SDK's set-up needs, and its plan as text.

use std::sync::Arc;

use konfidence_controllers::domains::WatchedClusters;
use konfidence_sdk::git::Credentials;
use konfidence_sdk::git::project::internal::Apps;
use konfidence_sdk::project::{SetupPlan, SetupRequest};

use crate::cluster::Cluster;
use crate::failure::Failure;

/// Returns the request to set `apps` up, without options and credentials.
pub(crate) fn request(cluster: &Cluster, apps: &Apps) -> SetupRequest {
    let clusters = WatchedClusters::default();
    clusters.connect(cluster.client.clone());
    SetupRequest::new(&apps.text, Arc::new(crate::git::program()), Arc::new(clusters))
}

/// Returns `apps` with simulated Applications where they name none, if the server is that of `konfidence dev --simulate-git`.
pub(crate) async fn simulated(cluster: &Cluster, apps: &Apps) -> Result<Option<Apps>, Failure> {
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

pub(crate) async fn plan(cluster: &Cluster, request: &SetupRequest) -> Result<SetupPlan, Failure> {
    Ok(Box::pin(cluster.in_project(async |project| project.plan_setup(request, cluster).await)).await?)
}

pub(crate) async fn apply(cluster: &Cluster, plan: &SetupPlan) -> Result<Vec<String>, Failure> {
    Ok(Box::pin(cluster.in_project(async |project| project.set_up(plan, cluster).await)).await?)
}

pub(super) fn table(plan: &SetupPlan) -> String {
    crate::format::columns(&plan.table[0], &plan.table[1..])
}

pub(crate) fn lines(plan: &SetupPlan) -> Vec<String> {
    let notes = plan.notes.iter().map(|note| format!("note: {note}"));
    table(plan).lines().map(str::to_owned).chain(notes).chain(plan.summary.clone()).collect()
}
