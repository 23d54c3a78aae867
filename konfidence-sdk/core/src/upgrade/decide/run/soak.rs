//! Soaks: the wait after a group, and the part of it that was served before this run (U90, U112).

use jiff::Timestamp;
use konfidence_types::Time;
use konfidence_types::kratix::{HEALTH_CHECKS_SUCCEEDED, UPGRADE_SUCCEEDED};
use konfidence_types::upgrade::{ResourceRef, UpgradeReason, WaitReason};

use super::RunDraft;
use crate::clock::trusted;
use crate::upgrade::after;
use crate::upgrade::evaluate::transition_time;
use crate::upgrade::fleet::acted;
use crate::upgrade::run::Stored;
use crate::upgrade::snapshot::{Entry, Group, Snapshot};

impl RunDraft<'_, '_> {
    /// Returns whether `waitAfter` of a settled group still holds the next one back (U90).
    pub(super) fn soaks(&mut self, snapshot: &Snapshot, index: usize) -> bool {
        let (group, to, now) = (&snapshot.groups[index], &snapshot.plan.to, self.now);
        let has_next = snapshot.groups[index + 1..].iter().any(|later| !later.entries.is_empty());
        let Some(wait) = group.rules.wait_after.filter(|_| has_next) else { return false };
        let status = &mut self.status.rollout_groups[index];
        // Each run retries a tolerated failure. If the group has nothing else, a soak would begin again with each run.
        let is_retry = |entry: &Entry| entry.spec_version == *to && entry.last_applied_version != *to;
        if status.failed == status.total && group.entries.iter().all(is_retry) {
            return false;
        }
        let settled = status.settled_at.get_or_insert(Time(now));
        self.notes.reset(UpgradeReason::StampInFuture, "settledAt", &mut settled.0);
        let until = after(settled.0, wait);
        if now < until {
            self.wait(WaitReason::Soaking, format!("Group \"{}\": soaking until {until}", group.name()));
            self.deciding.plan.wake_at(until);
        }
        now < until
    }

    /// Returns when the soak of a group began that settles now. If all resources that `succeeded` were at the target
    /// before this run, that is when the last of them got there and, where health counts, became healthy (U112).
    pub(super) fn soak_began(&self, snapshot: &Snapshot, group: &Group, succeeded: &[&ResourceRef]) -> Timestamp {
        let (promise, to, now) = (&snapshot.plan.promise, &snapshot.plan.to, self.now);
        let proven_since = |resource: &ResourceRef| {
            group.entry(resource).filter(|entry| entry.last_applied_version == *to)?;
            let binding = self.view.fleet.get(promise, resource)?.readable()?;
            let health = binding.condition(HEALTH_CHECKS_SUCCEEDED).filter(|_| group.rules.health_timeout.is_some());
            let changes = binding.condition(UPGRADE_SUCCEEDED).into_iter().chain(health).map(transition_time);
            let times = changes.chain(acted(binding, to)).chain([binding.created()]);
            times.filter_map(|time| trusted(time, now)).max()
        };
        let served = succeeded.iter().filter(|_| group.rules.wait_after.is_some());
        let began = served.map(|resource| proven_since(resource).unwrap_or(now)).max();
        began.map_or(now, |began| crate::condition::to_the_second(began).min(now))
    }
}
