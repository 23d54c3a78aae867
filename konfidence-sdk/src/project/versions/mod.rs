//! Which versions each stage has, what waits, and what that would change (V40 to V44).
//!
//! [`Project::versions`] returns the table that `konfidence status` and the console show for a project that is released through git.
//! [`Project::candidates`] returns what waits for one app and stage. [`Project::approve_version`] approves one of those.
//! [`Versions`] compares vectors of any form.

mod candidates;
mod cells;
mod decisions;
mod listing;
mod notes;
mod table;

use std::sync::Arc;

use konfidence_sdk_core::indexes::PROMOTIONS_BY_TARGET;
use konfidence_sdk_core::internal::marks::Abort;
pub use konfidence_sdk_core::internal::marks::configuration::KeyChange;
use konfidence_sdk_core::internal::marks::holds::promoted_by;
pub use konfidence_sdk_core::internal::marks::ledger::Commit;
pub use konfidence_sdk_core::internal::versions::{Change, Versions};
use konfidence_types::{Stage, VectorPromotion, VectorTemplate};
use kube::ResourceExt;

pub use self::cells::{Cell, Next, State};
pub use self::notes::Note;
pub use self::table::{Row, VersionTable};
use super::entry::Entry;
use super::{Project, ProjectError, ReleaseStore};
pub use crate::git::project::internal::{ChangedKey, Configuration, Review, Run};
use crate::git::project::internal::{LandscapeStage, review};
use crate::promotion::Phase;
use crate::store::{Key, Query, StoreError};

/// What the command and the console need besides. It is not promised to other programs.
pub mod internal {
    pub use konfidence_sdk_core::internal::versions::{abbreviated, tag};

    pub use super::candidates::{reviews_of, with_version};
    pub use super::decisions::is_futile;
    pub use super::listing::Listing;
    pub use super::notes::summary;
    pub use super::table::{hide_settled_apps, table};
    /// Its name in earlier releases.
    pub use crate::git::project::internal::LandscapeStage as Placed;
    pub use crate::git::project::internal::{LandscapeStage, review};

    /// Returns the vectors that git has had in the Stage of an app, and in which a component has `version`.
    pub fn vectors_with(stage: &konfidence_types::Stage, version: &str) -> Vec<String> {
        let has_version = |vector: &String| {
            super::Versions::in_name(vector)
                .is_some_and(|all| all.iter().any(|(_, own)| own == version || tag(own) == version))
        };
        let entries = konfidence_sdk_core::internal::marks::apps::InGit::of(stage).vectors;
        entries.into_iter().map(|entry| entry.vector).filter(has_version).collect()
    }

    /// Returns whether a Stage belongs to an app, which then has the same name.
    pub fn is_of_app(stage: &konfidence_types::Stage) -> bool {
        use konfidence_sdk_core::internal::marks::{Marked, apps};
        stage.has(&apps::IN_GIT)
    }

    /// Returns whether another updater writes the versions of a Stage.
    pub fn is_read_only(stage: &konfidence_types::Stage) -> bool {
        konfidence_sdk_core::internal::marks::apps::InGit::of(stage).is_read_only
    }

