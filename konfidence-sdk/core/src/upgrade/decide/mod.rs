//! The decision on a plan and all its runs, in the order of U85.
//!
//! | order | module | decides |
//! |---|---|---|
//! | 1 | `schedule` | triggers: a run is created, recorded, skipped or missed |
//! | 2 | `supersede` | older runs give way to a scheduled one |
//! | 3 | `run` | each run, oldest first: turn, snapshot, groups, fences and starts |
//! | 4 | `plan_status` | the summary of the stored runs |
//! | 5 | `cleanup` | finalizers and history |
//!
//! A step of the first two ends the decision, so the later rules always see its result as stored.

mod cleanup;
mod plan_status;
mod run;
mod schedule;
mod supersede;

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_types::upgrade::UpgradeRun;

use self::plan_status::PlanDraft;
use super::memory::{Refusal, Subject};
use super::run::{RunExt, Stored};
use super::{UpgradeAction, UpgradeCheck, UpgradeView, Upgrades};
use crate::condition::to_the_second;
use crate::kernel::{CheckResult, Decision, Facts, Failure, LiveChecks, Plan};

type Checked<T> = Result<T, LiveChecks<UpgradeCheck>>;

/// A decision under way.
struct Deciding<'a> {
    facts: Facts<'a, Upgrades>,
    view: &'a UpgradeView,
    /// In whole seconds.
    now: Timestamp,
    plan: Plan<Upgrades>,
    /// The run that this decision gives the turn to.
    new_holder: Option<&'a UpgradeRun>,
}

pub(super) fn decide(facts: &Facts<'_, Upgrades>) -> Decision<Upgrades> {
    if facts.snapshot.snapshots_are_forbidden || facts.checks.values().any(|result| *result == CheckResult::Differs) {
        return Ok(Plan::default());
    }
    if is_outage(facts) {
        return Ok(Plan { retry: true, ..Plan::default() });
    }
    let (view, now) = (facts.snapshot, to_the_second(facts.now));
    let gone = view.plan.is_none() && view.runs.is_empty() && view.unreadable.is_empty();
    let mut deciding = Deciding { facts: *facts, view, now, plan: Plan { gone, ..Plan::default() }, new_holder: None };

    let mut status = view.plan.as_deref().map(|plan| PlanDraft::new(plan, now));
    if let Some(status) = &mut status {
        deciding.schedule(status)?;
    }
    if deciding.plan.steps.is_empty() {
        deciding.supersede();
    }
    if deciding.plan.steps.is_empty() {
        for run in &view.runs {
            deciding.decide_run(run)?;
        }
        if let Some(status) = &mut status {
            deciding.write_plan_status(status)?;
        }
        deciding.clean_up()?;
    }
    Ok(deciding.plan)
}

/// Returns whether the failures of this pass point at the API server rather than at single bindings (U101).
fn is_outage(facts: &Facts<'_, Upgrades>) -> bool {
    let mut namespaces = BTreeSet::new();
    facts.failures.iter().any(|report| match (&report.step.action, report.failure()) {
        (UpgradeAction::Announce | UpgradeAction::Fence(..), _) => false,
        (_, Some(Failure::Uncertain { outage: true, .. })) => true,
        (UpgradeAction::Start(_, resource) | UpgradeAction::Retry(_, resource), Some(Failure::Uncertain { .. })) => {
            namespaces.insert(&resource.namespace) && namespaces.len() >= 3
        }
        _ => false,
    })
}

impl<'a> Deciding<'a> {
    /// Asks for a live read. If it differs, [`decide`] returns before it gets here again.
    fn confirm(&self, check: UpgradeCheck) -> Checked<()> {
        self.facts.settled(check).map(drop)
    }

    /// Returns the refusal that stops the writes of `subject`, and asks for a pass at its retry (U85).
    fn refusal(&mut self, subject: &Subject) -> Option<&'a Refusal> {
        let refusal = self.facts.memory.refusal(subject, self.view, self.now)?;
        self.plan.wake_at(refusal.until);
        Some(refusal)
    }

    fn may_write(&mut self, run: &UpgradeRun) -> bool {
        !run.has_unknown_state() && self.refusal(&Subject::Run(run.name().into())).is_none()
    }

    /// Returns the run that has the turn; `None` if the turn is free (U70).
    fn holder(&self) -> Checked<Option<&'a UpgradeRun>> {
        let turn = self.view.plan.as_ref().and_then(|plan| plan.status.as_ref()?.turn.as_ref());
        let (None, Some(turn)) = (self.new_holder, turn) else { return Ok(self.new_holder) };
        ablate!(KeepsTurn => return Ok(self.view.run(&turn.name)));
        match self.view.members().find(|run| run.id() == turn.uid) {
            Some(holder) => Ok(holder.is_active().then_some(holder)),
            None => self.confirm(UpgradeCheck::Runs).map(|()| None),
        }
    }
}
