//! The allowance of an activation, and its way through the steps (G24, G40 to G46).
//!
//! ```text
//!   deployment ─► step 1 ─► … ─► step n ─► switch ─► active
//!        └───────────┴──────────────┴─────────┴─► aborted, by a check, a timeout or a user
//! ```
//!
//! Progress, allowance and abort are annotations of the Stage, so one conditional write changes them together, and
//! makes a commit of delivery conflict.

use jiff::{SignedDuration, Timestamp};
use konfidence_types::delivery::ActivationReason::{BackendNotFound, BackendNotReady, CannotSplit, Verifying};
use konfidence_types::delivery::RoutedStep;
use konfidence_types::policy::{Check, Outcome, RecordType, RolloutStep};
use konfidence_types::{GoDuration, condition, condition_type};
use kube::ResourceExt;

use super::{Checked, Rules, warning, warnings};
use crate::clock::after;
use crate::event::Severity;
use crate::kernel::{Step, Write, controller_reference};
use crate::marks::{ABORTED, ALLOWANCE, Abort, Allowance, Marked};
use crate::policy::checks::{Run, timeout};
use crate::policy::gates::STEPS;
use crate::policy::snapshot::{PROGRESS, Progress, StageView, VERIFIED, is_in_place};
use crate::policy::steps::STYLE;
use crate::policy::{Action, GateState, Live, Reading};
use crate::store::ObjectRef;

/// Minimum time between two writes of readings whose outcomes have not changed.
const READINGS_PACE: SignedDuration = SignedDuration::from_mins(1);

impl Progress {
    pub(in crate::policy) fn checks(&self) -> Vec<Check> {
        let is_named = |check: &&Check| self.current_step().is_some_and(|step| step.checks.contains(&check.name));
        self.rollout.checks.iter().filter(is_named).cloned().collect()
    }

    /// Returns the duration of the current step, and how much longer it may take.
    fn times(&self) -> (GoDuration, GoDuration) {
        match self.current_step() {
            Some(step) => (step.duration.unwrap_or_default(), timeout(step.timeout, step.approval, &self.checks())),
            None => (GoDuration::ZERO, timeout(self.rollout.timeout, false, &[])),
        }
    }

    pub(in crate::policy) fn deadline(&self) -> Option<Timestamp> {
        let (duration, timeout) = self.times();
        Some(after(after(self.entered?, duration.as_signed_duration()), timeout.as_signed_duration()))
    }
}

impl StageView {
    pub(in crate::policy) fn routed(&self) -> Option<&RoutedStep> {
        self.candidate()?.0.status.as_ref()?.routed.as_ref()
    }

    /// Returns the checks of the current step, once the Gateway has programmed it.
    pub(in crate::policy) fn run(&self) -> Option<Run> {
        let (progress, (activation, wait), routed) = (self.progress()?, self.candidate()?, self.routed()?);
        let is_programmed = wait.reason == Verifying.as_str()
            && (routed.step, routed.traffic) == (progress.step, progress.current_step()?.traffic);
        if !is_programmed || activation.uid()? != progress.activation || self.abort().is_some() {
            return None;
        }
        let (namespace, (duration, timeout)) = (activation.namespace()?, progress.times());
        Some(Run {
            attempt: progress.attempt(),
            checks: progress.checks(),
            since: routed.at.parse().ok()?,
            duration: duration.as_signed_duration(),
            timeout: timeout.as_signed_duration(),
            vector: self.vector().into(),
            id: progress.id,
            stage: self.name.name.clone(),
            services: Some(activation.plan()?.rules.iter().map(|rule| rule.service.clone()).collect())
                .filter(|_| !is_in_place(&self.stage)),
            owner: (namespace.clone(), controller_reference(activation)),
            namespace,
        })
    }

    /// Returns whether users reach the vector that the Stage asks for. In place they do as soon as it is deployed.
    pub(in crate::policy) fn has_users(&self) -> bool {
        self.routed().is_some_and(|routed| routed.traffic > 0)
            || (is_in_place(&self.stage) && self.candidate().is_some())
    }

    pub(in crate::policy) fn awaits_continue(&self, progress: &Progress) -> bool {
        progress.current_step().is_some_and(|step| step.approval)
            && self.records.of(RecordType::Continue, &progress.attempt()).next().is_none()
    }

    /// Returns what delivery says that the vector waits for.
    pub(in crate::policy) fn delivery_says(&self) -> &str {
        let ready = self.stage.status.as_ref().and_then(|status| condition(&status.conditions, condition_type::READY));
        let ready = ready.filter(|it| it.observed_generation == self.stage.metadata.generation);
        self.candidate()
            .map(|(_, wait)| wait)
            .or(ready)
            .map_or("the domain delivery has not reported yet", |it| &it.message)
    }
}

