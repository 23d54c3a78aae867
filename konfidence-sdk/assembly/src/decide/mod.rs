//! The decision on one template.
//!
//! ```text
//!   course     a push that has ended is published
//!   desired    references, rivals, base, Secrets (secrets), components and their signatures
//!   named      for git: the versions that CI has named, and those that a stage has dropped
//!   drift      the desired content against the published one; adoption
//!   settle     the wait for the rest of a build
//!   course     reserve, push
//!   ready      the condition and its events
//! ```
//!
//! The rules run in this order and [`Stop`] at the first answer that is missing or is a failure, so an error never
//! changes what is published (I10). The checks that they have asked about by then are those that the template uses.

mod course;
mod desired;
mod drift;
mod named;
mod ready;
mod secrets;
mod settle;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::{Decision, Facts, LiveChecks, Plan, Step};
use konfidence_types::VectorTemplateReason as Reason;

use super::checks::{Answer, Asking, Checked, Question};
use super::fault::Fault;
use super::memory::requests;
use super::record::Record;
use super::steps::{Requests, Work};
use super::wanted::{self, Wanted};
use super::{Action, Assembly, Check, Effect, Memory, Snapshot, Template, TemplateKey};

/// Why the rules end before they know that the template is up to date.
enum Stop {
    /// Something is under way, and its end wakes the template. `Ready` stays as it is.
    Wait,
    Fault(Fault),
    /// The Secrets have to be read first.
    Secrets,
}

impl From<Fault> for Stop {
    fn from(fault: Fault) -> Self {
        Self::Fault(fault)
    }
}

struct Decider<'a> {
    key: &'a TemplateKey,
    template: &'a Arc<Template>,
    snapshot: &'a Snapshot,
    memory: &'a Memory,
    now: Timestamp,
    record: Record,
    requests: Requests,
    interval: SignedDuration,
    questions: BTreeSet<Question>,
    plan: Plan<Assembly>,
}

pub(super) fn decide(facts: &Facts<'_, Assembly>) -> Decision<Assembly> {
    let Facts { key, snapshot, memory, now, .. } = *facts;
    let Some(template) = &snapshot.template else { return Ok(Plan { gone: true, ..Plan::default() }) };
    let mut decider = Decider {
        key,
        template,
        snapshot,
        memory,
        now,
        record: Record::of(template),
        requests: requests(template),
        interval: wanted::interval(&template.spec),
        questions: BTreeSet::new(),
        plan: Plan::default(),
    };
    if memory.uid.as_deref().is_some_and(|uid| uid != template.metadata.uid.as_deref().unwrap_or_default()) {
        decider.remember(Work::Reset);
    } else if !decider.end_push() {
        match decider.assemble() {
            Ok(()) | Err(Stop::Wait) => {}
            Err(Stop::Fault(fault)) => decider.report_fault(&fault),
            Err(Stop::Secrets) => return Err(LiveChecks(vec![Check::Secrets])),
        }
        decider.check();
    }
    Ok(decider.plan)
}

impl<'a> Decider<'a> {
    fn assemble(&mut self) -> Result<(), Stop> {
        let (spec, snapshot) = (&self.template.spec, self.snapshot);
        if spec.suspend == Some(true) {
            return Err(Fault::new(Reason::Suspended, "suspended").into());
        }
        let spec = named::spec_of(self.template);
        let wanted = Wanted::parse(&spec, &snapshot.settings.hosts)?;
        if let Some(writer) = &snapshot.writer {
            let message = format!("uploadTarget is written by template {writer:?}");
            return Err(Fault::new(Reason::UploadTargetConflict, message).into());
        }
        let base = self.base(&wanted.target)?;
        let keys = self.keys()?;
        // The published vector is read beside the components, and its check outlasts their failures.
        let latest = self.latest(&keys);
        let desired = self.desired(&spec, &wanted, base, keys)?;
        let desired = self.leave_out(desired, latest.as_ref())?;
        self.converge(desired, latest.as_ref())
    }

    fn remember(&mut self, work: Work) {
        self.plan.push(Step::effect(Action::Remember, Effect(work)));
    }

    /// Uses a check, and returns its state unless the template has yet to subscribe to it.
    fn using(&mut self, question: &Question) -> Option<&'a Checked> {
        self.questions.insert(question.clone());
        self.snapshot.checks.get(question)
    }

    /// Returns the current answer to `question`.
    fn answer(&mut self, question: &Question) -> Result<&'a Answer, Stop> {
        let is_refreshed = self.memory.is_refreshed_by(&self.requests);
        let checked = self.using(question).filter(|checked| !checked.is_awaited && !is_refreshed).ok_or(Stop::Wait)?;
        match &checked.failing {
            Some(failing) => Err(failing.confirmed.clone().map_or(Stop::Wait, Stop::Fault)),
            None => checked.answer.as_ref().ok_or(Stop::Wait),
        }
    }

    /// Starts the checks that are new or due, and wakes up for the next (A48).
    fn check(&mut self) {
        let (now, mut is_due) = (self.now, false);
        for checked in self.questions.iter().filter_map(|question| self.snapshot.checks.get(question)) {
            let Some(due) = checked.schedule.due(now) else { continue };
            is_due |= due <= now;
            // The passes of the leader may fail, which must not stop the checks of other templates for long.
            self.plan.wake_at(if checked.is_leader { due } else { after(due, self.interval) });
        }
        let questions = std::mem::take(&mut self.questions);
        let asking = Asking { key: self.key.clone(), interval: self.interval, questions };
        let is_subscribed = self.memory.subscription.as_ref().is_some_and(|current| current.asking == asking);
        if is_due || !is_subscribed || self.memory.is_refreshed_by(&self.requests) {
            // It comes first, so that a write that is refused does not stop the checks.
            let work = Work::Ask { asking, requests: self.requests.clone(), now };
            self.plan.steps.insert(0, Step::effect(Action::Check, Effect(work)));
        }
    }
}
