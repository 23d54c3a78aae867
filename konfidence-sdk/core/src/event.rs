//! Kubernetes events: the port, and a recording sink.
//!
//! The writer of a transition emits its event after the write, best effort (P47). Emitting must not block: a sink that
//! uses a server queues the event and posts it in the background.

use std::sync::{Arc, Mutex, PoisonError};

use async_trait::async_trait;

use crate::store::ObjectRef;

/// A report to users about one object.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Event {
    /// The object that the event is about.
    pub regarding: ObjectRef,
    /// Whether the event needs attention.
    pub severity: Severity,
    /// Machine-readable reason, `CamelCase`, at most 128 characters: `PromotionStarted`.
    pub reason: &'static str,
    /// What was done, `CamelCase`, at most 128 characters: `Promote`.
    pub action: &'static str,
    /// One sentence for users; sinks truncate it to the API's limit of 1,024 bytes.
    pub note: String,
    /// Events with the same object, reason and identity are stored once, whenever and by whichever process they are
    /// posted. `None`: each is an event of its own.
    pub identity: Option<String>,
}

impl Event {
    /// Returns an event about expected progress.
    pub fn normal(regarding: ObjectRef, reason: &'static str, action: &'static str, note: impl Into<String>) -> Self {
        Self { regarding, severity: Severity::Normal, reason, action, note: note.into(), identity: None }
    }

    /// Returns an event about a problem.
    pub fn warning(regarding: ObjectRef, reason: &'static str, action: &'static str, note: impl Into<String>) -> Self {
        Self { severity: Severity::Warning, ..Self::normal(regarding, reason, action, note) }
    }

    /// Sets the [`identity`](Self::identity), so that a repeated step does not repeat the event.
    #[must_use]
    pub fn identified(self, identity: impl Into<String>) -> Self {
        Self { identity: Some(identity.into()), ..self }
    }
}

/// Kubernetes' two types of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Expected progress.
    Normal,
    /// A problem that may need an operator.
    Warning,
}

impl Severity {
    /// Returns the API's value: `Normal` or `Warning`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Normal => "Normal",
            Self::Warning => "Warning",
        }
    }
}

/// A destination of events.
#[async_trait]
pub trait EventSink: Send + Sync {
    /// Accepts an event: best effort, in order, without blocking.
    fn emit(&self, event: Event);

    /// Returns when the event is stored; it may overtake emitted ones. The default only emits it.
    ///
    /// # Errors
    /// A message, if the event may not be stored.
    async fn post(&self, event: Event) -> Result<(), String> {
        self.emit(event);
        Ok(())
    }
}

#[cfg(feature = "mock")]
mockall::mock! {
    /// A mock of [`EventSink`]. Each event reaches `emit`, also one that is posted.
    pub EventSink {}

    impl EventSink for EventSink {
        fn emit(&self, event: Event);
    }
}

#[async_trait]
impl<E: EventSink + ?Sized> EventSink for &E {
    fn emit(&self, event: Event) {
        (**self).emit(event);
    }

    async fn post(&self, event: Event) -> Result<(), String> {
        (**self).post(event).await
    }
}

#[async_trait]
impl<E: EventSink + ?Sized> EventSink for Arc<E> {
    fn emit(&self, event: Event) {
        (**self).emit(event);
    }

    async fn post(&self, event: Event) -> Result<(), String> {
        (**self).post(event).await
    }
}

/// A sink that drops everything, for tools that report in other ways.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoEvents;

impl EventSink for NoEvents {
    fn emit(&self, _: Event) {}
}

/// A sink that keeps events in memory, in order. Clones share one list.
#[derive(Clone, Debug, Default)]
pub struct RecordedEvents(Arc<Mutex<Vec<Event>>>);

impl RecordedEvents {
    /// Takes out all events recorded since the last call.
    pub fn take(&self) -> Vec<Event> {
        std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the reasons of all events recorded since the last [`take`](Self::take), in order.
    pub fn reasons(&self) -> Vec<&'static str> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).iter().map(|event| event.reason).collect()
    }
}

impl EventSink for RecordedEvents {
    fn emit(&self, event: Event) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(event);
    }
}
