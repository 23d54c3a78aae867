//! Explanations of a plan and of a run.
//!
//! This module has no rules. It applies the decided patches to copies of the objects and describes those, so an
//! explanation is current also while no controller runs. The topics of its facts:
//!
//! ```text
//!   plan           Promise and versions
//!     problem      one for each condition that needs attention, and each unreadable object
//!     trigger      the next one, or why there is none
//!     run          one for each unfinished run
//!       omitted    the resources that it leaves out, groups that select nothing, a rollback that holds it
//!       failure    one for each recorded failure
//!       stalled    refused starts, or a missed progress deadline
//!       wait       what it waits for
//!         remedy   what a user can do
//!       result     how it ended
//!     more         the number of unfinished runs that are not shown
//!     last         the run that ended last
//!     next         the decided steps
//!     access       instead, if the user may not read snapshots: all above is then the stored status
//! ```

use konfidence_types::upgrade::UpgradeCondition::{
    EmptyGroups, Held, LeftOut, Ready, RunSucceeded, Stalled, Valid, Waiting, WriteRefused,
};
use konfidence_types::upgrade::{RunReason, RunState, UpgradePlan, UpgradeRun, WaitReason};
use konfidence_types::{Condition, condition};

use super::run::{RunExt, Stored};
use super::view::unreadable_message;
use super::{UpgradeAction, UpgradeView, Upgrades};
use crate::kernel::FactState::{self, Active, Blocked, Done, Failed, Note};
use crate::kernel::{self, Explain, Fact, Facts, Op, Plan, Reconciler, Remedy, Target, Task};
use crate::list;
use crate::store::{Key, Object, ObjectRef, StoreError};

/// Maximum number of runs in the explanation of a plan. A schedule may leave a hundred superseded ones.
const MAX_SHOWN: usize = 10;

impl Explain for Upgrades {
    fn explain(facts: &Facts<'_, Self>, decided: &Plan<Self>) -> Fact {
        let (key, view) = (facts.key, facts.snapshot);
        let mut open: Vec<_> = view.runs.iter().filter(|run| !run.is_terminal() || run.is_deleting()).collect();
        open.sort_by_key(|run| (!run.is_active(), run.state() != Some(RunState::InProgress)));
        let runs: Vec<_> = open.iter().take(MAX_SHOWN).map(|stored| run(view, decided, stored)).collect();
        let hidden = open.len() - runs.len();
        let more = (hidden > 0).then(|| Fact::new("more", Note, format!("and {hidden} more unfinished runs")));
        let unreadable = view.unreadable.iter().map(|object| Fact::new("problem", Blocked, unreadable_message(object)));
        let (root, last) = match &view.plan {
            Some(stored) => plan(stored, &patched(&**stored, decided)),
            None => (Fact::new("plan", Note, format!("plan {key} does not exist or cannot be read")), None),
        };
        let root = root.with(unreadable).with(runs).with(more).with(last).with(next(view, decided, None));
        let occurs = |state: &FactState| root.facts.iter().any(|fact| fact.state == *state);
        let state = [Blocked, Active, FactState::Waiting].into_iter().find(occurs).unwrap_or(root.state);
        Fact { state, ..root }.object(ObjectRef::named(key))
    }
}

impl Reconciler<Upgrades> {
    /// Explains one run, with its next steps. Returns `None` if it does not exist. Writes nothing.
    ///
    /// # Errors
    /// Any error of the store's reads.
    pub async fn explain_run(&self, key: &Key<UpgradeRun>) -> Result<Option<Fact>, StoreError> {
        let Some(found) = self.store().get(key).await? else { return Ok(None) };
        kernel::dry_run(self.domain(), self.store(), self.clock(), &found.plan_key(), |facts, decided| {
            let stored = facts.snapshot.run(key.name())?;
            Some(run(facts.snapshot, decided, stored).with(next(facts.snapshot, decided, Some(key.name()))))
        })
        .await
    }
}

/// Returns `object` as it is after the decided steps.
fn patched<K: Object>(object: &K, decided: &Plan<Upgrades>) -> K {
    let (target, mut json) = (Target::of(&Key::of(object)), serde_json::to_value(object).unwrap_or_default());
    for step in &decided.steps {
        if let Task::Write(write) = &step.task
            && let Op::Patch(patch) | Op::PatchStatus(patch) = &write.op
            && write.target == target
        {
            json_patch::merge(&mut json, patch);
        }
    }
    K::deserialize(&json).unwrap_or_else(|_| object.clone())
}

fn reported(topic: &'static str, state: FactState, condition: &Condition) -> Fact {
    let Condition { reason, message, .. } = condition;
    Fact::new(topic, state, format!("{reason}: {message}")).detail("reason", &**reason)
}

