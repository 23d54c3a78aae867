//! Progress through the groups: counts, failures and the result of the run (U39 to U43, U68, U69, U91).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::Time;
use konfidence_types::upgrade::UpgradeCondition::Held;
use konfidence_types::upgrade::{GroupStatus, ResourceFailure, ResourceRef, RunReason, UpgradeReason};

use super::{Rollout, RunDraft};
use crate::condition::cut;
use crate::upgrade::decide::Checked;
use crate::upgrade::evaluate::{Evaluation, Failed, InFlight, Outcome, Start};
use crate::upgrade::run::Stored;
use crate::upgrade::snapshot::{Group, Snapshot};
use crate::upgrade::{BindingScope, UpgradeCheck, after, count, steps};

/// Maximum number of items of `status.failures` (U76).
const MAX_FAILURES: usize = 50;
/// Maximum length of their messages, in bytes.
const MAX_FAILURE_MESSAGE: usize = 256;
/// Maximum number of namespaces that are listed one by one to confirm absences (U31).
const MAX_NAMESPACES: usize = 5;
/// Timeout for Kratix to reset the old failure after it has removed the label of a retry (E8a).
const RESET_TIMEOUT: SignedDuration = SignedDuration::from_mins(1);

/// The entries of the current group by outcome, each in the order of the snapshot.
#[derive(Default)]
pub(super) struct Tally<'t> {
    succeeded: Vec<&'t ResourceRef>,
    skipped: usize,
    absent: Vec<&'t ResourceRef>,
    /// The absent entries that a recent live list still showed.
    pub(super) unconfirmed: Vec<&'t ResourceRef>,
    failed: Vec<(&'t ResourceRef, Failed<'t>)>,
    pub(super) unreadable: Vec<&'t ResourceRef>,
    pub(super) waiting: Vec<(&'t ResourceRef, Start<'t>)>,
    pub(super) in_flight: Vec<(&'t ResourceRef, InFlight)>,
}

