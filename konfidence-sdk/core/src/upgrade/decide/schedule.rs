//! Triggers of a plan (U12 to U20, U102, U105).
//!
//! A trigger creates a run, and a later decision records it on the plan. A run that two controllers created twice, or
//! that a paused one created late, is never recorded and so never acts.

use jiff::{SignedDuration, Timestamp};
use konfidence_types::Time;
use konfidence_types::upgrade::UpgradeCondition::{Scheduled, WriteRefused};
use konfidence_types::upgrade::{
    RUN_FINALIZER, RunState, UpgradeReason, UpgradeRun, UpgradeRunSpec, WaitReason, annotation,
};
use kube::core::ResourceExt;
use serde_json::json;

use super::plan_status::PlanDraft;
use super::run::owner_reference;
use super::{Checked, Deciding};
use crate::kernel::{Seen, Write};
use crate::naming::fnv;
use crate::upgrade::memory::Subject;
use crate::upgrade::plan::Triggers;
use crate::upgrade::run::{RunExt, Stored, scheduled_name};
use crate::upgrade::{UpgradeAction, UpgradeCheck, after, steps};

/// Maximum age of a trigger that still creates a run (U14).
const STARTING_DEADLINE: SignedDuration = SignedDuration::from_hours(1);
/// Prefix of the present format of `observedPolicy` (U109).
const POLICY_FORMAT: &str = "1:";

impl Deciding<'_> {
    pub(super) fn schedule(&mut self, draft: &mut PlanDraft<'_>) -> Checked<()> {
        let valid = self.view.validity().and_then(Result::ok);
        let triggers = valid.and_then(|valid| valid.triggers.as_ref()).filter(|_| !draft.plan.is_deleting());
        let due = timetable(draft, valid.is_some(), triggers, self.now);
        if let Some(next) = &draft.status.next_run_at {
            self.plan.wake_at(next.0);
        }
        match self.refusal(&Subject::Triggers).filter(|_| due.is_some()) {
            Some(refusal) => _ = draft.notes.set(WriteRefused, true, WaitReason::WriteRefused, &refusal.message),
            None => draft.notes.remove(WriteRefused),
        }
        // A run that cannot be recorded would only wait.
        let can_record = self.refusal(&Subject::PlanStatus).is_none() && self.view.unreadable.is_empty();
        if !can_record || draft.plan.is_deleting() {
            return Ok(());
        }
        self.record_or_discard(draft)?;
        match due.zip(triggers) {
            Some((due, triggers)) if self.plan.steps.is_empty() => self.service(draft, due, triggers),
            _ => Ok(()),
        }
    }

    /// Records the oldest unrecorded run, and deletes those whose trigger was serviced without them (U102).
    fn record_or_discard(&mut self, draft: &mut PlanDraft<'_>) -> Checked<()> {
        let view = self.view;
        let unrecorded = view.runs.iter().filter(|run| view.is_unrecorded(run) && view.plan_of(run).is_some());
        let mut unrecorded: Vec<_> = unrecorded.filter_map(|run| Some((run.trigger()?, &**run))).collect();
        unrecorded.sort_by_key(|(trigger, _)| *trigger);
        for (trigger, run) in unrecorded {
            if draft.status.last_scheduled_at >= Some(Time(trigger)) {
                self.delete(run);
            } else if trigger > self.now {
                // Recorded now, it would hide the triggers before it and supersede their runs.
                self.plan.wake_at(trigger);
            } else {
                draft.serviced(trigger, Some(run));
                return self.write_plan_status(draft);
            }
        }
        Ok(())
    }

    fn service(&mut self, draft: &mut PlanDraft<'_>, trigger: Timestamp, triggers: &Triggers) -> Checked<()> {
        let (view, name) = (self.view, scheduled_name(draft.plan.name(), trigger));
        let missed = format!("Trigger {trigger} was missed by more than 1h; create a run to make up for it");
        let is_missed = self.now > after(trigger, STARTING_DEADLINE);
        if is_missed && draft.notes.get(Scheduled).is_some_and(|condition| condition.message == missed) {
            return Ok(());
        }
        self.confirm(UpgradeCheck::Plan)?;
        self.confirm(UpgradeCheck::RunName(name.clone()))?;
        match view.namesakes.get(&name).filter(|seen| !seen.is_absent()).map(Seen::found) {
            Some(Some(run)) if run.trigger() == Some(trigger) && view.plan_of(run).is_some() => {
                draft.serviced(trigger, Some(run));
            }
            Some(other) => {
                let plan = other.map_or("unknown", |run| &run.spec.upgrade_plan_ref.name);
                let message =
                    format!("Trigger {trigger} created no run: run \"{name}\" of plan \"{plan}\" already exists");
                draft.serviced(trigger, None);
                draft.notes.set(Scheduled, false, UpgradeReason::RunNameTaken, &message);
                draft.notes.warn(UpgradeReason::RunAlreadyExists, message);
            }
            None if is_missed => {
                draft.notes.set(Scheduled, false, UpgradeReason::MissedSchedule, &missed);
                draft.notes.warn(UpgradeReason::MissedSchedule, missed);
            }
            None => {
                if triggers.skips {
                    self.confirm(UpgradeCheck::Runs)?;
                }
                let Some(active) = view.members().find(|run| triggers.skips && is_rolling_or_queued(run)) else {
                    self.create(draft, &name, trigger);
                    return Ok(());
                };
                let note = format!("Trigger {trigger} skipped: run \"{}\" is active", active.name());
                draft.serviced(trigger, None);
                draft.notes.normal(UpgradeReason::TriggerSkipped, note);
            }
        }
        self.write_plan_status(draft)
    }

    fn create(&mut self, draft: &PlanDraft<'_>, name: &str, trigger: Timestamp) {
        if self.refusal(&Subject::Triggers).is_none() {
            let mut run = UpgradeRun::new(name, UpgradeRunSpec::new(draft.plan.name()));
            run.finalizers_mut().push(RUN_FINALIZER.into());
            run.owner_references_mut().push(owner_reference(draft.plan, true));
            run.annotations_mut().insert(annotation::TRIGGER_TIME.into(), trigger.to_string());
            self.plan.push(steps::write(UpgradeAction::CreateRun(name.into()), Write::create(&run)));
        }
    }
}

