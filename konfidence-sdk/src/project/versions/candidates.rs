//! The candidates of one app for one stage, and the rule that picks one by its version and code (V43).

use std::cmp::Reverse;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::marks::holds::is_renewal;
use konfidence_types::VectorPromotion;
use kube::ResourceExt;

use super::decisions::is_futile;
use super::{LandscapeStage, Review, Versions, review};
use crate::project::{Endorsed, Place, Project, ProjectError, ReleaseStore, Request};

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Finds the candidate of the app at `place` that matches `version`, and returns its review.
    ///
    /// As `version`, pass the [`Review::version`] that was shown to the user, including any approval code after the
    /// `@`.
    ///
    /// # Errors
    /// - [`ProjectError::NoCandidate`] if no candidate has the tag in `version`.
    /// - [`ProjectError::ReviewChanged`] if a candidate has that tag, but the approval code is missing or outdated.
    /// - Any error of [`candidates`](Self::candidates).
    pub async fn candidate(&self, place: Place<'_>, version: &str) -> Result<Review, ProjectError> {
        let all = self.candidates(place).await?;
        let tags = all.iter().map(|review| review.version.split('@').next().unwrap_or_default().to_owned());
        let mut waiting: Vec<_> = tags.collect();
        waiting.dedup();
        let fitting = with_version(all, version);
        let mut named = fitting.iter().filter(|review| review.is_named_by(version));
        if let Some(first) = named.next()
            && named.all(|other| other.vector == first.vector)
        {
            return Ok(first.clone());
        }
        let [app, stage, version] = [place.name, place.landscape, version].map(str::to_owned);
        if fitting.is_empty() {
            return Err(ProjectError::NoCandidate { app, stage, version, waiting });
        }
        Err(ProjectError::ReviewChanged { app, stage, version })
    }

    /// Approves the promotion of `version` to the app at `place`, unless the review has changed since the user read it.
    ///
    /// As `version`, pass the [`Review::version`] that was shown to the user, including any approval code after the
    /// `@`.
    ///
    /// # Errors
    /// Fails in the same cases as [`candidate`](Self::candidate) and [`approve`](Self::approve).
    pub async fn approve_version(
        &self,
        place: Place<'_>,
        version: &str,
        request: &Request,
    ) -> Result<Endorsed, ProjectError> {
        let review = self.candidate(place, version).await?;
        let mut request = Request { has_code: true, ..request.clone() };
        request.reviewed.get_or_insert(review.vector);
        self.approve(&review.promotion, &request).await
    }
}

/// Returns the candidates whose version equals `version`. If there are none, returns the candidates with the same tag,
/// ignoring everything after the `@`.
pub fn with_version(mut candidates: Vec<Review>, version: &str) -> Vec<Review> {
    if candidates.iter().any(|review| review.version == version) {
        candidates.retain(|review| review.version == version);
    } else {
        candidates.retain(|review| {
            let mut versions = review.changes.iter().flatten().flat_map(|change| &change.to).chain([&review.version]);
            versions.any(|own| own.split('@').next() == version.split('@').next())
        });
    }
    candidates
}

/// Returns whether git has the component `name` in one of `stages`, or has not been read for any of them yet.
pub(super) fn has_component(stages: &[LandscapeStage], name: &str) -> bool {
    let read: Vec<_> = stages.iter().filter_map(|placed| Versions::in_git(&placed.stage)).collect();
    read.is_empty() || read.iter().any(|versions| versions.get(name).is_some())
}

/// Builds a review for each of `promotions` that changes `app` in the Stage `target`, sorted as in
/// [`Project::candidates`].
///
/// `others` are the app's Stages in the project's other Landscapes.
pub fn reviews_of(
    app: &str,
    mut promotions: Vec<Arc<VectorPromotion>>,
    target: &LandscapeStage,
    others: &[&LandscapeStage],
    now: Timestamp,
) -> Vec<Review> {
    promotions.sort_by_cached_key(|promotion| {
        let source = others.iter().find(|other| promotion.spec.source.landscape.as_ref() == Some(&other.landscape));
        (
            !target.is_rolled_back_by(promotion),
            is_futile(promotion, source.map(|source| &*source.stage), &target.stage),
            is_renewal(promotion),
            Reverse(promotion.spec.sequence),
        )
    });
    let is_own_stage = target.stage.name_any() == app;
    let reviews = promotions.iter().map(|promotion| review(promotion, target, others, None, now));
    reviews
        .filter(|review| is_own_stage || review.changes.iter().flatten().any(|change| change.component == app))
        .collect()
}
