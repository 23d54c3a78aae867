//! What the SDK's set-up needs from the command, and its plan as text.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::rbac::v1::ClusterRoleBinding;
use konfidence_controllers::domains::WatchedClusters;
use konfidence_sdk::git::Credentials;
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{SetupHost, SetupPlan, SetupRequest};
use konfidence_sdk_git::project::Project;
use konfidence_types::policy::Author;
use kube::api::{Api, ListParams};
use serde_json::Value;

use crate::admin::apply_value;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::format::complain;
use crate::logins::read_certificates;

/// Time between two lines about the progress of a set-up.
pub(crate) const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Returns the request to set up the project of `file`, without options and credentials.
pub(crate) fn request(cluster: &Cluster, file: &str) -> SetupRequest {
    let clusters = WatchedClusters::default();
    clusters.connect(cluster.client.clone());
    SetupRequest::new(file, Arc::new(super::program()), Arc::new(clusters))
}

/// Returns the credentials that the environment and `ca_files` have.
pub(crate) fn given_credentials(ca_files: &[PathBuf]) -> Result<Credentials, Failure> {
    let mut credentials = Credentials::default();
    credentials.username = std::env::var("KONFIDENCE_GIT_USER").unwrap_or_default();
    credentials.password = std::env::var("KONFIDENCE_GIT_TOKEN").unwrap_or_default();
    credentials.ca = ca_files.iter().map(|file| read_certificates(file)).collect::<Result<Vec<_>, _>>()?.join("\n");
    Ok(credentials)
}

/// Refuses a file that would have the credentials stored where no controllers are. Returns false if the user may not find
/// that out, and must therefore store none.
pub(crate) async fn prove_installed(cluster: &Cluster, file: &Project) -> Result<bool, Failure> {
    if file.has_default_installation() {
        return Ok(true);
    }
    let bindings = match Api::<ClusterRoleBinding>::all(cluster.client.clone()).list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Vec::new(),
        Err(kube::Error::Api(status)) if status.code == 403 => return Ok(false),
        listed => listed?.items,
    };
    file.require_installed(&bindings).map(|()| true).map_err(Failure::Refused)
}

pub(crate) async fn plan(cluster: &Cluster, request: &SetupRequest) -> Result<SetupPlan, Failure> {
    Ok(Box::pin(cluster.in_project(async |project| project.plan_setup(request, cluster).await)).await?)
}

pub(crate) async fn apply(cluster: &Cluster, plan: &SetupPlan) -> Result<Vec<String>, Failure> {
    Ok(Box::pin(cluster.in_project(async |project| project.set_up(plan, cluster).await)).await?)
}

/// Runs `work`, and says how far the Stages of `plan` have come: first after `delay`, then every few seconds (V135).
pub(crate) async fn with_progress<T>(
    cluster: &Cluster,
    plan: &SetupPlan,
    delay: Duration,
    work: impl Future<Output = T>,
) -> T {
    tokio::select! {
        result = work => result,
        never = Box::pin(report_progress(cluster, plan.stage_count(), delay)) => match never {},
    }
}

async fn report_progress(cluster: &Cluster, total: usize, mut delay: Duration) -> Infallible {
    let mut last = String::new();
    loop {
        tokio::time::sleep(delay).await;
        delay = PROGRESS_INTERVAL;
        // The set-up itself reports a server that does not answer.
        let Ok(stages) = cluster.project().stages().await else { continue };
        let created = stages.len().min(total);
        let read = stages.iter().filter(|(_, stage)| !stage.spec.vector.is_empty()).count().min(total);
        let active = stages.iter().filter(|(_, stage)| stage.active().is_some()).count().min(total);
        let line = format!("starting {total} Stages: {created} created, {read} read from git, {active} active");
        if line != last {
            complain(&line);
            last = line;
        }
    }
}

/// Returns the plan's table of versions. It is empty for a project with `components`.
pub(super) fn table(plan: &SetupPlan) -> String {
    plan.table.split_first().map(|(header, rows)| crate::format::columns(header, rows)).unwrap_or_default()
}

pub(crate) fn lines(plan: &SetupPlan) -> Vec<String> {
    let notes = plan.notes.iter().map(|note| format!("note: {note}"));
    table(plan).lines().map(str::to_owned).chain(notes).chain(plan.summary.clone()).collect()
}

impl SetupHost for Cluster {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        Ok(apply_value(self, object).await?)
    }

    async fn author(&self) -> Result<Author, PushesError> {
        Ok(Self::author(self).await?)
    }

    async fn pause(&self, duration: Duration) {
        tokio::time::sleep(duration).await;
    }
}
