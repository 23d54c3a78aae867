//! Checks of a run's stored status, which a faulty or forging writer may have changed (U111).

use konfidence_types::upgrade::{GroupStatus, WaitReason};

use super::RunDraft;
use super::checkpoint::Checkpoint;
use crate::upgrade::count;
use crate::upgrade::snapshot::Snapshot;

/// Returns the numbers of all resources and of those that have succeeded.
fn sums(groups: &[GroupStatus]) -> [i64; 2] {
    let sum = |of: fn(&GroupStatus) -> i64| groups.iter().map(of).fold(0, i64::saturating_add);
    [sum(|it| it.total), sum(|it| it.succeeded)]
}

impl RunDraft<'_, '_> {
    /// Returns whether the status can be true. Otherwise the run waits.
    pub(super) fn is_consistent(&mut self, snapshot: Option<&Snapshot>) -> bool {
        if snapshot.is_some() {
            // The sums only repeat the groups, so a status without them contradicts nothing.
            let [total, completed] = sums(&self.status.rollout_groups);
            self.status.total_resources.get_or_insert(total);
            self.status.completed_resources.get_or_insert(completed);
        }
        let unconfirmed = || Checkpoint::read(self.run)?.contradiction(&self.status);
        let Some(problem) = self.contradiction(snapshot).or_else(unconfirmed) else { return true };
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
        if [status.total_resources, status.completed_resources] != sums(groups).map(Some) {
            return Some("its sums are not those of its groups".into());
        }
        let mut is_reached = self.was_in_progress();
        for (group, frozen) in groups.iter().zip(&snapshot.groups) {
            let counts = [group.succeeded, group.failed, group.skipped, group.awaiting_health.unwrap_or(0)];
            let is_impossible = counts.iter().any(|count| *count < 0)
                || group.accounted() > if is_reached { group.total } else { 0 }
                || (group.is_closed() && group.failed > count(frozen.tolerance()));
            if is_impossible {
                return Some(format!("the counts of group \"{}\" are impossible", group.name));
            }
            is_reached &= group.is_closed();
        }
        None
    }
}
