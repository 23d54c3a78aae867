//! Starts within the current group: gates, slots, refusals and stalls (U44 to U51, U88, U92, U99, U101).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::Time;
use konfidence_types::upgrade::UpgradeCondition::{Approved, Stalled, Waiting};
use konfidence_types::upgrade::{MicroTime, ResourceRef, UpgradeReason, WaitReason};

use super::groups::Tally;
use super::{Rollout, RunDraft};
use crate::kernel::gate::Verdict;
use crate::kernel::schedule::Windows;
use crate::upgrade::after;
use crate::upgrade::evaluate::Start;
use crate::upgrade::memory::{CLOSES_NAMESPACE, FailedStart};
use crate::upgrade::run::RunExt;
use crate::upgrade::snapshot::Group;
use crate::upgrade::steps::{self, some_of};

/// Maximum number of listed entries (U99).
pub(super) const MAX_LISTED: usize = 100;
/// Resolution of `startingAt`.
const TICK: SignedDuration = SignedDuration::from_micros(1);

type Candidate<'t> = (&'t ResourceRef, Start<'t>);

impl RunDraft<'_, '_> {
    /// Starts what the gates and the limit allow, and reports what the group waits for. `stops`: U104 holds.
    pub(super) fn start_entries(&mut self, rollout: Rollout<'_>, index: usize, tally: &Tally<'_>, stops: bool) {
        let group = &rollout.snapshot.groups[index];
        let live = rollout.live.and_then(|live| live.groups.iter().find(|live| live.spec.name == group.name()));
        let pace = live.unwrap_or(&group.rules);
        let is_superseded = self.run.superseded_by().is_some();
        let waiting = if stops || is_superseded { &[] } else { &*tally.waiting };
        let is_approved = !is_superseded && self.is_approved(group);
        let is_open = is_approved && !waiting.is_empty() && self.is_in_window(group, index, &pace.windows);

        let (mut chosen, next_retry) = self.candidates(waiting);
        let unfenced = self.unstarted.iter().filter(|entry| self.failing_fence(entry).is_some()).count();
        let free = pace.limit(group.entries.len()).unwrap_or(usize::MAX).saturating_sub(tally.in_flight.len());
        chosen.truncate(if is_open && self.waits.is_empty() { free.saturating_sub(unfenced) } else { 0 });
        let has_more = chosen.len() + unfenced > MAX_LISTED;
        chosen.truncate(MAX_LISTED.saturating_sub(unfenced));
        if !chosen.is_empty() {
            if tally.in_flight.is_empty() && self.unstarted.is_empty() {
                self.group(index).last_progress_at = Some(Time(self.now));
            }
            self.start(rollout, index, &chosen, &pace.windows);
        }

        // The chosen count as in flight already, so that their starts need no second status write.
        let started = tally.in_flight.iter().map(|(resource, in_flight)| (in_flight.since, *resource));
        let mut in_flight: Vec<_> =
            started.chain(chosen.iter().map(|(resource, _)| (Some(self.now), *resource))).collect();
        in_flight.sort();
        let in_flight = (!in_flight.is_empty()).then(|| some_of(in_flight.iter().map(|(_, resource)| resource)));
        if !self.report_refusals(waiting, next_retry) {
            self.report_deadline(group, index, in_flight.as_deref());
        }
        let mut parts = Vec::from_iter(in_flight.map(|resources| format!("in flight: {resources}")));
        if !tally.unreadable.is_empty() && !is_superseded {
            parts.push(format!("correct or skip the unreadable bindings of {}", some_of(&tally.unreadable)));
        }
        if !tally.unconfirmed.is_empty() {
            parts.push(format!("confirming the deletion of {}", some_of(&tally.unconfirmed)));
        }
        if !parts.is_empty() && !has_more {
            self.wait(WaitReason::InFlight, format!("Group \"{}\": {}", group.name(), parts.join("; ")));
        }
    }

    /// Applies the approval gate. Only the run's spec opens it (U88).
    fn is_approved(&mut self, group: &Group) -> bool {
        if !group.rules.needs_approval {
            return true;
        }
        let name = group.name();
        if let Some(approval) = self.run.spec.approvals.iter().find(|approval| approval.group == name) {
            let message = format!("Group \"{name}\": approved by {}", approval.approver);
            self.notes.set(Approved, true, UpgradeReason::GroupApproved, message);
            return true;
        }
        let message = format!("Group \"{name}\": waiting for approval");
        if self.notes.set(Approved, false, UpgradeReason::WaitingForApproval, &message) {
            self.notes.normal(UpgradeReason::WaitingForApproval, &message);
        }
        self.wait(WaitReason::Approval, message);
        false
    }