impl<'a> RunDraft<'a, '_> {
    pub(super) fn roll_out(&mut self, rollout: Rollout<'_>) -> Checked<()> {
        ablate!(ReopensGroups => self.group(0).finished_at = None);
        let snapshot = rollout.snapshot;
        self.evaluated = Some(snapshot.plan.promise.clone());
        let mut previous = None;
        for index in (0..snapshot.groups.len()).filter(|index| !snapshot.groups[*index].entries.is_empty()) {
            if !self.group(index).is_closed()
                && (self.is_held_before(rollout, index)?
                    || previous.is_some_and(|previous| self.soaks(snapshot, previous))
                    || !self.advance_group(rollout, index)?)
            {
                return Ok(());
            }
            previous = Some(index);
        }
        if let Some(message) = self.notes.get(Held).map(|held| held.message.clone()) {
            self.end(RunReason::RolloutHeld, message);
            return Ok(());
        }
        let message = match self.status.rollout_groups.iter().map(|group| group.failed).sum::<i64>() {
            0 => self.summary(),
            failed => format!("{}; {failed} tolerated failure(s)", self.summary()),
        };
        self.end(RunReason::RunCompleted, message);
        Ok(())
    }

    pub(super) fn group(&mut self, index: usize) -> &mut GroupStatus {
        &mut self.status.rollout_groups[index]
    }

    /// Evaluates the current group, and returns whether it closed and the run goes on.
    fn advance_group(&mut self, rollout: Rollout<'_>, index: usize) -> Checked<bool> {
        let (snapshot, now) = (rollout.snapshot, self.now);
        let (group, to) = (&snapshot.groups[index], &snapshot.plan.to);
        let before = self.group(index).clone();
        let status = &mut self.status.rollout_groups[index];
        self.notes.reset(UpgradeReason::StampInFuture, "startedAt", &mut status.started_at.get_or_insert(Time(now)).0);
        self.notes.reset(
            UpgradeReason::StampInFuture,
            "lastProgressAt",
            &mut status.last_progress_at.get_or_insert(Time(now)).0,
        );
        (status.finished_at, status.next_window_at) = (None, None);

        let tally = self.tally(snapshot, index)?;
        let is_settled = self.record_counts(snapshot, index, &tally);
        let progress = format!(
            "Group \"{}\": {}/{} resources upgraded to {to}",
            group.name(),
            tally.succeeded.len(),
            before.total
        );
        if before.started_at.is_none() {
            self.notes.normal(UpgradeReason::GroupInProgress, &progress);
        }
        self.record_failures(group, to, &tally.failed);

        let excess = excess_failures(group, &tally.failed);
        // A timeout is the absence of a result, which a cache that has stalled shows too (U31).
        let timed_out = tally.failed.iter().any(|(_, failed)| failed.reason == RunReason::HealthTimeoutExceeded);
        let is_final = excess.is_some() || is_settled && before.accounted() < before.total;
        let gave_up = tally.failed.iter().any(|(_, failed)| failed.is_overdue);
        if timed_out && is_final || gave_up && count(tally.failed.len()) > before.failed {
            self.deciding.confirm(UpgradeCheck::Bindings(BindingScope::Promise(snapshot.plan.promise.clone())))?;
        }
        let stops = excess.is_some() && group.rules.stops_on_failure;
        let ends = |(reason, _): &(RunReason, String)| {
            *reason != RunReason::ResourceUpgradeFailed || is_settled || (stops && tally.in_flight.is_empty())
        };
        if let Some((reason, message)) = excess.filter(ends) {
            self.group(index).finished_at = is_settled.then_some(Time(now));
            self.end(reason, message);
            return Ok(false);
        }
        // Health is watched throughout the soak, so such a group stays open until its end.
        if is_settled && !(group.rules.health_timeout.is_some() && self.soaks(snapshot, index)) {
            self.group(index).finished_at = Some(Time(now));
            self.withdraw_approval_request();
            self.report_progressing();
            return Ok(true);
        }
        if before.started_at.is_some() && before.succeeded != count(tally.succeeded.len()) {
            self.notes.normal(UpgradeReason::GroupInProgress, progress);
        }
        self.start_entries(rollout, index, &tally, stops);
        Ok(false)
    }

    /// Evaluates all entries of a group.
    pub(super) fn outcomes<'s>(&self, snapshot: &'s Snapshot, index: usize) -> Vec<(&'s ResourceRef, Outcome<'a>)> {
        let (group, skip) = (&snapshot.groups[index], self.run.spec.skip.iter().collect::<BTreeSet<_>>());
        let evaluation = self.evaluation(snapshot, group, &self.status.rollout_groups[index]);
        let outcomes = group.entries.iter().map(|entry| {
            let (resource, binding) = (&entry.resource, self.view.fleet.get(&snapshot.plan.promise, &entry.resource));
            (resource, if skip.contains(resource) { Outcome::Skipped } else { evaluation.outcome(entry, binding) })
        });
        outcomes.collect()
    }

    pub(super) fn evaluation<'e>(
        &'e self,
        snapshot: &'e Snapshot,
        group: &Group,
        status: &'e GroupStatus,
    ) -> Evaluation<'e> {
        let health_timeout = group.rules.health_timeout;
        Evaluation { run: self.run, to: &snapshot.plan.to, group: status, health_timeout, now: self.now }
    }

    fn tally<'t>(&mut self, snapshot: &'t Snapshot, index: usize) -> Checked<Tally<'t>>
    where
        'a: 't,
    {
        let mut tally = Tally::default();
        for (resource, outcome) in self.outcomes(snapshot, index) {
            match outcome {
                Outcome::Succeeded => tally.succeeded.push(resource),
                Outcome::Skipped => tally.skipped += 1,
                Outcome::Absent => tally.absent.push(resource),
                Outcome::Unreadable => tally.unreadable.push(resource),
                Outcome::Failed(failed) => match self.awaited_reset(index, resource, &failed) {
                    None => tally.failed.push((resource, failed)),
                    deadline => {
                        tally.in_flight.push((resource, InFlight { since: None, awaits_health: false, deadline }));
                    }
                },
                Outcome::Waiting(start) => tally.waiting.push((resource, start)),
                Outcome::InFlight(in_flight) => tally.in_flight.push((resource, in_flight)),
            }
        }
        if let Some(deadline) = tally.in_flight.iter().filter_map(|(_, in_flight)| in_flight.deadline).min() {
            self.deciding.plan.wake_at(deadline);
        }
        let closes = tally.waiting.is_empty() && tally.in_flight.is_empty() && tally.unreadable.is_empty();
        if closes || count(tally.skipped + tally.absent.len()) > self.group(index).skipped {
            tally.unconfirmed = self.confirm_absent(&snapshot.plan.promise, &tally.absent)?;
        }
        tally.skipped += tally.absent.len() - tally.unconfirmed.len();
        Ok(tally)
    }

    /// Returns until when an overdue retry stays in flight. A Kratix that was down or busy may have removed the label
    /// only a moment ago, and resets the failure with its next write (E8a).
    fn awaited_reset(&self, index: usize, resource: &ResourceRef, failed: &Failed<'_>) -> Option<Timestamp> {
        let group = &self.status.rollout_groups[index].name;
        // A restart forgets the times, and must not take back a failure that is recorded.
        if !failed.is_overdue || self.status.failures.iter().any(|item| is_about(item, group, resource)) {
            return None;
        }
        let since = self.memory.unlabelled_since.get(resource).copied().unwrap_or(self.now);
        Some(after(since, RESET_TIMEOUT)).filter(|deadline| self.now < *deadline)
    }

    /// Returns the `absent` bindings that no live list has confirmed. They stay pending until the next (U31).
    fn confirm_absent<'t>(&mut self, promise: &str, absent: &[&'t ResourceRef]) -> Checked<Vec<&'t ResourceRef>> {
        let everywhere = BindingScope::Promise(promise.into());
        let namespaces: Vec<_> = absent.chunk_by(|one, other| one.namespace == other.namespace).collect();
        let at_once = namespaces.len() > MAX_NAMESPACES || self.view.listed_live.contains(&everywhere);
        let mut unconfirmed = Vec::new();
        for resources in namespaces {
            let scope =
                if at_once { everywhere.clone() } else { BindingScope::Namespace(resources[0].namespace.clone()) };
            match self.deciding.facts.memory.listings.get(&scope) {
                Some((until, listed)) if self.now < *until && !self.view.listed_live.contains(&scope) => {
                    for resource in resources.iter().filter(|resource| listed.get(promise, resource).is_some()) {
                        unconfirmed.push(*resource);
                        self.deciding.plan.wake_at(*until);
                    }
                }
                _ => self.deciding.confirm(UpgradeCheck::Bindings(scope))?,
            }
        }
        Ok(unconfirmed)
    }

    /// Stores the counts of a group, and returns whether all its entries are accounted for.
    fn record_counts(&mut self, snapshot: &Snapshot, index: usize, tally: &Tally<'_>) -> bool {
        let group = &snapshot.groups[index];
        let awaiting = tally.in_flight.iter().filter(|(_, in_flight)| in_flight.awaits_health).count();
        let awaiting = group.rules.health_timeout.map(|_| count(awaiting));
        let counts = (count(tally.succeeded.len()), count(tally.failed.len()), count(tally.skipped), awaiting);
        let (now, status) = (self.now, self.group(index));
        if counts != (status.succeeded, status.failed, status.skipped, status.awaiting_health) {
            (status.succeeded, status.failed, status.skipped, status.awaiting_health) = counts;
            status.last_progress_at = Some(Time(now));
        }
        let is_settled = status.accounted() == status.total;
        // Only a group that watches health can have been settled before and still be open.
        if group.rules.health_timeout.is_none() || status.settled_at.is_none() {
            self.group(index).settled_at = is_settled.then(|| Time(self.soak_began(snapshot, group, &tally.succeeded)));
        }
        self.status.completed_resources = Some(self.status.rollout_groups.iter().map(|group| group.succeeded).sum());
        is_settled
    }

    /// Updates the group's items of `status.failures`, with an event for each that is new (U74, U76).
    fn record_failures(&mut self, group: &Group, to: &str, failed: &[(&ResourceRef, Failed<'_>)]) {
        let items = &mut self.status.failures;
        items.truncate(MAX_FAILURES);
        items.retain(|item| {
            item.group != group.name() || failed.iter().any(|(resource, _)| is_about(item, group.name(), resource))
        });
        for &(resource, Failed { reason, message, at, .. }) in failed {
            let place = items.iter().position(|item| is_about(item, group.name(), resource)).unwrap_or(items.len());
            let is_same =
                |item: &ResourceFailure| item.reason == reason.as_str() && item.last_transition_time == Some(Time(at));
            if place >= MAX_FAILURES || items.get(place).is_some_and(is_same) {
                continue;
            }
            let (message, timeout) = (cut(message, steps::MAX_MESSAGE), group.rules.health_timeout_text());
            let (what, message) = match reason {
                RunReason::ResourceUpgradeFailed => (format!("failed to upgrade to {to}: {message}"), Some(message)),
                RunReason::HealthCheckFailed => (format!("failed its health checks at {to}: {message}"), Some(message)),
                _ => (format!("did not pass its health checks at {to} within {timeout}"), None),
            };
            let event =
                steps::warning(self.notes.object.clone(), reason.as_str(), format!("Resource {resource} {what}"));
            self.notes.events.push(event.identified(format!("{}/{}/{resource}/{at}", self.run.id(), group.name())));
            items.resize_with(items.len().max(place + 1), ResourceFailure::default);
            items[place] = ResourceFailure {
                group: group.name().into(),
                namespace: resource.namespace.clone(),
                name: resource.name.clone(),
                reason: reason.into(),
                message: steps::one_line(message.unwrap_or(&what), MAX_FAILURE_MESSAGE),
                last_transition_time: Some(Time(at)),
            };
        }
    }
}

fn is_about(item: &ResourceFailure, group: &str, resource: &ResourceRef) -> bool {
    item.name == resource.name && item.namespace == resource.namespace && item.group == group
}

/// Returns reason and message of the run's failure if more entries failed than the group tolerates (U72, U91).
fn excess_failures(group: &Group, failed: &[(&ResourceRef, Failed<'_>)]) -> Option<(RunReason, String)> {
    ablate!(ToleratesEverything => return None);
    if failed.len() <= group.tolerance() {
        return None;
    }
    let timeout = format!("did not pass their health checks within {}", group.rules.health_timeout_text());
    let reasons = [
        (RunReason::HealthCheckFailed, "failed their health checks"),
        (RunReason::HealthTimeoutExceeded, &timeout),
        (RunReason::ResourceUpgradeFailed, "failed to upgrade"),
    ];
    reasons.into_iter().find_map(|(reason, what)| {
        let these = failed.iter().filter(|(_, failed)| failed.reason == reason).count();
        let message = format!("{these} resource(s) {what} in rollout group \"{}\"", group.name());
        match (these, failed.len() - these) {
            (0, _) => None,
            (_, 0) => Some((reason, message)),
            (_, others) => Some((reason, format!("{message}; {others} other resource(s) failed"))),
        }
    })
}
