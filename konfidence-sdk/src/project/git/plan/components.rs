//! The plan for a project with `components`, which begins with what git says (V1).

use std::collections::BTreeSet;

use konfidence_sdk_git::project::internal::{GateChanges, prove, recorded, remarks_on_host};
use konfidence_sdk_git::project::{Project as ProjectFile, Versions, examine, vector_of};
use konfidence_types::Landscape;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GIT_TYPE;
use konfidence_types::policy::StagePolicy;
use kube::ResourceExt;
use serde_json::{Value, json};

use super::checks::refused;
use super::limited::needs_cluster_admin;
use super::{SetupPlan, SetupRequest, Writes};
use crate::git::GitStore;
use crate::project::entry::Entry;
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::{Key, Namespace, Query};

/// The arguments of [`Project::set_up_git`].
pub(super) struct ComponentWrites {
    pub(super) file: ProjectFile,
    /// What git has for each stage.
    pub(super) versions: Vec<Versions>,
    pub(super) objects: Vec<Value>,
    pub(super) gates: GateChanges,
    pub(super) has_new_stage: bool,
}

pub(super) fn parse(text: &str) -> Result<ProjectFile, String> {
    let file = ProjectFile::parse(text).ok_or("konfidence.yaml has no `git` key")??;
    file.require_known_provider(text)?;
    Ok(file)
}

#[doc(hidden)]
impl<S: ReleaseStore + GitStore + Clone + 'static> Project<S> {
    /// Does for a file with `components` what [`plan_setup`](Self::plan_setup) does for one with `apps`.
    ///
    /// It is a method of its own because it reads the objects of Argo CD and Flux from the store, which the other does not require.
    ///
    /// # Errors
    /// Those of `plan_setup`.
    pub async fn plan_setup_of_components(&self, request: &SetupRequest) -> Result<SetupPlan, ProjectError> {
        let file = parse(&request.file).map_err(PushesError::Invalid)?;
        let file = if request.hides_pods { file.without_pods() } else { file };
        let (entry, git) = (self.entry(false), &*request.git);
        let Some(secret) = self.secret(&file, &file.stages[0].target.url, request).await? else {
            let reason = "the project's role admin can set up only a project with `apps`".into();
            return Err(needs_cluster_admin(&[reason], request, false).into());
        };
        entry.require_own_namespaces(&file, file.stages.iter().map(|stage| file.namespace_of(stage)).collect()).await?;
        let mut pod_namespaces = BTreeSet::new();
        for name in file.workload_namespaces(&self.store).await?.into_iter().filter(|_| !request.hides_pods) {
            pod_namespaces.extend(entry.store.get_live(&Key::<Namespace>::cluster(&name)).await?.map(|_| name));
        }
        entry.require_all_stages(&file).await?;
        let targets = entry.store.list_live(&Query::<DeploymentTarget>::all()).await?.items;
        let targets: Vec<_> = targets.into_iter().map(std::sync::Arc::unwrap_or_clone).collect();
        file.require_unshared(&targets).map_err(refused)?;

        let outside = file.images_outside().map(|image| {
            format!(
                "warning: the image {image} is outside the `registry` path in konfidence.yaml, so the controllers may \
                 lack the credentials and the CA certificate to read it"
            )
        });
        let (mut summary, mut versions): (Vec<_>, _) = (outside.collect(), Vec::new());
        for stage in &file.stages {
            let (name, target) = (&stage.name, &stage.target);
            let in_git =
                prove(git, Some(&secret), target).await.map_err(|why| refused(format!("stage {name}: {why}")))?;
            let files: BTreeSet<_> = target.fields.iter().map(|field| &*field.file).collect();
            summary.push(format!(
                "stage {name} is at {} on the branch {} of {}",
                vector_of(&in_git),
                target.branch,
                target.url
            ));
            summary.push(format!(
                "  for this stage, Konfidence may commit changes to {files} and read the status of {objects}",
                files = Vec::from_iter(files).join(", "),
                objects = target.observe.join(", ")
            ));
            let unready = examine(&self.store, target).await?.into_iter().filter_map(Result::err);
            summary.extend(unready.map(|why| format!("  warning: {why}")));
            versions.push(in_git);
        }
        let stages: Vec<_> = file.stages.iter().map(|stage| (&*stage.name, &stage.target)).collect();
        summary.extend(remarks_on_host(git, &secret, &stages, entry.promotions().clock().now()).await);
        let predecessor = Box::pin(self.predecessor(git, &secret, &stages)).await?;
        summary.extend_from_slice(&predecessor.lines);
        summary.extend(self.offered_again(&file).await?);
        let recorded = recorded(&targets, &entry.landscapes().await?);
        let policies = entry.store.list_live(&Query::<StagePolicy>::within(&self.name)).await?.items;
        let mut gates = file.gate_changes(&policies, &recorded).map_err(refused)?;
        gates.loosened.extend(predecessor.loosened.clone());
        summary.extend_from_slice(&gates.tightened);
        summary.extend(super::summary::of_loosened(&gates));
        summary.push(file.describe_secret());
        let has_new_stage = recorded.len() < file.stages.len();

        let grants = if request.allows_refresh { file.optional_grants() } else { Vec::new() };
        summary.extend((!grants.is_empty()).then(|| {
            "the controllers may refresh the stages' Applications and HelmReleases, and terminate an Argo CD sync"
                .into()
        }));
        let objects = [vec![json!(secret)], file.objects_with_pods(&pod_namespaces), grants].concat();
        if !pod_namespaces.is_empty() {
            let names = Vec::from_iter(pod_namespaces).join(", ");
            summary.push(format!("the controllers may list the workloads and pods in these namespaces: {names}"));
        }
        let writes = Writes::Components(Box::new(ComponentWrites { file, versions, objects, gates, has_new_stage }));
        Ok(self.plan(request, summary, predecessor, writes))
    }
}

impl Entry<'_> {
    /// Refuses a file that has lost a stage which is still released through git.
    async fn require_all_stages(&self, file: &ProjectFile) -> Result<(), PushesError> {
        for landscape in self.store.list_live(&Query::<Landscape>::within(self.project)).await?.items {
            let name = landscape.name_any();
            let is_dropped = file.stages.iter().all(|stage| stage.name != name);
            let Some(namespace) = landscape.spec.namespace.as_ref().filter(|_| is_dropped) else { continue };
            let targets = self.store.list_live(&Query::<DeploymentTarget>::within(namespace)).await?.items;
            let serves_it = |target: &DeploymentTarget| {
                target.name_any() == name || target.spec.git.as_ref().is_none_or(|git| git.app.is_none())
            };
            if targets.iter().any(|target| target.spec.type_ == GIT_TYPE && serves_it(target)) {
                return Err(PushesError::Refused(format!(
                    "stage {name} still exists in the cluster, but is no longer in konfidence.yaml: run \
                     `konfidence detach stage/{name}` first"
                )));
            }
        }
        Ok(())
    }
}
