//! The set-up of a project with apps. It commits nothing, because each Stage adopts what git has (V34).

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use konfidence_sdk_core::internal::marks::apps::InGit;
use konfidence_sdk_core::internal::stages::recorded_namespace;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::{Landscape, Stage, VectorPromotionConfig};
use kube::ResourceExt;
use serde_json::Value;

use super::{Patience, SetupHost};
use crate::git::project::internal::{Changes, Expansion, flow_of};
use crate::project::entry::Entry;
use crate::project::pushes::PushesError;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::{Key, Precondition, Query, StoreError};

/// Number of Stages that are applied at once.
const CONCURRENCY: usize = 8;
/// Number of seconds that the set-up waits for one Stage to adopt its versions.
const ADOPTION_WAIT: usize = 90;

#[doc(hidden)]
impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns which apps are new, changed or gone.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if another project writes one of their fields, as far as the user may read that.
    pub async fn compare_apps(&self, expansion: &Expansion<'_>) -> Result<Changes, ProjectError> {
        let entry = self.entry(false);
        let landscapes = entry.landscapes().await?;
        let live = match entry.store.list_live(&Query::<DeploymentTarget>::all()).await {
            Err(StoreError::Forbidden { .. }) => {
                let mut own = Vec::new();
                for namespace in landscapes.keys() {
                    own.extend(entry.store.list_live(&Query::<DeploymentTarget>::within(namespace)).await?.items);
                }
                own
            }
            all => all?.items,
        };
        let live: Vec<_> = live.into_iter().map(std::sync::Arc::unwrap_or_clone).collect();
        let mut changes = expansion.changes(&live, &landscapes).map_err(PushesError::Refused)?;
        if !changes.changed.is_empty() {
            let targets = expansion.stages.iter().map(|stage| (&*stage.environment.name, &*stage.app, &stage.target));
            changes.offered_again = Box::pin(self.waiting_under(targets.collect())).await?;
        }
        Ok(changes)
    }

    /// Applies the `common` objects and those of each app, and waits until each Stage has its first vector.
    ///
    /// # Errors
    /// [`ProjectError::Push`] if a controller does not answer. A second call goes on where the first has ended.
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
        let mut patience = Patience::default();
        for stage in &expansion.apps.environments {
            while !entry.landscapes().await?.contains_key(&stage.namespace) {
                host.pause(
                    patience
                        .spend(format!("the Landscape {} is not ready: check that the controllers run", stage.name))?,
                )
                .await;
            }
        }
        let applying = stream::iter(&expansion.stages).map(async |stage| {
            for object in expansion.objects_of(stage) {
                host.apply(&object).await?;
            }
            Ok::<_, PushesError>(())
        });
        applying.buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        for stage in &expansion.stages {
            let key = Key::<Stage>::new(&stage.environment.namespace, &stage.app);
            let mut seconds = 0..ADOPTION_WAIT;
            while let Some(empty) = entry.store.get_live(&key).await?.filter(|stored| stored.spec.vector.is_empty()) {
                let remedy = InGit::of(&*empty).fault.unwrap_or("check that the controllers run the domain git".into());
                seconds
                    .next()
                    .ok_or_else(|| PushesError::TimedOut(format!("{stage} has not adopted what git has: {remedy}")))?;
                host.pause(Duration::from_secs(1)).await;
            }
        }
        Ok(())
    }
}

impl Entry<'_> {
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
