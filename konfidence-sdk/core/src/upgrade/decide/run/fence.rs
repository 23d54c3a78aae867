//! Fences: a listed entry leaves the list only when no delayed start of it can succeed (U100).
//!
//! A decision first empties the lists and notes which entries are still unstarted. Those that it does not list again
//! are fenced before the status write.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{GroupStatus, ResourceRef, WaitReason};

use super::RunDraft;
use super::starts::MAX_LISTED;
use crate::condition::to_the_second;
use crate::kernel::{Failure, Notes};
use crate::upgrade::decide::Checked;
use crate::upgrade::evaluate::{Evaluation, Outcome, failure, was_started_by};
use crate::upgrade::fleet::Binding;
use crate::upgrade::memory::{FailedFence, MAX_CONFLICTS};
use crate::upgrade::run::RunExt;
use crate::upgrade::{BindingScope, UpgradeAction, UpgradeCheck, after, steps};

/// Time after which no start is under way any more: 30 s to send it, and the API server's own timeout of 60 s.
const START_LIFETIME: SignedDuration = SignedDuration::from_mins(2);
/// Delay before a failed fence is tried again.
const RETRY_DELAY: SignedDuration = SignedDuration::from_secs(30);

/// A listed entry whose binding a start could still patch.
#[derive(Clone, Copy)]
pub(super) struct Unstarted<'a> {
    /// Index of its group.
    group: usize,
    pub(super) resource: &'a ResourceRef,
    binding: &'a ResourceBinding,
}

impl<'a> RunDraft<'a, '_> {
    /// Empties the lists of the draft, and notes their unstarted entries. Items that are no entries are dropped (U111).
    pub(super) fn unlist(&mut self) -> Checked<()> {
        self.status.rollout_groups.iter_mut().for_each(|group| group.starting.clear());
        let (view, run) = (self.view, self.run);
        if !self.was_in_progress() || run.is_restored() {
            return Ok(());
        }
        self.evaluated = view.snapshot(run).map(|snapshot| snapshot.plan.promise.clone());
        let current = run.stored().rollout_groups.iter().enumerate().find(|(_, group)| !group.is_closed());
        let Some((group, status)) = current else { return Ok(()) };
        for resource in status.starting.iter().take(MAX_LISTED).collect::<BTreeSet<_>>() {
            let binding = self.startable(group, status, resource)?;
            self.unstarted.extend(binding.map(|binding| Unstarted { group, resource, binding }));
        }
        Ok(())
    }

    fn startable(
        &self,
        index: usize,
        status: &GroupStatus,
        resource: &ResourceRef,
    ) -> Checked<Option<&'a ResourceBinding>> {
        let fleet = &self.view.fleet;
        if let Some(snapshot) = self.view.snapshot(self.run) {
            let outcome = snapshot.groups.get(index).and_then(|group| {
                let binding = fleet.get(&snapshot.plan.promise, resource);
                // A retry can become due by time alone, and the controller that listed it may have a faster clock.
                let evaluation = Evaluation { now: Timestamp::MAX, ..self.evaluation(snapshot, group, status) };
                Some(evaluation.outcome(group.entry(resource)?, binding))
            });
            return Ok(if let Some(Outcome::Waiting(start)) = outcome { Some(start.binding) } else { None });
        }
        // Without the snapshot the entry cannot be evaluated, so whatever may be unstarted is fenced.
        let Some(promise) = self.run.promise() else { return Ok(None) };
        self.deciding.confirm(UpgradeCheck::Bindings(BindingScope::Promise(promise.clone())))?;
        let binding = fleet.get(&promise, resource).and_then(Binding::readable);
        Ok(binding.filter(|binding| !was_started_by(binding, self.run) || failure(binding).is_some()))
    }

    /// Returns the failed fence in the entry's namespace, and the time from which the entry counts as fenced anyway.
    fn failed_fence(&self, entry: &Unstarted<'_>) -> Option<(&'a FailedFence, Timestamp)> {
        let failed = self.memory.failed_fences.get(&entry.resource.namespace)?;
        // Starts in other namespaces move `startingAt`, and must not prolong the wait.
        let listed = self.run.stored().rollout_groups[entry.group].starting_at.as_ref();
        Some((
            failed,
            after(listed.map_or(failed.first, |listed| to_the_second(listed.0).min(failed.first)), START_LIFETIME),
        ))
    }

    /// Returns the failed fence that keeps the entry listed in this decision.
    pub(super) fn failing_fence(&self, entry: &Unstarted<'_>) -> Option<(&'a FailedFence, Timestamp)> {
        self.failed_fence(entry).filter(|(failed, expiry)| self.now < after(failed.last, RETRY_DELAY).min(*expiry))
    }

    /// Returns whether every start of the entry has timed out, or conflicts as this pass's own patches did (U48).
    fn counts_as_fenced(&self, entry: &Unstarted<'_>) -> bool {
        ablate!(UnlistsWithoutFence => return true);
        let conflicts = self.memory.entries.get(entry.resource).map_or(0, |attempts| attempts.conflicts);
        let has_just_conflicted = self.deciding.facts.failures.iter().any(|report| {
            matches!(&report.step.action, UpgradeAction::Fence(_, resource) if resource == entry.resource)
                && report.failure().is_some_and(Failure::needs_new_decision)
        });
        (conflicts >= MAX_CONFLICTS && has_just_conflicted)
            || self.failed_fence(entry).is_some_and(|(_, expiry)| self.now >= expiry)
    }

    /// Fences the unstarted entries that are not listed again, and returns whether one leaves the list.
    pub(super) fn fence(&mut self) -> bool {
        let groups = &self.status.rollout_groups;
        let dropped = self.unstarted.iter().filter(|entry| !groups[entry.group].starting.contains(entry.resource));
        let (failing, leaving): (Vec<Unstarted<'a>>, Vec<_>) =
            dropped.partition(|entry| self.failing_fence(entry).is_some());
        if let Some((first, (failed, expiry))) =
            failing.first().and_then(|first| Some((first, self.failing_fence(first)?)))
        {
            if self.has_ended() || self.group(first.group).is_closed() {
                // The end of the group or the run has to wait for the list to be empty.
                self.status = self.run.stored().clone();
                self.notes = Notes::new(steps::STYLE, self.run, &self.status.conditions, self.now);
                self.permitted.clear();
                self.group(first.group).starting.clear();
            }
            self.group(first.group).starting.extend(failing.iter().map(|entry| entry.resource.clone()));
            let resources = steps::some_of(failing.iter().map(|entry| entry.resource));
            self.wait(
                WaitReason::FenceFailed,
                format!("A start of {resources} may arrive until {expiry}: {}", failed.message),
            );
            self.deciding.plan.wake_at(expiry.min(after(failed.last, RETRY_DELAY)));
        }
        for entry in &leaving {
            if !self.counts_as_fenced(entry) {
                self.deciding.plan.push(steps::fence(self.run, entry.resource, entry.binding));
            }
        }
        !leaving.is_empty()
    }
}