    pub(super) fn withdraw_approval_request(&mut self) {
        if self.notes.has_reason(Approved, UpgradeReason::WaitingForApproval) {
            self.notes.remove(Approved);
        }
    }

    /// Applies the windows to a group with waiting entries (U50, U51).
    fn is_in_window(&mut self, group: &Group, index: usize, windows: &Windows) -> bool {
        ablate!(IgnoresWindows => return true);
        let verdict = windows.verdict(self.now);
        if let Some(change) = if verdict.is_open() { windows.next_boundary(self.now) } else { verdict.until() } {
            self.deciding.plan.wake_at(change);
        }
        let Verdict::Wait { message, until, .. } = verdict else { return verdict.is_open() };
        let message = format!("Group \"{}\": {message}", group.name());
        let announced = self.run.stored().rollout_groups.get(index).and_then(|stored| stored.next_window_at.clone());
        let is_new = match until {
            Some(until) => announced != Some(Time(until)),
            None => self.waits.is_empty() && self.notes.get(Waiting).is_none_or(|waiting| waiting.message != message),
        };
        if is_new {
            self.notes.normal(UpgradeReason::WaitingForWindow, &message);
        }
        self.group(index).next_window_at = until.map(Time);
        self.wait(WaitReason::Window, message);
        false
    }

