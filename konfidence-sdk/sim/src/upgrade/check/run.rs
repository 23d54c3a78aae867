//! Checks of the writes of runs.

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::clock::MAX_CLOCK_SKEW;
use konfidence_sdk_core::store::Key;
use konfidence_types::kratix::{ResourceBinding, UPGRADE_SUCCEEDED};
use konfidence_types::upgrade::{GroupStatus, RunState, UpgradeCondition, UpgradePlan, UpgradeRun, annotation};
use kube::core::ResourceExt;

use super::binding::{has_drifted, has_failed, health, is_at_work};
use super::snapshot::{Entry, Snapshot, duration, hash, share};
use super::{Checked, Life, UpgradeChecker, current, groups, is_stopped, pending, plan_uid};
use crate::upgrade::all;
use crate::{Observed, Pass};

impl UpgradeChecker {
    pub(super) fn run_changed(&mut self, write: &Observed<'_>, old: &UpgradeRun, run: &Arc<UpgradeRun>) -> Checked {
        let (uid, name) = (write.event.object.uid(), write.event.object.name());
        let life = self.runs.entry(uid.to_owned()).or_insert_with(|| {
            let (written, started, retried) = Default::default();
            Life { run: Arc::clone(run), created: write.event.revision, written, started, retried }
        });
        life.run = Arc::clone(run);
        life.started.retain(|key| !run.spec.skip.iter().any(|it| it.name == key.name()));
        let Some(pass) = write.pass else { return Ok(()) };
        life.written.insert(pass.controller, (*pass, Arc::clone(run)));

        self.check_finality(old, run)?;
        if old.status == run.status {
            return Ok(());
        }
        if let Some((plan, time)) = plan_uid(run).zip(run.annotations().get(annotation::TRIGGER_TIME)) {
            let first = self.triggers.insert((plan.clone(), time.clone()), uid.to_owned());
            // U108: beyond this skew, one controller resets the `lastScheduledAt` of the other.
            let is_first = first.is_none_or(|first| first == uid) || self.skew > MAX_CLOCK_SKEW;
            self.require("I9", is_first, name, "is the second run of its trigger")?;
        }
        self.require("I4", !rolls(run) || !self.has_rival(run), name, "is in progress beside another run")?;
        self.require("U70", !rolls(run) || rolls(old) || self.has_turn(run), name, "begins without the turn")?;
        let Some(snapshot) = self.snapshot(run) else {
            return self.require("I5", !rolls(run) && groups(run).is_empty(), name, "has no snapshot");
        };
        self.check_counts(&self.runs[uid], &snapshot, old, write.now)?;
        self.check_list(pass, &self.runs[uid], &snapshot, old, write.now)
    }

    /// Returns whether another run of the plan is in progress.
    pub(super) fn has_rival(&self, run: &UpgradeRun) -> bool {
        all::<UpgradeRun>(&self.store)
            .iter()
            .any(|it| rolls(it) && plan_uid(it) == plan_uid(run) && it.uid() != run.uid())
    }

    /// Returns whether the run holds the turn in the last state of its plan, which may be gone.
    fn has_turn(&self, run: &UpgradeRun) -> bool {
        let plans = self.states(&Key::<UpgradePlan>::cluster(&run.spec.upgrade_plan_ref.name), 0);
        let plan = plans.iter().flatten().rfind(|plan| plan.metadata.uid.as_ref() == plan_uid(run));
        plan.and_then(|plan| Some(&plan.status.as_ref()?.turn.as_ref()?.uid)) == run.metadata.uid.as_ref()
    }

    /// I3, I7.
    fn check_finality(&self, old: &UpgradeRun, run: &UpgradeRun) -> Checked {
        let name = &run.name_any();
        if old.is_terminal() {
            self.require("I7", old.state() == run.state(), name, "leaves a terminal state")?;
            let [before, after] = [old, run].map(|it| (&it.spec, &it.status, it.annotations(), it.owner_references()));
            self.require("I3", before == after, name, "is written after its end")?;
        }
        self.require("I7", hash(old).is_none() || hash(old) == hash(run), name, "gets another snapshot")?;
        let [before, after] = [old, run].map(|it| groups(it).iter().take(current(old)).map(counts));
        self.require("I7", before.eq(after) && current(old) <= current(run), name, "changes a closed group")
    }

    /// I6.
    fn check_counts(&self, life: &Life, snapshot: &Snapshot, old: &UpgradeRun, now: Timestamp) -> Checked {
        let (run, name) = (&*life.run, &life.run.name_any());
        let require = |holds, violation| self.require("I6", holds, name, violation);
        let totals = groups(run).iter().map(|group| group.total);
        require(
            totals.clone().eq(snapshot.entries.iter().map(|it| count(it.iter()))),
            "has other totals than its snapshot",
        )?;
        let sums = run.status.as_ref().and_then(|it| it.total_resources.zip(it.completed_resources));
        require(sums == Some((totals.sum(), groups(run).iter().map(|it| it.succeeded).sum())), "has wrong sums")?;
        let reason = run.condition(UpgradeCondition::RunSucceeded).map(|it| &*it.reason);
        let mut is_exceeded = false;
        for (at, (group, frozen)) in groups(run).iter().zip(&snapshot.groups).enumerate() {
            require(pending(group) >= 0 && counts(group).iter().all(|it| *it >= 0), "has impossible counts")?;
            let is_untouched = counts(group) == [0; 3] && group.starting.is_empty();
            require(is_untouched || at <= current(run) && !is_exceeded, "goes on to a later group")?;
            if groups(old).get(at).map_or([0; 3], counts) != counts(group) {
                let most = self.possible_counts(life, snapshot, at);
                require(counts(group).iter().zip(most).all(|(it, most)| *it <= most), "counts what never happened")?;
            }
            let exceeds = group.failed > share(frozen.max_failures.as_ref(), group.total).unwrap_or(0);
            is_exceeded |= exceeds;
            if run.state() == Some(RunState::Completed) {
                require(pending(group) == 0 && !exceeds, "is completed with pending or failed resources")?;
            } else if exceeds && reason == Some("ResourceUpgradeFailed") {
                let stops = frozen.on_failure.as_ref().map_or(frozen.max_failures.is_some(), |it| it == "Stop")
                    && self.in_flight(life, snapshot, at, now).is_empty();
                require(pending(group) == 0 || stops, "fails before its group has finished")?;
            }
        }
        require(is_exceeded || reason != Some("ResourceUpgradeFailed"), "fails within its tolerance")
    }

