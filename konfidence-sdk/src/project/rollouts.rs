//! The operations of a [`Project`] on the rollout in a Stage: pause, continue, abort, retry, suspend and resume.

use std::sync::Arc;

use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::ROLLBACK_STARTED;
use konfidence_sdk_core::marks::{Marked, is_active};
use konfidence_sdk_core::policy::StageName;
use konfidence_sdk_core::release::eligibility::consent::version_of;
use konfidence_sdk_core::release::vector_version::is_called;
use konfidence_types::delivery::ReleaseStep;
use konfidence_types::delivery::condition_type::SIDE_BY_SIDE;
use konfidence_types::policy::GateRecord;
use konfidence_types::{Stage, condition};

use super::entry::Entry;
use super::{Place, Project, ProjectError, Recorded, ReleaseStore, Request};
use crate::store::Key;

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Keeps the rollout in a Stage at its step and its share of the traffic, until it is
    /// [continued](Self::continue_rollout). Its checks go on, and can abort it. Needs the feature `policy`.
    ///
    /// # Errors
    /// [`ProjectError::Policy`] if no rollout is before or at a step, and [`ProjectError::OtherVector`] if the rollout
    /// is not that of the reviewed vector.
    pub async fn pause_rollout(
        &self,
        place: Place<'_>,
        request: &Request,
    ) -> Result<Recorded<GateRecord>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let entry = self.entry(request.is_dry_run);
            let stage = entry.reviewed_stage(place, request).await?;
            let policies = entry.policies();
            Ok(Recorded::edited(Box::pin(policies.pause_rollout(&stage, &request.author, &request.comment)).await?))
        })
        .await
    }

    /// Ends the pause of the rollout in a Stage, or approves the step at which it waits. Needs the feature `policy`.
    ///
    /// As `attempt`, pass the `rollout.attempt` of the Stage's [gates](Self::gates) that the user has seen, so that no
    /// later step is approved by mistake. With `None`, the method continues whatever waits now.
    ///
    /// # Errors
    /// [`ProjectError::Policy`] if no such step or pause waits, and [`ProjectError::OtherVector`] if the rollout is not
    /// that of the reviewed vector.
    pub async fn continue_rollout(
        &self,
        place: Place<'_>,
        attempt: Option<&str>,
        request: &Request,
    ) -> Result<Recorded<GateRecord>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let mut entry = self.entry(request.is_dry_run);
            let repeats = entry.notice_repeats();
            let stage = entry.reviewed_stage(place, request).await?;
            let policies = entry.policies();
            let attempt = match attempt {
                Some(attempt) => attempt.to_owned(),
                None => {
                    Box::pin(policies.gates(&stage)).await?.rollout.map(|rollout| rollout.attempt).unwrap_or_default()
                }
            };
            let record =
                Box::pin(policies.continue_rollout(&stage, &attempt, &request.author, &request.comment)).await?;
            Ok(repeats.recorded(record))
        })
        .await
    }

    /// Aborts the rollout that is in progress in a Stage, so that the Stage returns to its active vector. Needs the
    /// feature `policy`.
    ///
    /// The comment in `request` is recorded as the reason for the abort. The result warns if the application's Services
    /// may already have moved to the aborted vector.
    ///
    /// # Errors
    /// [`ProjectError::Policy`] if no rollout is in progress, or if `request` has no comment.
    pub async fn abort(&self, place: Place<'_>, request: &Request) -> Result<Recorded<Stage>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let policies = self.entry(request.is_dry_run).policies();
            let stage = place.in_project(&self.name);
            let aborting = policies.abort(&stage, request.reviewed.as_deref(), &request.author.name, &request.comment);
            let mut recorded = Recorded::edited(Box::pin(aborting).await?);
            let step = recorded.object.status.as_ref().and_then(|status| condition(&status.conditions, SIDE_BY_SIDE));
            if step.is_some_and(|step| step.reason == ReleaseStep::Settling.as_str()) {
                recorded
                    .warnings
                    .push("the application's own Services may have moved to it, and have to move back".into());
            }
            Ok(recorded)
        })
        .await
    }

    /// Restarts a Stage's aborted rollout, or reruns the Stage's failed hook (a Job that runs as part of a release).
    /// Needs the feature `policy`.
    ///
    /// Through git, it also promotes the version again that the Stage has just rolled back.
    ///
    /// # Errors
    /// [`ProjectError::Policy`] if the Stage has neither an aborted rollout nor a failed hook, or if the Stage is still
    /// rolling back to its active vector.
    pub async fn retry_stage(&self, place: Place<'_>, request: &Request) -> Result<Arc<Stage>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let entry = self.entry(request.is_dry_run);
            let (policies, stage) = (entry.policies(), place.in_project(&self.name));
            let stored = policies.stage(&stage).await?;
            if Box::pin(entry.retry_failed_version(&stored, request)).await? {
                return Ok(stored);
            }
            let (vector, user) = (request.reviewed.as_deref(), &request.author.name);
            Ok(Box::pin(policies.retry_rollout(&stage, vector, request.accepted.as_deref(), user)).await?)
        })
        .await
    }

    /// Keeps Flux from undoing changes by hand in the Stage of a pushed application, until the Stage is
    /// [resumed](Self::resume_stage). Each release still undoes them. Needs the feature `policy`.
    ///
    /// # Errors
    /// [`ProjectError::UnknownStage`] if the Stage does not exist, and [`ProjectError::Policy`] if it has no pushed
    /// application.
    pub async fn suspend_stage(&self, place: Place<'_>, request: &Request) -> Result<Recorded<Stage>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let policies = self.entry(request.is_dry_run).policies();
            Ok(Recorded::edited(Box::pin(policies.suspend_drift_correction(&place.in_project(&self.name))).await?))
        })
        .await
    }

    /// Ends the [suspension](Self::suspend_stage) of a Stage, and has its vector applied again. Through git, the
    /// controllers continue any commit or revert that was waiting for a person. Needs the feature `policy`.
    ///
    /// # Errors
    /// Fails in the same cases as [`suspend_stage`](Self::suspend_stage).
    pub async fn resume_stage(&self, place: Place<'_>, request: &Request) -> Result<Recorded<Stage>, ProjectError> {
        self.act_at(place.parts(), request, async {
            let policies = self.entry(request.is_dry_run).policies();
            Ok(Recorded::edited(Box::pin(policies.resume_drift_correction(&place.in_project(&self.name))).await?))
        })
        .await
    }
}

