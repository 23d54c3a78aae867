//! The decision for one VectorDeployment. A plan has these parts, in this order:
//!
//! | file | decides |
//! |---|---|
//! | `condition` | `VectorDeployed` (R82) |
//! | `content` | the read of the vector, for a template that names its content (R89) |
//! | `record` | the record of the objects, with its pins (R91, R92); after the retirement, its deletion (R93) |
//! | `objects` | the creation and the update of objects (R81, R92, R94, R95) |
//!
//! The condition comes first. An object that was gone and has been created again looks like one that its tool is merely
//! reconciling, so after a crash between the two writes the vector would count as deployed without being ready. The record
//! comes before the objects, so that none exists that a later template would leave behind.

mod condition;
mod content;
mod objects;
mod record;

use konfidence_sdk_core::deployers::{Verdict, write_id};
use konfidence_sdk_core::kernel::{Facts, Plan, RefusedWrite, Task};
use konfidence_types::deployer::DeployerReason::WriteRefused;

pub(super) use self::objects::obstacle;
use super::snapshot::{Slot, Subject, View, has_run, is_given_up};
use super::steps::{self, Step};
use super::{Action, Deployer};

pub(super) fn decide(facts: &Facts<'_, Deployer>) -> Plan<Deployer> {
    match &facts.snapshot.0 {
        Subject::Templated(view) => judge(facts, view).0,
        Subject::Retired(stored) => record::retire(facts, stored),
        Subject::Nothing | Subject::Foreign(_) | Subject::Withheld(..) => Plan { gone: true, ..Plan::default() },
    }
}

/// Returns the plan, and the verdict that it reports.
pub(super) fn judge(facts: &Facts<'_, Deployer>, view: &View) -> (Plan<Deployer>, Verdict) {
    let mut rules = Rules { facts, view, plan: Plan::default(), steps: Vec::new() };
    let verdict = rules.follow().unwrap_or_else(|hindrance| hindrance);
    let verdict = if is_given_up(&view.deployment) { condition::superseded(view) } else { verdict };
    rules.report(&verdict);
    let Rules { mut plan, steps, .. } = rules;
    if steps.iter().any(|step| matches!(step.task, Task::Write(_))) {
        plan.push(steps::confirm_deployment(facts.key, Some(&view.deployment)));
        // A write of the record is conditional itself.
        if steps.iter().all(|step| step.action != Action::WriteRecord) {
            plan.push(steps::confirm_record(view).continuing());
        }
    }
    plan.steps.extend(steps.into_iter().map(Step::continuing));
    (plan, verdict)
}

/// One decision in the making.
struct Rules<'a, 'f> {
    facts: &'a Facts<'f, Deployer>,
    view: &'a View,
    plan: Plan<Deployer>,
    /// The steps that follow the condition and the guards.
    steps: Vec<Step>,
}

impl Rules<'_, '_> {
    /// Plans the steps towards the wanted objects. Returns the verdict on them, or as an error what hinders that.
    fn follow(&mut self) -> Result<Verdict, Verdict> {
        let slots = self.view.objects.as_ref().map_err(Clone::clone)?;
        self.check_names(slots)?;
        let mut slots = self.with_content(slots)?;
        record::pin(self.view, &mut slots);
        let changed = match self.record(&slots).and_then(|()| self.create_and_update(&slots)) {
            // The objects of a running vector are as ready as before, and the refusal has its own warning.
            Err(_) if has_run(&self.view.deployment) && !slots.iter().any(Slot::is_missing) => Vec::new(),
            changed => changed?,
        };
        Ok(self.verdict(&slots, &changed))
    }

    /// Adds a write, unless the server has refused it lately.
    fn propose(&mut self, step: Step) -> Result<(), Verdict> {
        if let Some(refused) = delaying(self.facts, &step) {
            self.plan.wake_at(refused.until);
            let remedy = format!("correct the template {}, or the role or policy", self.view.template);
            return Err((WriteRefused, format!("{}; {remedy}", refused.message)));
        }
        self.steps.push(step);
        Ok(())
    }
}

/// Returns the refusal because of which `step` is not repeated yet.
fn delaying<'a>(facts: &Facts<'a, Deployer>, step: &Step) -> Option<&'a RefusedWrite> {
    let Task::Write(write) = &step.task else { return None };
    facts.memory.refused.delaying(&write_id(write), facts.now)
}
