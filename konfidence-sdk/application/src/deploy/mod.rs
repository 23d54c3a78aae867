//! The domain that deploys a stored application: it is updated in place under its own names, or in part side by side.
//!
//! ```text
//!   Stage asks for a vector
//!        │ read it            ┌───────── only with migrations ────────┐
//!        ▼                    ▼                                       │
//!      Fetch ─ gates open ─► Stores ─► Migration 1 … n ───────────────┴─► Update ─► Done ─► checks, commit
//!        └─────────────────────┴────────────┴───────────────────────────────┴────────┴─► abort: back to the active vector
//!
//!   side by side, after the migrations:      ┌─ if pods leave their place ─┐
//!      Prepare ─► Start ─► Verify: the steps ┴─► Switch ─► Drain ──────────┴─► Settle ─► Done ─► commit
//! ```
//!
//! The part that exists once for each vector is a *copy*. The other part gets *adjustments*, which keep its Services away
//! from the pods of copies.
//!
//! While Flux fetches a vector, an *inspection* compares it with the live objects, and may stop it. Before each installation the way is
//! *cleared*: replaced stores are stopped, and what serving pods need is marked. *Precautions* say what the installation leaves as it runs.
//!
//! A *record* beside the controllers says how far the attempt is, and which vector is installed. Each decision either
//! moves the record on, or makes the objects of Flux what the stored record says. So a crash loses nothing.
//!
//! The objects of Flux have no owner, and only sources and copies are ever deleted: deleting a `HelmRelease` would uninstall it. The
//! rules are in `docs/spec/applications.md`. A pass decides for one Stage.

mod adjustments;
mod affected;
mod contents;
mod copy;
mod decide;
mod domain;
mod explain;
mod flux;
mod inspection;
mod live;
mod load;
mod precautions;
mod progress;
mod read;
mod record;
mod results;
mod steps;

use std::sync::Arc;

use konfidence_sdk_core::internal::deployers::{Settings, source::VectorSource};
use konfidence_sdk_core::kernel::Background;
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::DeliveredStage;

pub use self::domain::ApplicationStore;
pub use self::live::{LiveError, LiveObjects, LiveRequest, LiveVerb};
pub use self::results::preview_target;

/// The domain that runs the Stages of each landscape with a DeploymentTarget of the type `konfidence.cloud/application`.
///
/// ```
/// # mod konfidence_sdk { pub(crate) use {konfidence_sdk_core::*, konfidence_sdk_application as application}; }
/// use std::sync::Arc;
///
/// use konfidence_sdk::application::{Applications, Settings, VectorSource};
/// use konfidence_sdk::kernel::Reconciler;
/// use konfidence_sdk::registry::MemoryRegistry;
/// use konfidence_sdk::store::{Key, MemoryStore};
/// use konfidence_sdk::{clock::SystemClock, event::NoEvents};
///
/// # futures::executor::block_on(async {
/// let vectors = VectorSource::new(Arc::new(MemoryRegistry::new()), vec!["registry.example/{project}".parse()?]);
/// let applications = Applications::new(Settings::default()).with_vectors(vectors);
/// let reconciler = Reconciler::over(applications, MemoryStore::new(), Arc::new(SystemClock), Arc::new(NoEvents));
/// reconciler.reconcile(&Key::new("shop-dev", "dev")).await?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[derive(Clone, Debug, Default)]
pub struct Applications {
    settings: Settings,
    vectors: Option<VectorSource>,
    live: Option<Arc<dyn LiveObjects>>,
    background: Background<Key<DeliveredStage>>,
}

impl Applications {
    /// Returns the domain with `settings`. It deploys nothing until it may [read vectors](Self::with_vectors).
    pub fn new(settings: Settings) -> Self {
        Self { settings, ..Self::default() }
    }

    /// Sets where vectors and their applications are read.
    #[must_use]
    pub fn with_vectors(self, source: VectorSource) -> Self {
        Self { vectors: Some(source), ..self }
    }

    /// Sets how the objects that run are read and changed. Without that, a vector whose store replaces another is refused.
    #[must_use]
    pub fn with_live_objects(self, live: Arc<dyn LiveObjects>) -> Self {
        Self { live: Some(live), ..self }
    }
}