    /// Returns whether a Stage shows that it is released through git.
    pub fn is_through_git(stage: &konfidence_types::Stage) -> bool {
        use konfidence_sdk_core::internal::marks::{Marked, apps, ledger};
        stage.has(&ledger::LEDGER) || stage.has(&apps::IN_GIT)
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the table of the apps and their versions. `None`: the project is not released through git.
    ///
    /// It lists each kind once in each namespace, however many apps there are.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails. Stages that the user may not read are left out.
    pub async fn versions(&self) -> Result<Option<VersionTable>, ProjectError> {
        let mut entry = self.entry(false);
        entry.store = Arc::new(listing::Listing::over(self.store.clone()));
        Ok(Box::pin(entry.versions()).await?)
    }

    /// Returns the promotions that wait to bring `app` to the Landscape `stage`, newest first. Those that have failed in their source come last.
    ///
    /// In a project with `components`, those are the ones that change the component `app`.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if there is no such stage, and [`ProjectError::Store`] if a read fails.
    pub async fn candidates(&self, app: &str, stage: &str) -> Result<Vec<Review>, ProjectError> {
        Box::pin(self.entry(false).reviews(app, stage, |promotion, _| !Phase::of_promotion(promotion).is_terminal()))
            .await
    }

    /// Returns the review of a promotion that has started and that git does not have yet, such as one whose pull request is open.
    ///
    /// # Errors
    /// Those of [`candidates`](Self::candidates).
    #[doc(hidden)]
    pub async fn uncommitted(&self, app: &str, stage: &str) -> Result<Option<Review>, ProjectError> {
        let is_uncommitted = |promotion: &VectorPromotion, target: &LandscapeStage| {
            let vector = &promotion.spec.vector;
            promoted_by(&*target.stage) == Key::of(promotion).to_string()
                && target.stage.spec.vector == *vector
                && target.ledger.entries.first().is_some_and(|entry| entry.vector != *vector)
                && Abort::of(&*target.stage, vector).is_none()
        };
        Ok(Box::pin(self.entry(false).reviews(app, stage, is_uncommitted)).await?.pop())
    }
}

impl Entry<'_> {
    async fn versions(self) -> Result<Option<VersionTable>, StoreError> {
        let stages = self.policies().stages(self.project).await?;
        let stages: Vec<_> =
            stages.into_iter().map(|(name, stage)| LandscapeStage::new(&name.landscape, stage)).collect();
        let has_apps = stages.iter().any(|landscape_stage| landscape_stage.app().is_some());
        if stages.is_empty()
            || !(has_apps || stages.iter().all(|landscape_stage| internal::is_through_git(&landscape_stage.stage)))
        {
            return Ok(None);
        }
        let overview = self.promotions().overview(self.project).await?;
        let gates = unless_forbidden(self.policies().overview(self.project).await)?;
        let promotions = unless_forbidden(self.store.list(&Query::<VectorPromotion>::within(self.project)).await)?;
        let templates = unless_forbidden(self.store.list(&Query::<VectorTemplate>::within(self.project)).await)?;
        Ok(Some(table::table(
            &overview,
            &stages,
            &promotions.items,
            &gates,
            &templates.items,
            self.promotions().clock().now(),
        )))
    }

    async fn reviews(
        self,
        app: &str,
        landscape: &str,
        is_wanted: fn(&VectorPromotion, &LandscapeStage) -> bool,
    ) -> Result<Vec<Review>, ProjectError> {
        let namespaces = self.promotions().stage_namespaces(self.project).await?.by_landscape;
        if !namespaces.contains_key(landscape) {
            return Err(ProjectError::UnknownLandscape { landscape: Key::new(self.project, landscape) });
        }
        let mut stages = Vec::new();
        for (name, namespace) in &namespaces {
            let found = self.stage_of(app, name, namespace).await;
            stages.extend(if name == landscape { found? } else { unless_forbidden(found)? });
        }
        let (target, others): (Vec<_>, Vec<_>) =
            stages.iter().partition(|landscape_stage| landscape_stage.landscape == landscape);
        let Some(target) = target.first() else { return Ok(Vec::new()) };
        let name = target.stage.name_any();
        let query = Query::within(self.project).by(PROMOTIONS_BY_TARGET, format!("{landscape}/{name}"));
        let mut waiting = self.store.list(&query).await?.items;
        waiting.retain(|promotion| is_wanted(promotion, target));
        Ok(candidates::reviews_of(app, waiting, target, &others, self.promotions().clock().now()))
    }

    /// Returns the Stage of an app, or else the only Stage of a Landscape without apps.
    async fn stage_of(
        &self,
        app: &str,
        landscape: &str,
        namespace: &str,
    ) -> Result<Option<LandscapeStage>, StoreError> {
        if let Some(own) = self.store.get(&Key::<Stage>::new(namespace, app)).await? {
            return Ok(Some(LandscapeStage::new(landscape, own)));
        }
        let mut all = self.store.list(&Query::<Stage>::within(namespace)).await?.items;
        Ok(all
            .pop()
            .map(|stage| LandscapeStage::new(landscape, stage))
            .filter(|only| all.is_empty() && only.app().is_none()))
    }
}

fn unless_forbidden<T: Default>(read: Result<T, StoreError>) -> Result<T, StoreError> {
    if matches!(read, Err(StoreError::Forbidden { .. })) { Ok(T::default()) } else { read }
}
