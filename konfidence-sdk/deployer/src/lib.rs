//! The deployer: Flux or Argo CD runs the vector of each VectorDeployment. `konfidence-sdk/src/deployer.rs` has the overview.

use std::sync::Arc;

use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::{Background, Reconciler};
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::VectorDeployment;

mod affected;
mod components;
mod decide;
mod domain;
mod explain;
mod load;
mod memory;
mod placeholders;
mod record;
#[cfg(test)]
mod sim;
mod snapshot;
mod spec;
mod steps;
mod template;
#[cfg(test)]
mod tests;

#[doc(hidden)]
pub use components::ReadVector;
pub use domain::DeployerStore;
pub use konfidence_sdk_core::deployers::Settings;
pub use konfidence_sdk_core::deployers::source::VectorSource;
pub use konfidence_sdk_core::deployers::workload::WorkloadKind;
#[doc(hidden)]
pub use memory::Memory;
#[doc(hidden)]
pub use snapshot::Snapshot;
pub use steps::Action;

/// Value of the label `konfidence.cloud/managed-by` on the objects of this domain.
pub const MANAGER: &str = "deployer-controller";

/// The domain of the deployer.
#[derive(Clone, Debug, Default)]
pub struct Deployer {
    settings: Settings,
    vectors: Option<VectorSource>,
    background: Background<Key<VectorDeployment>>,
}

impl Deployer {
    /// Returns the domain with `settings`.
    pub fn new(settings: Settings) -> Self {
        Self { settings, ..Self::default() }
    }

    /// Lets templates name the components and the config of a vector, which is then read from `source` (R89).
    #[must_use]
    pub fn with_vectors(self, source: VectorSource) -> Self {
        Self { vectors: Some(source), ..self }
    }

    /// Returns the reconciler of this domain over `store`, with the system clock and without events;
    /// [`with_clock`](Reconciler::with_clock) and [`with_events`](Reconciler::with_events) replace them.
    ///
    /// ```
    /// # mod konfidence_sdk { pub(crate) use {konfidence_sdk_core::*, konfidence_sdk_deployer as deployer}; }
    /// use konfidence_sdk::deployer::Deployer;
    /// use konfidence_sdk::store::{Key, MemoryStore};
    ///
    /// # futures::executor::block_on(async {
    /// let deployer = Deployer::default().over(MemoryStore::new());
    /// let explained = deployer.explain(&Key::new("eu", "dev-454d9sd667v7z")).await?;
    /// assert!(explained.text.starts_with("no template deploys VectorDeployment eu/dev-454d9sd667v7z"));
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub fn over(self, store: impl DeployerStore + 'static) -> Reconciler<Self> {
        Reconciler::new(self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}
