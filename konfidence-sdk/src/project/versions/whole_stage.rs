//! The approval, the rollback and the history of several apps of one stage (V90, V91).

use std::sync::Arc;

use futures::{StreamExt, stream};
use konfidence_sdk_core::promotion::Phase;
use konfidence_types::VectorPromotion;
use kube::ResourceExt;

use super::{Review, StageReview, code};
use crate::project::entry::Entry;
use crate::project::releases::Releases;
use crate::project::{Endorsed, Place, Project, ProjectError, ReleaseStore, Request};
use crate::store::Key;

/// Maximum number of apps whose requests run at once.
const CONCURRENCY: usize = 8;

/// The result of [`Project::approve_stage`].
#[derive(Debug)]
#[non_exhaustive]
pub struct StageApproval {
    /// What has become of each review that the code covers and that was still waiting.
    pub approvals: Vec<AppApproval>,
    /// The promotions that the code covers, and that had been approved before this call.
    pub earlier: Vec<Arc<VectorPromotion>>,
    /// The reviews of the candidates that the code does not cover, and that therefore still wait.
    pub rest: StageReview,
}

/// The approval of one app among several.
#[derive(Debug)]
#[non_exhaustive]
pub struct AppApproval {
    /// What was reviewed.
    pub review: Review,
    /// The approved promotion with its closed gates, or the reason why it was not approved.
    pub result: Result<Endorsed, ProjectError>,
    /// What the promotion still waits for apart from those gates, such as its source stage.
    pub waits: Vec<String>,
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Approves the reviews that `code` covers, unless one of them has changed. `stage`, `apps` and `code` are those of
    /// [`review_stage`](Self::review_stage).
    ///
    /// Each app keeps its own gates, and one whose approval is refused does not stop the others. After an interruption, call
    /// this method again with the same code to approve the rest.
    ///
    /// # Errors
    /// [`ProjectError::ReviewsChanged`] if the code does not fit, and any error of `review_stage`. Nothing was written then.
    pub async fn approve_stage(
        &self,
        stage: &str,
        apps: &[String],
        code: &str,
        request: &Request,
    ) -> Result<StageApproval, ProjectError> {
        let mut approval = Box::pin(self.listing_entry().match_code(stage, apps, code)).await?;
        let covered = std::mem::take(&mut approval.covered);
        let approvals = Box::pin(self.entry(request.is_dry_run).approve_each(covered, request)).await;
        let approvals = Box::pin(self.listing_entry().with_waits(approvals)).await;
        Ok(StageApproval { approvals, earlier: approval.earlier, rest: approval.rest })
    }

    /// Rolls each of the `apps` back to its last good version in the Landscape `stage`, as [`roll_back`](Self::roll_back) does.
    ///
    /// Returns one result for each app, in the same order. The refusal of one app does not stop the others.
    pub async fn roll_back_apps(
        &self,
        stage: &str,
        apps: &[String],
        request: &Request,
    ) -> Vec<Result<Endorsed, ProjectError>> {
        let places = apps.iter().map(|app| Place { landscape: stage, name: app });
        let rollbacks: Vec<_> = places.map(|place| self.roll_back(place, None, request)).collect();
        stream::iter(rollbacks).buffered(CONCURRENCY).collect().await
    }
}

#[cfg(feature = "history")]
mod histories {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use konfidence_types::history::StageHistory;

    use crate::project::{Project, ProjectError, ReleaseStore};
    use crate::store::{ObjectStore, Query};

    impl<S: ReleaseStore + ObjectStore<StageHistory> + Clone + 'static> Project<S> {
        /// Returns the history of each app in the Landscape `stage`, by the app's name. Apps that were removed are included.
        ///
        /// # Errors
        /// [`ProjectError::Store`] if the histories cannot be listed.
        pub async fn histories(&self, stage: &str) -> Result<BTreeMap<String, Arc<StageHistory>>, ProjectError> {
            let all = ObjectStore::<StageHistory>::list(&self.store, &Query::within(&self.name)).await?;
            if let Some(unreadable) = all.unreadable.into_iter().next() {
                return Err(crate::store::StoreError::Unreadable(Box::new(unreadable)).into());
            }
            let app_of =
                |history: &StageHistory| Some(history.spec.stage.strip_prefix(stage)?.strip_prefix('/')?.to_owned());
            Ok(all.items.into_iter().filter_map(|history| Some((app_of(&history)?, history))).collect())
        }
    }
}

/// The present candidates of a stage, sorted by a code.
struct Matched {
    covered: Vec<Review>,
    earlier: Vec<Arc<VectorPromotion>>,
    rest: StageReview,
}