fn is_rolling_or_queued(run: &UpgradeRun) -> bool {
    let is_queued = run.state() == Some(RunState::Pending) && !run.is_suspended();
    run.is_active() && (is_queued || run.state() == Some(RunState::InProgress))
}

impl PlanDraft<'_> {
    /// Records that `trigger` needs nothing more (U18).
    fn serviced(&mut self, trigger: Timestamp, run: Option<&UpgradeRun>) {
        self.status.last_scheduled_at = Some(Time(trigger));
        if let Some(run) = run.filter(|run| !run.is_deleting()) {
            self.status.last_scheduled_uid = run.uid();
        }
        self.notes.remove(Scheduled);
    }
}

/// Updates when the policy came into force and when it fires next, and returns the trigger that is due (U13, U14, U19).
fn timetable(
    draft: &mut PlanDraft<'_>,
    is_valid: bool,
    triggers: Option<&Triggers>,
    now: Timestamp,
) -> Option<Timestamp> {
    let PlanDraft { plan, status, notes } = draft;
    let policy = plan.spec.upgrade_execution_policy.as_ref();
    let fields =
        policy.map(|policy| [&policy.repeat_schedule, &policy.execute_at, &policy.time_zone, &policy.on_active_run]);
    let canonical = json!([fields, plan.spec.suspend == Some(true), is_valid]).to_string();
    let hash = format!("{POLICY_FORMAT}{}", fnv(&canonical, 25));
    if status.observed_policy.as_ref().is_some_and(|before| before.starts_with(POLICY_FORMAT) && *before != hash) {
        status.policy_effective_from = Some(Time(now));
        notes.remove(Scheduled);
    }
    status.observed_policy = Some(hash);
    let effective = status.policy_effective_from.get_or_insert(Time(plan.created().min(now)));
    let effective = notes.reset(UpgradeReason::StampInFuture, "policyEffectiveFrom", &mut effective.0);
    let serviced = status
        .last_scheduled_at
        .as_mut()
        .map(|time| notes.reset(UpgradeReason::StampInFuture, "lastScheduledAt", &mut time.0));
    // A plan that is restored with its status must not make up for the triggers since the backup.
    let floor = Some(plan.created()).filter(|created| *created <= now).max(Some(effective));

    status.next_run_at = triggers.and_then(|triggers| triggers.next_after(now)).map(Time);
    let triggers = triggers?;
    if let (None, Some(once)) = (&triggers.repeat, triggers.once.filter(|once| Some(*once) <= floor))
        && serviced != Some(once)
    {
        let message = format!("executeAt {once} had passed when it was set; choose a later time or create a run");
        notes.set(Scheduled, false, UpgradeReason::ExecuteAtInPast, message);
    }
    triggers.latest_until(now).filter(|trigger| Some(*trigger) > floor.max(serviced))
}
