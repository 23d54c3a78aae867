//! A plan in the making: it leaves out writes that have just failed, and keeps the time.

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::{Facts, Failure, LiveChecks, Notes, Plan, Task};
use konfidence_types::Condition;
use konfidence_types::delivery::DeliveryEvent;
use konfidence_types::delivery::condition_type::OVERDUE;

use super::Checked;
use crate::memory::since;
use crate::steps::Step;
use crate::{Action, Check, Delivery};

/// Minimum and maximum interval at which objects that are not watched are read again (R45).
const LOOK_AGAIN: (SignedDuration, SignedDuration) = (SignedDuration::from_secs(1), SignedDuration::from_secs(15));
/// Time in one reason after which a wait is reported as stalled (R48).
const STALLED_AFTER: SignedDuration = SignedDuration::from_mins(5);
/// The end of the message of a stalled wait.
const STALLED: &str = " (stalled)";

pub(super) struct Draft<'a> {
    pub(super) facts: Facts<'a, Delivery>,
    pub(super) plan: Plan<Delivery>,
    /// The writes that are wanted but left out, because the server has refused them, with its messages.
    pub(super) refused: Vec<(Action, &'a str)>,
}

impl<'a> Draft<'a> {
    pub(super) fn new(facts: &Facts<'a, Delivery>) -> Self {
        Self { facts: *facts, plan: Plan::default(), refused: Vec::new() }
    }

    pub(super) fn now(&self) -> Timestamp {
        self.facts.now
    }

    /// Adds `guards` and the write `step`, unless that has to wait after a failure (R76). Returns whether it was added.
    pub(super) fn propose(&mut self, guards: impl IntoIterator<Item = Step>, step: Step) -> bool {
        let Task::Write(write) = &step.task else { return false };
        if let Some(refused) = self.facts.memory.delaying(write, self.now()) {
            self.plan.wake_at(refused.until);
            self.refused.push((step.action, &refused.message));
            return false;
        }
        let was_uncertain = self.facts.failures.iter().any(|failed| {
            matches!(failed.failure(), Some(Failure::Uncertain { .. }))
                && matches!(&failed.step.task, Task::Write(earlier) if earlier.target == write.target)
        });
        if was_uncertain {
            self.plan.retry = true;
            return false;
        }
        for step in guards.into_iter().chain([step]) {
            self.plan.push(step.continuing());
        }
        true
    }

    /// Asks for those of `checks` that have not been made yet.
    pub(super) fn read(&self, checks: impl IntoIterator<Item = Check>) -> Checked<()> {
        let missing: Vec<_> = checks.into_iter().filter(|check| !self.facts.checks.contains_key(check)).collect();
        if missing.is_empty() { Ok(()) } else { Err(LiveChecks(missing)) }
    }

    /// Returns when `wait` has passed since the stored time `stamp` (R78).
    pub(super) fn end_of(&self, stamp: &str, wait: SignedDuration) -> Timestamp {
        after(self.facts.memory.instant(stamp, self.now()), wait)
    }

    /// Returns whether `time` has come, and otherwise asks for a pass then.
    pub(super) fn has_come(&mut self, time: Timestamp) -> bool {
        if self.now() < time {
            self.plan.wake_at(time);
        }
        time <= self.now()
    }

    /// Returns since when a condition has had `reason`: from now, unless the `stored` one has it already.
    pub(super) fn waiting_since(&self, stored: Option<&Condition>, reason: &str) -> Timestamp {
        let stored = stored.filter(|condition| condition.reason == reason);
        stored.map_or(self.now(), |condition| self.facts.memory.instant(&since(condition), self.now()))
    }

    /// Asks for another pass after as long as the wait has lasted (R45).
    pub(super) fn look_again(&mut self, stored: Option<&Condition>, reason: &str) {
        let waited = self.now().duration_since(self.waiting_since(stored, reason));
        self.plan.wake_at(after(self.now(), waited.clamp(LOOK_AGAIN.0, LOOK_AGAIN.1)));
    }

    /// Sets or removes `Overdue` for a wait whose condition is `stored`, and returns the wait's message (R48).
    pub(super) fn mark_overdue(
        &mut self,
        notes: &mut Notes,
        stored: Option<&Condition>,
        reason: &str,
        message: &str,
    ) -> String {
        // A mark stays, so that two processes with different clocks do not overwrite each other.
        let is_marked = [stored, notes.get(OVERDUE)].iter().all(|it| it.is_some_and(|it| it.reason == reason));
        if !is_marked && !self.has_come(after(self.waiting_since(stored, reason), STALLED_AFTER)) {
            notes.remove(OVERDUE);
            return message.to_owned();
        }
        if notes.set(OVERDUE, true, reason, "it has waited for more than five minutes") {
            notes.warn(DeliveryEvent::ActivationStalled, format!("{reason}: {message}{STALLED}"));
        }
        format!("{message}{STALLED}")
    }
}
