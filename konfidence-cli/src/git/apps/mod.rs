//! What `init`, `try`, `setup`, `doctor` and `status` do for a project with `apps`.

pub(crate) mod init;
pub(crate) mod setup;
pub(crate) mod trial;

use std::path::Path;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_controllers::domains::WatchedClusters;
use konfidence_sdk::application::config::FILE;
use konfidence_sdk::git::project::internal::{Apps, Changes, Examination, Expansion};
use konfidence_sdk::git::project::{credentials, may_read_pods};
use konfidence_sdk::project::Project;
use konfidence_types::Conditions;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::DeployerReason::ClusterUnreachable;
use konfidence_types::git::GIT_ACCESS;
use kube::Api;
use kube::api::ListParams;

use super::checkout::Checkout;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::manifest;

/// Maximum number of Stages that one sentence names.
const MAX_NAMED: usize = 12;

/// Returns the apps of a `konfidence.yaml`, if that exists and has the key `apps`.
pub(crate) fn in_file(path: &Path) -> Result<Option<Apps>, Failure> {
    let parsed = path.is_file().then(|| Apps::parse(&manifest::read_text(path).ok()?)).flatten();
    parsed.transpose().map_err(|why| Failure::Other(format!("{}: {why}", path.display())))
}

pub(crate) async fn connect(arguments: &ClusterArgs, apps: &Apps) -> Result<Cluster, Failure> {
    ClusterArgs { namespace: Some(apps.project.name.clone()), ..arguments.clone() }.connect().await
}

/// Finds the apps in the repository, and proves that each stage could be written with `secret`.
async fn expand<'a>(apps: &'a Apps, secret: &Secret) -> Result<Expansion<'a>, String> {
    let git = super::program();
    let expansion = apps.expand(&apps.read(&git, &credentials(secret, &apps.environments[0].target.url)?).await?)?;
    for environment in &apps.environments {
        if let Some(stage) = expansion.stages.iter().find(|stage| stage.environment.name == environment.name) {
            super::prove(&git, Some(secret), &stage.target).await?;
        }
    }
    Ok(expansion)
}

async fn compare(cluster: &Cluster, expansion: &Expansion<'_>) -> Result<Changes, Failure> {
    Ok(Project::open(cluster.store.clone(), &cluster.namespace).compare_apps(expansion).await?)
}

/// Reads each cluster as the controllers do. One that does not answer ends in a finding.
async fn look(cluster: &Cluster, expansion: &Expansion<'_>, secret: &Secret, sees_pods: bool) -> Examination {
    let clusters = WatchedClusters::default();
    clusters.connect(cluster.client.clone());
    loop {
        match expansion.examine(&clusters, secret, sees_pods, cluster.clock.now()) {
            Some(examination) => return examination,
            None => tokio::time::sleep(Duration::from_millis(200)).await,
        }
    }
}

fn some_of(names: &[String]) -> String {
    match names.split_at_checked(MAX_NAMED) {
        Some((first, more @ [_, ..])) => format!("{} and {} more", first.join(", "), more.len()),
        _ => names.join(", "),
    }
}

/// Returns a sentence about each sort of difference between the files and the cluster.
fn differences(changes: &Changes) -> Vec<String> {
    let gone = changes.gone.keys().cloned().collect::<Vec<_>>();
    let sorts = [
        ("new in", &changes.new, "setup"),
        ("changed in", &changes.changed, "setup"),
        ("gone from", &gone, "setup --prune"),
    ];
    let present = sorts.into_iter().filter(|(_, names, _)| !names.is_empty());
    present
        .map(|(how, names, command)| {
            format!("{how} the files: {}; have an admin run `konfidence {command}`", some_of(names))
        })
        .collect()
}

/// Returns what `doctor` finds with the controllers' own credentials: what holds, and what is missing.
pub(crate) async fn examine(cluster: &Cluster, apps: &Apps) -> Result<Vec<Result<String, String>>, Failure> {
    let project = &apps.project;
    let namespace = Api::<Namespace>::all(cluster.client.clone()).get_opt(&project.name).await?.unwrap_or_default();
    let allowed = GIT_ACCESS.read(&namespace.metadata).transpose().map_err(Failure::other)?;
    let secret =
        Api::<Secret>::namespaced(cluster.client.clone(), &project.installation.0).get_opt(&project.secret()).await?;
    let Some((allowed, secret)) = allowed.zip(secret) else {
        return Ok(vec![Err(format!("the project {} is not set up: run `konfidence setup`", project.name))]);
    };
    let expansion = match expand(apps, &secret).await {
        Ok(expansion) => expansion,
        Err(why) => return Ok(vec![Err(why)]),
    };
    expansion.remarks.iter().map(|remark| format!("note: {remark}")).for_each(crate::format::complain);
    let mut findings = vec![Ok(format!("the project may push, and its files give {} Stages", expansion.stages.len()))];
    let changes = compare(cluster, &expansion).await?;
    findings.extend(differences(&changes).into_iter().map(Err));
    findings.extend(
        (!changes.broken.is_empty()).then(|| {
            Err(format!("the files of {} are no longer usable; see the notes above", some_of(&changes.broken)))
        }),
    );
    let examination = look(cluster, &expansion, &secret, may_read_pods(&allowed, "*")).await;
    findings.extend(examination.overlap.map(Err));
    findings.extend(examination.findings);
    findings.extend(lost_by_controllers(cluster, apps).await?.into_iter().map(Err));
    Ok(findings)
}

/// Returns what the controllers say about the clusters that they cannot read. Their network is not this machine's.
async fn lost_by_controllers(cluster: &Cluster, apps: &Apps) -> Result<Vec<String>, Failure> {
    let mut lost = Vec::new();
    for stage in &apps.environments {
        let all = Api::<VectorDeployment>::namespaced(cluster.client.clone(), &stage.namespace)
            .list(&ListParams::default())
            .await?;
        let report = all.iter().flat_map(Conditions::conditions).find(|it| it.reason == ClusterUnreachable.as_str());
        lost.extend(report.map(|report| format!("{}: for the controllers, {}", stage.name, report.message)));
    }
    Ok(lost)
}

/// Returns which apps are new or gone in the work tree, if this is the project's checkout. A reader of the status has no token.
pub(crate) async fn notes_on_checkout(cluster: &Cluster) -> Option<Vec<String>> {
    let apps = in_file(Path::new(FILE)).ok()?.filter(|apps| apps.project.name == cluster.namespace)?;
    let branch = &apps.environments[0].target.branch;
    let checkout =
        Checkout::here().ok().filter(|_| apps.environments.iter().all(|stage| stage.target.branch == *branch))?;
    let expansion = apps.expand(&[(branch.clone(), checkout.tree(|name| apps.matches(name)).ok()?)].into()).ok()?;
    Some(
        differences(&compare(cluster, &expansion).await.ok()?)
            .into_iter()
            .map(|text| format!("note: {text}"))
            .collect(),
    )
}

/// Returns the table of the apps and their versions.
fn table(expansion: &Expansion<'_>) -> String {
    let stages = expansion.apps.environments.iter().map(|stage| stage.name.clone());
    crate::format::columns(&["app".into()].into_iter().chain(stages).collect::<Vec<_>>(), &expansion.table())
}
