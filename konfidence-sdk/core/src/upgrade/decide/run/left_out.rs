//! Resources that a run does not upgrade: their report, and rollbacks that hold the rollout (U23, U107, U113 to U115).

use konfidence_types::upgrade::UpgradeCondition::{self, EmptyGroups, Held};
use konfidence_types::upgrade::{RunReason, UpgradeReason};

use super::{Rollout, RunDraft};
use crate::upgrade::decide::Checked;
use crate::upgrade::snapshot::{Entry, Ignored, LeftOut, hold_message, is_rolled_back};
use crate::upgrade::steps::some_of;
use crate::upgrade::{BindingScope, UpgradeCheck};

impl RunDraft<'_, '_> {
    /// Records in conditions what the new snapshot leaves out, and warns of what a user would expect in it.
    pub(super) fn report_left_out(&mut self, left_out: &LeftOut, promise: &str) {
        if let Some(message) = left_out.message() {
            self.notes.set(UpgradeCondition::LeftOut, true, UpgradeReason::BindingsIgnored, message);
        }
        if !left_out.empty_groups.is_empty() {
            let groups = some_of(left_out.empty_groups.iter().map(|name| format!("\"{name}\"")));
            let message = format!("The selectors of {groups} match no binding of promise \"{promise}\"");
            self.notes.set(EmptyGroups, true, UpgradeReason::NothingSelected, message);
        }
        if let Some(message) = &left_out.hold {
            self.notes.set(Held, true, UpgradeReason::RolledBack, message);
        }

        let summary = |count: usize| format!("{count} binding(s) of promise \"{promise}\" ignored");
        let (mut counts, mut others) = (Vec::new(), Vec::new());
        for (why, resources) in &left_out.resources {
            let note = || format!("{}: {}", summary(resources.len()), why.remedy().unwrap_or_default());
            match why {
                Ignored::Floating => self.notes.warn(UpgradeReason::FloatingBindingsIgnored, note()),
                Ignored::Unversioned => self.notes.warn(UpgradeReason::UnversionedBindingsIgnored, note()),
                Ignored::Unreadable
                | Ignored::NeverDeployed
                | Ignored::RolledBack
                | Ignored::AfterRollback
                | Ignored::Contested => {
                    counts.push(format!("{} {}", resources.len(), why.text()));
                    others.extend(resources);
                }
                _ => {}
            }
        }
        if !others.is_empty() {
            let note = format!("{} ({}): {}", summary(others.len()), counts.join(", "), some_of(others));
            self.notes.warn(UpgradeReason::BindingsIgnored, note);
        }
    }

    /// Ends the run if an entry of a group before `index` was rolled back, and returns whether it does (U115). Such an
    /// entry counts as skipped or as succeeded, so nothing else would keep this group from starting.
    pub(super) fn is_held_before(&mut self, rollout: Rollout<'_>, index: usize) -> Checked<bool> {
        if self.group(index).starting_at.is_some() {
            return Ok(false);
        }
        let (promise, to) = (&rollout.snapshot.plan.promise, &rollout.snapshot.plan.to);
        let holds = |entry: &&Entry| {
            let binding = self.view.fleet.get(promise, &entry.resource).and_then(|it| it.readable());
            binding.is_some_and(|it| is_rolled_back(it, to)) && !self.run.spec.skip.contains(&entry.resource)
        };
        let message = rollout.snapshot.groups[..index].iter().find_map(|group| {
            let resources: Vec<_> = group.entries.iter().filter(holds).map(|it| it.resource.clone()).collect();
            (!resources.is_empty()).then(|| hold_message(group.name(), to, &resources))
        });
        let Some(message) = message else { return Ok(false) };
        // A cache may still show a rollback that this run has undone.
        self.deciding.confirm(UpgradeCheck::Bindings(BindingScope::Promise(promise.clone())))?;
        self.notes.set(Held, true, UpgradeReason::RolledBack, &message);
        self.end(RunReason::RolloutHeld, message);
        Ok(true)
    }
}
