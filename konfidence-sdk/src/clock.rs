//! The source of the current time. The rules read no other clock.

#[cfg(feature = "mock")]
pub use konfidence_sdk_core::clock::MockClock;
pub use konfidence_sdk_core::clock::{Clock, ManualClock, SystemClock};
