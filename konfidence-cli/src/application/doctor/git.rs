//! The checks of a project that is released through git.

use std::path::Path;

use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_sdk_git::project::internal::{APPS_JOINED, AUTO_JOIN, HostFinding, examine_host};
use konfidence_sdk_git::project::{Project, TEMPLATE, why_unconfirmable};
use konfidence_types::git::GitTarget;
use konfidence_types::{Stage, VectorTemplate, condition};
use kube::api::ListParams;
use kube::{Api, ResourceExt};

use super::installation::Installation;
use crate::admin::roles::Roles;
use crate::application::preflight::{Finding, State};
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::git;

/// Returns the findings, if `file` describes such a project.
pub(super) async fn findings(file: &Path, arguments: &ClusterArgs) -> Result<Option<Vec<Finding>>, Failure> {
    if let Some(apps) = git::apps::in_file(file)? {
        let cluster = git::apps::connect(arguments, &apps).await?;
        let stages = apps.ways_of_writing();
        let namespaces = apps.environments.iter().map(|stage| stage.namespace.clone()).collect();
        let mut of_files = git::apps::examine(&cluster, &apps).await?;
        of_files.extend(in_namespaces(&cluster, &apps.project, &stages, namespaces).await?.into_iter().map(Err));
        return with_host_and_controllers(&cluster, &apps.project, &stages, of_files).await.map(Some);
    }
    let Some(project) = git::project_in(file)? else { return Ok(None) };
    let cluster = arguments.connect().await?;
    let stages: Vec<_> = project.stages.iter().map(|stage| (&*stage.name, &stage.target)).collect();
    let namespaces = project.stages.iter().map(|stage| project.namespace_of(stage)).collect();
    let mut of_files = git::examine(&cluster, &project).await?;
    of_files.extend(in_namespaces(&cluster, &project, &stages, namespaces).await?.into_iter().map(Err));
    with_host_and_controllers(&cluster, &project, &stages, of_files).await.map(Some)
}

/// Names each Stage whose releases nothing can confirm, and each of the stages' `namespaces` that lacks a role of the team.
async fn in_namespaces(
    cluster: &Cluster,
    project: &Project,
    stages: &[(&str, &GitTarget)],
    namespaces: Vec<String>,
) -> Result<Vec<String>, Failure> {
    let mut faults = Vec::new();
    for ((name, _), namespace) in stages.iter().zip(&namespaces) {
        let all = Api::<Stage>::namespaced(cluster.client.clone(), namespace).list(&ListParams::default()).await?;
        faults.extend(all.iter().filter_map(why_unconfirmable).map(|why| format!("stage {name}: {why}")));
    }
    faults.extend(Roles::read(cluster, &project.name, &project.installation.1, namespaces).await.gaps);
    Ok(faults)
}

async fn with_host_and_controllers(
    cluster: &Cluster,
    project: &Project,
    stages: &[(&str, &GitTarget)],
    of_files: Vec<Result<String, String>>,
) -> Result<Vec<Finding>, Failure> {
    let mut findings: Vec<_> =
        of_files.into_iter().map(|it| Finding::unless(it.clone().err(), it.unwrap_or_default())).collect();
    let secrets = Api::<Secret>::namespaced(cluster.client.clone(), &project.installation.0);
    if let Some(secret) = secrets.get_opt(&project.secret()).await? {
        findings.extend(examine_host(&git::program(), &secret, stages, cluster.clock.now()).await.into_iter().map(
            |finding| match finding {
                HostFinding::Fine(text) => Finding::new(State::Ok, text),
                HostFinding::Warning(text) => Finding::new(State::Note, text),
                // Some tokens can never read this, and their project must still be able to pass.
                HostFinding::NotChecked(text) => Finding::new(State::Note, format!("not checked: {text}")),
                HostFinding::Broken(text) => Finding::new(State::Missing, text),
            },
        ));
    }
    let gates_all = stages.iter().any(|(_, target)| target.gate_all_pull_requests);
    let namespace = Api::<Namespace>::all(cluster.client.clone()).get_opt(&project.name).await?;
    let has_auto_join = namespace.is_some_and(|namespace| namespace.labels().contains_key(AUTO_JOIN));
    findings.extend(Installation::read(cluster).await?.of_git(cluster, gates_all).await);
    if has_auto_join {
        findings.push(adds_new_apps(cluster, &project.name).await?);
    }
    Ok(findings)
}

/// The domain `git-new-apps` always runs, but has this condition only where it adds apps.
async fn adds_new_apps(cluster: &Cluster, project: &str) -> Result<Finding, Failure> {
    let template = Api::<VectorTemplate>::namespaced(cluster.client.clone(), project).get_opt(TEMPLATE).await?;
    let status = template.and_then(|template| template.status).unwrap_or_default();
    let lack = condition(&status.conditions, APPS_JOINED).is_none().then(|| {
        "no controller adds new apps: run `konfidence install --git --set domains.git.autoJoin=true`, and check its pods"
            .to_owned()
    });
    Ok(Finding::unless(lack, "the controllers add new apps".to_owned()))
}
