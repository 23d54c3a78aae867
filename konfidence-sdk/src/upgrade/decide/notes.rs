//! The conditions and events of a status that is being decided.

use std::fmt::Display;

use jiff::Timestamp;
use konfidence_types::Condition;
use konfidence_types::upgrade::{UpgradeCondition, UpgradeReason};

use crate::clock::MAX_CLOCK_SKEW;
use crate::condition::{self, Moves};
use crate::event::Event;
use crate::store::{Object, ObjectRef};
use crate::upgrade::{after, steps};

pub(super) struct Notes {
    pub(super) object: ObjectRef,
    generation: Option<i64>,
    now: Timestamp,
    pub(super) conditions: Vec<Condition>,
    /// Stored only if the status is written (U74).
    pub(super) events: Vec<Event>,
}

impl Notes {
    pub(super) fn new(object: &impl Object, conditions: &[Condition], now: Timestamp) -> Self {
        let (generation, conditions) = (object.meta().generation, conditions.to_vec());
        Self { object: ObjectRef::of(object), generation, now, conditions, events: Vec::new() }
    }

    pub(super) fn get(&self, type_: UpgradeCondition) -> Option<&Condition> {
        konfidence_types::condition(&self.conditions, type_.as_str())
    }

    pub(super) fn has_reason(&self, type_: UpgradeCondition, reason: impl Into<String>) -> bool {
        self.get(type_).is_some_and(|condition| condition.reason == reason.into())
    }

    /// Sets a condition (U72), and returns whether its reason or message is new.
    pub(super) fn set(
        &mut self,
        type_: UpgradeCondition,
        status: bool,
        reason: impl Into<String>,
        message: impl Display,
    ) -> bool {
        let (before, reason) = (self.get(type_), reason.into());
        let state = (if status { "True" } else { "False" }, &*reason);
        let message = steps::one_line(message, steps::MAX_MESSAGE);
        let is_new = before.is_none_or(|before| before.reason != reason || before.message != message);
        let merged =
            condition::merge(before, type_.as_str(), state, message, self.generation, Moves::OnStatus, self.now);
        self.conditions = condition::with(&self.conditions, merged);
        is_new
    }

    pub(super) fn remove(&mut self, type_: UpgradeCondition) {
        self.conditions.retain(|condition| condition.type_ != type_.as_str());
    }

    pub(super) fn normal(&mut self, reason: UpgradeReason, note: impl Display) {
        self.events.push(steps::normal(self.object.clone(), reason.as_str(), note));
    }

    pub(super) fn warn(&mut self, reason: UpgradeReason, note: impl Display) {
        self.events.push(steps::warning(self.object.clone(), reason.as_str(), note));
    }

    /// Returns what a stored time counts as, and resets one that is too far ahead (U108).
    pub(super) fn reset(&mut self, field: &str, time: &mut Timestamp) -> Timestamp {
        if *time > after(self.now, MAX_CLOCK_SKEW) {
            self.warn(UpgradeReason::StampInFuture, format!("{field} was {time}, in the future, and is reset"));
            *time = self.now;
        }
        self.now.min(*time)
    }
}
