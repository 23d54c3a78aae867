//! The operations on a Stage: its gates, its rollout, and its rollback. Their bodies name what the user has decided on.

use konfidence_sdk::project::{Place, Project, ProjectError, Request};
use konfidence_sdk::types::policy::{Author, GateRecord, StagePolicy};
use konfidence_sdk::types::{GoDuration, Stage, VectorPromotion};
use serde_json::Value;

use super::Done;
use super::perform::{Performed, Performer, Refused, done, recorded};
use super::store::Acting;
use crate::auth::{Resource, Right};
use crate::read::flow_tag;

pub(crate) enum StageOperation {
    Freeze { reason: String, whole_landscape: bool },
    Unfreeze { whole_landscape: bool },
    Override { promotion: Option<String>, gates: Vec<String>, reason: String, duration: Option<GoDuration> },
    Report { name: String, vector: String, passed: bool, comment: String },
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
            Self::Report { .. } => "/projects/{project}/stages/{landscape}/{name}/report",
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
            Self::Report { .. } => vec![record],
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
            .prediction(self.store.is_dry())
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
        let (project, place) = (self.project(), Place { landscape, name: &self.action.name });
        Ok(match operation {
            StageOperation::Freeze { reason, whole_landscape: true } => {
                recorded(project.freeze_landscape(landscape, &self.request(reason)).await?)
            }
            StageOperation::Freeze { reason, .. } => recorded(project.freeze(place, &self.request(reason)).await?),
            StageOperation::Unfreeze { whole_landscape: true } => {
                recorded(project.unfreeze_landscape(landscape, &self.request("")).await?)
            }
            StageOperation::Unfreeze { .. } => recorded(project.unfreeze(place, &self.request("")).await?),
            StageOperation::Override { promotion, gates, reason, duration } => {
                let request = duration.iter().copied().fold(self.request(reason), Request::lasting);
                recorded(project.override_gates(place, promotion.as_deref(), gates, &request).await?)
            }
            StageOperation::Report { name, vector, passed, comment } => {
                recorded(project.report(place, name, vector, *passed, &self.request(comment)).await?)
            }
            StageOperation::Pause { reason } => recorded(project.pause_rollout(place, &self.request(reason)).await?),
            StageOperation::Continue { attempt, comment } => {
                recorded(project.continue_rollout(place, Some(attempt), &self.request(comment)).await?)
            }
            StageOperation::Abort { vector, reason } => {
                let request = vector.iter().fold(self.request(reason), Request::reviewed);
                recorded(project.abort(place, &request).await?)
            }
            StageOperation::Retry { vector } => {
                done(&project.retry_stage(place, &self.request("").reviewed(vector)).await?)
            }
            StageOperation::RollBack { from, to, reason } => {
                let endorsed = project.roll_back(place, to.as_deref(), &self.request(reason).reviewed(from)).await?;
                Done { warnings: endorsed.warnings, ..done(&endorsed.promotion) }
            }
        })
    }
}