/// Describes the plan without its runs, and its last result.
fn plan(stored: &UpgradePlan, plan: &UpgradePlan) -> (Fact, Option<Fact>) {
    let (spec, status) = (&plan.spec, plan.status.clone().unwrap_or_default());
    // Only the controller remembers refused writes (U85).
    let refused = stored.status.as_ref().and_then(|status| condition(&status.conditions, WriteRefused.as_str()));
    // `Ready` and `Stalled` only repeat other conditions.
    let others = status.conditions.iter().filter(|it| !matches!(it.type_.parse(), Ok(WriteRefused | Ready | Stalled)));
    let problems = others.filter(|it| it.type_ != Valid.as_str() || it.status != "True").chain(refused);
    let (state, trigger) = match &status.next_run_at {
        Some(at) => (FactState::Waiting, format!("next trigger at {}", at.0)),
        None if plan.is_deleting() => (Note, "no trigger: the plan is being deleted".into()),
        None if spec.upgrade_execution_policy.is_none() => (Note, "no schedule: runs are created by hand".into()),
        None if spec.suspend == Some(true) => (Blocked, "no trigger: the plan is suspended; resume it".into()),
        None => (Note, "no further trigger".into()),
    };
    let trigger = Fact::new("trigger", state, trigger).until(status.next_run_at.map(|at| at.0));
    let last = status.last_run.map(|last| {
        let [result, message] = [last.result, last.message].map(Option::unwrap_or_default);
        let state = if result == RunState::Completed.as_str() { Done } else { Failed };
        // The condition `Held` has the message already.
        let is_held = last.reason.as_deref() == Some(RunReason::RolloutHeld.as_str());
        let message = if is_held { "a rollback held it" } else { &message };
        Fact::new("last", state, format!("last: run {} is {result}: {message}", last.name))
    });
    let (promise, from, to) = (&spec.promise_ref.name, list(&spec.upgrade_path.from, ", "), &spec.upgrade_path.to);
    let root = Fact::new("plan", Done, format!("plan {} upgrades {promise} from {from} to {to}", plan.name()));
    (root.with(problems.map(|problem| reported("problem", Blocked, problem))).with([trigger]), last)
}

fn run(view: &UpgradeView, decided: &Plan<Upgrades>, stored: &UpgradeRun) -> Fact {
    // Only the controller remembers failed writes, so a decision without its memory would report progress.
    let remembered = [WaitReason::WriteRefused, WaitReason::FenceFailed, WaitReason::StartRefused];
    let is_remembered = |it: &Condition| it.reason.parse().is_ok_and(|reason| remembered.contains(&reason));
    let run =
        if stored.stored().conditions.iter().any(is_remembered) { stored.clone() } else { patched(stored, decided) };
    let status = run.stored();
    let failures = status.failures.iter().map(|failure| {
        let text = format!("{}/{} failed ({}): {}", failure.namespace, failure.name, failure.reason, failure.message);
        Fact::new("failure", Failed, text).detail("group", &*failure.group).detail("reason", &*failure.reason)
    });
    // At the end these two repeat the result.
    let lasts = |type_| run.condition(type_).filter(|it| it.status == "True" && !run.is_terminal());
    let stalled = lasts(Stalled).map(|it| reported("stalled", Blocked, it));
    let left_out = run.condition(LeftOut).map(|it| Fact::new("omitted", Note, format!("left out: {}", it.message)));
    let others = run.condition(EmptyGroups).into_iter().chain(lasts(Held)).map(|it| reported("omitted", Note, it));
    let outcome = match (run.condition(RunSucceeded), run.condition(Waiting)) {
        _ if view.is_unrecorded(stored) => stored.trigger().map(|trigger| {
            let text = format!("waits until plan {} records it as the run of {trigger}", run.plan_key());
            let remedy = "that needs the plan, and that time to have come; a run of another name does not wait";
            Fact::new("wait", FactState::Waiting, text).reason("Unrecorded").with([Fact::new("remedy", Note, remedy)])
        }),
        _ if run.has_unknown_state() => {
            Some(Fact::new("wait", Blocked, "its state needs a newer controller").reason("UnknownState"))
        }
        (Some(result), _) if run.is_restored() && result.status != "True" => Some(reported("result", Note, result)),
        (Some(result), _) => Some(reported("result", if result.status == "True" { Done } else { Failed }, result)),
        (None, waiting) => waiting.map(|waiting| wait(&run, waiting)),
    };
    let verb = if status.state == stored.stored().state { "is" } else { "becomes" };
    let counts = status.completed_resources.zip(status.total_resources);
    let counts = counts.map_or_else(String::new, |(completed, total)| format!(", {completed}/{total} upgraded"));
    let text = format!("run {} {verb} {}{counts}", run.name(), status.state.as_deref().unwrap_or("not started"));
    let state = stalled.as_ref().or(outcome.as_ref()).map_or(Active, |fact| fact.state);
    let fact = Fact::new("run", state, text).object(ObjectRef::of(&run)).detail("state", status.state.clone());
    fact.with(left_out).with(others).with(failures).with(stalled).with(outcome)
}

