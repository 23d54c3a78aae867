//! The set-up of a project with apps. It commits nothing, because each Stage adopts what git has (V34).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::release::stages::recorded_namespace;
use konfidence_sdk_git::project::TEMPLATE;
use konfidence_sdk_git::project::internal::{AUTO_JOIN, AppliedFile, Changes, Expansion, GIT_SETUP, flow_of, recorded};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate, annotation};
use kube::ResourceExt;
use serde_json::Value;

use super::{Patience, SetupHost, edit};
use crate::project::entry::Entry;
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::{Key, Namespace, Precondition, Query, StoreError};

/// Number of Stages that are applied at once.
const CONCURRENCY: usize = 8;
/// Number of seconds after which the set-up gives up if no further Stage has adopted its versions.
const ADOPTION_WAIT: usize = 90;

#[doc(hidden)]
impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Compares the apps found in the repository (`expansion`) with the project's Stages in the cluster, and returns
    /// which Stages are new, changed or no longer in the repository.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if another project already writes one of the apps' version fields. Only projects that the
    /// user may read are checked.
    pub async fn compare_apps(&self, expansion: &Expansion<'_>) -> Result<Changes, ProjectError> {
        let entry = self.entry(false);
        let landscapes = entry.landscapes().await?;
        let live = entry.targets(&landscapes).await?;
        let mut changes = expansion.changes(&live, &landscapes).map_err(PushesError::Refused)?;
        if !changes.changed.is_empty() {
            let targets = expansion.stages.iter().map(|stage| (&*stage.environment.name, &*stage.app, &stage.target));
            changes.offered_again = Box::pin(self.waiting_under(targets.collect())).await?;
        }
        Ok(changes)
    }

    /// Compares the apps in a local checkout with the project's Stages, like [`compare_apps`](Self::compare_apps).
    ///
    /// This method reuses the Argo CD and Flux objects that the last setup found, instead of searching the stages'
    /// clusters. Apps that the controllers will add to the project automatically are not reported as new.
    ///
    /// # Errors
    /// Fails in the same cases as [`compare_apps`](Self::compare_apps).
    pub async fn compare_checkout(&self, mut expansion: Expansion<'_>) -> Result<Changes, ProjectError> {
        let entry = self.entry(false);
        let landscapes = entry.landscapes().await?;
        let live = entry.targets(&landscapes).await?;
        expansion.keep_matches(&recorded(&live, &landscapes));
        let namespace = entry.store.get_live(&Key::<Namespace>::cluster(&self.name)).await.ok().flatten();
        let record = namespace.and_then(|namespace| namespace.value(&GIT_SETUP)).unwrap_or_default();
        for stage in expansion.stages.iter_mut().filter(|_| record.hides_pods) {
            stage.target.flow.get_or_insert_default().require_running_pod = false;
        }
        let mut changes = expansion.changes(&live, &landscapes).map_err(PushesError::Refused)?;
        let key = Key::<VectorTemplate>::new(&self.name, TEMPLATE);
        if record.auto_join
            && AppliedFile::of(entry.store.get_live(&key).await?.as_deref(), &record)
                .is_some_and(|it| it.follows(expansion.apps))
        {
            changes.new.clear();
        }
        Ok(changes)
    }

    /// Applies the project-wide objects in `common` and each app's objects, then waits until each Stage has read its
    /// current versions from git.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if waiting for a controller times out. Call the method again to finish the setup.
    pub async fn set_up_apps(
        &self,
        expansion: &Expansion<'_>,
        common: &[Value],
        host: &impl SetupHost,
    ) -> Result<(), ProjectError> {
        let entry = self.entry(false);
        for object in common {
            host.apply(object).await?;
        }
        Ok(entry.apply_stages(&PlannedStage::all(expansion), host).await?)
    }
}

/// One app in one stage, as the set-up applies it.
pub(super) struct PlannedStage {
    landscape: String,
    key: Key<Stage>,
    team: Option<String>,
    objects: [Value; 3],
    /// Whether it has nothing to observe, and so adopts nothing.
    pub(super) is_held: bool,
}

impl PlannedStage {
    pub(super) fn all(expansion: &Expansion<'_>) -> Vec<Self> {
        let planned = expansion.stages.iter().map(|stage| Self {
            landscape: stage.environment.name.clone(),
            key: Key::new(&stage.environment.namespace, &stage.app),
            team: stage.environment.team.clone(),
            objects: expansion.objects_of(stage),
            is_held: stage.unmatched().is_some(),
        });
        planned.collect()
    }
}

