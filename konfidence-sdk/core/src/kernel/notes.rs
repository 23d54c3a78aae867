//! The conditions and events of a status that is being decided.

use std::fmt::Display;

use jiff::Timestamp;
use konfidence_types::condition_type::{RECONCILING, STALLED};
use konfidence_types::{Condition, Conditions};

use crate::clock::trusted;
use crate::condition::{self, Moves, cut};
use crate::event::{Event, Severity};
use crate::store::{Object, ObjectRef};
use crate::text::OneLine;

/// How a domain writes its conditions and events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoteStyle {
    action: &'static str,
    moves: Moves,
    one_line: Option<usize>,
    is_identified: bool,
}

impl NoteStyle {
    /// Returns the style of a domain whose events have this [`action`](Event::action).
    pub const fn new(action: &'static str, moves: Moves) -> Self {
        Self { action, moves, one_line: None, is_identified: false }
    }

    /// Escapes messages as [`OneLine`] does, and cuts them to `bytes`.
    #[must_use]
    pub const fn one_line(self, bytes: usize) -> Self {
        Self { one_line: Some(bytes), ..self }
    }

    /// Stores an event with the same object, reason and message only once, however often a decision repeats it.
    #[must_use]
    pub const fn identified(self) -> Self {
        Self { is_identified: true, ..self }
    }

    /// Returns an event in this style.
    pub fn event(self, object: ObjectRef, severity: Severity, reason: &'static str, note: impl Display) -> Event {
        let note = self.message(note);
        let identity = self.is_identified.then(|| format!("{}/{note}", object.uid));
        Event { regarding: object, severity, reason, action: self.action, note, identity }
    }

    fn message(self, text: impl Display) -> String {
        match self.one_line {
            Some(bytes) => cut(&OneLine(text).to_string(), bytes).to_owned(),
            None => text.to_string(),
        }
    }
}

/// A draft of an object's conditions, and the events that go with writing them.
///
/// ```
/// use konfidence_sdk::Timestamp;
/// use konfidence_sdk_core::condition::Moves;
/// use konfidence_sdk_core::kernel::{NoteStyle, Notes};
/// use konfidence_sdk::types::Stage;
///
/// const STYLE: NoteStyle = NoteStyle::new("Bake", Moves::OnReason).one_line(1000);
///
/// let mut notes = Notes::new(STYLE, &Stage::default(), &[], Timestamp::UNIX_EPOCH);
/// for _ in 0..2 {
///     if notes.set("Ready", false, "Cold", "the oven is\ncold") {
///         notes.warn("Cold", "the oven is cold");
///     }
/// }
/// assert_eq!(notes.conditions[0].message, r"the oven is\ncold");
/// assert_eq!(notes.events.len(), 1);
/// ```
#[derive(Clone, Debug)]
pub struct Notes {
    /// The object whose status this is.
    pub object: ObjectRef,
    /// The stored conditions with the changes so far. Write them only if they differ from the stored ones.
    pub conditions: Vec<Condition>,
    /// The events to emit if the status is written.
    pub events: Vec<Event>,
    style: NoteStyle,
    generation: Option<i64>,
    now: Timestamp,
}

impl Notes {
    /// Starts from the stored `conditions` of `object`.
    pub fn new(style: NoteStyle, object: &impl Object, conditions: &[Condition], now: Timestamp) -> Self {
        Self::about(style, ObjectRef::of(object), object.meta().generation, conditions, now)
    }

    /// Starts from the conditions that `object` has.
    pub fn of(style: NoteStyle, object: &(impl Object + Conditions), now: Timestamp) -> Self {
        Self::new(style, object, object.conditions(), now)
    }

    /// Starts from the stored `conditions` of an object that need not parse.
    pub fn about(
        style: NoteStyle,
        object: ObjectRef,
        generation: Option<i64>,
        conditions: &[Condition],
        now: Timestamp,
    ) -> Self {
        Self { object, conditions: conditions.to_vec(), events: Vec::new(), style, generation, now }
    }

    /// Returns the condition of a type.
    pub fn get(&self, type_: impl Into<&'static str>) -> Option<&Condition> {
        konfidence_types::condition(&self.conditions, type_.into())
    }

    /// Returns whether the condition of a type has `reason`.
    pub fn has_reason(&self, type_: impl Into<&'static str>, reason: impl Into<String>) -> bool {
        self.get(type_).is_some_and(|condition| condition.reason == reason.into())
    }

    /// Sets a condition, and returns whether its reason or message is new. The `status` `None` is `Unknown`.
    pub fn set(
        &mut self,
        type_: impl Into<&'static str>,
        status: impl Into<Option<bool>>,
        reason: impl Into<String>,
        message: impl Display,
    ) -> bool {
        let (type_, reason, message) = (type_.into(), reason.into(), self.style.message(message));
        let status = status.into().map_or("Unknown", |status| if status { "True" } else { "False" });
        let before = self.get(type_);
        let merged =
            condition::merge(before, type_, (status, &reason), message, self.generation, self.style.moves, self.now);
        let is_new = before.is_none_or(|before| before.reason != reason || before.message != merged.message);
        self.conditions = condition::with(&self.conditions, merged);
        is_new
    }

    /// Removes the condition of a type.
    pub fn remove(&mut self, type_: impl Into<&'static str>) {
        let type_ = type_.into();
        self.conditions.retain(|condition| condition.type_ != type_);
    }

    /// Sets `Stalled` with the reason and the message of the condition `cause`, or removes it.
    ///
    /// Helm and Flux stop waiting and fail on `Stalled`. So it is for what a user has to correct, and not for an object
    /// that is missing or a server that does not answer: the rest of a release may not have been applied yet.
    pub fn stall(&mut self, cause: impl Into<&'static str>, is_stalled: bool) {
        self.repeat(STALLED, cause.into(), is_stalled);
    }

    /// Sets `Reconciling` with the reason and the message of the condition `cause`, or removes it. Helm and Flux wait for
    /// it as they do for a `Ready` that is not true. A stalled object never has it, so call [`stall`](Self::stall) first.
    pub fn reconcile(&mut self, cause: impl Into<&'static str>, is_pending: bool) {
        self.repeat(RECONCILING, cause.into(), is_pending && self.get(STALLED).is_none());
    }

    fn repeat(&mut self, summary: &'static str, cause: &'static str, applies: bool) {
        match self.get(cause).filter(|_| applies).cloned() {
            Some(cause) => _ = self.set(summary, true, cause.reason, cause.message),
            None => self.remove(summary),
        }
    }

    /// Adds an event about expected progress.
    pub fn normal(&mut self, reason: impl Into<&'static str>, note: impl Display) {
        self.events.push(self.style.event(self.object.clone(), Severity::Normal, reason.into(), note));
    }

    /// Adds an event about a problem.
    pub fn warn(&mut self, reason: impl Into<&'static str>, note: impl Display) {
        self.events.push(self.style.event(self.object.clone(), Severity::Warning, reason.into(), note));
    }

    /// Returns what the stored `time` counts as, which is never later than now. A time that is not [`trusted`] is also
    /// replaced by now, with a warning that has `reason` and names `field`.
    pub fn reset(&mut self, reason: impl Into<&'static str>, field: &str, time: &mut Timestamp) -> Timestamp {
        if trusted(*time, self.now).is_none() {
            self.warn(reason, format!("{field} was {time}, in the future, and is reset"));
            *time = self.now;
        }
        self.now.min(*time)
    }
}
