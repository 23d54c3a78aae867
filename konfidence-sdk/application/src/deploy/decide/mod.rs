//! The decision for one Stage.
//!
//! | file | decides |
//! |---|---|
//! | `attempt` | the next record: the phases of an attempt, and its abort |
//! | `gates` | whether an attempt may make its first change, and whether it may settle |
//! | `impact` | whether what it does to the running objects stops it |
//! | `migrations` | what follows from a migration that outlives its attempt |
//! | `phases` | how far the present phase is, and what its failure means for a user |
//! | `installation` | which vector is installed, and with which adjustments |
//! | `keeping` | what that leaves as it runs |
//! | `clearing`, `chores` | the changes of live objects before an installation, and after it |
//! | `looking` | how the rules read and change live objects |
//! | `comeback` | the return to the active vector, and whether it has succeeded |
//! | `copies`, `restarts` | the addresses, the replicas and the end of each copy; what else changes one that runs |
//! | `objects` | the writes that make the objects of Flux what the stored record says |
//! | `reports`, `remarks` | the conditions of each VectorDeployment |
//!
//! A report that a vector is not ready comes before the write that takes it away, and one that it is ready comes after the
//! record has the evidence. So delivery never activates a vector that does not run.

mod attempt;
mod chores;
mod clearing;
mod comeback;
mod copies;
mod gates;
mod impact;
mod installation;
mod keeping;
mod looking;
mod migrations;
mod objects;
mod phases;
mod remarks;
mod reports;
mod restarts;

use std::cell::RefCell;
use std::collections::BTreeSet;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::internal::deployers::Verdict;
use konfidence_sdk_core::internal::deployers::{STYLE, write_id};
use konfidence_sdk_core::internal::marks::{ABORTED, Abort, Marked};
use konfidence_sdk_core::kernel::{Facts, Plan, Task};
use konfidence_sdk_core::store::{ObjectRef, Version};
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{InvalidLandscape, WriteRefused};

use super::Applications;
use super::live::{Look, ObjectName};
use super::load::{Subject, View};
use super::record::Record;
use super::steps::{self, Action, Effect, Step, Write};

/// How long after it was asked for a look at live objects counts.
const SURVEY_LASTS: SignedDuration = SignedDuration::from_secs(15);

pub(super) fn decide(facts: &Facts<'_, Applications>) -> Plan<Applications> {
    let mut draft = Draft { facts, plan: Plan::default(), refusal: None };
    match &facts.snapshot.0 {
        Subject::Nothing => draft.plan.gone = true,
        Subject::Left(stored) => objects::leave(&mut draft, stored),
        // A pass has failed between a look and this decision. The next one looks again.
        Subject::Stage(view) if view.survey.asked_at.is_some_and(|time| after(time, SURVEY_LASTS) < facts.now) => {
            draft.plan.wake_at(facts.now);
        }
        Subject::Stage(view) => {
            let mut rules = Rules::new(draft, view);
            rules.apply();
            let missing = rules.missing.take();
            if !missing.is_empty() {
                let look = Step::effect(Action::Look, Effect::Look(facts.key.clone(), missing, facts.now));
                return Plan { steps: vec![look], ..Plan::default() };
            }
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
    /// What the attempt, or a return, waits for before Flux is given its vector.
    awaited_by_attempt: Option<String>,
    awaited_by_return: Option<String>,
    /// The reads of live objects that the snapshot lacks.
    missing: RefCell<BTreeSet<Look>>,
    /// The writes of live objects, and those objects.
    changes: Vec<Step>,
    changed: BTreeSet<ObjectName>,
}

impl<'a> Rules<'a> {
    fn new(draft: Draft<'a>, view: &'a View) -> Self {
        Self {
            draft,
            view,
            next: view.stored.record.clone(),
            events: Vec::new(),
            failure: None,
            holdup: None,
            awaited_by_attempt: None,
            awaited_by_return: None,
            missing: RefCell::default(),
            changes: Vec::new(),
            changed: BTreeSet::new(),
        }
    }

    fn apply(&mut self) {
        let view = self.view;
        if let Some(hindrance) = &view.hindrance {
            self.holdup = Some((InvalidLandscape, hindrance.clone()));
            let (withdrawals, _) = self.reports();
            return self.draft.push([], withdrawals);
        }
        // Its migrations have run on data that went with the namespace (D82).
        if let Some(map) = view.stored.map.as_ref().filter(|_| view.is_record_outlived) {
            let deletion = steps::write(Action::ForgetNamespace, Write::delete(&view.stored.key, Version::of(&**map)));
            let deletion = self.draft.permitted([deletion]);
            return self.draft.push([], deletion);
        }
        self.advance();
        let moves_record = self.next != view.stored.record;
        let wanted = match self.failure.take() {
            _ if moves_record => vec![steps::write_record(&view.stored, &self.next).with_events(self.events.drain(..))],
            Some(reason) => vec![self.abort(reason)],
            None => self.write_objects().into_iter().chain(self.changes.drain(..)).collect(),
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
