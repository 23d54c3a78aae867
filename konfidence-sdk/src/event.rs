//! Kubernetes events, and the sinks that receive them.
//!
//! The writer of a transition emits its event after the write, and may lose it. A sink must not block: one that uses a
//! server queues the event and posts it in the background.

#[cfg(feature = "mock")]
pub use konfidence_sdk_core::event::MockEventSink;
pub use konfidence_sdk_core::event::{Event, EventSink, NoEvents, RecordedEvents, Severity};
