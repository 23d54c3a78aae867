//! The candidates of one app for one stage, and the rule that picks one by its version and code (V43).

use std::cmp::Reverse;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::internal::marks::holds::is_renewal;
use konfidence_types::VectorPromotion;
use kube::ResourceExt;

use super::decisions::is_futile;
use super::{LandscapeStage, Review, review};
use crate::project::{Endorsed, Project, ProjectError, ReleaseStore, Request};

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Returns the one candidate of `app` for `stage` that `version` names. Pass the [`Review::version`] that the user has seen.
    ///
    /// # Errors
    /// - [`ProjectError::NoCandidate`] if no version with that tag waits.
    /// - [`ProjectError::ReviewChanged`] if one does, but the code is missing or no longer fits.
    /// - Those of [`candidates`](Self::candidates).
    pub async fn candidate(&self, app: &str, stage: &str, version: &str) -> Result<Review, ProjectError> {
        let fitting = with_version(self.candidates(app, stage).await?, version);
        let mut named = fitting.iter().filter(|review| review.is_named_by(version));
        if let Some(first) = named.next()
            && named.all(|other| other.vector == first.vector)
        {
            return Ok(first.clone());
        }
        let [app, stage, version] = [app, stage, version].map(str::to_owned);
        if fitting.is_empty() {
            return Err(ProjectError::NoCandidate { app, stage, version });
        }
        Err(ProjectError::ReviewChanged { app, stage, version })
    }

    /// Approves a [`Review::version`] of `app` for `stage`, unless its review has changed since it was read.
    ///
    /// # Errors
    /// Those of [`candidate`](Self::candidate) and [`approve`](Self::approve).
    pub async fn approve_version(
        &self,
        app: &str,
        stage: &str,
        version: &str,
        request: &Request,
    ) -> Result<Endorsed, ProjectError> {
        let review = self.candidate(app, stage, version).await?;
        let mut request = request.clone();
        request.reviewed.get_or_insert(review.vector);
        self.approve(&review.promotion, &request).await
    }
}

/// Returns the candidates with exactly this version, or else those with its tag.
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

/// Reviews those of the promotions for `target` that change `app`, in the order of [`Project::candidates`].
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