    /// Returns the waiting entries that may be tried, in order, and when the next of the others may (U101).
    fn candidates<'t>(&self, waiting: &[Candidate<'t>]) -> (Vec<Candidate<'t>>, Option<Timestamp>) {
        let failed = |resource| self.memory.entries.get(resource).and_then(|it| it.failed.as_ref());
        // Where a fence has failed, another start would renew the slot that the entry is about to give up.
        let listed = self.unstarted.iter().map(|entry| entry.resource);
        let listed: BTreeSet<_> = listed.filter(|it| !self.memory.failed_fences.contains_key(&it.namespace)).collect();
        let unfenced = self.unstarted.iter().filter(|entry| self.failing_fence(entry).is_some());
        let unfenced: BTreeSet<_> = unfenced.map(|entry| &entry.resource.namespace).collect();
        let rank = |(resource, _): &Candidate<'t>| {
            (!listed.contains(resource), failed(*resource).map(|it| it.at), self.holds_up(resource))
        };
        let (mut candidates, mut retries) = (Vec::new(), BTreeSet::new());
        for tenant in waiting.chunk_by(|one, other| one.0.namespace == other.0.namespace) {
            let namespace = &tenant[0].0.namespace;
            let mut is_due = |failed: Option<&FailedStart>| {
                let retry = failed.map(|it| after(it.at, it.delay)).filter(|retry| self.now < *retry);
                retries.extend(retry);
                retry.is_none()
            };
            let failures = || tenant.iter().filter_map(|(resource, _)| failed(*resource));
            if unfenced.contains(namespace) {
                continue;
            }
            if failures().count() < CLOSES_NAMESPACE {
                let due = tenant.iter().copied().filter(|(resource, _)| is_due(self.refused(resource)));
                candidates.extend(due.enumerate());
            } else if is_due(failures().max_by_key(|it| it.at)) {
                candidates.extend(tenant.iter().copied().min_by_key(rank).map(|probe| (0, probe)));
            }
        }
        // After a failure namespaces take turns. Otherwise each failing one would fill all slots for two minutes.
        let takes_turns = !self.memory.unanswered.is_empty();
        candidates.sort_by_cached_key(|(turn, candidate)| (rank(candidate), takes_turns.then_some(*turn)));
        (candidates.into_iter().map(|(_, candidate)| candidate).collect(), retries.first().copied())
    }

    /// Returns whether starts in the resource's namespace are slow or get no certain answer.
    fn holds_up(&self, resource: &ResourceRef) -> bool {
        self.memory.unanswered.contains_key(&resource.namespace) || self.memory.slow.contains(&resource.namespace)
    }

    /// Returns the entry's last refusal.
    fn refused(&self, resource: &ResourceRef) -> Option<&FailedStart> {
        self.memory.entries.get(resource).filter(|attempts| attempts.is_refused)?.failed.as_ref()
    }

    /// Lists the chosen entries and permits their starts (U99).
    fn start(&mut self, rollout: Rollout<'_>, index: usize, chosen: &[Candidate<'_>], windows: &Windows) {
        let (now, status) = (self.now, &mut self.status.rollout_groups[index]);
        status.starting = chosen.iter().map(|(resource, _)| (*resource).clone()).collect();
        ablate!(NoList => status.starting.clear());
        // The write has to change the run even if the list is the same. Another controller may have fenced these
        // entries, and its write that unlists them must then conflict.
        let earliest = status.starting_at.as_mut().map(|previous| {
            self.notes.reset(UpgradeReason::StampInFuture, "startingAt", &mut previous.0);
            after(previous.0, TICK)
        });
        status.starting_at = Some(MicroTime(earliest.unwrap_or(now).max(now)));

        let deadline = after(now, self.view.settings.start_within);
        let boundaries = std::iter::successors(windows.next_boundary(now), |time| windows.next_boundary(*time));
        let closing = boundaries.take_while(|time| *time <= deadline).find(|time| !windows.is_open(*time));
        let latest = closing.map_or(deadline, |closing| after(closing, -TICK));
        self.permitted.push(steps::confirm(rollout.revision).continuing());
        ablate!(NoRevisionGuard => self.permitted.pop());
        // A binding that failed may hang again, as may its neighbours, and must not keep the others from being sent.
        let mut ordered = chosen.to_vec();
        let has_failed = |resource| self.memory.entries.get(resource).is_some_and(|it| it.failed.is_some());
        ordered.sort_by_key(|(resource, _)| (has_failed(*resource), self.holds_up(resource)));
        for (number, (resource, start)) in ordered.into_iter().enumerate() {
            let step = steps::start(self.run, resource, start, &rollout.snapshot.plan.to, now).not_after(latest);
            self.permitted.push(if number == 0 { step.continuing() } else { step });
            ablate!(StartsLate => for step in &mut self.permitted { step.not_after = None });
        }
    }

    /// Reports the waiting entries whose starts were refused, and returns whether there are any (U101).
    fn report_refusals(&mut self, waiting: &[Candidate<'_>], next_retry: Option<Timestamp>) -> bool {
        let refused = waiting.iter().filter_map(|(resource, _)| {
            let attempts = self.memory.entries.get(resource).filter(|it| it.is_refused || next_retry.is_some())?;
            Some((resource, &attempts.failed.as_ref()?.message))
        });
        let (resources, causes): (Vec<&ResourceRef>, Vec<_>) = refused.unzip();
        let Some(cause) = causes.first() else { return false };
        let subject = format!("Could not start {}", some_of(resources));
        self.notes.set(Stalled, true, WaitReason::StartRefused, format!("{subject}: {cause}"));
        if let Some(retry) = next_retry {
            self.wait(WaitReason::StartRefused, format!("{subject}; next attempt at {retry}"));
            self.deciding.plan.wake_at(retry);
        }
        true
    }

    /// Applies `progressDeadline` (U92).
    fn report_deadline(&mut self, group: &Group, index: usize, in_flight: Option<&str>) {
        let since = self.group(index).last_progress_at.as_ref().map(|since| since.0);
        if let (Some(in_flight), Some(since), Some(deadline)) = (in_flight, since, group.rules.progress_deadline) {
            if self.now >= after(since, deadline) {
                let reason = UpgradeReason::ProgressDeadlineExceeded;
                let message = format!("Group \"{}\": no progress since {since}; in flight: {in_flight}", group.name());
                if !self.notes.has_reason(Stalled, reason) {
                    self.notes.warn(reason, &message);
                }
                self.notes.set(Stalled, true, reason, message);
                return;
            }
            self.deciding.plan.wake_at(after(since, deadline));
        }
        self.report_progressing();
    }

    pub(super) fn report_progressing(&mut self) {
        if self.notes.get(Stalled).is_some() {
            self.notes.set(Stalled, false, UpgradeReason::Progressing, "The run is no longer stalled");
        }
    }
}
