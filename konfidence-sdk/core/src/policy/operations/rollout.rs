//! Pausing, continuing, aborting and retrying a rollout.

use std::sync::Arc;

use konfidence_types::Stage;
use konfidence_types::policy::{Author, GateRecord, RecordType};
use kube::ResourceExt;

use super::records::{spec, with_groups};
use super::{Refusal, check_reason, refused};
use crate::event::Severity;
use crate::kernel::{Edited, Reconciler, operate};
use crate::marks::incidents::{RERUN, hook_failure};
use crate::marks::{ABORTED, Abort, Marked, is_active};
use crate::policy::progress::Progress;
use crate::policy::snapshot::StageView;
use crate::policy::steps::STYLE;
use crate::policy::{Policies, StageName};
use crate::store::{Key, ObjectRef, Patch};

impl Reconciler<Policies> {
    /// Keeps a rollout at its step and its share until it is [continued](Self::continue_rollout). Its checks go on and can abort
    /// it, but no timeout of the step runs.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] unless a vector is on its way through steps.
    pub async fn pause_rollout(
        &self,
        stage: &StageName,
        author: &Author,
        comment: &str,
    ) -> Result<Edited<GateRecord>, Refusal> {
        let view = self.view(stage).await?;
        if let Some(object) = view.pause() {
            return Ok(Edited { object, changed: false });
        }
        if !view.is_changing() || view.has_failed() || view.attempt().is_none_or(|it| it.is_beyond_steps()) {
            let message =
                format!("Stage {stage} has no rollout that is before or at a step: `konfidence freeze` stops new ones");
            return Err(refused("NoRollout", message));
        }
        let mut spec =
            spec(RecordType::Pause, stage.to_string(), view.vector(), view.pause_attempt(), with_groups(author, []));
        spec.reason = check_reason(comment, false)?;
        Ok(Edited { object: self.record(&view, spec).await?, changed: true })
    }

    /// Approves the step or ends the pause that `attempt` names, which is that of a [`RolloutState`](crate::policy::RolloutState). Its duration and
    /// its checks still apply.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] unless that waits for an approver.
    pub async fn continue_rollout(
        &self,
        stage: &StageName,
        attempt: &str,
        author: &Author,
        comment: &str,
    ) -> Result<Arc<GateRecord>, Refusal> {
        let view = self.view(stage).await?;
        if let Some(abort) = view.abort() {
            return Err(refused("NotWaiting", format!("in Stage {stage} {abort}; `konfidence retry` begins it again")));
        }
        let awaits_approval =
            |it: Progress| it.attempt() == attempt && view.run().is_some() && view.awaits_continue(&it);
        if !view.progress().is_some_and(awaits_approval) && view.pause().is_none_or(|it| it.name_any() != attempt) {
            return Err(refused(
                "NotWaiting",
                format!("no such step of Stage {stage} waits for an approval: `konfidence status` shows its rollout"),
            ));
        }
        let mut spec =
            spec(RecordType::Continue, stage.to_string(), view.vector(), attempt.into(), with_groups(author, []));
        spec.reason = check_reason(comment, false)?;
        self.record(&view, spec).await
    }

    /// Takes all traffic from the vector that a Stage asks for. Delivery does that by itself, also while this domain is down.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if that vector is active, or is not `vector`.
    pub async fn abort(
        &self,
        stage: &StageName,
        vector: Option<&str>,
        by: &str,
        reason: &str,
    ) -> Result<Edited<Stage>, Refusal> {
        let reason = check_reason(reason, true)?;
        operate(|| async {
            // Only the Stage is read, so that nothing else can stand in the way.
            let found = self.stage(stage).await?;
            let wanted = &found.spec.vector;
            if is_active(&found) || wanted.is_empty() || vector.is_some_and(|vector| vector != wanted) {
                return Err(refused(
                    "NoRollout",
                    format!("Stage {stage} has no such rollout: `konfidence rollback` takes an active vector back"),
                ));
            }
            if Abort::of(&*found, wanted).is_some() {
                return Ok(Ok(Edited { object: found, changed: false }));
            }
            let abort = Abort { vector: wanted.clone(), reason: reason.clone(), by: by.into() };
            let written =
                self.store().patch(&Key::of(&*found), &Patch::edit(&*found, |it| it.put(&ABORTED, Some(&abort)))).await;
            Ok(written.map(|object| {
                self.events().emit(STYLE.event(
                    ObjectRef::of(&*object),
                    Severity::Warning,
                    "RolloutAborted",
                    format!("{wanted}: {abort}"),
                ));
                Edited { object, changed: true }
            }))
        })
        .await
    }

    /// Removes the abort, so that the rollout begins again at its first step. An active vector runs its failed hook again (D286).
    ///
    /// With `accepted`, the same write accepts the findings that have stopped a pushed application, if they have this hash.
    /// On a cluster `by` then has to be the caller, and an approver.
    ///
    /// # Errors
    ///
    /// A [`Refusal`] if there is no abort of `vector`, or if delivery has not acted on it yet. Also if `accepted` is
    /// malformed or not the hash of the stop, or if the Stage then has no pushed application.
    pub async fn retry_rollout(
        &self,
        stage: &StageName,
        vector: Option<&str>,
        accepted: Option<&str>,
        by: &str,
    ) -> Result<Arc<Stage>, Refusal> {
        if let Some(hash) = accepted {
            return self.retry_accepting(stage, vector, hash, by).await;
        }
        let retried: Arc<Stage> = operate(|| async {
            let view = self.view(stage).await?;
            let is_meant = view.abort().is_none() && vector.is_none_or(|vector| vector == view.stage.spec.vector);
            if let Some(failure) = hook_failure(&view.stage).filter(|_| is_meant) {
                let patch = Patch::edit(&*view.stage, |stage| stage.put(&RERUN, Some(&failure)));
                return Ok(self.store().patch(&Key::of(&*view.stage), &patch).await);
            }
            if view.abort().is_none_or(|abort| vector.is_some_and(|vector| vector != abort.vector)) {
                return Err(refused(
                    "NotAborted",
                    format!("Stage {stage} has no such aborted rollout: `konfidence status` shows its state"),
                ));
            }
            ensure_traffic_is_back(&view)?;
            Ok(self
                .store()
                .patch(&Key::of(&*view.stage), &Patch::edit(&*view.stage, |it| it.put(&ABORTED, None)))
                .await)
        })
        .await?;
        let note = format!("{by} retries the rollout of {}", retried.spec.vector);
        self.events().emit(STYLE.event(ObjectRef::of(&*retried), Severity::Normal, "RolloutRetried", note));
        Ok(retried)
    }
}

/// Refuses a retry until delivery has acted on the abort.
pub(super) fn ensure_traffic_is_back(view: &StageView) -> Result<(), Refusal> {
    if view.candidate().is_none() {
        return Ok(());
    }
    let message = format!("the traffic of Stage {} is still being taken back: try again in a moment", view.name);
    Err(refused("StillAborting", message))
}
