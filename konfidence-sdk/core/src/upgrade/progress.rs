//! The progress of a run, resource by resource (W115).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::upgrade::{GroupStatus, ResourceRef, RolloutGroup, RunState, UpgradeRun};

use super::evaluate::{Evaluation, Outcome};
use super::run::RunExt;
use super::snapshot::{Group, Snapshot, shards};
use super::{BindingScope, UpgradeView, Upgrades, count};
use crate::kernel::{Reader, Reconciler};
use crate::store::StoreError;

/// How far ahead the openings of a group's windows are listed.
const WEEK: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Maximum number of openings that are listed.
const MAX_OPENINGS: usize = 200;

/// One group of a run's snapshot.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct GroupProgress {
    /// The group as the run froze it.
    pub group: RolloutGroup,
    /// Maximum number of resources in flight; `None`: no limit.
    pub limit: Option<usize>,
    /// Number of failures that are tolerated.
    pub max_failures: usize,
    /// Whether it starts only after an approval.
    pub needs_approval: bool,
    /// Beginning and end of each time within the next seven days in which its frozen windows are open. Empty without
    /// windows.
    pub openings: Vec<(Timestamp, Timestamp)>,
    /// Its entries in the order of their starts. Outside the current group of a run in progress, a binding does not
    /// show what the run did, so an entry has an outcome only if the run has recorded it.
    pub entries: Vec<(ResourceRef, Option<EntryOutcome>)>,
}

/// Where an entry of a group stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum EntryOutcome {
    /// It has not been started.
    Waiting,
    /// It is being upgraded, or its health is awaited.
    InFlight,
    /// It has reached the target.
    Succeeded,
    /// Its upgrade or its health check has failed.
    Failed,
    /// A user skipped it, or its binding is gone or was changed by another writer.
    Skipped,
    /// Its binding does not parse.
    Unreadable,
}

impl Reconciler<Upgrades> {
    /// Lists the groups and entries of a run's snapshot. Returns `None` if it has none that this version can read. Writes
    /// nothing.
    ///
    /// # Errors
    /// Any error of the store's reads.
    pub async fn progress(&self, run: &UpgradeRun) -> Result<Option<Vec<GroupProgress>>, StoreError> {
        let (read, status, now) = (Reader::cached(self.store()), run.stored(), self.clock().now());
        let Some(hash) = &status.snapshot_hash else { return Ok(None) };
        let fetched = shards::fetch(&read, &self.domain().settings.namespace, run, hash).await?;
        let Some(snapshot) = fetched.as_ref().and_then(|it| it.snapshot.as_ref().ok()) else { return Ok(None) };

        let current = status.rollout_groups.iter().position(|group| !group.is_closed());
        let current = current.filter(|_| run.state() == Some(RunState::InProgress));
        let mut view = UpgradeView::default();
        if current.is_some() {
            view.load_bindings(&read, &BindingScope::Promise(snapshot.plan.promise.clone())).await?;
        }
        let groups = snapshot.groups.iter().enumerate().map(|(index, group)| GroupProgress {
            group: group.rules.spec.clone(),
            limit: group.rules.limit(group.entries.len()),
            max_failures: group.tolerance(),
            needs_approval: group.rules.needs_approval,
            openings: openings(group, now),
            entries: match status.rollout_groups.get(index) {
                Some(status) if current == Some(index) => outcomes(&view, run, snapshot, (group, status), now),
                Some(status) => recorded(run, group, status),
                None => group.entries.iter().map(|entry| (entry.resource.clone(), None)).collect(),
            },
        });
        Ok(Some(groups.collect()))
    }
}

fn outcomes(
    view: &UpgradeView,
    run: &UpgradeRun,
    snapshot: &Snapshot,
    (group, status): (&Group, &GroupStatus),
    now: Timestamp,
) -> Vec<(ResourceRef, Option<EntryOutcome>)> {
    let health_timeout = group.rules.health_timeout;
    let evaluation = Evaluation { run, to: &snapshot.plan.to, group: status, health_timeout, now };
    let skipped: BTreeSet<_> = run.spec.skip.iter().collect();
    let outcomes = group.entries.iter().map(|entry| {
        let outcome = match evaluation.outcome(entry, view.fleet.get(&snapshot.plan.promise, &entry.resource)) {
            _ if skipped.contains(&entry.resource) => EntryOutcome::Skipped,
            Outcome::Absent | Outcome::Skipped => EntryOutcome::Skipped,
            Outcome::Unreadable => EntryOutcome::Unreadable,
            Outcome::Succeeded => EntryOutcome::Succeeded,
            Outcome::Failed(_) => EntryOutcome::Failed,
            Outcome::Waiting(_) => EntryOutcome::Waiting,
            Outcome::InFlight(_) => EntryOutcome::InFlight,
        };
        (entry.resource.clone(), Some(outcome))
    });
    outcomes.collect()
}

/// Derives the outcomes of a group that is not the current one from the run's failures, skips and counts.
fn recorded(run: &UpgradeRun, group: &Group, status: &GroupStatus) -> Vec<(ResourceRef, Option<EntryOutcome>)> {
    let failures = run.stored().failures.iter().filter(|failure| failure.group == status.name);
    let failed: BTreeSet<_> = failures.map(|failure| (&failure.namespace, &failure.name)).collect();
    let has_failed = |resource: &ResourceRef| failed.contains(&(&resource.namespace, &resource.name));
    let resources = || group.entries.iter().map(|entry| &entry.resource);
    let listed: BTreeSet<_> = run.spec.skip.iter().collect();
    let mut skipped: BTreeSet<_> = resources().filter(|it| listed.contains(it) && !has_failed(it)).collect();
    // The list of failures is capped, and a resource also counts as skipped if its binding is gone.
    let is_complete = status.is_closed() && count(failed.len()) == status.failed;
    let has_succeeded = is_complete && (status.skipped == 0 || count(skipped.len()) == status.skipped);
    // A skip that came after the group had closed was for a later group.
    if status.is_closed() && count(skipped.len()) > status.skipped {
        skipped.clear();
    }
    let outcomes = resources().map(|resource| {
        let outcome = if has_failed(resource) {
            Some(EntryOutcome::Failed)
        } else if skipped.contains(resource) {
            Some(EntryOutcome::Skipped)
        } else {
            has_succeeded.then_some(EntryOutcome::Succeeded)
        };
        (resource.clone(), outcome)
    });
    outcomes.collect()
}

fn openings(group: &Group, now: Timestamp) -> Vec<(Timestamp, Timestamp)> {
    let (windows, end) = (&group.rules.windows, crate::clock::after(now, WEEK));
    let (mut openings, mut time) = (Vec::new(), now);
    while !group.rules.spec.resource_upgrade_windows.is_empty() && time < end && openings.len() < MAX_OPENINGS {
        let change = windows.next_change(time).map_or(end, |change| change.min(end));
        if windows.is_open(time) {
            openings.push((time, change));
        }
        time = change;
    }
    openings
}