fn wait(run: &UpgradeRun, waiting: &Condition) -> Fact {
    use FactState::Waiting;
    let Ok(reason) = waiting.reason.parse() else { return reported("wait", Waiting, waiting) };
    let (state, remedy) = match reason {
        WaitReason::Superseded => (Note, "it starts nothing again, and can be deleted"),
        WaitReason::PlanNotFound => (Blocked, "create the plan; if it was replaced, create a new run"),
        WaitReason::PlanInvalid => (Blocked, "correct the plan; the run then continues"),
        WaitReason::RevisionNotFound => (Blocked, "install that version of the Promise"),
        WaitReason::KindNotServed => (Blocked, "check the installation of Kratix"),
        WaitReason::WriteRefused => (Blocked, "correct what the API server objects to"),
        WaitReason::StatusContradicts => (Blocked, "cancel the run and start a new one"),
        WaitReason::SnapshotTooLarge => (Blocked, "select fewer resources, or each in fewer groups"),
        WaitReason::SnapshotNameTaken => (Blocked, "delete that ConfigMap, or create a run of another name"),
        WaitReason::Suspended => (Blocked, "resume the run, or cancel it"),
        WaitReason::Queued => (Waiting, "let that run end, or cancel it; a suspended run keeps its turn"),
        WaitReason::Approval => (Blocked, "approve the group, or cancel the run"),
        WaitReason::Window => (Waiting, "a change of the group's windows in the plan applies at once"),
        WaitReason::StartRefused => (Blocked, "correct what refuses the patches, or skip these resources"),
        WaitReason::InFlight => (Active, "skip a resource that will not finish"),
        // The others end by themselves.
        _ => (Waiting, ""),
    };
    let opening = run.stored().rollout_groups.iter().find_map(|group| Some(group.next_window_at.as_ref()?.0));
    let fact = reported("wait", state, waiting).reason(reason.as_str());
    let fact = fact.until(opening.filter(|_| reason == WaitReason::Window));
    let group = run.stored().rollout_groups.iter().find(|group| !group.is_closed()).map(|group| group.name.clone());
    let (cancel, run) = (Remedy::CancelRun { run: run.name().to_owned() }, run.name().to_owned());
    let operations = match reason {
        WaitReason::Approval => vec![Remedy::ApproveGroup { run, group: group.unwrap_or_default() }, cancel],
        WaitReason::Suspended => vec![Remedy::ResumeRun { run }, cancel],
        WaitReason::StatusContradicts => vec![cancel],
        _ => Vec::new(),
    };
    fact.with((!remedy.is_empty()).then(|| Fact::new("remedy", Note, remedy).remedied(operations)))
}

/// Describes the decided steps, all or those of one run, or why they are unknown.
fn next(view: &UpgradeView, decided: &Plan<Upgrades>, only: Option<&str>) -> Option<Fact> {
    if view.snapshots_are_forbidden {
        let namespace = &view.settings.namespace;
        let text = format!("as last reported; showing the next steps needs get and list on ConfigMaps in {namespace}");
        return Some(Fact::new("access", Note, text));
    }
    let describe = |action: UpgradeAction| {
        let (run, predicate) = match action {
            UpgradeAction::Announce | UpgradeAction::ConfirmRevision | UpgradeAction::Checkpoint(_) => return None,
            UpgradeAction::RecordPlan => return only.is_none().then(|| "the plan reports its status".to_owned()),
            UpgradeAction::CreateRun(run) => (run, "is created".into()),
            UpgradeAction::Suspend(run) | UpgradeAction::Supersede(run) => (run, "is superseded".into()),
            UpgradeAction::Adopt(run) => (run, "gets its finalizer and owner".into()),
            UpgradeAction::TakeTurn(run) => (run, "takes its turn".into()),
            UpgradeAction::CreateSnapshot(run) => (run, "stores its snapshot".into()),
            UpgradeAction::DeleteSnapshot(run) => (run, "deletes its snapshot".into()),
            UpgradeAction::Record(run) | UpgradeAction::Report(run) => (run, "reports its status".into()),
            UpgradeAction::Start(run, resource) => (run, format!("starts {resource}")),
            UpgradeAction::Retry(run, resource) => (run, format!("retries {resource}")),
            UpgradeAction::Fence(run, resource) => (run, format!("fences {resource}")),
            UpgradeAction::DeleteRun(run) | UpgradeAction::Release(run) => (run, "is deleted".into()),
        };
        only.is_none_or(|only| only == run).then(|| format!("{run} {predicate}"))
    };
    let mut steps: Vec<_> = decided.actions().into_iter().filter_map(describe).collect();
    steps.dedup();
    (!steps.is_empty())
        .then(|| Fact::new("next", Active, format!("next: {}", list(&steps, "; "))).detail("steps", steps))
}
