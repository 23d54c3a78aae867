//! Seeded sequences of edits and events for one application, and what has to hold during and after each.
//!
//! ```text
//!   seed ─► Sequence ─► play ─► a Stage: simulated here, or on the real node through Konfidence or the plain tools
//!                        └────► Judge: after every write, and at rest
//! ```
//!
//! `tests/README.md` describes the method.

#![allow(clippy::unwrap_used, clippy::panic, clippy::missing_panics_doc, reason = "what fails here fails a test")]

mod app;
mod judge;
mod play;
mod sequence;
pub mod simulated;

pub use app::{App, Fault, Form, GENERATED_TOKEN};
pub use judge::{Judge, Seen};
pub use play::{Outcome, Played, Progress, Stage, StageStatus, play};
pub use sequence::{ByHand, Edit, Event, Incident, Outage, Sequence, Step};
