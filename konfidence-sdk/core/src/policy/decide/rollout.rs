//! The way of a vector from its deployment to the end of its watch (G24, G40 to G46, G53 to G56).
//!
//! ```text
//!   deployment ─► step 1 ─► … ─► step n ─► switch ─► active, watched ─► proven
//!        └───────────┴──────────────┴─────────┴─► aborted      └─► recalled
//! ```
//!
//! Progress, allowance and abort are annotations of the Stage, so one conditional write changes them together, and
//! makes a commit of delivery conflict. The rules fill in a [`Draft`] of that write.

use konfidence_types::Stage;
use kube::ResourceExt;

use super::{Checked, Rules, overrides, warning};
use crate::clock::after;
use crate::event::{Event, Severity};
use crate::kernel::{Step, Write};
use crate::marks::holds::promoted_by;
use crate::marks::journal::{Decision, JOURNAL, Journal};
use crate::marks::ledger::note_passed;
use crate::marks::remote::{ATTENDANCE, ATTENDED, end_of_share};
use crate::marks::{
    ABORTED, ALLOWANCE, Abort, Allowance, Marked, OVERTAKEN_ALLOWANCE, RECALLED, Recall, has_application, is_in_place,
    vector_history,
};
use crate::policy::gates::Uncommitted;
use crate::policy::progress::{PROGRESS, Progress};
use crate::policy::snapshot::VERIFIED;
use crate::policy::steps::STYLE;
use crate::policy::{Action, GateKind, GateState, Live};
use crate::store::ObjectRef;

/// The Stage as the next write leaves it.
pub(super) struct Draft {
    pub(super) stage: Stage,
    pub(super) progress: Option<Progress>,
    allowance: Option<Allowance>,
    pub(super) journal: Journal,
    pub(super) action: Action,
    pub(super) events: Vec<Event>,
}

