//! The versions in each stage, the candidates that wait for promotion, and what each candidate would change.
//!
//! For a project that is released through git, [`Project::versions`] returns the table that `konfidence status` and the
//! web console show. [`Project::candidates`] lists the versions of one app that wait for promotion to one stage, and
//! [`Project::approve_version`] approves one of these candidates. [`Project::review_stage`] and
//! [`Project::approve_stage`] do the same for all apps of a stage. [`Project::phase`] says how far one version has
//! come. [`Versions`] compares the component versions of any two vectors.
//!
//! In every kind of project, [`StageState`] says how one Stage is doing, and [`Project::changes`] reports what happens to
//! the versions. [`Project::outlook`] says what happens next to a promotion.

mod candidates;
mod cells;
mod changes;
mod code;
mod configuration;
mod decisions;
mod effects;
mod filters;
mod notes;
mod outlook;
mod phases;
mod rollbacks;
mod spread;
mod stage_review;
mod stage_state;
mod table;
mod wanted;
mod whole_stage;

use std::sync::Arc;

use konfidence_sdk_core::indexes::PROMOTIONS_BY_TARGET;
use konfidence_sdk_core::marks::Abort;
pub use konfidence_sdk_core::marks::configuration::KeyChange;
use konfidence_sdk_core::marks::holds::promoted_by;
pub use konfidence_sdk_core::marks::ledger::Commit;
use konfidence_sdk_core::promotion::{Overview, Phase};
pub use konfidence_sdk_core::release::versions::{Change, Versions};
pub use konfidence_sdk_git::project::internal::{ChangedKey, Configuration, Review, RollbackReason, Run};
use konfidence_sdk_git::project::internal::{LandscapeStage, review};
use konfidence_types::{Stage, VectorPromotion, VectorTemplate};
use kube::ResourceExt;

pub use self::cells::{Cell, Next, State};
pub use self::changes::{ChangeKind, StageChange};
pub use self::notes::Note;
pub use self::phases::ReleasePhase;
pub use self::stage_review::{LeftOut, StageReview};
pub use self::stage_state::StageState;
pub use self::table::{Row, VersionTable};
pub use self::whole_stage::{AppApproval, StageApproval};
use super::entry::Entry;
use super::unknown::Sought;
use super::{Place, Project, ProjectError, ReleaseStore};
use crate::policy::StageGates;
use crate::store::{Key, Query, StoreError};

/// Helpers for Konfidence's own command line and web console. They are not a stable API, and may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use super::candidates::{reviews_of, with_version};
    pub use super::decisions::is_futile;
    pub use super::effects::{effect, version_in};
    pub use super::notes::{of_file, summary};
    pub use super::rollbacks::{RollbackState, way_on};
    pub use super::table::hide_settled_apps;

    /// Returns whether `stage` tracks a single app of a project that lists `apps`. Such a Stage is named after its app.
    pub fn is_of_app(stage: &konfidence_types::Stage) -> bool {
        use konfidence_sdk_core::marks::{Marked, apps};
        stage.has(&apps::IN_GIT)
    }

    /// Returns whether `stage` is read-only because another tool, such as Flux's image automation, updates its versions
    /// in git.
    pub fn is_read_only(stage: &konfidence_types::Stage) -> bool {
        konfidence_sdk_core::marks::apps::InGit::of(stage).is_read_only
    }

    /// Returns whether `stage` is released through git, judging only by what the controllers have recorded on the
    /// Stage.
    pub fn is_through_git(stage: &konfidence_types::Stage) -> bool {
        use konfidence_sdk_core::marks::{Marked, apps, ledger};
        stage.has(&ledger::LEDGER) || stage.has(&apps::IN_GIT)
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns a table of each app's version in each stage, or `None` if the project is not released through git.
    ///
    /// The method sends one list request for each resource kind and namespace, regardless of the number of apps.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails. Stages that the user has no permission to read are left out of the
    /// table.
    pub async fn versions(&self) -> Result<Option<VersionTable>, ProjectError> {
        Ok(Box::pin(self.listing_entry().versions()).await?)
    }

    /// Returns the table of [`versions`](Self::versions) for a server whose store shows more than its user may see. The
    /// arguments are the objects that this user may read.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails.
    #[doc(hidden)]
    pub async fn versions_among(
        &self,
        stages: &[LandscapeStage],
        promotions: &[Arc<VectorPromotion>],
        gates: &[StageGates],
        templates: &[Arc<VectorTemplate>],
    ) -> Result<VersionTable, ProjectError> {
        let app = stages.first().and_then(LandscapeStage::app);
        let entry = match app.filter(|_| stages.iter().all(|stage| stage.app() == app)) {
            Some(app) => self.entry(false).listing(Some(app)),
            None => self.entry(false),
        };
        let overview = Box::pin(entry.promotions().overview(&self.name)).await?;
        Ok(table::table(&overview, stages, promotions, gates, templates, self.ports.clock.now()))
    }

    /// Returns a review of each unfinished promotion of the app at `place`, newest first.
    ///
    /// A rollback is listed first, and candidates that have failed in their source stage are listed last. In a project that lists `components` instead
    /// of `apps`, pass a component's name as the place's `name` to get the promotions that change this component.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] or [`ProjectError::UnknownApp`] if the project has no such place, and
    /// [`ProjectError::Store`] if a read fails.
    pub async fn candidates(&self, place: Place<'_>) -> Result<Vec<Review>, ProjectError> {
        Box::pin(self.entry(false).reviews(place, |promotion, _| !Phase::of_promotion(promotion).is_terminal())).await
    }

    /// Returns the review of the promotion to `place` that has started but is not in the stage's branch yet,
    /// for example because its pull request is still open.
    ///
    /// # Errors
    /// Fails in the same cases as [`candidates`](Self::candidates).
    #[doc(hidden)]
    pub async fn uncommitted(&self, place: Place<'_>) -> Result<Option<Review>, ProjectError> {
        let is_uncommitted = |promotion: &VectorPromotion, target: &LandscapeStage| {
            let vector = &promotion.spec.vector;
            promoted_by(&*target.stage) == Key::of(promotion).to_string()
                && target.stage.spec.vector == *vector
                && target.ledger.entries.first().is_some_and(|entry| entry.vector != *vector)
                && Abort::of(&*target.stage, vector).is_none()
        };
        Ok(Box::pin(self.entry(false).reviews(place, is_uncommitted)).await?.pop())
    }
}

