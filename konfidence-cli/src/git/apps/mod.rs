//! What `init`, `try`, `setup`, `doctor` and `status` do for a project with `apps`.

pub(crate) mod init;
pub(crate) mod simulated;
pub(crate) mod trial;

use std::path::Path;

use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_sdk::project::Project;
use konfidence_sdk_application::config::FILE;
use konfidence_sdk_core::policy::internal::mistake_in_check;
use konfidence_sdk_git::project::internal::{Apps, is_empty_file};
use konfidence_sdk_git::project::may_read_pods;
use konfidence_types::Conditions;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::DeployerReason::ClusterUnreachable;
use konfidence_types::git::GIT_ACCESS;
use kube::Api;
use kube::api::ListParams;

use super::checkout::Checkout;
use super::setup;
use crate::cluster::{Cluster, ClusterArgs};
use crate::failure::Failure;
use crate::manifest;

/// Returns the apps of a `konfidence.yaml`, if that exists and has the key `apps`.
pub(crate) fn in_file(path: &Path) -> Result<Option<Apps>, Failure> {
    let text = path.is_file().then(|| manifest::read_text(path)).transpose()?;
    if text.as_deref().is_some_and(is_empty_file) {
        return Err(Failure::Other(format!("{} is empty; delete it, and run `konfidence init`", path.display())));
    }
    let parsed = text.and_then(|text| Apps::parse(&text));
    let parsed = parsed.map(|apps| apps.and_then(|apps| apps.validate_checks(mistake_in_check).map(|()| apps)));
    parsed.transpose().map_err(|why| Failure::Other(format!("{}: {why}", path.display())))
}

pub(crate) async fn connect(arguments: &ClusterArgs, apps: &Apps) -> Result<Cluster, Failure> {
    ClusterArgs { namespace: Some(apps.project.name.clone()), ..arguments.clone() }.connect().await
}

/// Returns what `doctor` finds with the controllers' own credentials: what holds, and what is missing.
pub(crate) async fn examine(cluster: &Cluster, apps: &Apps) -> Result<Vec<Result<String, String>>, Failure> {
    let project = &apps.project;
    let namespace = Api::<Namespace>::all(cluster.client.clone()).get_opt(&project.name).await?.unwrap_or_default();
    let allowed = GIT_ACCESS.read(&namespace.metadata).transpose().map_err(Failure::other)?;
    let secret =
        Api::<Secret>::namespaced(cluster.client.clone(), &project.installation.0).get_opt(&project.secret()).await?;
    let (Some(allowed), Some(_)) = (allowed, secret) else {
        return Ok(vec![Err(format!("the project {} is not set up: run `konfidence setup`", project.name))]);
    };
    let mut request = setup::request(
        cluster,
        simulated::with_applications(cluster, apps).await?.as_ref().map_or(&apps.text, |it| &it.text),
    );
    request.hides_pods = !may_read_pods(&allowed, "*");
    let plan = match setup::plan(cluster, &request).await {
        Err(Failure::Refused(why)) => return Ok(vec![Err(why)]),
        plan => plan?,
    };
    plan.notes.iter().map(|note| format!("note: {note}")).for_each(crate::format::complain);
    // It comes first, because it may be the cause of other findings.
    let mut findings = Vec::from_iter(super::outage_of_controllers(cluster).await?.map(Err));
    findings.extend(plan.findings);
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
        lost.extend(report.map(|report| {
            format!(
                "stage {stage}: the controllers report that they cannot read the stage's cluster: {message}",
                stage = stage.name,
                message = report.message
            )
        }));
    }
    Ok(lost)
}

/// Returns which apps are new or gone in the work tree, if this is the project's checkout. A reader of the status has no token.
pub(crate) async fn notes_on_checkout(cluster: &Cluster) -> Option<Vec<String>> {
    let apps = in_file(Path::new(FILE)).ok()?.filter(|apps| apps.project.name == cluster.namespace)?;
    let apps = simulated::with_applications(cluster, &apps).await.ok()?.unwrap_or(apps);
    let branch = &apps.environments[0].target.branch;
    let checkout =
        Checkout::here().ok().filter(|_| apps.environments.iter().all(|stage| stage.target.branch == *branch))?;
    let expansion = apps.expand(&[(branch.clone(), checkout.tree(|name| apps.matches(name)).ok()?)].into()).ok()?;
    let changes = Project::open(cluster.store.clone(), &cluster.namespace).compare_checkout(expansion).await.ok()?;
    Some(changes.differences().into_iter().map(|text| format!("note: {text}")).collect())
}