/// Returns how the app of `promotion` differs from what the code says about it. `None`: the promotion was approved since.
fn difference(promotion: &VectorPromotion, present: &StageReview) -> Option<String> {
    let (name, app) = (promotion.name_any(), &promotion.spec.target.name);
    let all = || present.reviews.iter().chain(present.left_out.iter().map(|left_out| &left_out.review));
    if let Some(left_out) = present.left_out.iter().find(|it| it.review.promotion == name) {
        return Some(format!("{} now needs a decision of its own, because {}", left_out.review.title, left_out.reason));
    }
    if let Some(review) = all().find(|review| review.promotion == name) {
        return Some(format!("the review of {} has changed", review.title));
    }
    let (phase, vector) = (Phase::of_promotion(promotion), &promotion.spec.vector);
    let newer = all().find(|review| review.app == *app);
    let is_approved = promotion.status.as_ref().is_some_and(|status| status.approval.is_some());
    match newer {
        _ if phase == Phase::Rejected => Some(format!("{vector} was rejected")),
        _ if is_approved || phase.was_started() => None,
        Some(newer) => Some(format!("{vector} was reviewed, but the candidate is now {}", newer.title)),
        // It has all its votes, and waits for another gate.
        None if !phase.is_terminal() && !promotion.spec.require_approval => None,
        None => Some(format!("{vector} no longer waits for an approval")),
    }
}

impl Entry<'_> {
    async fn match_code(&self, landscape: &str, apps: &[String], code: &str) -> Result<Matched, ProjectError> {
        let mut rest = self.review_stage(landscape, apps).await?;
        let promotions = self.promotions_to(landscape).await?;
        let promotions: Vec<_> =
            promotions.iter().map(|it| (code::of_promotion(&it.name_any(), &it.spec.vector), it)).collect();
        let present: Vec<_> = rest.reviews.iter().map(code::of_review).collect();
        let parts = code::parts(code);
        let mut differences = Vec::from_iter(parts.is_none().then(|| "the code is incomplete".to_owned()));
        let parts = parts.unwrap_or_default();
        let mut earlier = Vec::new();
        for part in parts.iter().filter(|part| !present.iter().any(|own| own == *part)) {
            let Some((_, promotion)) = promotions.iter().rev().find(|(start, _)| part.starts_with(start)) else {
                differences.push(format!("the code names a promotion that the stage {landscape} does not have"));
                continue;
            };
            if apps.is_empty() || apps.contains(&promotion.spec.target.name) {
                match difference(promotion, &rest) {
                    Some(difference) => differences.push(difference),
                    None => earlier.push(Arc::clone(promotion)),
                }
            }
        }
        if !differences.is_empty() {
            differences.dedup();
            return Err(ProjectError::ReviewsChanged { stage: landscape.into(), differences });
        }
        let covered = rest.reviews.extract_if(.., |review| parts.contains(&&*code::of_review(review))).collect();
        rest.code = rest.reviews.iter().map(code::of_review).collect();
        Ok(Matched { covered, earlier, rest })
    }

    /// The guards have just been asked for all apps. The write still requires the reviewed vector.
    async fn approve_each(&self, reviews: Vec<Review>, request: &Request) -> Vec<AppApproval> {
        let releases = Releases { promotions: &self.promotions(), policies: &self.policies() };
        let approve = |review: Review| async move {
            let key = Key::new(self.project, &review.promotion);
            let result = releases.record(&key, Some(&review.vector), &request.author, &request.comment).await;
            let result = result.map(|endorsed| Endorsed { warnings: review.warnings.clone(), ..endorsed });
            AppApproval { review, result, waits: Vec::new() }
        };
        let approvals: Vec<_> = reviews.into_iter().map(approve).collect();
        let recorded: Vec<_> = stream::iter(approvals).buffered(CONCURRENCY).collect().await;
        let report = self.listing(None);
        let releases = Releases { promotions: &report.promotions(), policies: &report.policies() };
        let mut approvals = Vec::new();
        for mut approval in recorded {
            if let Ok(endorsed) = approval.result {
                approval.result = releases.with_closed_gates(endorsed).await;
            }
            approvals.push(approval);
        }
        approvals
    }

    /// The approvals are stored, so a read that fails here only leaves out the waits.
    async fn with_waits(&self, mut approvals: Vec<AppApproval>) -> Vec<AppApproval> {
        let Ok(overview) = self.promotions().overview(self.project).await else { return approvals };
        let flows = overview.chains.iter().flat_map(|chain| &chain.stages).flat_map(|stage| &stage.flows);
        for promotion in flows.flat_map(|flow| &flow.promotions) {
            if let Some(approval) = approvals.iter_mut().find(|it| it.review.promotion == promotion.name) {
                let waits = promotion.waits.iter().filter(|wait| !["Approval", "Policy"].contains(&wait.reason));
                approval.waits = waits.map(|wait| wait.text.clone()).collect();
            }
        }
        approvals
    }
}
