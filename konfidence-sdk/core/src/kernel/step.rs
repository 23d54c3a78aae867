//! The steps of a plan.

use std::fmt;

use jiff::Timestamp;

use super::domain::Domain;
use super::failure::OnFailure;
use super::write::{Guard, Op, Write, Written};
use crate::event::Event;
use crate::store::StoreError;

/// The work of a step.
#[non_exhaustive]
pub enum Task<D: Domain> {
    /// A conditional write.
    Write(Write<D::Store>),
    /// A live read that must hold before the next step.
    Guard(Guard<D::Store>),
    /// An event that is stored before the next step begins.
    Announce(Event),
    /// An idempotent action outside the store, performed by the domain.
    Effect(D::Effect),
}

/// Check of the response to a write.
pub type Answered = fn(&Op, &Written) -> Result<(), StoreError>;

/// One step: what it means, what it does, and what a failure means.
#[must_use]
pub struct Step<D: Domain> {
    /// Its meaning in the domain's terms, for tests, metrics and logs.
    pub action: D::Action,
    /// The work to do.
    pub task: Task<D>,
    /// What a failure means for the rest of the plan.
    pub on_failure: OnFailure,
    /// The latest instant at which it may begin.
    pub not_after: Option<Timestamp>,
    /// Whether it belongs to the step before it, so that a pass whose time is over does not end between the two.
    pub continues: bool,
    /// Emitted once it is done, in this order.
    pub events: Vec<Event>,
    /// Emitted at the end of the pass, unless a later step on the same object retracts them.
    pub held: Vec<Event>,
    /// Whether it drops the events that earlier steps on its object hold.
    pub retracts: bool,
    /// For a create: if the object already exists and this guard holds for it, the step succeeds.
    pub adopts: Option<Guard<D::Store>>,
    /// For a write: a check of the response. An error counts as a refusal, although the write has happened.
    pub answered: Option<Answered>,
}

impl<D: Domain> Step<D> {
    fn new(action: D::Action, task: Task<D>, on_failure: OnFailure) -> Self {
        let (events, held) = (Vec::new(), Vec::new());
        Self {
            action,
            task,
            on_failure,
            not_after: None,
            continues: false,
            events,
            held,
            retracts: false,
            adopts: None,
            answered: None,
        }
    }

    /// Creates a conditional write, with [`OnFailure::STRICT`].
    pub fn write(action: D::Action, write: Write<D::Store>) -> Self {
        Self::new(action, Task::Write(write), OnFailure::STRICT)
    }

    /// Creates a live read that must hold, with [`OnFailure::STRICT`].
    pub fn guard(action: D::Action, guard: Guard<D::Store>) -> Self {
        Self::new(action, Task::Guard(guard), OnFailure::STRICT)
    }

    /// Creates a step that stores an event before the next step begins. If that fails, the plan continues.
    pub fn announce(action: D::Action, event: Event) -> Self {
        Self::new(action, Task::Announce(event), OnFailure::CONVENIENCE)
    }

    /// Creates an effect, with [`OnFailure::INFORM`].
    pub fn effect(action: D::Action, effect: D::Effect) -> Self {
        Self::new(action, Task::Effect(effect), OnFailure::INFORM)
    }

    /// Sets what a failure means.
    pub fn on_failure(self, on_failure: OnFailure) -> Self {
        Self { on_failure, ..self }
    }

    /// Sets the latest instant at which the step may begin.
    pub fn not_after(self, at: Timestamp) -> Self {
        Self { not_after: Some(at), ..self }
    }

    /// Ties the step to the previous one, so that it runs even if the pass is out of time.
    pub fn continuing(self) -> Self {
        Self { continues: true, ..self }
    }

    /// Emits `event` once the step is done.
    pub fn event(mut self, event: Event) -> Self {
        self.events.push(event);
        self
    }

    /// Emits all of `events` once the step is done.
    pub fn with_events(mut self, events: impl IntoIterator<Item = Event>) -> Self {
        self.events.extend(events);
        self
    }

    /// Emits `event` at the end of the pass, unless a later step on the same object retracts it.
    pub fn held_event(mut self, event: Event) -> Self {
        self.held.push(event);
        self
    }

    /// Drops the events that earlier steps on this object hold.
    pub fn retracting(self) -> Self {
        Self { retracts: true, ..self }
    }

    /// Sets a check of the response. An error counts as a refusal, although the write has happened.
    pub fn answered(self, look: Answered) -> Self {
        Self { answered: Some(look), ..self }
    }

    /// Lets a create succeed if the object already exists and `guard` holds for it.
    pub fn adopting(self, guard: Guard<D::Store>) -> Self {
        Self { adopts: Some(guard), ..self }
    }
}

// Written by hand: a derive would require `D: Clone`.
impl<D: Domain> Clone for Step<D> {
    fn clone(&self) -> Self {
        Self {
            action: self.action.clone(),
            task: self.task.clone(),
            on_failure: self.on_failure,
            not_after: self.not_after,
            continues: self.continues,
            events: self.events.clone(),
            held: self.held.clone(),
            retracts: self.retracts,
            adopts: self.adopts.clone(),
            answered: self.answered,
        }
    }
}

impl<D: Domain> PartialEq for Step<D> {
    fn eq(&self, other: &Self) -> bool {
        self.action == other.action
            && self.task == other.task
            && self.on_failure == other.on_failure
            && self.not_after == other.not_after
            && self.continues == other.continues
            && self.events == other.events
            && self.held == other.held
            && self.retracts == other.retracts
            && self.adopts == other.adopts
    }
}

impl<D: Domain> fmt::Debug for Step<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {:?}", self.action, self.task)
    }
}

impl<D: Domain> Clone for Task<D> {
    fn clone(&self) -> Self {
        match self {
            Self::Write(write) => Self::Write(write.clone()),
            Self::Guard(guard) => Self::Guard(guard.clone()),
            Self::Announce(event) => Self::Announce(event.clone()),
            Self::Effect(effect) => Self::Effect(effect.clone()),
        }
    }
}

impl<D: Domain> PartialEq for Task<D> {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Write(one), Self::Write(other)) => one == other,
            (Self::Guard(one), Self::Guard(other)) => one == other,
            (Self::Announce(one), Self::Announce(other)) => one == other,
            (Self::Effect(one), Self::Effect(other)) => one == other,
            _ => false,
        }
    }
}

impl<D: Domain> fmt::Debug for Task<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write(write) => fmt::Debug::fmt(write, f),
            Self::Guard(guard) => fmt::Debug::fmt(guard, f),
            Self::Announce(event) => write!(f, "announce {}", event.reason),
            Self::Effect(effect) => fmt::Debug::fmt(effect, f),
        }
    }
}
