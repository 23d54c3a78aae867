//! The decision for one Stage.
//!
//! | file | decides |
//! |---|---|
//! | `attempt` | the next record: the phases of an attempt, its abort, and the return to the active vector |
//! | `gates` | whether an attempt may make its first change, and whether it may settle |
//! | `phases` | how far the present phase is, and what its failure means for a user |
//! | `installation` | which vector is installed, and with which adjustments |
//! | `copies` | the addresses, the replicas and the end of each copy |
//! | `objects` | the writes that make the objects of Flux what the stored record says |
//! | `reports` | the conditions of each VectorDeployment |
//!
//! A report that a vector is not ready comes before the write that takes it away, and one that it is ready comes after the
//! record has the evidence. So delivery never activates a vector that does not run.

mod attempt;
mod copies;
mod gates;
mod installation;
mod objects;
mod phases;
mod reports;

use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::internal::deployers::Verdict;
use konfidence_sdk_core::internal::deployers::{STYLE, write_id};
use konfidence_sdk_core::internal::marks::{ABORTED, Abort, Marked};
use konfidence_sdk_core::kernel::{Facts, Plan, Task};
use konfidence_sdk_core::store::ObjectRef;
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{InvalidLandscape, WriteRefused};

use super::Applications;
use super::load::{Subject, View};
use super::record::Record;
use super::steps::{self, Action, Step, Write};

pub(super) fn decide(facts: &Facts<'_, Applications>) -> Plan<Applications> {
    let mut draft = Draft { facts, plan: Plan::default(), refusal: None };
    match &facts.snapshot.0 {
        Subject::Nothing => draft.plan.gone = true,
        Subject::Left(stored) => objects::leave(&mut draft, stored),
        Subject::Stage(view) => {
            let next = view.stored.record.clone();
            let mut rules = Rules { draft, view, next, events: Vec::new(), failure: None, holdup: None };
            rules.apply();
            draft = rules.draft;
        }
    }
    draft.plan
}

/// A plan in the making.
struct Draft<'a> {
    facts: &'a Facts<'a, Applications>,
    plan: Plan<Applications>,
    /// The server's message about a write that is left out.
    refusal: Option<String>,
}

impl Draft<'_> {
    /// Returns `steps` without the writes that the server has refused lately.
    fn permitted(&mut self, steps: impl IntoIterator<Item = Step>) -> Vec<Step> {
        let is_permitted = |step: &Step| {
            let Task::Write(write) = &step.task else { return true };
            let Some(refused) = self.facts.memory.refused.delaying(&write_id(write), self.facts.now) else {
                return true;
            };
            self.plan.wake_at(refused.until);
            self.refusal = Some(refused.message.clone());
            false
        };
        steps.into_iter().filter(is_permitted).collect()
    }

    /// Adds `guards` and then `steps`, if there are any.
    fn push(&mut self, guards: impl IntoIterator<Item = Step>, steps: Vec<Step>) {
        if !steps.is_empty() {
            self.plan.steps.extend(guards.into_iter().chain(steps).map(Step::continuing));
        }
    }
}

/// One decision for a Stage that exists.
struct Rules<'a> {
    draft: Draft<'a>,
    view: &'a View,
    /// The record as it is to be.
    next: Record,
    /// Emitted when that is stored.
    events: Vec<Event>,
    /// Why the attempt is to be aborted.
    failure: Option<String>,
    /// What keeps the vector that the Stage asks for from going on.
    holdup: Option<Verdict>,
}

impl Rules<'_> {
    fn apply(&mut self) {
        let view = self.view;
        if let Some(hindrance) = &view.hindrance {
            self.holdup = Some((InvalidLandscape, hindrance.clone()));
            let (withdrawals, _) = self.reports();
            return self.draft.push([], withdrawals);
        }
        self.advance();
        let moves_record = self.next != view.stored.record;
        let wanted = match self.failure.take() {
            _ if moves_record => vec![steps::write_record(&view.stored, &self.next).with_events(self.events.drain(..))],
            Some(reason) => vec![self.abort(reason)],
            None => self.write_objects(),
        };
        let writes = self.draft.permitted(wanted);
        if let Some(refusal) = self.draft.refusal.take() {
            self.next.clone_from(&view.stored.record);
            self.holdup = Some((WriteRefused, format!("{refusal}; correct the role or the policy that refuses it")));
        }
        let (withdrawals, confirmations) = self.reports();
        // Delivery writes the VectorDeployments too. If a report is refused, what it announces must not follow.
        let is_announced = self.draft.refusal.is_none();
        let mut steps = withdrawals;
        if is_announced {
            steps.extend(writes);
        }
        if !moves_record {
            steps.extend(confirmations);
        }
        let guards =
            [steps::confirm_stage(self.draft.facts.key, Some(&view.stage)), steps::confirm_record(&view.stored)];
        self.draft.push(guards, steps);
    }

    /// Aborts the vector as a failed check does, so that it stays failed until a user retries it in the same way (D34).
    fn abort(&self, reason: String) -> Step {
        let stage = &*self.view.stage;
        let abort = Abort { vector: stage.spec.vector.clone(), reason, by: String::new() };
        let warning =
            self.event(Severity::Warning, DeployerEvent::RolloutAborted, format!("{}: {abort}", abort.vector));
        steps::write(Action::Abort, Write::edit(stage, |it| it.put(&ABORTED, Some(&abort)))).event(warning)
    }

    fn event(&self, severity: Severity, reason: DeployerEvent, note: String) -> Event {
        STYLE.event(ObjectRef::of(&*self.view.stage), severity, reason.as_str(), note)
    }
}