impl Rules<'_> {
    pub(super) fn roll_out(&mut self) -> Checked {
        let (view, object) = (self.view, ObjectRef::of(&*self.view.stage));
        let Some(mark) = view.mark() else { return Ok(()) };
        let (mut stage, mut action, mut events) = ((*view.stage).clone(), Action::Allow, Vec::new());
        let (mut progress, mut allowance, stored) = (None, None, view.stage.value(&ALLOWANCE));
        if let Some(active) = view.active_vector() {
            stage.put(&VERIFIED, Some(&active.vector));
        }
        if view.has_failed() {
            progress = view.progress().map(|progress| Progress { has_ended: true, ..progress });
        } else if view.is_changing() {
            let is_restored =
                view.active_vector().is_none() && view.stage.value(&VERIFIED).as_deref() == Some(view.vector());
            let gates = if is_restored { Vec::new() } else { self.gates.of_traffic() };
            let is_open = gates.iter().all(GateState::passes);
            let skipped = view.records.overridden(&view.written_attempt(), STEPS, None, Timestamp::MIN..self.now);
            if !is_restored && skipped.is_none() && !view.cleared().is_some_and(|cleared| cleared.rollback) {
                progress = self.current_progress();
            }
            if let Some(progress) = &mut progress
                && let Err(reason) = self.advance(progress, is_open)
            {
                let abort = Abort { vector: view.vector().into(), reason, by: String::new() };
                events.push(STYLE.event(
                    object,
                    Severity::Warning,
                    "RolloutAborted",
                    format!("{}: {abort}", abort.vector),
                ));
                stage.put(&ABORTED, Some(&abort));
                (progress.has_ended, action) = (true, Action::Abort);
            } else {
                allowance = self.allowance(progress.as_ref(), is_open.then_some(mark.digest), &gates);
                if allowance.as_ref().is_some_and(|it| it.traffic > 0) && allowance != stored {
                    events.extend(warnings(&object, &gates).into_iter().filter(|_| is_open && !view.has_users()));
                    events.extend(skipped.map(|skipped| warning(&object, STEPS, &skipped)));
                    action = if events.is_empty() { Action::Allow } else { Action::Override };
                }
            }
        }
        stage.put(&ALLOWANCE, allowance.as_ref());
        let before = view.stage.value(&PROGRESS);
        if progress != before {
            stage.put(&PROGRESS, progress.as_ref());
        }
        if stage.annotations() == view.stage.annotations() {
            return Ok(());
        }
        // An abort waits for no read. A stale activation must neither open anything nor start the steps again.
        let position = |it: &Option<Progress>| it.as_ref().map(|it| (it.attempt(), it.has_ended));
        if action != Action::Abort
            && view.is_changing()
            && (allowance != stored || position(&progress) != position(&before))
        {
            self.facts.settled(Live)?;
        }
        if action == Action::Abort {
            self.plan.steps.clear();
        }
        self.plan.push(
            Step::write(action, Write::edit(&*view.stage, |it| it.metadata = stage.metadata)).with_events(events),
        );
        Ok(())
    }

    /// Returns the progress of this attempt. A new one copies the steps.
    fn current_progress(&self) -> Option<Progress> {
        let view = self.view;
        let activation = view.candidate().and_then(|(it, _)| it.uid()).unwrap_or_default();
        let stored = view.progress().filter(|it| it.activation == activation && !it.has_ended);
        if view.is_doubtful() {
            return stored;
        }
        let (rollout, step) = (view.rollout()?, i32::from(!activation.is_empty()));
        Some(stored.unwrap_or_else(|| Progress {
            id: view.id(),
            activation,
            rollout: rollout.clone(),
            step,
            ..Progress::default()
        }))
    }

    /// Without the `digest` of open gates, the allowance holds only for a vector that has users' traffic already.
    fn allowance(
        &mut self,
        progress: Option<&Progress>,
        digest: Option<String>,
        gates: &[GateState],
    ) -> Option<Allowance> {
        let activation = self.view.candidate().and_then(|(activation, _)| activation.uid());
        let activation = activation.or_else(|| is_in_place(&self.view.stage).then(|| self.view.id()))?;
        let step = progress.and_then(Progress::current_step);
        let (stored, until) = (self.view.stage.value(&ALLOWANCE), self.gates.next_change(gates));
        if let Some(time) = until {
            self.plan.wake_at(time);
        }
        // The steps of a missing policy are unknown, which is not the same as none.
        if progress.is_none() && digest.is_none() && self.view.is_doubtful() {
            return stored;
        }
        let wanted = Allowance {
            activation,
            step: step.and(progress).map(|progress| progress.step),
            traffic: step.map_or(100, |step| step.traffic),
            splits: progress.is_some_and(|it| it.rollout.steps.iter().any(|step| (1..100).contains(&step.traffic))),
            approval_since: step.filter(|step| step.approval).and(progress).and_then(|progress| progress.entered),
            until: digest.as_ref().and(until),
            digest: digest.unwrap_or_default(),
        };
        let is_enough = |it: &Allowance| {
            it.until.is_none_or(|until| self.now < until) && *it == Allowance { until: it.until, ..wanted.clone() }
        };
        let allowance = stored.filter(is_enough).unwrap_or(wanted);
        allowance.until.into_iter().for_each(|time| self.plan.wake_at(time));
        Some(allowance)
    }

    /// Moves `progress` on, or returns why the rollout is aborted.
    fn advance(&mut self, progress: &mut Progress, is_open: bool) -> Result<(), String> {
        let view = self.view;
        let wait =
            view.candidate().filter(|_| progress.entered.is_some()).and_then(|(_, wait)| wait.reason.parse().ok());
        if wait == Some(CannotSplit)
            || (view.routed().is_some() && matches!(wait, Some(BackendNotReady | BackendNotFound)))
        {
            return Err(view.delivery_says().into());
        }
        let step = progress.current_step().cloned();
        let needs_open_gates =
            (progress.step > 0 || is_in_place(&view.stage)) && step.as_ref().is_none_or(|step| step.traffic > 0);
        if !is_open && !view.has_users() && needs_open_gates {
            progress.entered = None;
            return Ok(());
        }
        progress.entered.get_or_insert(self.now);
        let deadline = progress.deadline().unwrap_or(Timestamp::MAX);
        let cause = match step.zip(view.run().filter(|run| run.attempt == progress.attempt())) {
            Some((step, run)) => self.judge(progress, &step, &run)?,
            None => Some(view.delivery_says().into()),
        };
        if self.now < deadline {
            self.plan.wake_at(deadline);
        } else if let Some(cause) = cause {
            let what = match progress.current_step() {
                Some(_) => format!("step {}", progress.step),
                None if progress.step == 0 => "the deployment".into(),
                None => "the switch".into(),
            };
            return Err(format!("{what} has reached its timeout of {}: {cause}", progress.times().1));
        }
        Ok(())
    }

    /// Evaluates a programmed step, and leaves it if it has passed. Returns what a timeout would be blamed on.
    fn judge(&mut self, progress: &mut Progress, step: &RolloutStep, run: &Run) -> Result<Option<String>, String> {
        let readings = run.evaluate(&self.facts, &self.view.evidence, &self.view.records, &mut self.plan);
        let outcomes = |all: &[Reading]| {
            all.iter().map(|it| (it.outcome, it.measured.is_some(), it.points.is_empty())).collect::<Vec<_>>()
        };
        // A write during a probe would store what its answer outdates, and would delay the abort that it may cause.
        let is_probing = self.view.evidence.is_probing() || self.plan.steps.iter().any(|it| it.action == Action::Probe);
        let pace = READINGS_PACE.saturating_mul(if is_probing { 2 } else { 1 });
        let is_due = self.now >= after(progress.read_at, pace) && readings != progress.readings;
        if is_due || outcomes(&readings) != outcomes(&progress.readings) {
            (progress.readings, progress.read_at) = (readings.clone(), self.now);
        }
        if let Some(failed) = readings.iter().find(|it| it.outcome == Outcome::Failed) {
            return Err(format!(
                "check {} failed at {}% of the traffic: {}",
                failed.name, step.traffic, failed.message
            ));
        }
        if self.now < run.end() {
            self.plan.wake_at(run.end());
            return Ok(Some("its route was written again, which restarts its duration".into()));
        }
        let mut open = readings.iter().filter(|it| it.outcome != Outcome::Passed).peekable();
        if open.peek().is_some() {
            // A restarted controller has to ask once before it may give up.
            return Ok(open.find(|it| it.measured.is_some()).map(Reading::to_string));
        }
        if self.view.awaits_continue(progress) {
            return Ok(Some("no approver has continued it".into()));
        }
        (progress.step, progress.entered, progress.readings) = (progress.step + 1, Some(self.now), Vec::new());
        Ok(None)
    }
}
