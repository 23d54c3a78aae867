//! From a draft to steps: the terminal status, the summarizing conditions, and the status write (U71, U87, U110, U116).

use std::fmt::Display;

use konfidence_types::Time;
use konfidence_types::upgrade::UpgradeCondition::{AtRest, Ready, Reconciling, RunSucceeded, Stalled, Waiting};
use konfidence_types::upgrade::{GroupStatus, RunReason, RunState, UpgradeReason, WaitReason};
use serde_json::Value;

use super::RunDraft;
use super::starts::MAX_LISTED;
use crate::kernel::{Op, Write};
use crate::upgrade::affected::PACE;
use crate::upgrade::decide::Checked;
use crate::upgrade::run::{RunExt, Stored, superseded_message};
use crate::upgrade::{BindingScope, UpgradeAction, UpgradeCheck, steps};

impl RunDraft<'_, '_> {
    /// Makes the run terminal.
    pub(super) fn end(&mut self, reason: RunReason, message: impl Display) {
        let state = match reason {
            RunReason::RunCancelled | RunReason::RunRestored => RunState::Cancelled,
            RunReason::RunCompleted => {
                self.notes.normal(UpgradeReason::UpgradeRunCompleted, self.summary());
                RunState::Completed
            }
            _ => {
                self.notes.warn(UpgradeReason::UpgradeRunFailed, self.summary());
                RunState::Failed
            }
        };
        (self.status.state, self.status.finished_at) = (Some(state.into()), Some(Time(self.now)));
        for group in &mut self.status.rollout_groups {
            (group.starting, group.next_window_at) = (Vec::new(), None);
        }
        self.notes.set(RunSucceeded, state == RunState::Completed, reason, message);
        self.notes.remove(Stalled);
        self.withdraw_approval_request();
    }

    pub(super) fn has_ended(&self) -> bool {
        self.status.state.as_ref().and_then(|state| state.parse().ok()).is_some_and(RunState::is_terminal)
    }

    pub(super) fn summary(&self) -> String {
        let frozen = self.view.snapshot(self.run).map(|snapshot| &*snapshot.plan.to);
        let to = frozen.or(self.view.plan.as_ref().map(|plan| &*plan.spec.upgrade_path.to)).unwrap_or("the target");
        let [completed, total] =
            [self.status.completed_resources, self.status.total_resources].map(Option::unwrap_or_default);
        format!("{completed}/{total} resources upgraded to {to}")
    }

    pub(super) fn write(mut self) -> Checked<()> {
        let unlists = self.fence() || self.run.superseded_by().is_some();
        let is_from_memory = self.reports_own_failure();
        self.report_waiting();
        self.report_readiness();
        self.status.conditions = std::mem::take(&mut self.notes.conditions);
        // Entries that were seen started leave the list with the next write, and are no reason for one (U99).
        let mut stored = self.run.stored().clone();
        for (stored, group) in stored.rollout_groups.iter_mut().zip(&self.status.rollout_groups).filter(|_| !unlists) {
            stored.starting.clone_from(&group.starting);
        }
        // Two controllers remember different failures, and would overwrite each other's report without end (U87).
        if is_from_memory
            && self.memory.reported == self.status.conditions.iter().map(|it| it.message.clone()).collect()
        {
            stored.conditions.clone_from(&self.status.conditions);
        }
        if stored == self.status && self.permitted.is_empty() {
            return Ok(());
        }
        if let Some(promise) = self.evaluated.clone().filter(|_| !self.has_current_bindings()) {
            self.deciding.confirm(UpgradeCheck::Bindings(BindingScope::Promise(promise)))?;
        }
        // Results are counted in bulk (U86), unless a full list shows that more may start (U99).
        let counts = |group: &GroupStatus| (group.accounted(), group.awaiting_health);
        let mut groups = stored.rollout_groups.iter().zip(&self.status.rollout_groups);
        if !self.has_ended() && groups.any(|(old, new)| counts(old) != counts(new) && new.starting.len() < MAX_LISTED) {
            self.deciding.plan.pace = Some(PACE);
        }
        self.advance_checkpoint();
        let action = if self.evaluated.is_some() { UpgradeAction::Record } else { UpgradeAction::Report };
        let mut write = Write::edit_status(self.run, |run| run.status = Some(self.status));
        // Removes the default of the definition, which has made Helm and Flux wait for the first conditions (U116).
        if let (Op::PatchStatus(patch), []) = (&mut write.op, &*self.run.stored().conditions) {
            patch["status"]["observedGeneration"] = Value::Null;
        }
        let write = steps::write(action(self.run.name().into()), write);
        self.deciding.plan.steps.extend(steps::announced(self.notes.events, write).chain(self.permitted));
        Ok(())
    }

