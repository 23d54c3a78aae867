//! What `init`, `setup`, `push`, `diff`, `doctor` and `detach` do for a project that is released through git.

pub(crate) mod apps;
pub(crate) mod candidate;
pub(crate) mod check;
pub(crate) mod checkout;
pub(crate) mod follow;
pub(crate) mod init;
pub(crate) mod local;
pub(crate) mod naming;
pub(crate) mod rollback;
pub(crate) mod setup;
pub(crate) mod table;
pub(crate) mod wait;
pub(crate) mod whole_stage;

use std::path::Path;

use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_git::GitProgram;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::outages::Cause;
use konfidence_sdk_core::registry::vector;
use konfidence_sdk_git::project::internal::prove;
use konfidence_sdk_git::project::{self, Project, Versions};
use konfidence_types::VectorTemplate;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::{GIT_ACCESS, GIT_TYPE, RECORD_TAGS};
use kube::Api;
use kube::api::ListParams;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::manifest;
use crate::vector::Reader;

/// Returns the project of a `konfidence.yaml`, if that exists and has the key `git`.
pub(crate) fn project_in(path: &Path) -> Result<Option<Project>, Failure> {
    let text = path.is_file().then(|| manifest::read_text(path)).transpose()?;
    let parsed = text.and_then(|text| Project::parse(&text));
    parsed.transpose().map_err(|why| Failure::Other(format!("{}: {why}", path.display())))
}

/// Returns whether the project of `cluster` is released through git.
pub(crate) async fn is_set_up(cluster: &Cluster) -> bool {
    let template = cluster.api::<VectorTemplate>().get(project::TEMPLATE).await;
    template.is_ok_and(|template| RECORD_TAGS.read(&template.metadata).is_some())
}

pub(crate) fn program() -> GitProgram {
    GitProgram::default().allowing_plain(true)
}

/// Returns the DeploymentTarget through which a Stage is released by commits.
pub(crate) async fn target_of(cluster: &Cluster, namespace: &str, stage: &str) -> Option<DeploymentTarget> {
    let api = Api::<DeploymentTarget>::namespaced(cluster.client.clone(), namespace);
    if let Some(own) = api.get(stage).await.ok().filter(|target| target.spec.type_ == GIT_TYPE) {
        return Some(own);
    }
    let targets = api.list(&ListParams::default()).await;
    let serves_it = |target: &DeploymentTarget| target.spec.git.as_ref().is_none_or(|git| git.app.is_none());
    targets.ok()?.into_iter().find(|target| target.spec.type_ == GIT_TYPE && serves_it(target))
}

async fn versions(reader: &Reader, vector: &str) -> Result<Versions, Failure> {
    if let Some(versions) = project::versions_in_name(vector) {
        return Ok(versions);
    }
    let reference = vector.parse().map_err(Failure::other)?;
    reader.admit(&reference)?;
    Ok(project::versions_in_content(&vector::read(&reader.registry, reader, &reference).await?.vector.content))
}

/// Returns the fields that a promotion of `vector` would change. The record has their values, so an approver needs no token.
pub(crate) async fn diff(reader: &Reader, target: &DeploymentTarget, vector: &str) -> Result<Vec<String>, Failure> {
    project::diff(target, &versions(reader, vector).await?).map_err(Failure::Refused)
}

/// Returns what only the controllers can find out: that their disk is full, or that the host rejects their commits.
async fn outage_of_controllers(cluster: &Cluster) -> Result<Option<String>, Failure> {
    let stages = cluster.project().stages().await.map_err(|error| cluster.read_failure(error))?;
    let mut outages = stages.iter().filter_map(|(_, stage)| Ledger::of(&**stage).outage);
    let outage = outages.find(|it| matches!(it.cause, Cause::DiskFull | Cause::CommitRejected) && it.ended.is_none());
    Ok(outage.map(|outage| format!("the controllers cannot release: {}", outage.message)))
}

/// Returns what `doctor` finds with the controllers' own credentials: what holds, and what is missing.
pub(crate) async fn examine(cluster: &Cluster, project: &Project) -> Result<Vec<Result<String, String>>, Failure> {
    let namespace = Api::<Namespace>::all(cluster.client.clone()).get_opt(&project.name).await?.unwrap_or_default();
    let allowed = GIT_ACCESS.read(&namespace.metadata).transpose().map_err(Failure::other)?.unwrap_or_default();
    let secrets = Api::<Secret>::namespaced(cluster.client.clone(), &project.installation.0);
    let git = program();
    let mut findings = Vec::from_iter(outage_of_controllers(cluster).await?.map(Err));
    for stage in &project.stages {
        let name = &stage.name;
        let proof = match project::secret_for(&stage.target, &allowed, &project.name) {
            Ok(Some(secret)) => prove(&git, Some(&secrets.get(&secret).await?), &stage.target).await,
            Ok(None) => prove(&git, None, &stage.target).await,
            Err(why) => Err(why),
        };
        let proof = proof.map(|versions| {
            let vector = project::vector_of(&versions);
            format!("stage {name}: Konfidence may push to the repository, and the versions in git are {vector}")
        });
        findings.push(proof.map_err(|why| format!("{name}: {why}")));
        if target_of(cluster, &project.namespace_of(stage), name).await.and_then(|it| it.spec.git).as_ref()
            != Some(&stage.target)
        {
            findings.push(Err(format!(
                "stage {name} is missing from the cluster, or differs from konfidence.yaml: run `konfidence setup`"
            )));
        }
        findings.extend(project::examine(&cluster.store, &stage.target).await?);
    }
    findings.extend(project.workload_namespaces(&cluster.store).await?.into_iter().map(|name| {
        Ok(if project::may_read_pods(&allowed, &name) {
            format!("the controllers may read the pods in namespace {name} for this project")
        } else {
            format!(
                "the controllers may not read the pods in namespace {name}, so releases are judged only by Argo CD's \
                 or Flux's status; `konfidence setup` grants that permission"
            )
        })
    }));
    Ok(findings)
}
