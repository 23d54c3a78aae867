//! The operations on a Stage: its gates, its rollout, and its rollback. Their bodies name what the user has decided on.

use konfidence_sdk::kernel::Reconciler;
use konfidence_sdk::policy::OverrideFor;
use konfidence_sdk::policy::{CheckReport, Policies, StageName};
use konfidence_sdk::project::{Project, ProjectError, Request};
use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::policy::{Author, GateRecord, PolicyTarget, StagePolicy};
use konfidence_sdk::types::{GoDuration, Stage, VectorPromotion};
use serde_json::Value;

use super::Done;
use super::perform::{Performed, Performer, Refused, done, edited};
use super::store::Acting;
use crate::auth::{Resource, Right};
use crate::read::flow_tag;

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

    pub(super) fn project(&self) -> Project<Acting> {
        let project = Project::open(self.store.clone(), &self.action.project);
        project.with_clock(self.call.service.clock.clone()).with_events(self.events.clone())
    }

    pub(super) fn request(&self, comment: &str) -> Request {
        let tag = self.tag.map(str::to_owned);
        Request::from(self.author())
            .comment(comment)
            .only_if(move |flow| tag.as_ref().is_none_or(|tag| *tag == flow_tag(flow)))
    }

    pub(super) async fn approve(&self, request: Request) -> Performed {
        let is_dry = self.store.is_dry();
        match self.project().approve(&self.action.name, &request.dry_run(is_dry)).await {
            // A page asks whether the user could approve before there is a comment.
            Err(ProjectError::ConsentRequired { .. }) if is_dry => Ok(Done::of(Value::Null)),
            Ok(endorsed) if !endorsed.changed && is_dry => {
                Err(Refused { code: "AlreadyVoted", message: "you have voted for it already".into() }.into())
            }
            Ok(endorsed) => {
                Ok(Done { repeated: !endorsed.changed, warnings: endorsed.warnings, ..done(&endorsed.promotion) })
            }
            Err(refusal) => self.once(Err(refusal.into()), |status| Some(&status.approval.as_ref()?.approved_by)).await,
        }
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
                done(&policies.unfreeze(project, &target(*whole_landscape), &author.name).await?)
            }
            StageOperation::Override { promotion, gates, reason, duration } => {
                let promotion = match promotion.as_ref().map(|name| Key::<VectorPromotion>::new(project, name)) {
                    Some(key) => {
                        Some(self.store.get(&key).await?.ok_or(Refusal::PromotionNotFound { promotion: key })?)
                    }
                    None => None,
                };
                let duration = duration.unwrap_or(GoDuration::from_secs(3600));
                done(
                    &policies
                        .override_gates(
                            &stage,
                            promotion.as_deref().map_or(OverrideFor::Stage(None), OverrideFor::Promotion),
                            gates,
                            duration,
                            &author,
                            reason,
                        )
                        .await?,
                )
            }
            StageOperation::Report(report) => done(&policies.report(&stage, report, &author).await?),
            StageOperation::Pause { reason } => edited(&policies.pause_rollout(&stage, &author, reason).await?),
            StageOperation::Continue { attempt, comment } => {
                done(&policies.continue_rollout(&stage, attempt, &author, comment).await?)
            }
            StageOperation::Abort { vector, reason } => {
                let request = vector.iter().fold(self.request(reason), Request::reviewed);
                edited(&self.project().abort(landscape, &stage.name, &request).await?)
            }
            StageOperation::Retry { vector } => {
                done(&self.project().retry_stage(landscape, &stage.name, &self.request("").reviewed(vector)).await?)
            }
            StageOperation::RollBack { from, to, reason } => {
                let request = self.request(reason).reviewed(from);
                let endorsed = self.project().roll_back(landscape, &stage.name, to.as_deref(), &request).await?;
                Done { warnings: endorsed.warnings, ..done(&endorsed.promotion) }
            }
        })
    }
}
