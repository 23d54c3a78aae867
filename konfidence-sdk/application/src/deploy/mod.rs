//! The domain that deploys a stored application: it is updated in place under its own names, or in part side by side.
//!
//! A *record* beside the controllers says how far the release or the return is, and which vector is installed. Each decision
//! either moves the record on, or makes the objects of Flux what the stored record says. So a crash loses nothing. The
//! states and their transitions are in `record/attempt.rs` and `record/returning.rs`, and the order of the rules in `decide`.
//!
//! Flux applies, and this domain waits: `serving` says from the live objects whether a vector serves. The part that exists once
//! for each vector is a *copy*. The other part gets *adjustments*, which keep its Services away from the pods of copies.
//!
//! While Flux fetches a vector, an *inspection* compares it with the live objects, and may stop it. Before each installation comes a
//! *handover*: replaced stores are stopped, and what serving pods need is marked. *Precautions* say what the installation leaves as it runs.
//!
//! The objects of Flux have no owner, and only sources and copies are ever deleted: deleting a `HelmRelease` would uninstall it. The
//! rules are in `docs/spec/applications.md`. A pass decides for one Stage.
//!
//! A module imports only from the rows below its own, which `cargo xtask check` enforces.
//!
//! | modules | say |
//! |---|---|
//! | `domain` `explain` `removal` | how the kernel drives the domain; what a user is told; what precedes an uninstall |
//! | `decide` `affected` | what one pass does; which Stages a changed object affects |
//! | `steps` | what the steps of a plan mean |
//! | `load` | all that a decision reads |
//! | `memory` | what a process remembers between passes |
//! | `inspection` | what a vector would do to the live objects |
//! | `read` `flux` | how a vector is read; which objects Flux gets |
//! | `record` `serving` | what is stored; what serves |
//! | `live` `progress` `results` `store` | how live objects are read and changed; the states of a wait; a vector's Services; the kinds |

mod affected;
mod decide;
mod domain;
mod explain;
mod flux;
mod inspection;
mod live;
mod load;
mod memory;
mod progress;
mod read;
mod record;
mod removal;
mod results;
mod serving;
mod steps;
mod store;

use std::sync::Arc;

use konfidence_sdk_core::deployers::Settings;
use konfidence_sdk_core::deployers::source::VectorSource;
use konfidence_sdk_core::kernel::Background;
use konfidence_sdk_core::store::Key;
use konfidence_types::Stage;

pub use self::live::{LiveError, LiveObjects, LiveRequest, LiveVerb};
pub use self::removal::suspend_applications;
pub use self::results::preview_target;
pub use self::store::ApplicationStore;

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
    background: Background<Key<Stage>>,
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