impl Entry<'_> {
    /// Returns the name of the Stage at `place`, unless that asks for another vector than the reviewed one.
    async fn reviewed_stage(&self, place: Place<'_>, request: &Request) -> Result<StageName, ProjectError> {
        let name = place.in_project(self.project);
        if let Some(reviewed) = &request.reviewed {
            let stage = self.policies().stage(&name).await?;
            if !is_called(&stage.spec.vector, reviewed) {
                return Err(ProjectError::OtherVector { stage: place.to_string(), vector: stage.spec.vector.clone() });
            }
        }
        Ok(name)
    }

    /// Promotes the vector again that `stage` has left after its activation, if a version of that has failed there (V98).
    async fn retry_failed_version(&self, stage: &Stage, request: &Request) -> Result<bool, ProjectError> {
        let ledger = Ledger::of(stage);
        let left = ledger.entries.get(1).filter(|it| ledger.failures.iter().any(|failure| failure.vector == it.vector));
        let (Some(left), Some(config)) = (left, stage.value(&ROLLBACK_STARTED).map(|rollback| rollback.config)) else {
            return Ok(false);
        };
        let is_reviewed = request.reviewed.as_ref().is_none_or(|it| [&left.vector, &stage.spec.vector].contains(&it));
        if !is_reviewed || !is_active(stage) {
            return Ok(false);
        }
        let comment = format!("tries {} again", version_of(&left.vector));
        self.promotions()
            .promote(&Key::new(self.project, config), &left.vector, request.asked().comment(&comment))
            .await?;
        Ok(true)
    }
}
