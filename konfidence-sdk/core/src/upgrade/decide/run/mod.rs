//! The state machine of one run (section 13 of the specification).
//!
//! The rules fill a [`RunDraft`]: `begin` (turn and snapshot), `consistency` (a status that cannot be true), `groups`
//! (counts and results), `left_out` (omissions and rollbacks), `soak`, `starts` (gates and slots) and `fence`.
//! `write` then turns the draft into steps.

mod begin;
mod checkpoint;
mod consistency;
mod fence;
mod groups;
mod left_out;
mod soak;
mod starts;
mod write;

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use konfidence_types::kratix::PromiseRevision;
use konfidence_types::upgrade::UpgradeCondition::{PlanResolved, TargetRevisionReady};
use konfidence_types::upgrade::{
    RUN_FINALIZER, RunReason, RunState, UpgradePlan, UpgradeReason, UpgradeRun, UpgradeRunStatus, WaitReason,
    annotation,
};
use kube::core::{Resource, ResourceExt};

use self::checkpoint::Checkpoint;
use self::fence::Unstarted;
use super::{Checked, Deciding};
use crate::kernel::{Notes, Write};
use crate::upgrade::memory::{RunMemory, Subject};
use crate::upgrade::plan::ValidPlan;
use crate::upgrade::run::{RunExt, Stored, revision_name};
use crate::upgrade::snapshot::Snapshot;
use crate::upgrade::steps::{self, Step};
use crate::upgrade::view::unreadable_message;
use crate::upgrade::{UpgradeAction, UpgradeCheck, UpgradeView, after};

/// Maximum time between two passes while a run is active (U86).
pub(super) const RESYNC: SignedDuration = SignedDuration::from_mins(10);
/// Maximum time between two passes while a run waits for a revision, a kind or a name (U65).
const POLL: SignedDuration = SignedDuration::from_secs(30);

/// The next status of a run and the writes around it, while they are being decided.
struct RunDraft<'a, 'd> {
    deciding: &'d mut Deciding<'a>,
    view: &'a UpgradeView,
    memory: &'a RunMemory,
    now: Timestamp,
    run: &'a UpgradeRun,
    status: UpgradeRunStatus,
    notes: Notes,
    /// All reasons to wait. While there is one, nothing is started.
    waits: BTreeMap<WaitReason, String>,
    /// The listed entries that a controller may still be starting.
    unstarted: Vec<Unstarted<'a>>,
    /// The Promise whose bindings the draft depends on.
    evaluated: Option<String>,
    /// The steps that the status write permits.
    permitted: Vec<Step>,
}

/// What a run in progress works towards.
#[derive(Clone, Copy)]
struct Rollout<'r> {
    snapshot: &'r Snapshot,
    /// The source of limits and windows (U30).
    live: Option<&'r ValidPlan>,
    revision: &'r PromiseRevision,
}

impl<'a> Deciding<'a> {
    pub(super) fn decide_run(&mut self, run: &'a UpgradeRun) -> Checked<()> {
        let rests = run.is_at_rest() && !run.is_deleting() && !run.is_restored();
        if run.is_terminal() || run.has_unknown_state() || rests || self.view.is_unrecorded(run) {
            return Ok(());
        }
        self.plan.wake_at(after(self.now, RESYNC));
        let refusal = self.refusal(&Subject::Run(run.name().into()));
        let mut draft = RunDraft {
            view: self.view,
            memory: self.facts.memory.run(run),
            now: self.now,
            run,
            status: run.stored().clone(),
            notes: Notes::new(steps::STYLE, run, &run.stored().conditions, self.now),
            waits: BTreeMap::new(),
            unstarted: Vec::new(),
            evaluated: None,
            permitted: Vec::new(),
            deciding: self,
        };
        match refusal {
            Some(refusal) if refusal.detail.is_unreportable => return Ok(()),
            Some(refusal) => {
                draft.wait(WaitReason::WriteRefused, format!("Next attempt at {}: {}", refusal.until, refusal.message));
            }
            None if run.is_deleting() => {
                draft.unlist()?;
                draft.end(RunReason::RunCancelled, "Run deleted while in progress");
            }
            None if run.is_restored() => {
                draft.end(
                    RunReason::RunRestored,
                    "This run is a restored copy and does nothing; a new run upgrades what is left",
                );
            }
            None if draft.adopt()? => return Ok(()),
            None => draft.advance()?,
        }
        draft.write()
    }
}

