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
//!
//! ```
//! use konfidence_sdk::history::{Histories, Unit, serving_at};
//! use konfidence_sdk::project::Project;
//! use konfidence_sdk::store::{MemoryStore, ObjectStore, Patch};
//!
//! # futures::executor::block_on(async {
//! let store = MemoryStore::new();
//! let prod = Project::builder("bakery").landscape("eu", ["prod"]).create(store.clone()).await?.stage("eu", "prod")?;
//! let stage = store.get(&prod).await?.unwrap();
//! store.patch(&prod, &Patch::edit(&*stage, |it| it.spec.vector = "menu:1".into())).await?;
//!
//! let unit = Unit::stage("bakery", "eu", "prod");
//! Histories::over(store.clone()).reconcile(&unit).await?;
//!
//! let history = store.get(&unit.key()).await?.unwrap();
//! assert_eq!(serving_at(&history.spec.releases, konfidence_sdk::Timestamp::MAX).unwrap().vector, "menu:1");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

mod domain;
mod journal;
mod orders;
mod queries;
mod stages;

use std::sync::Arc;

#[doc(hidden)]
pub use domain::Snapshot;
pub use domain::{HistoryStore, Unit};
pub use queries::{outcome, serving_at, totals};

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