impl Entry<'_> {
    pub(super) async fn versions(&self) -> Result<Option<VersionTable>, StoreError> {
        let stages = self.landscape_stages().await?;
        if !has_table(&stages) {
            return Ok(None);
        }
        let overview = self.promotions().overview(self.project).await?;
        self.table(&stages, &overview, &self.all_gates().await?).await
    }

    /// Returns the Stages that the user may read.
    pub(super) async fn landscape_stages(&self) -> Result<Vec<LandscapeStage>, StoreError> {
        let stages = self.policies().stages(self.project).await?;
        Ok(stages.into_iter().map(|(name, stage)| LandscapeStage::new(&name.landscape, stage)).collect())
    }

    /// Returns the table of `stages`, unless they are not released through git.
    pub(super) async fn table(
        &self,
        stages: &[LandscapeStage],
        overview: &Overview,
        gates: &[StageGates],
    ) -> Result<Option<VersionTable>, StoreError> {
        if !has_table(stages) {
            return Ok(None);
        }
        let promotions = unless_forbidden(self.store.list(&Query::<VectorPromotion>::within(self.project)).await)?;
        let templates = unless_forbidden(self.store.list(&Query::<VectorTemplate>::within(self.project)).await)?;
        let now = self.promotions().clock().now();
        Ok(Some(table::table(overview, stages, &promotions.items, gates, &templates.items, now)))
    }

    async fn reviews(
        self,
        place: Place<'_>,
        is_wanted: fn(&VectorPromotion, &LandscapeStage) -> bool,
    ) -> Result<Vec<Review>, ProjectError> {
        let Place { landscape, name: app } = place;
        let stages = self.stages_around(app, landscape).await?;
        let (target, others): (Vec<_>, Vec<_>) =
            stages.iter().partition(|landscape_stage| landscape_stage.landscape == landscape);
        let sought = Sought::at(self.project, place);
        let Some(target) = target.first() else { return Err(sought.unknown_app(&*self.store).await) };
        let name = target.stage.name_any();
        let query = Query::within(self.project).by(PROMOTIONS_BY_TARGET, format!("{landscape}/{name}"));
        let mut waiting = self.store.list(&query).await?.items;
        waiting.retain(|promotion| is_wanted(promotion, target));
        let reviews = candidates::reviews_of(app, waiting, target, &others, self.promotions().clock().now());
        if reviews.is_empty() && name != app && !candidates::has_component(&stages, app) {
            return Err(sought.unknown_app(&*self.store).await);
        }
        Ok(reviews)
    }

    /// Returns the version of `promotion` with the code of its review.
    pub(super) async fn code_of(&self, promotion: &VectorPromotion) -> Result<Option<String>, ProjectError> {
        let place = &promotion.spec.target;
        let stages = self.stages_around(&place.name, &place.landscape).await?;
        let (target, others): (Vec<_>, Vec<_>) = stages.iter().partition(|stage| stage.landscape == place.landscape);
        Ok(target
            .first()
            .map(|target| review(promotion, target, &others, None, self.promotions().clock().now()).version))
    }

    /// Returns the Stage of `app` in `landscape`, and those in the other Landscapes that the user may read.
    async fn stages_around(&self, app: &str, landscape: &str) -> Result<Vec<LandscapeStage>, ProjectError> {
        let namespaces = self.promotions().stage_namespaces(self.project).await?.by_landscape;
        if !namespaces.contains_key(landscape) {
            return Err(Sought { project: self.project, landscape, name: None }.unknown_landscape(&*self.store).await);
        }
        let mut stages = Vec::new();
        for (name, namespace) in &namespaces {
            let found = self.stage_of(app, name, namespace).await;
            stages.extend(if name == landscape { found? } else { unless_forbidden(found)? });
        }
        Ok(stages)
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

/// Returns whether a project with these Stages is released through git.
fn has_table(stages: &[LandscapeStage]) -> bool {
    let has_apps = stages.iter().any(|landscape_stage| landscape_stage.app().is_some());
    has_apps || (!stages.is_empty() && stages.iter().all(|placed| internal::is_through_git(&placed.stage)))
}

fn unless_forbidden<T: Default>(read: Result<T, StoreError>) -> Result<T, StoreError> {
    if matches!(read, Err(StoreError::Forbidden { .. })) { Ok(T::default()) } else { read }
}
