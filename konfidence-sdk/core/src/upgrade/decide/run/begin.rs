//! The beginning of a run: its place in the queue, the turn and the snapshot (U21, U28, U29, U54, U60, U70).

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::kratix::PromiseRevision;
use konfidence_types::upgrade::UpgradeCondition::Waiting;
use konfidence_types::upgrade::{GroupStatus, NameRef, RunState, Turn, UpgradeRun, WaitReason};

use super::{Rollout, RunDraft};
use crate::kernel::Write;
use crate::store::Key;
use crate::upgrade::decide::Checked;
use crate::upgrade::decide::cleanup::delete_config_map;
use crate::upgrade::plan::ValidPlan;
use crate::upgrade::run::{RunExt, Stored};
use crate::upgrade::snapshot::{Snapshot, shards};
use crate::upgrade::steps::{self, Step};
use crate::upgrade::{BindingScope, UpgradeAction, UpgradeCheck, count};

impl RunDraft<'_, '_> {
    /// Decides on a run that has a valid plan and its revision, and is not in progress yet.
    pub(super) fn begin(
        &mut self,
        live: &ValidPlan,
        stored: Option<&Snapshot>,
        revision: &PromiseRevision,
    ) -> Checked<()> {
        self.status.state = Some(RunState::Pending.into());
        // A taken name needs a user, so the wait for another run must not hide it (U110).
        let was_taken = stored.is_none() && self.notes.has_reason(Waiting, WaitReason::SnapshotNameTaken);
        if was_taken && self.is_name_taken(&self.deciding.config_maps(self.run)?, 1) {
            return Ok(());
        }
        let rolls = !self.run.is_suspended();
        if rolls && !self.is_next()? {
            return Ok(());
        }
        let (taken, creates) = if stored.is_none() { self.take_snapshot(live)?.unzip() } else { (None, None) };
        let Some(snapshot) = stored.or(taken.as_ref()) else { return Ok(()) };
        if rolls {
            self.take_turn()?;
        }
        self.deciding.plan.steps.extend(creates.into_iter().flatten());
        if !rolls {
            return Ok(());
        }
        self.deciding.confirm(UpgradeCheck::Bindings(BindingScope::Promise(snapshot.plan.promise.clone())))?;
        self.status.state = Some(RunState::InProgress.into());
        self.roll_out(Rollout { snapshot, live: Some(live), revision })
    }

    /// Returns whether the run has the turn or may take it. Otherwise it is queued.
    pub(super) fn is_next(&mut self) -> Checked<bool> {
        let (is_other, holder) = (|other: &&UpgradeRun| other.id() != self.run.id(), self.deciding.holder()?);
        let mut in_progress =
            self.view.members().filter(is_other).filter(|run| run.state() == Some(RunState::InProgress));
        let ahead = if !self.was_in_progress() {
            in_progress.find(|other| other.is_active() || other.lists_entries()).or(holder.filter(is_other))
        } else if holder.is_some_and(|holder| !is_other(&holder)) {
            None
        } else {
            // The turn was lost in a restore, or forged. A holder that waits for this run would wait for ever.
            in_progress.find(|other| other.lists_entries() || holder.is_some_and(|holder| holder.id() == other.id()))
        };
        if let Some(ahead) = ahead {
            self.wait(WaitReason::Queued, format!("Waiting for run \"{}\" of the same plan", ahead.name()));
        }
        Ok(ahead.is_none())
    }

    pub(super) fn take_turn(&mut self) -> Checked<()> {
        ablate!(NoTurn => return Ok(()));
        let has_it = self.deciding.holder()?.is_some_and(|holder| holder.id() == self.run.id());
        let Some(plan) = self.view.plan.as_deref().filter(|_| !has_it) else { return Ok(()) };
        // A cache may still show a run that has ended, or lack an older one.
        self.deciding.confirm(UpgradeCheck::Runs)?;
        let turn = Turn { name: self.run.name().into(), uid: self.run.id().into() };
        let write = Write::edit_status(plan, |plan| plan.status.get_or_insert_default().turn = Some(turn));
        self.deciding.plan.push(steps::write(UpgradeAction::TakeTurn(self.run.name().into()), write));
        self.deciding.new_holder = Some(self.run);
        Ok(())
    }