    /// Returns how many entries of a group have had, since the run exists, a cause to succeed, to fail, to be skipped.
    fn possible_counts(&self, life: &Life, snapshot: &Snapshot, at: usize) -> [i64; 3] {
        let (to, needs_health) = (&*snapshot.to, snapshot.groups[at].success_criteria.is_some());
        let runs = self.states(&Key::of(&*life.run), life.created);
        let mut most = [0; 3];
        for entry in &snapshot.entries[at] {
            let states = self.states(&entry.key(), life.created);
            let was = |test: &dyn Fn(&ResourceBinding) -> bool| states.iter().flatten().any(|it| test(it));
            let is_healthy = |it: &ResourceBinding| health(it) == "AllRecordsHealthy";
            most[0] += i64::from(was(&|it| it.applied_version() == to && (!needs_health || is_healthy(it))));
            most[1] += i64::from(was(&|it| has_failed(it) || needs_health && it.applied_version() == to));
            let is_named = runs.iter().flatten().flat_map(|run| &run.spec.skip).any(|it| it.name == entry.name);
            let is_left = |it: &ResourceBinding| needs_health && it.applied_version() == to && it.spec.version != to;
            let drifted = was(&|it| is_left(it) || has_drifted(it, entry, to, &life.run));
            most[2] += i64::from(is_named || drifted || states.contains(&None));
        }
        most
    }

    /// I1, I2 and the gates, for entries that join `starting`.
    fn check_list(&self, pass: &Pass, life: &Life, snapshot: &Snapshot, old: &UpgradeRun, now: Timestamp) -> Checked {
        let (run, name) = (&*life.run, &life.run.name_any());
        for (at, (group, frozen)) in groups(run).iter().zip(&snapshot.groups).enumerate() {
            self.require("U71", !run.is_terminal() || group.starting.is_empty(), name, "ends with listed entries")?;
            if group.starting.iter().all(|it| groups(old).get(at).is_some_and(|old| old.starting.contains(it))) {
                continue;
            }
            self.require("I1", !is_stopped(run), name, "lists an entry although it is stopped")?;
            self.require("U70", self.has_turn(run), name, "lists an entry without the turn")?;
            let is_approved = frozen.approval.is_none() || run.spec.approvals.iter().any(|it| it.group == group.name);
            self.require("U88", is_approved, name, "lists an entry without approval")?;
            let has_soaked = groups(run)[..at].iter().zip(&snapshot.groups).all(|(group, frozen)| {
                // U112: a group in which all resources failed may have nothing to soak.
                let settled = group.settled_at.as_ref().or(group.finished_at.as_ref());
                let settled = settled.filter(|_| group.total > group.failed);
                settled.is_none_or(|it| it.0 + duration(frozen.wait_after.as_ref()) <= pass.sent_at + self.skew)
            });
            self.require("U90", has_soaked, name, "lists an entry during a soak")?;

            let mut taken = self.in_flight(life, snapshot, at, now);
            taken.retain(|entry| !group.starting.iter().any(|it| it.name == entry.name));
            let taken = count(taken.iter()) + count(group.starting.iter());
            let mut limits = self
                .live_groups(pass, run, frozen)
                .into_iter()
                .map(|it| share(it.max_concurrent.as_ref(), group.total));
            self.require(
                "I2",
                limits.any(|it| it.is_none_or(|it| taken <= it.max(1))),
                name,
                "lists more than its limit",
            )?;
        }
        Ok(())
    }

    /// Returns the entries of a group that have been in flight ever since the run started them.
    fn in_flight<'a>(&self, life: &Life, snapshot: &'a Snapshot, at: usize, now: Timestamp) -> Vec<&'a Entry> {
        let frozen = &snapshot.groups[at];
        let awaits_health = |binding: &ResourceBinding| {
            let applied = binding.condition(UPGRADE_SUCCEEDED).and_then(|it| it.last_transition_time.as_ref());
            applied.is_some_and(|it| now + self.skew < it.0 + duration(frozen.health_timeout.as_ref()))
        };
        let mut bindings = all::<ResourceBinding>(&self.store);
        bindings.retain(|it| life.started.contains(&Key::of(&**it)));
        bindings.retain(|it| if it.applied_version() == snapshot.to { awaits_health(it) } else { is_at_work(it) });
        snapshot.entries[at].iter().filter(|entry| bindings.iter().any(|it| Key::of(&**it) == entry.key())).collect()
    }
}

fn rolls(run: &UpgradeRun) -> bool {
    run.state() == Some(RunState::InProgress) && run.superseded_by().is_none()
}

fn counts(group: &GroupStatus) -> [i64; 3] {
    [group.succeeded, group.failed, group.skipped]
}

fn count(items: impl Iterator) -> i64 {
    items.map(|_| 1).sum()
}
