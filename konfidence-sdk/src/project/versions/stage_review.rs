//! All that waits for an approval in one stage, and which of it needs a command of its own (V90).

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::marks::apps::ADOPTED;
use konfidence_sdk_core::marks::rollbacks::Rollback;
use konfidence_sdk_core::marks::{Marked, is_rolled_back};
use konfidence_sdk_core::promotion::{Phase, conditions_of, gate_is_open, needs_approval};
use konfidence_types::VectorPromotion;
use kube::ResourceExt;
use serde::Serialize;

use super::decisions::is_futile;
use super::internal::is_of_app;
use super::{LandscapeStage, Note, Review, code, review};
use crate::project::entry::Entry;
use crate::project::unknown::Sought;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::Query;

/// The reviews of all apps that wait for an approval in one stage.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct StageReview {
    /// The name of the stage's Landscape.
    pub stage: String,
    /// The reviews that `code` covers, one for each app. Those with a warning come first.
    pub reviews: Vec<Review>,
    /// The candidates that `code` does not cover, because each of them needs a decision of its own.
    pub left_out: Vec<LeftOut>,
    /// What else holds these apps in the stage, or keeps them behind, such as a freeze or a rejection. `code` does not cover it.
    pub notes: Vec<Note>,
    /// The code for [`Project::approve_stage`]. It is empty if `reviews` is.
    pub code: String,
}

/// A candidate that can only be approved by itself, with [`Project::approve_version`].
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LeftOut {
    /// The candidate's review.
    pub review: Review,
    /// Why it is left out, such as "it is a rollback".
    pub reason: String,
    /// The versions that the comment of its approval has to name.
    pub consent: Vec<String>,
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the reviews of the `apps` that wait for an approval in the Landscape `stage`, with one code that covers them.
    /// If `apps` is empty, all apps are included.
    ///
    /// The code leaves out a rollback, an app whose rollback is waiting, a version that has failed, and a version that replaces
    /// a hotfix. The number of requests does not grow with the number of apps.
    ///
    /// # Errors
    /// [`ProjectError::UnknownLandscape`] if the project has no such stage, [`ProjectError::UnknownApp`] if the stage lacks
    /// one of the `apps`, and [`ProjectError::Store`] if a read fails.
    pub async fn review_stage(&self, stage: &str, apps: &[String]) -> Result<StageReview, ProjectError> {
        Box::pin(self.listing_entry().review_stage(stage, apps)).await
    }

    /// Returns an entry that reads each kind once, and cannot write.
    pub(in crate::project) fn listing_entry(&self) -> Entry<'_> {
        self.entry(false).listing(None)
    }

    /// Returns such an entry that leaves out all other apps, if `apps` names exactly one app of a project with `apps`.
    pub(in crate::project) async fn listing_entry_for(&self, apps: &[String]) -> Result<Entry<'_>, ProjectError> {
        if let [app] = apps {
            let own = self.entry(false).listing(Some(app));
            if own.policies().stages(&self.name).await?.iter().any(|(_, stage)| is_of_app(stage)) {
                return Ok(own);
            }
        }
        Ok(self.listing_entry())
    }
}

