//! Checks of a run's stored status, which a faulty or forging writer may have changed (U111).

use konfidence_types::kratix::UPGRADE_SUCCEEDED;
use konfidence_types::upgrade::{GroupStatus, WaitReason};

use super::RunDraft;
use crate::upgrade::count;
use crate::upgrade::evaluate::{Outcome, transition_time};
use crate::upgrade::run::Stored;
use crate::upgrade::snapshot::Snapshot;

impl RunDraft<'_, '_> {
    /// Returns whether the status can be true. Otherwise the run waits.
    pub(super) fn is_consistent(&mut self, snapshot: Option<&Snapshot>) -> bool {
        let Some(problem) = self.contradiction(snapshot) else { return true };
        let message = format!("The status contradicts the snapshot: {problem}; delete the run and create a new one");
        self.wait(WaitReason::StatusContradicts, message);
        false
    }

    fn contradiction(&self, snapshot: Option<&Snapshot>) -> Option<String> {
        let (status, groups) = (&self.status, &self.status.rollout_groups);
        let Some(snapshot) = snapshot else {
            // A second snapshot would not be the one that was reviewed and approved.
            let had_one = self.was_in_progress() || !groups.is_empty() || !self.run.spec.approvals.is_empty();
            return had_one.then(|| "snapshotHash is missing".into());
        };
        let frozen = snapshot.groups.iter().map(|group| (group.name(), count(group.entries.len())));
        if !frozen.eq(groups.iter().map(|group| (&*group.name, group.total))) {
            return Some("it has other groups or totals".into());
        }
        let sum = |of: fn(&GroupStatus) -> i64| Some(groups.iter().map(of).fold(0, i64::saturating_add));
        if (status.total_resources, status.completed_resources) != (sum(|it| it.total), sum(|it| it.succeeded)) {
            return Some("its sums are not those of its groups".into());
        }
        let mut is_reached = self.was_in_progress();
        for (index, (group, frozen)) in groups.iter().zip(&snapshot.groups).enumerate() {
            let counts = [group.succeeded, group.failed, group.skipped, group.awaiting_health.unwrap_or(0)];
            let is_impossible = counts.iter().any(|count| *count < 0)
                || group.accounted() > if is_reached { group.total } else { 0 }
                || (group.is_closed()
                    && (group.failed > count(frozen.tolerance()) || self.untouched(snapshot, index) > group.skipped));
            if is_impossible {
                return Some(format!("the counts of group \"{}\" are impossible", group.name));
            }
            is_reached &= group.is_closed();
        }
        None
    }

    /// Counts the entries that Kratix has not worked on since before the run. They neither succeeded nor failed.
    fn untouched(&self, snapshot: &Snapshot, index: usize) -> i64 {
        let is_untouched = |outcome: &Outcome<'_>| {
            let Outcome::Waiting(start) = outcome else { return false };
            let worked_on = start.binding.condition(UPGRADE_SUCCEEDED).map(transition_time);
            worked_on.max(Some(start.binding.created())) < Some(self.run.created())
        };
        count(self.outcomes(snapshot, index).iter().filter(|(_, outcome)| is_untouched(outcome)).count())
    }
}
