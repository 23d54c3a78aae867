//! The operations on a Stage: its gates, its rollout, and its rollback. Their bodies name what the user has decided on.

use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::kernel::{Classified, FactState};
use konfidence_sdk::project::versions::internal::effect;
use konfidence_sdk::project::{Endorsed, Place, Project, ProjectError, Request};
use konfidence_sdk::types::policy::{Author, GateRecord, PolicyTarget, StagePolicy};
use konfidence_sdk::types::{GoDuration, Stage, VectorPromotion};
use serde_json::Value;

use super::Done;
use super::outlook::Subject;
use super::perform::{Performed, Performer, Refused, done, recorded};
use super::store::Acting;
use crate::auth::{Resource, Right};
use crate::read::flow_tag;

/// Which of the freezes of a Stage is meant. The narrowest comes first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Extent {
    Stage,
    /// That of this team's apps in the Stage's Landscape.
    Team(String),
    Landscape,
}

impl Extent {
    pub(crate) fn of(target: &PolicyTarget) -> Self {
        match &target.team {
            _ if !target.stages.is_empty() => Self::Stage,
            Some(team) => Self::Team(team.clone()),
            None => Self::Landscape,
        }
    }

    /// Returns the value of a dialog's parameter `in`.
    pub(crate) fn parameter(&self) -> &'static str {
        match self {
            Self::Stage => "stage",
            Self::Team(_) => "team",
            Self::Landscape => "landscape",
        }
    }
}

pub(crate) enum StageOperation {
    Freeze {
        reason: String,
        whole_landscape: bool,
    },
    Unfreeze(Extent),
    Override {
        promotion: Option<String>,
        vector: Option<String>,
        gates: Vec<String>,
        reason: String,
        duration: Option<GoDuration>,
    },
    Report {
        name: String,
        vector: String,
        passed: bool,
        comment: String,
    },
    Pause {
        vector: Option<String>,
        reason: String,
    },
    Continue {
        attempt: String,
        comment: String,
    },
    Abort {
        vector: Option<String>,
        reason: String,
    },
    Retry {
        vector: String,
    },
    RollBack {
        from: String,
        to: Option<String>,
        reason: String,
    },
}

impl StageOperation {
    pub(crate) fn within(self, landscape: &str) -> super::Operation {
        super::Operation::Stage(landscape.into(), self)
    }

    pub(super) fn route(&self) -> &'static str {
        match self {
            Self::Freeze { .. } => "/projects/{project}/stages/{landscape}/{name}/freeze",
            Self::Unfreeze(_) => "/projects/{project}/stages/{landscape}/{name}/unfreeze",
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
            Self::Freeze { .. } | Self::Unfreeze(_) => vec![policies.right("create"), policies.right("patch")],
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
            | Self::Pause { reason, .. }
            | Self::Abort { reason, .. }
            | Self::RollBack { reason, .. } => Some(("reason", reason)),
            Self::Continue { comment, .. } => Some(("comment", comment)),
            _ => None,
        }
    }
}