    /// Puts a new snapshot into the status, and returns it with the steps that store it. `None`: the run has to wait.
    fn take_snapshot(&mut self, plan: &ValidPlan) -> Checked<Option<(Snapshot, Vec<Step>)>> {
        let (view, run) = (self.view, self.run);
        let existing = self.deciding.config_maps(run)?;
        // Before the bindings are listed, because this wait can last.
        if self.is_name_taken(&existing, 1) {
            return Ok(None);
        }
        self.deciding.confirm(UpgradeCheck::Plan)?;
        self.deciding.confirm(UpgradeCheck::Bindings(BindingScope::Promise(plan.promise().into())))?;
        let (snapshot, left_out) = Snapshot::take(plan, &view.fleet, run.trigger().map(|_| &*view.rivals), self.now);
        let Some((hash, wanted)) = shards::encode(&snapshot, run, &view.settings.namespace) else {
            let message = format!("The snapshot needs more than {} ConfigMaps; split the plan", shards::MAX_SHARDS);
            self.wait(WaitReason::SnapshotTooLarge, message);
            return Ok(None);
        };
        let owned: Vec<_> =
            existing.iter().copied().filter(|it| shards::is_owned(it, run) && !it.is_deleting()).collect();
        if self.is_name_taken(&existing, wanted.len()) || self.replaces(&owned, &wanted) {
            return Ok(None);
        }

        self.report_left_out(&left_out, plan.promise());
        self.status.snapshot_hash = Some(hash);
        self.status.resource_list_refs = wanted.iter().map(|wanted| NameRef { name: wanted.name().into() }).collect();
        let groups = snapshot.groups.iter().map(|group| GroupStatus {
            name: group.name().into(),
            total: count(group.entries.len()),
            awaiting_health: group.rules.health_timeout.map(|_| 0),
            ..GroupStatus::default()
        });
        self.status.rollout_groups = groups.collect();
        self.status.total_resources = Some(self.status.rollout_groups.iter().map(|group| group.total).sum());
        self.status.completed_resources = Some(0);

        let missing = wanted.iter().rev().filter(|wanted| owned.iter().all(|owned| owned.name() != wanted.name()));
        let creates = missing.map(|config_map| {
            steps::write(UpgradeAction::CreateSnapshot(run.name().into()), Write::create(config_map)).continuing()
        });
        Ok(Some((snapshot, creates.collect())))
    }

    /// Returns whether one of the first `shards` names belongs to a ConfigMap that the run can neither use nor delete.
    fn is_name_taken(&mut self, existing: &[&ConfigMap], shards: usize) -> bool {
        let names: Vec<_> = (1..=shards).map(|number| shards::name(self.run.name(), number)).collect();
        let mut unusable = existing.iter().filter(|it| it.is_deleting() || !shards::is_owned(it, self.run));
        let taken = unusable.find(|it| names.iter().any(|name| name == it.name())).map(|it| Key::of(*it));
        if let Some(key) = &taken {
            let message =
                format!("ConfigMap {key} is not this run's snapshot; delete it, or give the run another name");
            self.poll(WaitReason::SnapshotNameTaken, message);
        }
        taken.is_some()
    }

    /// Deletes the ConfigMaps of an interrupted attempt unless they are the `wanted` ones, and returns whether it does.
    ///
    /// The status write before the deletion makes that attempt conflict if it is only paused. It names a uid, so that
    /// it differs each time, and so that no controller takes over what is about to be deleted.
    fn replaces(&mut self, owned: &[&ConfigMap], wanted: &[ConfigMap]) -> bool {
        let Some(last) = owned.last() else { return false };
        let message = format!("Replacing the ConfigMaps of an interrupted snapshot (uid {})", last.id());
        let is_wanted = |owned: &&ConfigMap| {
            let is_equal = |wanted: &ConfigMap| wanted.name() == owned.name() && wanted.data == owned.data;
            shards::total(owned) == Some(wanted.len()) && wanted.iter().any(is_equal)
        };
        if owned.iter().all(is_wanted) && self.notes.get(Waiting).is_none_or(|waiting| waiting.message != message) {
            return false;
        }
        self.wait(WaitReason::SnapshotReplaced, message);
        self.permitted
            .extend(owned.iter().filter_map(|owned| delete_config_map(self.run, owned).map(Step::continuing)));
        true
    }
}
