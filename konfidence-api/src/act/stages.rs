//! The operations on a Stage: its gates, its rollout, and its rollback. Their bodies name what the user has decided on.

use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::policy::{CheckReport, Policies, StageName};
use konfidence_sdk::project::operations::Operations;
use konfidence_sdk::promotion::{Refusal, RollbackRequest};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::policy::{Author, GateRecord, PolicyTarget, StagePolicy};
use konfidence_sdk::types::{GoDuration, Stage, VectorPromotion};

use super::Done;
use super::perform::{Performed, Performer, Refused, done, edited};
use crate::auth::{Resource, Right};

pub(crate) enum StageOperation {
    Freeze { reason: String, whole_landscape: bool },
    Unfreeze { whole_landscape: bool },
    Override { promotion: Option<String>, gates: Vec<String>, reason: String, duration: Option<GoDuration> },
    Report(CheckReport),
    Pause { reason: String },
    Continue { attempt: String, comment: String },
    Abort { vector: Option<String>, reason: String },
    Retry { vector: String },
    RollBack { from: String, to: Option<String>, reason: String },
}

impl StageOperation {
    pub(crate) fn within(self, landscape: &str) -> super::Operation {
        super::Operation::Stage(landscape.into(), self)
    }

    pub(super) fn route(&self) -> &'static str {
        match self {
            Self::Freeze { .. } => "/projects/{project}/stages/{landscape}/{name}/freeze",
            Self::Unfreeze { .. } => "/projects/{project}/stages/{landscape}/{name}/unfreeze",
            Self::Override { .. } => "/projects/{project}/stages/{landscape}/{name}/override",
            Self::Report(_) => "/projects/{project}/stages/{landscape}/{name}/report",
            Self::Pause { .. } => "/projects/{project}/stages/{landscape}/{name}/pause",
            Self::Continue { .. } => "/projects/{project}/stages/{landscape}/{name}/continue",
            Self::Abort { .. } => "/projects/{project}/stages/{landscape}/{name}/abort",
            Self::Retry { .. } => "/projects/{project}/stages/{landscape}/{name}/retry",
            Self::RollBack { .. } => "/projects/{project}/stages/{landscape}/{name}/rollback",
        }
    }

    pub(super) fn rights(&self) -> Vec<Right> {
        let (policies, promotions) = (Resource::of::<StagePolicy>(), Resource::of::<VectorPromotion>());
        let (record, patch) = (Resource::of::<GateRecord>().right("create"), Resource::of::<Stage>().right("patch"));
        match self {
            Self::Freeze { .. } | Self::Unfreeze { .. } => vec![policies.right("create"), policies.right("patch")],
            Self::Override { .. } => vec![policies.right("override"), record],
            Self::Report(_) => vec![record],
            Self::Pause { .. } | Self::Continue { .. } => vec![promotions.right("approve"), record],
            Self::Abort { .. } => vec![patch],
            Self::Retry { .. } => vec![promotions.right("approve"), patch],
            Self::RollBack { .. } => vec![promotions.right("promote"), promotions.right("create")],
        }
    }

    pub(super) fn comment(&self) -> Option<(&'static str, &str)> {
        match self {
            Self::Freeze { reason, .. }
            | Self::Override { reason, .. }
            | Self::Pause { reason }
            | Self::Abort { reason, .. }
            | Self::RollBack { reason, .. } => Some(("reason", reason)),
            Self::Continue { comment, .. } => Some(("comment", comment)),
            _ => None,
        }
    }
}