impl Entry<'_> {
    /// Applies the objects of each Stage, and waits until it has adopted what git has.
    pub(super) async fn apply_stages(&self, stages: &[PlannedStage], host: &impl SetupHost) -> Result<(), PushesError> {
        let mut patience = Patience::default();
        loop {
            let ready = self.landscapes().await?;
            let Some(stage) = stages.iter().find(|stage| !ready.contains_key(stage.key.namespace())) else { break };
            let why = format!("the Landscape {} is not ready: check that the controllers run", stage.landscape);
            host.pause(patience.spend(why)?).await;
        }
        let configs = self.store.list_live(&Query::<VectorPromotionConfig>::within(self.project)).await?.items;
        let joined: BTreeSet<_> = configs
            .iter()
            .filter(|config| config.labels().contains_key(AUTO_JOIN))
            .map(|config| config.name_any())
            .collect();
        let wanted = stages.iter().map(|stage| (&stage.key, (&*stage.landscape, stage.team.as_deref()))).collect();
        let existing = Box::pin(self.assign_teams(&wanted, host)).await?;
        let applying = stream::iter(stages).map(async |stage| {
            if joined.contains(&flow_of(stage.key.name(), &stage.landscape)) {
                Box::pin(self.update_joined(stage)).await?;
            }
            // An apply would remove the vector and the records of a Stage that was restored with `kubectl apply --server-side`.
            let is_new = !existing.contains(&stage.key);
            for object in stage.objects.iter().filter(|object| is_new || object["kind"] != "Stage") {
                host.apply(object).await?;
            }
            Ok::<_, PushesError>(())
        });
        applying.buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        self.await_adoptions(stages, host).await
    }

    /// Waits until each Stage has a vector. The controllers take the Stages in an order of their own, so in a large
    /// project one Stage may wait for long. The set-up therefore goes on waiting while other Stages get their vectors.
    async fn await_adoptions(&self, stages: &[PlannedStage], host: &impl SetupHost) -> Result<(), PushesError> {
        let stages: Vec<_> = stages.iter().filter(|stage| !stage.is_held).collect();
        let mut earlier_count = stages.len();
        for stage in &stages {
            let mut seconds = 0;
            while let Some(empty) = self.without_vector(stage).await? {
                if seconds == ADOPTION_WAIT {
                    let (fault, mut count) = (InGit::of(&*empty).fault, 0);
                    for other in &stages {
                        count += usize::from(self.without_vector(other).await?.is_some());
                    }
                    if fault.is_some() || count >= earlier_count {
                        let remedy = fault
                            .unwrap_or("check that the controllers are running with the git domain enabled".into());
                        return Err(PushesError::TimedOut(format!(
                            "timed out waiting for Stage {}/{} to read its current versions from git: {remedy}",
                            stage.landscape,
                            stage.key.name()
                        )));
                    }
                    (earlier_count, seconds) = (count, 0);
                }
                seconds += 1;
                host.pause(Duration::from_secs(1)).await;
            }
        }
        Ok(())
    }

    /// Returns the stored Stage if it has no vector yet.
    async fn without_vector(&self, stage: &PlannedStage) -> Result<Option<Arc<Stage>>, StoreError> {
        Ok(self.store.get_live(&stage.key).await?.filter(|stored| stored.spec.vector.is_empty()))
    }

    /// Updates the objects of an app that has joined by itself. An apply would not remove a field that the controllers have set.
    async fn update_joined(&self, stage: &PlannedStage) -> Result<(), PushesError> {
        let (target, _, config): (DeploymentTarget, Value, VectorPromotionConfig) =
            serde_json::from_value(stage.objects.clone().into())
                .map_err(|error| PushesError::Invalid(error.to_string()))?;
        edit(&self.store, &Key::of(&target), |stored| stored.spec.git.clone_from(&target.spec.git)).await?;
        let follow_source = |stored: &mut VectorPromotionConfig| {
            stored.spec.source = config.spec.source.clone();
            stored.spec.require_approval = config.spec.require_approval;
            stored.annotations_mut().remove(annotation::REQUIRE_SOURCE_ACTIVE);
            stored.annotations_mut().extend(config.annotations().clone());
        };
        Ok(edit(&self.store, &Key::of(&config), follow_source).await?)
    }

    /// Returns the targets of all projects, or only those in the namespaces of `landscapes` if the user may read no others.
    pub(super) async fn targets(
        &self,
        landscapes: &BTreeMap<String, String>,
    ) -> Result<Vec<DeploymentTarget>, StoreError> {
        let live = match self.store.list_live(&Query::<DeploymentTarget>::all()).await {
            Err(StoreError::Forbidden { .. }) => {
                let mut own = Vec::new();
                for namespace in landscapes.keys() {
                    own.extend(self.store.list_live(&Query::<DeploymentTarget>::within(namespace)).await?.items);
                }
                own
            }
            all => all?.items,
        };
        Ok(live.into_iter().map(std::sync::Arc::unwrap_or_clone).collect())
    }

    /// Returns the names of the project's Landscapes, by their namespaces.
    pub(super) async fn landscapes(&self) -> Result<BTreeMap<String, String>, StoreError> {
        let all = self.store.list_live(&Query::<Landscape>::within(self.project)).await?.items;
        Ok(all
            .iter()
            .filter_map(|landscape| Some((recorded_namespace(landscape)?.into(), landscape.name_any())))
            .collect())
    }

    /// Deletes the Stage of an app, its config and its target. The target goes last, so that a second call finds the rest by it.
    pub(super) async fn remove_app(&self, stage: &Key<Stage>, target: &DeploymentTarget) -> Result<(), StoreError> {
        let same = |uid| Precondition { uid, resource_version: None };
        if let Some(stored) = self.store.get_live(stage).await? {
            self.store.delete(stage, &same(stored.uid())).await?;
        }
        if let Some(landscape) = self.landscapes().await?.get(stage.namespace()) {
            let flow = Key::<VectorPromotionConfig>::new(self.project, flow_of(stage.name(), landscape));
            if let Some(stored) = self.store.get_live(&flow).await? {
                self.store.delete(&flow, &same(stored.uid())).await?;
            }
        }
        self.store.delete(&Key::of(target), &same(target.uid())).await
    }
}
