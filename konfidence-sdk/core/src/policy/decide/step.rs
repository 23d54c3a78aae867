//! One step of a rollout: when it ends, and when it is aborted (G44, G55, G60, G66).

use jiff::SignedDuration;
use konfidence_types::GoDuration;
use konfidence_types::delivery::ActivationReason::{BackendNotFound, BackendNotReady, CannotSplit};
use konfidence_types::policy::{Outcome, RolloutStep};

use super::Rules;
use crate::clock::after;
use crate::marks::has_application;
use crate::marks::journal::{Decision, Journal};
use crate::policy::checks::Run;
use crate::policy::progress::Progress;
use crate::policy::{Action, Reading};

/// Minimum time between two writes of readings whose outcomes have not changed.
const READINGS_PACE: SignedDuration = SignedDuration::from_mins(1);
/// How long users stay on a vector without evidence, by default.
const EVIDENCE_TIMEOUT: GoDuration = GoDuration::from_secs(180);

/// The reason for an abort.
type Aborted = String;

impl Rules<'_> {
    /// Moves `progress` on. `is_open`: neither a gate nor a pause keeps the vector from its first users.
    pub(super) fn advance(
        &mut self,
        progress: &mut Progress,
        journal: &mut Journal,
        is_open: bool,
    ) -> Result<(), Aborted> {
        let view = self.view;
        // L22: the agent takes the share back by itself, so no timeout has to.
        if view.observed_since().is_none() {
            (progress.entered, progress.blind_since) = (None, None);
            return Ok(());
        }
        self.require_backends(progress)?;
        let step = progress.current_step().cloned();
        let needs_open_gates =
            (progress.step > 0 || has_application(&view.stage)) && step.as_ref().is_none_or(|step| step.traffic > 0);
        if !is_open && !view.has_users() && needs_open_gates {
            progress.entered = None;
            return Ok(());
        }
        progress.entered = view.pause().is_none().then(|| progress.entered.unwrap_or(self.now));
        let deadline = progress.deadline();
        let cause = match step.zip(view.run().filter(|run| run.attempt == progress.attempt())) {
            Some((step, run)) => self.judge(progress, journal, &step, &run)?,
            None => Some(view.delivery_says().into()),
        };
        match (deadline, cause) {
            (Some(deadline), _) if self.now < deadline => self.plan.wake_at(deadline),
            (Some(_), Some(cause)) => {
                let what = match progress.current_step() {
                    Some(_) => format!("step {}", progress.step),
                    None if progress.step == 0 => "the deployment".into(),
                    None => "the switch".into(),
                };
                return Err(format!("{what} has reached its timeout of {}: {cause}", progress.times().1));
            }
            _ => {}
        }
        Ok(())
    }

    /// Aborts a vector whose traffic cannot be split, or that has lost its endpoints (G42, G44).
    fn require_backends(&self, progress: &Progress) -> Result<(), Aborted> {
        let view = self.view;
        let wait = view.candidate().filter(|_| progress.entered.is_some() || view.has_users());
        match wait.and_then(|(_, wait)| wait.reason.parse().ok()) {
            Some(CannotSplit) => Err(view.delivery_says().into()),
            Some(BackendNotReady | BackendNotFound) if view.routed().is_some() => Err(view.delivery_says().into()),
            _ => Ok(()),
        }
    }

    /// Evaluates a programmed step, and leaves it if it has passed. Returns what a timeout would be blamed on.
    fn judge(
        &mut self,
        progress: &mut Progress,
        journal: &mut Journal,
        step: &RolloutStep,
        run: &Run,
    ) -> Result<Option<String>, Aborted> {
        let mut readings = self.read(progress, run);
        if let Some(failed) = readings.iter().find(|it| it.outcome == Outcome::Failed) {
            return Err(failed.as_abort(step.traffic));
        }
        readings.retain(|it| it.outcome != Outcome::Passed && progress.needs(&it.name));
        self.require_evidence(progress, step, &readings)?;
        if self.now < run.end() {
            self.plan.wake_at(run.end());
            return Ok(Some("its route was written again, which restarts its duration".into()));
        }
        if !readings.is_empty() {
            // A restarted controller has to ask once before it may give up.
            return Ok(readings.iter().find(|it| it.measured.is_some()).map(Reading::to_string));
        }
        progress.has_passed = !run.checks.is_empty();
        if self.view.awaits_continue(progress) || self.view.pause().is_some() {
            return Ok(Some("no approver has continued it".into()));
        }
        if let Some(approval) = self.view.continuation(progress).filter(|_| step.approval) {
            journal.note(Decision::Continued(approval.spec.author.name.clone()), self.now);
        }
        progress.enter_next(self.now);
        Ok(None)
    }

    /// Returns the readings of the checks, and stores them in `progress` when that is due.
    pub(super) fn read(&mut self, progress: &mut Progress, run: &Run) -> Vec<Reading> {
        let readings = run.evaluate(&self.facts, &self.view.evidence, &self.view.records, &mut self.plan);
        let outcomes = |all: &[Reading]| {
            all.iter().map(|it| (it.outcome, it.measured.is_some(), it.points.is_empty())).collect::<Vec<_>>()
        };
        // A write during a probe would store what its answer outdates, and would delay the abort that it may cause.
        let is_probing = self.view.evidence.is_probing() || self.plan.steps.iter().any(|it| it.action == Action::Probe);
        let pace = READINGS_PACE.saturating_mul(if is_probing { 2 } else { 1 });
        let is_due = self.now >= after(progress.read_at, pace) && readings != progress.readings;
        // A restarted controller lacks the answers for a moment. To store that would undo the progress of the one before.
        let was_answered = |name: &String| progress.readings.iter().any(|it| it.name == *name && it.measured.is_some());
        let is_catching_up = is_probing && readings.iter().any(|it| it.measured.is_none() && was_answered(&it.name));
        let has_failed = readings.iter().any(|it| it.outcome == Outcome::Failed);
        if (is_due || outcomes(&readings) != outcomes(&progress.readings)) && (has_failed || !is_catching_up) {
            (progress.readings, progress.read_at) = (readings.clone(), self.now);
        }
        readings
    }

    /// G66. Once the checks have passed, a step may wait for its approver through a quiet night.
    fn require_evidence(
        &mut self,
        progress: &mut Progress,
        step: &RolloutStep,
        open: &[Reading],
    ) -> Result<(), Aborted> {
        let limit = progress.rollout.evidence_timeout.or(step.timeout.is_none().then_some(EVIDENCE_TIMEOUT));
        let Some(limit) = limit.filter(|_| step.traffic > 0 && !progress.has_passed) else { return Ok(()) };
        let Some(blind) = open.iter().find(|it| it.lacks_evidence) else {
            progress.blind_since.take_if(|_| open.iter().all(|it| it.measured.is_some()));
            return Ok(());
        };
        let end = after(*progress.blind_since.get_or_insert(self.now), limit.as_signed_duration());
        if self.now < end {
            self.plan.wake_at(end);
            return Ok(());
        }
        Err(format!(
            "check {} had no evidence for {limit} at {}% of the traffic (rollout.evidenceTimeout): {}",
            blind.name, step.traffic, blind.message
        ))
    }
}