impl Performer<'_> {
    pub(super) fn policies(&self) -> Reconciler<Policies> {
        Policies::over(self.store.clone()).with_clock(self.call.service.clock.clone()).with_events(self.events.clone())
    }

    pub(super) fn author(&self) -> Author {
        Author::new(&self.call.user.name, self.call.user.groups.clone())
    }

    pub(super) fn operations(&self) -> Operations<'_> {
        Operations::new(&self.store, self.promotions(), self.policies(), &self.action.project)
    }

    pub(super) async fn approve(&self, comment: &str) -> Performed {
        let (operations, author) = (self.operations(), self.author());
        let approved = match operations.approve(&self.action.name, None, &author, comment).await {
            // A page asks whether the user could approve before there is a comment. The refusal names what that has to name.
            Err(refusal) if self.store.is_dry() && comment.is_empty() && refusal.code() == "HotfixAtStake" => {
                operations.approve(&self.action.name, None, &author, &refusal.to_string()).await
            }
            approved => approved,
        };
        match approved {
            Ok(endorsed) if !endorsed.changed && self.store.is_dry() => {
                Err(Refused { code: "AlreadyVoted", message: "you have voted for it already".into() }.into())
            }
            Ok(endorsed) => Ok(Done { repeated: !endorsed.changed, ..done(&endorsed.promotion) }),
            Err(refusal) => self.once(Err(refusal), |status| Some(&status.approval.as_ref()?.approved_by)).await,
        }
    }

    /// The approval comes first, so that a user whom it refuses accepts nothing (D189).
    pub(super) async fn approve_accepting(&self, comment: &str, hash: &str) -> Performed {
        let key = self.key::<VectorPromotion>();
        let promotion = self.store.get(&key).await?.ok_or(Refusal::PromotionNotFound { promotion: key })?;
        let approved = self.approve(comment).await?;
        let target = &promotion.spec.target;
        let stage = StageName::new(&self.action.project, &target.landscape, &target.name);
        self.policies().accept_findings(&stage, &promotion.spec.vector, hash, &self.call.user.name).await?;
        Ok(approved)
    }

    pub(super) async fn on_stage(&self, landscape: &str, operation: &StageOperation) -> Performed {
        let (policies, author, project) = (self.policies(), self.author(), &*self.action.project);
        let stage = StageName::new(project, landscape, &self.action.name);
        let target =
            |is_whole: bool| PolicyTarget::new(landscape, if is_whole { Vec::new() } else { vec![stage.name.clone()] });
        Ok(match operation {
            StageOperation::Freeze { reason, whole_landscape } => {
                done(&policies.freeze(project, &target(*whole_landscape), &author.name, reason, None).await?)
            }
            StageOperation::Unfreeze { whole_landscape } => {
                done(&policies.unfreeze_as(project, &target(*whole_landscape), &author.name).await?)
            }
            StageOperation::Override { promotion, gates, reason, duration } => {
                let promotion = match promotion.as_ref().map(|name| Key::<VectorPromotion>::new(project, name)) {
                    Some(key) => {
                        Some(self.store.get(&key).await?.ok_or(Refusal::PromotionNotFound { promotion: key })?)
                    }
                    None => None,
                };
                let duration = duration.unwrap_or(GoDuration::from_secs(3600));
                done(&policies.override_gates(&stage, promotion.as_deref(), gates, duration, &author, reason).await?)
            }
            StageOperation::Report(report) => done(&policies.report(&stage, report, &author).await?),
            StageOperation::Pause { reason } => edited(&policies.pause_rollout(&stage, &author, reason).await?),
            StageOperation::Continue { attempt, comment } => {
                done(&policies.continue_rollout(&stage, attempt, &author, comment).await?)
            }
            StageOperation::Abort { vector, reason } => {
                edited(&policies.abort(&stage, vector.as_deref(), &author.name, reason).await?)
            }
            StageOperation::Retry { vector } => {
                done(&self.operations().retry(&stage, Some(vector), None, &author).await?)
            }
            StageOperation::RollBack { from, to, reason } => {
                self.roll_back(&stage, from, to.as_deref(), reason).await?
            }
        })
    }

    async fn roll_back(&self, stage: &StageName, from: &str, to: Option<&str>, reason: &str) -> Performed {
        let mut request = RollbackRequest::default();
        request.from = Some(from.into());
        request.to = to.map(str::to_owned);
        let endorsed = self.operations().roll_back(stage, &request, &self.author(), reason).await?;
        Ok(done(&endorsed.promotion))
    }
}