impl Entry<'_> {
    /// Returns the promotions to the Stages of `landscape`, oldest first.
    pub(super) async fn promotions_to(&self, landscape: &str) -> Result<Vec<Arc<VectorPromotion>>, ProjectError> {
        let mut all = self.store.list(&Query::<VectorPromotion>::within(self.project)).await?.items;
        all.retain(|promotion| promotion.spec.target.landscape == landscape && !promotion.has(&ADOPTED));
        all.sort_by_key(|promotion| promotion.spec.sequence);
        Ok(all)
    }

    pub(super) async fn review_stage(&self, landscape: &str, apps: &[String]) -> Result<StageReview, ProjectError> {
        let stages = self.policies().stages(self.project).await?.into_iter();
        let mut by_app = BTreeMap::<_, Vec<_>>::new();
        for stage in stages.map(|(name, stage)| LandscapeStage::new(&name.landscape, stage)) {
            by_app.entry(stage.app().map(str::to_owned)).or_default().push(stage);
        }
        by_app.retain(|_, stages| stages.iter().any(|stage| stage.landscape == landscape));
        let table = self.versions().await?.filter(|_| !by_app.is_empty());
        let sought = Sought { project: self.project, landscape, name: None };
        let Some(table) = table else { return Err(sought.unknown_landscape(&*self.store).await) };
        if let Some(app) = apps.iter().find(|app| !by_app.contains_key(&Some((*app).clone()))) {
            return Err(Sought { name: Some(app), ..sought }.unknown_app(&*self.store).await);
        }
        by_app.retain(|app, _| apps.is_empty() || app.as_ref().is_some_and(|app| apps.contains(app)));

        let mut promotions = self.promotions_to(landscape).await?;
        promotions.retain(|promotion| !Phase::of_promotion(promotion).is_terminal());
        let mut whole = StageReview { stage: landscape.into(), ..StageReview::default() };
        for stages in by_app.values() {
            let (targets, others): (Vec<_>, Vec<_>) = stages.iter().partition(|stage| stage.landscape == landscape);
            let Some(target) = targets.first() else { continue };
            let name = target.stage.name_any();
            let own: Vec<_> = promotions.iter().filter(|promotion| promotion.spec.target.name == name).collect();
            let has_rollback =
                Rollback::waiting(&*target.stage).is_some() || own.iter().any(|it| target.is_rolled_back_by(it));
            for (index, promotion) in own.iter().enumerate() {
                let source =
                    others.iter().find(|other| promotion.spec.source.landscape.as_ref() == Some(&other.landscape));
                let asked = table.decisions.iter().find(|review| review.promotion == promotion.name_any());
                // The table asks nobody about such a version, but an approver of the whole stage has to know of it.
                let is_futile = index + 1 == own.len()
                    && !gate_is_open(conditions_of(promotion), needs_approval(promotion))
                    && is_futile(promotion, source.map(|source| &*source.stage), &target.stage);
                let now = self.promotions().clock().now();
                let Some(review) =
                    asked.cloned().or_else(|| is_futile.then(|| review(promotion, target, &others, None, now)))
                else {
                    continue;
                };
                let consent: Vec<_> =
                    self.risks(promotion, true).await?.into_iter().flat_map(|risk| risk.names).collect();
                let reasons = [
                    (review.rollback.is_some(), "it is a rollback"),
                    (has_rollback, "a rollback of this app is waiting"),
                    (
                        others.iter().any(|other| is_leaving(other, &review)),
                        "another stage waits for its rollback from it",
                    ),
                    (replaces_hotfix(&review, target), "it replaces a hotfix"),
                    (has_failed(&review, target), "this version has failed, or was rolled back"),
                    (is_futile || !consent.is_empty(), "this version does not run well in another stage"),
                ];
                match reasons.into_iter().find(|(applies, _)| *applies) {
                    Some((_, reason)) => whole.left_out.push(LeftOut { review, reason: reason.into(), consent }),
                    None => whole.reviews.push(review),
                }
            }
        }
        whole.notes = table.notes.into_iter().filter_map(|note| about(note, landscape, apps)).collect();
        whole.reviews.sort_by_key(|review| review.warnings.is_empty());
        whole.code = whole.reviews.iter().map(code::of_review).collect();
        Ok(whole)
    }
}

/// Returns `note` if it concerns one of the `apps` in `landscape`, and leaves out the names of other apps.
fn about(mut note: Note, landscape: &str, apps: &[String]) -> Option<Note> {
    let is_about_whole_stage = note.apps.is_empty();
    note.apps.retain(|app| apps.is_empty() || apps.contains(app));
    (note.stage == landscape && (is_about_whole_stage || !note.apps.is_empty())).then_some(note)
}

fn is_leaving(stage: &LandscapeStage, review: &Review) -> bool {
    Rollback::waiting(&*stage.stage).is_some_and(|rollback| rollback.from == review.vector)
}

fn replaces_hotfix(review: &Review, target: &LandscapeStage) -> bool {
    review.changes.iter().flatten().any(|change| target.ledger.hotfixes.contains(&change.component))
}

/// A version that the stage has had and has left was reverted, unless a person has replaced it.
fn has_failed(review: &Review, target: &LandscapeStage) -> bool {
    let mut left = target.ledger.entries.iter().skip(1);
    review.runs.iter().any(|run| run.has_failed)
        || is_rolled_back(&target.stage, &review.vector)
        || left.any(|entry| entry.vector == review.vector)
}
