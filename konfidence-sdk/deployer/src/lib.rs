//! The deployer: Flux or Argo CD runs the vector of each VectorDeployment.
//!
//! Neither tool can react to a VectorDeployment or report on it. This domain creates their objects from a template that
//! the cluster's admin wrote, and copies their readiness. Delivery then finds the vector's Services (R7).
//!
//! ```text
//!   DeploymentTarget ── spec.template ──► ConfigMap: one to eight objects with placeholders
//!                                              │ filled in once for each vector id
//!                                           ConfigMap: the record, with the digests that the tool has fetched
//!                                              │ created, and repaired after an edit
//!   VectorDeployment ──────── owns ──────► OCIRepository, Kustomization, HelmRelease or Application
//!          ▲                                   │
//!          └────────── VectorDeployed ─────────┘ ready
//! ```
//!
//! Objects are never deleted here: they go with their VectorDeployment. The rules are in section 10 of
//! `docs/spec/routing.md`. A pass decides for one VectorDeployment.
//!
//! A team's own application needs no template: [`InPlace`] updates it under its own names.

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
mod in_place;
mod load;
mod memory;
mod placeholders;
mod readiness;
mod record;
#[cfg(test)]
mod sim;
mod snapshot;
mod spec;
mod steps;
mod template;
#[cfg(test)]
mod tests;
mod workload;

#[doc(hidden)]
pub use components::ReadVector;
pub use components::VectorSource;
pub use domain::DeployerStore;
pub use in_place::{InPlace, InPlaceStore};
#[doc(hidden)]
pub use memory::Memory;
#[doc(hidden)]
pub use snapshot::Snapshot;
pub use steps::Action;
pub use workload::WorkloadKind;

/// Value of the label `konfidence.cloud/managed-by` on the objects of this domain.
pub const MANAGER: &str = "deployer-controller";

/// Configuration of this domain.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// The namespace of the templates and the records, which tenants must not be able to write to. `konfidence-system` by default.
    pub namespace: String,
}

impl Default for Settings {
    fn default() -> Self {
        Self { namespace: "konfidence-system".into() }
    }
}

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