/// Adds the warning that asks for `names` in the comment. Its `text` has the risks, so those of the outlook are left out.
fn with_consent(mut done: Done<Value>, (names, text): (Vec<String>, String)) -> Done<Value> {
    done.effects.retain(|effect| effect.reason != "Risk");
    done.effects.push(effect("warning", FactState::Blocked, format!("consent {}", names.join(" ")), text));
    done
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
        let (project, name, is_dry) = (self.project(), &self.action.name, self.store.is_dry());
        // The SDK's own dry run would hide its writes from the outlook of a rehearsal.
        let request = request.dry_run(is_dry && !self.store.is_rehearsal());
        let (mut approved, mut warning) = (project.approve(name, &request).await, None);
        // A page asks what the approval would do before there is a comment.
        if let Err(ProjectError::ConsentRequired { names, risks, example, .. }) = &approved
            && is_dry
        {
            if !self.store.is_rehearsal() {
                return Ok(Done::of(Value::Null));
            }
            warning = Some((names.clone(), self.asking(risks, example)));
            let consenting = request.consenting_to(names);
            // The warning has the risks.
            approved = project.approve(name, &consenting).await.map(|mut endorsed| {
                endorsed.warnings.clear();
                endorsed
            });
        }
        match approved {
            Ok(endorsed) if !endorsed.changed && is_dry => {
                Err(Refused { code: "AlreadyVoted", message: "you have voted for it already".into() }.into())
            }
            Ok(endorsed) => Ok(warning.into_iter().fold(self.endorsed(endorsed).await, with_consent)),
            Err(refusal) => {
                self.once(Err(self.worded(refusal)), |status| Some(&status.approval.as_ref()?.approved_by)).await
            }
        }
    }

    /// Names the `risks`, and what to type to accept them. The SDK's own message names a flag of the command.
    fn asking(&self, risks: &str, example: &str) -> String {
        let field = self.action.operation.comment().map_or("comment", |(field, _)| field);
        format!("{risks}; to accept that, type \"{example}\" into the {field}")
    }

    fn worded(&self, refusal: ProjectError) -> Box<dyn Classified> {
        match &refusal {
            ProjectError::ConsentRequired { risks, example, .. } => {
                Refused { code: refusal.code(), message: self.asking(risks, example) }.into()
            }
            _ => refusal.into(),
        }
    }

    /// Promotes `vector` in the route's flow. Without one, retries the route's promotion.
    pub(super) async fn promote(&self, vector: Option<&str>, reason: &str) -> Performed {
        let request = self.request(reason);
        match self.ask_for(vector, &request).await {
            // A page asks what it would do before there is a comment.
            Err(ProjectError::ConsentRequired { names, risks, example, .. }) if self.store.is_dry() => {
                let promotion = self.ask_for(vector, &request.consenting_to(&names)).await?;
                Ok(with_consent(self.created(&promotion).await, (names, self.asking(&risks, &example))))
            }
            promoted => Ok(self.created(&promoted.map_err(|refusal| self.worded(refusal))?).await),
        }
    }

    async fn ask_for(&self, vector: Option<&str>, request: &Request) -> Result<Arc<VectorPromotion>, ProjectError> {
        match vector {
            Some(vector) => self.project().promote(&self.action.name, vector, request).await,
            None => self.project().retry(&self.action.name, request).await,
        }
    }

    async fn created(&self, promotion: &Arc<VectorPromotion>) -> Done<Value> {
        Box::pin(self.foresee(done(promotion), Subject::Promotion(&promotion.name_any()), &[])).await
    }

    async fn endorsed(&self, endorsed: Endorsed) -> Done<Value> {
        let Endorsed { promotion, changed, uncounted, overridden, mut warnings, .. } = endorsed;
        warnings.extend(uncounted);
        let done = Done { repeated: !changed, warnings, ..done(&promotion) };
        Box::pin(self.foresee(done, Subject::Promotion(&promotion.name_any()), &overridden)).await
    }

    pub(super) async fn on_stage(&self, landscape: &str, operation: &StageOperation) -> Performed {
        let (project, place) = (self.project(), Place { landscape, name: &self.action.name });
        let about = |vector: &Option<String>, comment| vector.iter().fold(self.request(comment), Request::reviewed);
        let (done, subject) = match operation {
            StageOperation::Freeze { reason, whole_landscape: true } => {
                return Ok(recorded(project.freeze_landscape(landscape, &self.request(reason)).await?));
            }
            StageOperation::Freeze { reason, .. } => {
                return Ok(recorded(project.freeze(place, &self.request(reason)).await?));
            }
            StageOperation::Unfreeze(extent) => {
                // The effects name the releases, so the warnings need not.
                let request = self.request("").prediction(true);
                let ended = match extent {
                    Extent::Stage => project.unfreeze(place, &request).await?,
                    Extent::Team(team) => project.unfreeze_team(landscape, team, &request).await?,
                    Extent::Landscape => project.unfreeze_landscape(landscape, &request).await?,
                };
                let policy = ended.object.clone();
                return Ok(self.foresee(recorded(ended), Subject::Unfrozen(&policy, place, extent), &[]).await);
            }
            StageOperation::Override { promotion, vector, gates, reason, duration } => {
                let request = duration.iter().copied().fold(about(vector, reason), Request::lasting);
                let record = project.override_gates(place, promotion.as_deref(), gates, &request).await?;
                let subject = promotion.as_deref().map_or(Subject::Rollout(place), Subject::Promotion);
                return Ok(self.foresee(recorded(record), subject, gates).await);
            }
            StageOperation::Report { name, vector, passed, comment } => {
                return Ok(recorded(project.report(place, name, vector, *passed, &self.request(comment)).await?));
            }
            StageOperation::RollBack { from, to, reason } => {
                let endorsed = project.roll_back(place, to.as_deref(), &self.request(reason).reviewed(from)).await?;
                return Ok(self.endorsed(endorsed).await);
            }
            StageOperation::Pause { vector, reason } => {
                (recorded(project.pause_rollout(place, &about(vector, reason)).await?), Subject::Stopped(place))
            }
            StageOperation::Continue { attempt, comment } => {
                let record = project.continue_rollout(place, Some(attempt), &self.request(comment)).await?;
                (recorded(record), Subject::Rollout(place))
            }
            StageOperation::Abort { vector, reason } => {
                (recorded(project.abort(place, &about(vector, reason)).await?), Subject::Stopped(place))
            }
            StageOperation::Retry { vector } => {
                (done(&project.retry_stage(place, &self.request("").reviewed(vector)).await?), Subject::Retried(place))
            }
        };
        Ok(self.foresee(done, subject, &[]).await)
    }
}