    /// Returns whether the cached bindings are at least as new as those that the stored status was decided on (U84).
    /// Older ones would show started entries as waiting, and so free slots that are taken.
    fn has_current_bindings(&self) -> bool {
        ablate!(TrustsCachedBindings => return true);
        self.memory.groups == self.run.stored().rollout_groups
            && self.view.cached_version >= self.deciding.facts.memory.newest_read
    }

    /// Returns whether the conditions describe a failed write, which only this process knows of.
    fn reports_own_failure(&self) -> bool {
        self.notes.has_reason(Stalled, WaitReason::StartRefused)
            || [WaitReason::WriteRefused, WaitReason::FenceFailed].iter().any(|reason| self.waits.contains_key(reason))
    }

    /// Summarizes the run in the three conditions that Helm and Flux read (U116).
    fn report_readiness(&mut self) {
        let of = |type_| self.notes.get(type_).map(|it| (it.reason.clone(), it.message.clone()));
        let (result, waiting) = (of(RunSucceeded).filter(|_| self.has_ended()), of(Waiting));
        let is_stalled = self.notes.get(Stalled).is_some_and(|it| it.status == "True");
        let is_superseded = self.run.superseded_by().is_some();
        if self.has_ended() || is_stalled || is_superseded {
            self.notes.remove(Reconciling);
        } else {
            let (reason, message) = waiting.unwrap_or((UpgradeReason::Progressing.into(), "Starting resources".into()));
            self.notes.set(Reconciling, true, reason, message);
        }
        match result {
            // Without these conditions the tools take a run for finished, and report no failure.
            Some(_) if self.run.is_restored() => self.notes.remove(Ready),
            Some((reason, message)) => {
                let has_completed = reason == RunReason::RunCompleted.as_str();
                if !has_completed {
                    self.notes.set(Stalled, true, &*reason, &message);
                }
                self.notes.set(Ready, has_completed, reason, message);
            }
            None if is_superseded => {
                _ = self.notes.set(Ready, false, WaitReason::Superseded, "The run starts nothing again");
            }
            None => _ = self.notes.set(Ready, false, UpgradeReason::Progressing, "The run has not ended"),
        }
    }

    fn report_waiting(&mut self) {
        use WaitReason::{FenceFailed, InFlight, KindNotServed, Queued, Superseded, WriteRefused};
        if let Some(by) = self.run.superseded_by() {
            let open =
                [KindNotServed, WriteRefused, FenceFailed, InFlight].iter().find_map(|reason| self.waits.get(reason));
            if open.is_none() && !self.has_ended() {
                self.notes.set(AtRest, true, Superseded, "Nothing is in flight");
            } else {
                self.notes.remove(AtRest);
            }
            self.wait(Superseded, superseded_message(by) + &open.map(|open| format!("; {open}")).unwrap_or_default());
        }
        let Some((reason, message)) = self.waits.pop_first().filter(|_| !self.has_ended()) else {
            return self.notes.remove(Waiting);
        };
        if self.notes.set(Waiting, true, reason, &message) && reason == Queued {
            self.notes.normal(UpgradeReason::RunQueued, message);
        }
    }
}
