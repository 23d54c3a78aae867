//! The history of each stage: who released what, when it got the traffic, and why it lost it. `docs/spec/history.md` has the statements.
//!
//! ```text
//!   Stage with its journal, and promotions ┐
//!                                          ├─► StageHistory ─► totals, `konfidence history`, notifications
//!   Serving and its Preparations ──────────┘
//! ```
//!
//! The domain only watches, so it cannot delay a release. What it has missed it fills in from the objects that are left, and
//! otherwise marks as a gap.

mod domain;
mod journal;
mod orders;
mod queries;
mod stages;

use std::sync::Arc;

pub use domain::{HistoryStore, Unit};
#[doc(hidden)]
pub use domain::{Memory, Snapshot};
pub use queries::{outcome, serving_at, totals, written};

use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::Reconciler;

/// The domain of histories.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Histories;

impl Histories {
    /// Returns the reconciler of this domain over `store`, with the system clock.
    pub fn over(store: impl HistoryStore + 'static) -> Reconciler<Self> {
        Reconciler::new(Self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}
