//! The status of a plan: its validity and the summary of its stored runs (U63, U77, U113, U116).

use jiff::Timestamp;
use konfidence_types::upgrade::UpgradeCondition::{
    Contested, Held, Ready, RunSucceeded, Scheduled, Stalled, Valid, WriteRefused,
};
use konfidence_types::upgrade::{
    LastRun, RunReason, RunState, UpgradePlan, UpgradePlanStatus, UpgradeReason, UpgradeRun, WaitReason,
};
use kube::core::ResourceExt;

use super::run::RESYNC;
use super::{Checked, Deciding};
use crate::clock::trusted;
use crate::kernel::{Notes, Write};
use crate::upgrade::fleet::Binding;
use crate::upgrade::memory::Subject;
use crate::upgrade::run::{RunExt, Stored};
use crate::upgrade::{UpgradeAction, after, steps};

/// The status of a plan while it is being decided.
pub(super) struct PlanDraft<'a> {
    pub(super) plan: &'a UpgradePlan,
    pub(super) status: UpgradePlanStatus,
    pub(super) notes: Notes,
}

impl<'a> PlanDraft<'a> {
    pub(super) fn new(plan: &'a UpgradePlan, now: Timestamp) -> Self {
        let status = plan.status.clone().unwrap_or_default();
        Self { plan, notes: Notes::new(steps::STYLE, plan, &status.conditions, now), status }
    }
}

impl Deciding<'_> {
    pub(super) fn write_plan_status(&mut self, draft: &mut PlanDraft<'_>) -> Checked<()> {
        if self.refusal(&Subject::PlanStatus).is_some() {
            return Ok(());
        }
        let PlanDraft { plan, status, notes } = draft;
        match self.view.validity() {
            Some(Err(invalid)) => notes.set(Valid, false, WaitReason::PlanInvalid, invalid),
            _ => notes.set(Valid, true, UpgradeReason::PlanValid, "The plan is valid"),
        };
        self.report_contested(notes);
        let in_state = |state| self.view.members().find(|run| run.is_active() && run.state() == Some(state));
        let active = in_state(RunState::InProgress).or_else(|| in_state(RunState::Pending));
        status.phase = Some(if active.is_some() { "Running" } else { "Available" }.into());
        status.active_run_ref = Some(active.map(Stored::name).unwrap_or_default().into());
        status.observed_generation = plan.metadata.generation;
        status.last_run = self.last_run();
        report_hold(notes, status.last_run.as_ref());
        report_readiness(notes);
        // An unreadable run may be the holder.
        if self.view.unreadable.is_empty() && self.holder()?.is_none() {
            status.turn = None;
        }
        status.conditions.clone_from(&notes.conditions);
        if plan.status.as_ref() != Some(status) {
            let write = Write::edit_status(*plan, |plan| plan.status = Some(status.clone()));
            let write = steps::write(UpgradeAction::RecordPlan, write);
            self.plan.steps.extend(steps::announced(std::mem::take(&mut notes.events), write));
        }
        Ok(())
    }

    fn report_contested(&mut self, notes: &mut Notes) {
        let (view, mut contested) = (self.view, Vec::new());
        let Some(Ok(own)) = view.validity() else { return notes.remove(Contested) };
        for rival in &view.rivals {
            // Changes of bindings wake only plans with a run in progress.
            self.plan.wake_at(after(self.now, RESYNC));
            let labels = view.fleet.of_promise(own.promise()).filter_map(Binding::readable).map(ResourceExt::labels);
            let count = labels.filter(|labels| own.selects(labels) && rival.selects(labels)).count();
            contested.extend((count > 0).then(|| format!("{count} binding(s) with plan \"{}\"", rival.object.name())));
        }
        if contested.is_empty() {
            return notes.remove(Contested);
        }
        let remedy = "each plan would undo the other, so scheduled runs leave them out; narrow or suspend one";
        notes.set(
            Contested,
            true,
            UpgradeReason::BindingsContested,
            format!("Contests {}: {remedy}", steps::some_of(contested)),
        );
    }

    /// Returns the stored `lastRun` or a later result (U77). A time in the future loses to any other (U108).
    fn last_run(&self) -> Option<LastRun> {
        let stored = self.view.plan.as_ref().and_then(|plan| plan.status.as_ref()?.last_run.clone());
        let results = stored.into_iter().chain(self.view.members().filter_map(result));
        results.max_by_key(|result| {
            let finished = result.finished_at.as_ref().map(|time| time.0);
            // Within the skew, two controllers would otherwise overwrite each other's choice.
            (finished.filter(|finished| trusted(*finished, self.now).is_some()), result.name.clone())
        })
    }
}

/// Keeps `Held` from a run that a rollback held until one ends that it did not (U113).
fn report_hold(notes: &mut Notes, last: Option<&LastRun>) {
    let Some(LastRun { name, reason, message, .. }) = last else { return };
    match reason.as_deref().and_then(|reason| reason.parse().ok()) {
        Some(RunReason::RolloutHeld) => {
            let message = format!("Run \"{name}\": {}", message.as_deref().unwrap_or_default());
            notes.set(Held, true, UpgradeReason::RolledBack, message);
        }
        Some(RunReason::RunCancelled) => {}
        _ => notes.remove(Held),
    }
}

/// Summarizes the plan for Helm and Flux (U116). Results of runs do not count: they would fail the release that
/// corrects the plan.
fn report_readiness(notes: &mut Notes) {
    let invalid = notes.get(Valid).filter(|it| it.status != "True");
    let never_fires = notes.get(Scheduled).filter(|it| it.reason == UpgradeReason::ExecuteAtInPast.as_str());
    if let Some(problem) = invalid.or(never_fires).or(notes.get(WriteRefused)).cloned() {
        notes.set(Ready, false, &*problem.reason, &problem.message);
        notes.set(Stalled, true, problem.reason, problem.message);
    } else {
        notes.set(Ready, true, UpgradeReason::PlanValid, "The plan is valid");
        notes.remove(Stalled);
    }
}

fn result(run: &UpgradeRun) -> Option<LastRun> {
    let status = run.stored();
    let has_begun = status.rollout_groups.iter().any(|group| group.started_at.is_some());
    let counts = run.state() != Some(RunState::Cancelled) || (has_begun && run.superseded_by().is_none());
    let condition = run.condition(RunSucceeded);
    (run.is_terminal() && counts).then(|| LastRun {
        name: run.name().into(),
        finished_at: status.finished_at.clone(),
        result: status.state.clone(),
        reason: condition.map(|condition| condition.reason.clone()),
        message: condition.map(|condition| steps::one_line(&condition.message, steps::MAX_MESSAGE)),
    })
}