impl Rules<'_> {
    pub(super) fn roll_out(&mut self) -> Checked {
        let view = self.view;
        let Some(mark) = view.mark() else { return Ok(()) };
        let (stage, journal) = ((*view.stage).clone(), Journal::of(&view.stage));
        let mut draft =
            Draft { stage, journal, progress: None, allowance: None, action: Action::Allow, events: Vec::new() };
        if let Some(active) = view.active_vector().filter(|active| view.is_credible(&active.vector)) {
            draft.stage.put(&VERIFIED, Some(&active.vector));
        }
        if Recall::of(&view.stage).is_none() && !self.gates.is_returning() {
            draft.stage.put(&RECALLED, None);
        }
        if view.is_changing() {
            draft.journal.note_abort(&view.stage, self.now);
        }
        self.allow_overtaken(&mut draft, &mark.digest)?;
        if view.has_failed() {
            draft.progress = view.progress().map(|progress| Progress { has_ended: true, ..progress });
        } else if view.is_changing() {
            self.lead_to_commit(&mut draft, mark.digest)?;
        } else {
            self.watch(&mut draft);
        }
        self.attend(&mut draft);
        self.store(draft)
    }

    /// Allows the merge of a pull request that has stayed open beside a newer vector, while its own gates are open (V77).
    fn allow_overtaken(&mut self, draft: &mut Draft, digest: &str) -> Checked {
        let Some(Uncommitted { id, gates, .. }) = self.gates.overtaken() else {
            draft.stage.put(&OVERTAKEN_ALLOWANCE, None);
            return Ok(());
        };
        let until = self.gates.next_change(&gates);
        if let Some(time) = until {
            self.plan.wake_at(time);
        }
        let allowance =
            Allowance { activation: id, traffic: 100, digest: digest.into(), until, ..Allowance::default() };
        let stored = self.view.stage.value(&OVERTAKEN_ALLOWANCE);
        let is_enough = |it: &Allowance| {
            it.until.is_none_or(|end| self.now < end) && *it == Allowance { until: it.until, ..allowance.clone() }
        };
        if !gates.iter().all(GateState::passes) {
            draft.stage.put(&OVERTAKEN_ALLOWANCE, None);
        } else if !stored.as_ref().is_some_and(is_enough) {
            self.facts.settled(Live)?;
            draft.stage.put(&OVERTAKEN_ALLOWANCE, Some(&allowance));
            draft.events.extend(gates.iter().filter_map(|gate| warning(&ObjectRef::of(&*self.view.stage), gate)));
        }
        Ok(())
    }

    /// Shows an agent that somebody would abort the vector to which it gives a share of the users (L29).
    fn attend(&mut self, draft: &mut Draft) {
        let view = self.view;
        let has_share = draft.allowance.as_ref().is_some_and(|it| it.step.is_some() && it.traffic > 0);
        if !has_share || !view.is_remote() || is_in_place(&view.stage) {
            return draft.stage.put(&ATTENDED, None);
        }
        let stored = view.stage.value(&ATTENDED);
        if stored.is_some() && view.observed_since().is_none() {
            return;
        }
        let current = stored.filter(|time| (*time..after(*time, ATTENDANCE)).contains(&self.now));
        let attended = current.unwrap_or(self.now);
        draft.stage.put(&ATTENDED, Some(&attended));
        self.plan.wake_at(after(attended, ATTENDANCE));
    }

    /// Moves a vector that is not active through its steps, and allows it their traffic.
    fn lead_to_commit(&mut self, draft: &mut Draft, digest: String) -> Checked {
        let view = self.view;
        let is_restored = !view.has_served() && view.stage.value(&VERIFIED).as_deref() == Some(view.vector());
        let gates = if is_restored { Vec::new() } else { self.gates.of_traffic() };
        let skipped = self.gates.skipped_steps();
        // L12: a Stage that is resumed asks anew for the vector that has never stopped serving.
        let is_serving = view.is_remote()
            && view.active_vector().is_some_and(|it| it.vector == view.vector())
            && vector_history(&view.stage).first().is_some_and(|newest| newest == view.vector());
        if !is_restored && !is_serving && skipped.is_none() && !view.cleared().is_some_and(|cleared| cleared.rollback) {
            draft.progress = self.current_progress();
        }
        let is_open = gates.iter().all(GateState::passes) && (draft.progress.is_none() || view.pause().is_none());
        if let Some(progress) = &mut draft.progress {
            // L29: the agent has taken the share back, so the step begins again.
            if end_of_share(&*view.stage).is_some_and(|end| end <= self.now) {
                (progress.entered, progress.blind_since) = (None, None);
            }
            let withdrawal = self.gates.withdrawal().filter(|_| draft.journal.retries() == 0);
            if withdrawal.is_some() {
                // An old cache of the source looks the same.
                self.facts.settled(Live)?;
            }
            let step = progress.step;
            let checks = progress.checks().into_iter().map(|check| check.name);
            let needed: Vec<_> = checks.filter(|check| progress.needs(check)).collect();
            if let Some(reason) = withdrawal.or_else(|| self.advance(progress, &mut draft.journal, is_open).err()) {
                self.abort(draft, reason);
                return Ok(());
            }
            if progress.step > step {
                note_passed(&mut draft.stage, needed);
            }
        }
        Self::await_proof(draft);
        draft.allowance = self.allowance(draft.progress.as_ref(), is_open.then_some(digest), &gates);
        if draft.allowance.as_ref().is_some_and(|it| it.traffic > 0) && draft.allowance != view.stage.value(&ALLOWANCE)
        {
            let passed = gates.into_iter().filter(|_| is_open && !view.has_users());
            self.note_overrides(draft, &passed.chain(skipped).collect::<Vec<_>>());
        }
        Ok(())
    }

    /// Returns the progress of this attempt. A new one copies the steps.
    fn current_progress(&self) -> Option<Progress> {
        let (view, running) = (self.view, self.view.attempt());
        let activation = view.candidate().and_then(|(it, _)| it.uid()).unwrap_or_default();
        if running.as_ref().is_some_and(|it| it.activation == activation) {
            return running;
        }
        let rollout = view.rollout().filter(|_| !view.is_doubtful()).cloned().or(running.map(|it| it.rollout))?;
        Some(Progress {
            id: view.id(),
            step: i32::from(!activation.is_empty()),
            previous: rollout.watch.as_ref().map(|_| view.active_services()).unwrap_or_default(),
            activation,
            rollout,
            ..Progress::default()
        })
    }

    fn abort(&self, draft: &mut Draft, reason: String) {
        let abort = Abort { vector: self.view.vector().into(), reason, by: String::new() };
        let note = format!("{}: {abort}", abort.vector);
        draft.events.push(STYLE.event(ObjectRef::of(&draft.stage), Severity::Warning, "RolloutAborted", note));
        draft.stage.put(&ABORTED, Some(&abort));
        draft.journal.note_abort(&draft.stage, self.now);
        draft.progress = draft.progress.take().map(|progress| Progress { has_ended: true, ..progress });
        draft.action = Action::Abort;
    }

    /// Reports the overrides of `gates`, which this write rests on (G28).
    pub(super) fn note_overrides(&self, draft: &mut Draft, gates: &[GateState]) {
        draft.events.extend(gates.iter().filter_map(|gate| warning(&ObjectRef::of(&*self.view.stage), gate)));
        for used in overrides(gates) {
            draft.journal.note(Decision::Overridden(used), self.now);
            draft.action = Action::Override;
        }
    }

    /// Without the `digest` of open gates, the allowance holds only for a vector that has users' traffic already.
    fn allowance(
        &mut self,
        progress: Option<&Progress>,
        digest: Option<String>,
        gates: &[GateState],
    ) -> Option<Allowance> {
        let activation = self.view.candidate().and_then(|(activation, _)| activation.uid());
        let withholds =
            activation.is_none() && progress.is_some_and(|it| it.rollout.steps.iter().any(|step| step.traffic < 100));
        let activation = activation.or_else(|| has_application(&self.view.stage).then(|| self.view.id()))?;
        let step = progress.and_then(Progress::current_step);
        let (stored, until) = (self.view.stage.value(&ALLOWANCE), self.gates.next_change(gates));
        if let Some(time) = until {
            self.plan.wake_at(time);
        }
        // The steps of a missing policy are unknown, which is not the same as none.
        if progress.is_none() && digest.is_none() && self.view.is_doubtful() {
            return stored;
        }
        let number = step.and(progress).map(|progress| progress.step);
        // `continue` is refused until the Gateway has programmed the step.
        let programmed = || {
            let known = stored.as_ref().filter(|it| it.step == number && it.activation == activation);
            let run = self.view.run().filter(|run| progress.is_some_and(|it| it.attempt() == run.attempt));
            known.and_then(|it| it.approval_since).or(run.map(|run| run.since))
        };
        let wanted = Allowance {
            approval_since: step.filter(|step| step.approval).and_then(|_| programmed()),
            activation,
            step: number,
            traffic: step.map_or(100, |step| step.traffic),
            splits: progress.is_some_and(|it| it.rollout.steps.iter().any(|step| (1..100).contains(&step.traffic))),
            withholds,
            lacks_votes: gates
                .iter()
                .any(|gate| gate.kind == GateKind::Approvals && !gate.passes())
                .then(|| promoted_by(&*self.view.stage).into()),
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

    /// Plans the write of `draft`, if that changes the Stage.
    fn store(&mut self, draft: Draft) -> Checked {
        let (stored, Draft { mut stage, progress, allowance, journal, action, events }) = (&*self.view.stage, draft);
        let before = stored.value(&PROGRESS);
        stage.put(&ALLOWANCE, allowance.as_ref());
        if progress != before {
            stage.put(&PROGRESS, progress.as_ref());
        }
        if journal.entries() != stored.value(&JOURNAL).as_ref() {
            stage.put(&JOURNAL, journal.entries());
        }
        if stage.annotations() == stored.annotations() {
            return Ok(());
        }
        // An abort waits for no read. A stale activation must neither open anything nor start the steps again.
        let position = |it: &Option<Progress>| it.as_ref().map(|it| (it.attempt(), it.has_ended));
        if action == Action::Abort {
            self.plan.steps.clear();
        } else if self.view.is_changing()
            && (allowance != stored.value(&ALLOWANCE) || position(&progress) != position(&before))
        {
            self.facts.settled(Live)?;
        }
        self.plan.push(Step::write(action, Write::edit(stored, |it| it.metadata = stage.metadata)).with_events(events));
        Ok(())
    }
}
