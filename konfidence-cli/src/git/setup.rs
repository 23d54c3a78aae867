//! `konfidence setup`: the project begins with what git says, and nothing is deployed (V1).

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Namespace, Secret};
use konfidence_sdk::git::Credentials;
use konfidence_sdk::git::project::internal::{prove, remarks_on_host, secret_with};
use konfidence_sdk::git::project::{self, Project, Versions, vector_of};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{Predecessor, SetupHost};
use konfidence_types::Landscape;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::policy::Author;
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use crate::admin::apply_value;
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::logins::read_certificates;

/// A set-up whose checks have passed.
pub(crate) struct Plan<'a> {
    cluster: &'a Cluster,
    project: &'a Project,
    secret: Secret,
    /// What git has for each stage.
    versions: Vec<Versions>,
    grants: Vec<Value>,
    /// The namespaces whose workloads and pods the controllers may list.
    pod_namespaces: BTreeSet<String>,
    pub(crate) predecessor: Predecessor,
    pub(crate) summary: Vec<String>,
}

/// Returns the credentials that the environment and `ca_files` have.
pub(crate) fn given_credentials(ca_files: &[PathBuf]) -> Result<Credentials, Failure> {
    let mut credentials = Credentials::default();
    credentials.username = std::env::var("KONFIDENCE_GIT_USER").unwrap_or_default();
    credentials.password = std::env::var("KONFIDENCE_GIT_TOKEN").unwrap_or_default();
    credentials.ca = ca_files.iter().map(|file| read_certificates(file)).collect::<Result<Vec<_>, _>>()?.join("\n");
    Ok(credentials)
}

/// Refuses if the project's namespace, or one of its `stages`, belongs to another project.
async fn require_own(cluster: &Cluster, project: &Project, stages: Vec<String>) -> Result<(), Failure> {
    for name in stages.iter().chain([&project.name]) {
        if let Some(live) = Api::<Namespace>::all(cluster.client.clone()).get_opt(name).await? {
            project.require_own(&live).map_err(|why| Failure::Refused(format!("{why}; nothing was changed")))?;
        }
    }
    Ok(())
}

impl<'a> Plan<'a> {
    pub(crate) async fn new(
        cluster: &'a Cluster,
        project: &'a Project,
        ca_files: &[PathBuf],
        may_refresh: bool,
        may_read_pods: bool,
    ) -> Result<Self, Failure> {
        let secrets = Api::<Secret>::namespaced(cluster.client.clone(), &project.installation.0);
        let stored = secrets.get_opt(&project.secret()).await.map_err(|error| cluster.failure(error))?;
        let secret =
            secret_with(project, &project.stages[0].target.url, stored.as_ref(), &given_credentials(ca_files)?);
        let grants = if may_refresh { project.optional_grants() } else { Vec::new() };
        let mut plan = Self {
            cluster,
            project,
            secret,
            versions: Vec::new(),
            grants,
            pod_namespaces: BTreeSet::new(),
            predecessor: Predecessor::default(),
            summary: Vec::new(),
        };
        let namespaces = Api::<Namespace>::all(cluster.client.clone());
        require_own(cluster, project, project.stages.iter().map(|stage| project.namespace_of(stage)).collect()).await?;
        for name in project.workload_namespaces(&cluster.store).await?.into_iter().filter(|_| may_read_pods) {
            plan.pod_namespaces.extend(namespaces.get_opt(&name).await?.map(|_| name));
        }
        for landscape in cluster.api::<Landscape>().list(&ListParams::default()).await? {
            let name = landscape.name_any();
            let dropped = landscape.spec.namespace.filter(|_| project.stages.iter().all(|stage| stage.name != name));
            if let Some(namespace) = dropped
                && super::target_of(cluster, &namespace, &name).await.is_some()
            {
                return Err(Failure::Refused(format!(
                    "stage {name} still exists in the cluster, but is no longer in konfidence.yaml: run \
                     `konfidence detach stage/{name}` first"
                )));
            }
        }
        let targets = Api::<DeploymentTarget>::all(cluster.client.clone()).list(&ListParams::default()).await?;
        project
            .require_unshared(&targets.items)
            .map_err(|why| Failure::Refused(format!("{why}; nothing was changed")))?;
        plan.summary.extend(project.images_outside().map(|image| {
            format!(
                "warning: the image {image} is outside the `registry` path in konfidence.yaml, so the controllers may \
                 lack the credentials and the CA certificate to read it"
            )
        }));
        let git = super::program();
        for stage in &project.stages {
            let target = &stage.target;
            let versions = prove(&git, Some(&plan.secret), target).await;
            let versions = versions
                .map_err(|why| Failure::Refused(format!("stage {}: {why}; nothing was changed", stage.name)))?;
            let files: BTreeSet<_> = target.fields.iter().map(|field| &*field.file).collect();
            plan.summary.push(format!(
                "stage {stage} is at {vector} on the branch {branch} of {url}",
                stage = stage.name,
                vector = vector_of(&versions),
                branch = target.branch,
                url = target.url
            ));
            plan.summary.push(format!(
                "  for this stage, Konfidence may commit changes to {files} and read the status of {objects}",
                files = Vec::from_iter(files).join(", "),
                objects = target.observe.join(", ")
            ));
            let unready = project::examine(&cluster.store, target).await?.into_iter().filter_map(Result::err);
            plan.summary.extend(unready.map(|why| format!("  warning: {why}")));
            plan.versions.push(versions);
        }
        let stages: Vec<_> = project.stages.iter().map(|stage| (&*stage.name, &stage.target)).collect();
        plan.summary.extend(remarks_on_host(&git, &plan.secret, &stages, cluster.clock.now()).await);
        plan.predecessor =
            Box::pin(cluster.in_project(async |it| it.predecessor(&git, &plan.secret, &stages).await)).await?;
        plan.summary.extend_from_slice(&plan.predecessor.lines);
        plan.summary.extend(Box::pin(cluster.in_project(async |it| it.offered_again(project).await)).await?);
        plan.summary.extend((!plan.grants.is_empty()).then(|| {
            "the controllers may refresh the stages' Applications and HelmReleases, and terminate an Argo CD sync"
                .into()
        }));
        if !plan.pod_namespaces.is_empty() {
            let names = Vec::from_iter(plan.pod_namespaces.clone()).join(", ");
            plan.summary.push(format!("the controllers may list the workloads and pods in these namespaces: {names}"));
        }
        Ok(plan)
    }

    /// Writes all objects, and returns a line for each pull request that was closed and each flow that was held.
    pub(crate) async fn apply(&self, may_close: bool) -> Result<Vec<String>, Failure> {
        let closed = if may_close { self.predecessor.close_pull_requests(&super::program()).await } else { Vec::new() };
        let objects =
            [vec![json!(self.secret)], self.project.objects_with_pods(&self.pod_namespaces), self.grants.clone()]
                .concat();
        let held = self
            .cluster
            .in_project(async |it| it.set_up_git(self.project, &self.versions, &objects, self.cluster).await)
            .await?;
        Ok([closed, held].concat())
    }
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