impl<'a> RunDraft<'a, '_> {
    fn wait(&mut self, reason: WaitReason, message: impl Into<String>) {
        ablate!(IgnoresSuspend => if reason == WaitReason::Suspended { return });
        self.waits.insert(reason, message.into());
    }

    /// Waits for a change that a watch may not report.
    fn poll(&mut self, reason: WaitReason, message: impl Into<String>) {
        self.wait(reason, message);
        self.deciding.plan.wake_at(after(self.now, POLL));
    }

    fn was_in_progress(&self) -> bool {
        self.run.state() == Some(RunState::InProgress)
    }

    /// Adds what is missing of finalizer, identity, checkpoint and owner (U8), and returns whether something was.
    fn adopt(&mut self) -> Checked<bool> {
        let mut metadata = self.run.metadata.clone();
        if !self.run.finalizers().iter().any(|finalizer| finalizer == RUN_FINALIZER) {
            metadata.finalizers.get_or_insert_default().push(RUN_FINALIZER.into());
        }
        let identity = format!("{}/{}", self.run.name(), self.run.id());
        let earlier = metadata.annotations.get_or_insert_default().insert(annotation::RUN.into(), identity.clone());
        // A copy under another name brings the checkpoint of its original.
        if earlier != Some(identity) || Checkpoint::read(self.run).is_none() {
            self.first_checkpoint().store(&mut metadata);
        }
        let owners = self.run.owner_references();
        let plan = self.view.plan_of(self.run).filter(|plan| !plan.is_deleting());
        if let Some(plan) = plan.filter(|plan| owners.iter().all(|owner| owner.uid != plan.id())) {
            // A deletion with `--cascade=orphan` removes the reference, and the cache may not show that deletion yet.
            self.deciding.confirm(UpgradeCheck::Plan)?;
            let controls = owners.iter().all(|owner| owner.controller != Some(true));
            metadata.owner_references.get_or_insert_default().push(owner_reference(plan, controls));
        }
        let differs = metadata != self.run.metadata;
        if differs {
            let write = Write::edit(self.run, |run| run.metadata = metadata);
            self.deciding.plan.push(steps::write(UpgradeAction::Adopt(self.run.name().into()), write));
        }
        Ok(differs)
    }

    fn advance(&mut self) -> Checked<()> {
        let (view, run) = (self.view, self.run);
        if run.is_suspended() || run.superseded_by().is_some() {
            self.wait(WaitReason::Suspended, "The run is suspended");
        }
        if run.superseded_by().is_some() && !self.was_in_progress() {
            return self.unlist();
        }
        if self.status.snapshot_hash.is_some() && !view.snapshots.contains_key(run.id()) {
            self.unlist()?;
            let message = format!("Resource snapshot of run \"{}\" is missing or changed", run.name());
            self.end(RunReason::SnapshotMissing, message);
            return Ok(());
        }
        let (live, snapshot) = (self.resolve_plan(), view.snapshot(run));
        if let Some(message) = &view.not_served {
            self.deciding.plan.retry = true;
            self.poll(WaitReason::KindNotServed, message);
            return Ok(());
        }
        self.unlist()?;
        let frozen = snapshot.map(|snapshot| (&*snapshot.plan.promise, &*snapshot.plan.to));
        let Some((promise, to)) = frozen.or(live.map(|live| (live.promise(), live.to()))) else { return Ok(()) };
        if !self.is_consistent(snapshot) {
            return Ok(());
        }
        let Some(revision) = self.resolve_revision(promise, to)? else { return Ok(()) };
        match (snapshot, live) {
            (Some(snapshot), _) if self.was_in_progress() => {
                if self.waits.is_empty() && self.is_next()? {
                    self.take_turn()?;
                }
                self.roll_out(Rollout { snapshot, live, revision })
            }
            (_, Some(live)) => self.begin(live, snapshot, revision),
            (_, None) => Ok(()),
        }
    }

    /// Sets `PlanResolved`, and returns the plan if the run may start resources under it.
    fn resolve_plan(&mut self) -> Option<&'a ValidPlan> {
        let (view, name) = (self.view, &self.run.spec.upgrade_plan_ref.name);
        let frozen = view.snapshots.get(self.run.id()).and_then(|fetched| fetched.snapshot.as_ref().err());
        let frozen = frozen.map(|cause| format!("The frozen plan cannot be used: {cause}"));
        let validity = view.plan_of(self.run).filter(|plan| !plan.is_deleting()).and(view.validity());
        let (reason, message) = match (view.unreadable.first().map(unreadable_message).or(frozen), validity) {
            (Some(message), _) => (WaitReason::PlanInvalid, message),
            (None, Some(Err(invalid))) => (WaitReason::PlanInvalid, invalid.to_string()),
            (None, None) => (WaitReason::PlanNotFound, format!("UpgradePlan \"{name}\" not found")),
            (None, Some(Ok(valid))) => {
                self.notes.set(PlanResolved, true, UpgradeReason::PlanFound, format!("UpgradePlan \"{name}\" found"));
                return Some(valid);
            }
        };
        self.notes.set(PlanResolved, false, reason, &message);
        self.wait(reason, message);
        None
    }

    /// Applies the revision gate (U64 to U67), and returns the target revision if it is ready.
    fn resolve_revision(&mut self, promise: &str, to: &str) -> Checked<Option<&'a PromiseRevision>> {
        let (found, name) = (self.view.revision(promise, to), revision_name(promise, to));
        let mut failures = self.deciding.facts.failures.iter();
        let is_doubted = failures.any(|failed| failed.step.action == UpgradeAction::ConfirmRevision);
        if is_doubted || (self.was_in_progress() && matches!(found, Ok(None))) {
            self.deciding.confirm(UpgradeCheck::Revisions(promise.into()))?;
        }
        match found {
            Ok(Some(_)) => {
                self.notes.set(
                    TargetRevisionReady,
                    true,
                    UpgradeReason::PromiseRevisionReady,
                    format!("{name} is ready"),
                );
            }
            Ok(None) => {
                let (reason, message) = (RunReason::PromiseRevisionNotFound, format!("{name} not found"));
                self.notes.set(TargetRevisionReady, false, reason, &message);
                if self.was_in_progress() {
                    self.end(reason, format!("{name} was deleted during the run"));
                } else {
                    self.poll(WaitReason::RevisionNotFound, message);
                }
            }
            Err(unreadable) => self.poll(WaitReason::KindNotServed, unreadable_message(unreadable)),
        }
        Ok(found.unwrap_or_default())
    }
}

pub(super) fn owner_reference(plan: &UpgradePlan, controls: bool) -> OwnerReference {
    let owner = plan.owner_ref(&()).unwrap_or_default();
    OwnerReference { controller: Some(controls), block_owner_deletion: Some(true), ..owner }
}
