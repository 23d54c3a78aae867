//! Delivery: from the vector that a Stage asks for to the traffic that reaches it.
//!
//! The new vector is deployed beside the serving one, the stage's one HTTPRoute is switched to it, and the previous
//! vector is retired. A *deployer* runs the workloads and reports their Services; the cluster's admin owns the Gateway.
//!
//! ```text
//!   Stage.spec.vector ─► StageVersion ─► VectorDeployment ─► Ready, with results ─► VectorActivation: the plan
//!                                                                                        │ preflight
//!   route:   old 1 ──warm──► old 1, new 0 ──flip──► new 1, old 0 ──────────clean──► new 1
//!                                                        │ programmed                     │ drain
//!   Stage.status.active:   old ─────────────────────── commit ─► new          old StageVersion deleted
//! ```
//!
//! The route always follows from stored objects: it is the plan of the current activation, or else the Stage's active
//! record. So a rejected or superseded vector needs no undo, and a restart is the same as the next pass. Each write of
//! the route is conditional on the route's version and comes after a live read of the Stage, so a paused process cannot
//! bring back an old vector.
//!
//! The rules are those of `docs/spec/routing.md`. A pass decides for one [`Unit`].

#[macro_use(ablate)]
extern crate konfidence_sdk_core;

use std::sync::Arc;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::Reconciler;
use konfidence_sdk_core::release::ids::split_vector_id;

mod affected;
mod claims;
mod content;
mod decide;
mod domain;
mod explain;
mod hosts;
mod load;
mod memory;
mod release;
#[doc(hidden)]
pub mod remote;
mod reports;
mod route;
#[cfg(test)]
mod sim;
mod snapshot;
mod steps;
#[cfg(test)]
mod tests;

pub use domain::{DeliveryStore, Unit};
#[doc(hidden)]
pub use load::Check;
#[doc(hidden)]
pub use memory::Memory;
#[doc(hidden)]
pub use release::release_steps;
#[doc(hidden)]
pub use reports::stage_reports;
pub use route::{route_name, trial_rules};
#[doc(hidden)]
pub use snapshot::Snapshot;
pub use steps::{Action, RouteWrite};

/// Value of the label `konfidence.cloud/managed-by` on the routes of this domain.
pub const MANAGER: &str = "delivery-controller";

/// Returns the vector id: the name of the objects of one generation of a Stage, and the value of `x-vector-id`.
///
/// ```
/// let vector = "registry.example.com/bakery//bakery.example/menu:2026.9.1-060000000Z";
/// assert_eq!(konfidence_sdk_delivery::vector_id("dev", vector, 1), "dev-454d9sd667v7z");
/// ```
pub fn vector_id(stage: &str, vector: &str, generation: i64) -> String {
    konfidence_sdk_core::release::ids::vector_id(stage, vector, generation)
}

/// Returns the name of the Stage that `id` can be a vector id of.
fn stage_of(id: &str) -> Option<&str> {
    split_vector_id(id).map(|(stage, _)| stage)
}

/// Configuration of this domain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// How long the Gateway knows the new backends before they get traffic, and the old ones afterwards. Zero switches
    /// the route in a single write (R68). One second by default.
    pub warm_up: SignedDuration,
    /// How long the previous vector keeps running after the switch (R56). 30 seconds by default.
    pub drain_period: SignedDuration,
    /// Whether a Service needs a ready endpoint before traffic is switched to it (R45). True by default.
    pub require_endpoints: bool,
}

impl Default for Settings {
    fn default() -> Self {
        let (warm_up, drain_period) = (SignedDuration::from_secs(1), SignedDuration::from_secs(30));
        Self { warm_up, drain_period, require_endpoints: true }
    }
}

/// The domain of delivery.
#[derive(Clone, Debug, Default)]
pub struct Delivery {
    settings: Settings,
    is_in_agent: bool,
}

impl Delivery {
    /// Returns the domain with `settings`.
    pub fn new(settings: Settings) -> Self {
        Self { settings, is_in_agent: false }
    }

    /// Leaves the status of the targets to the hub, for a process whose store is [`remote::Tethered`].
    #[doc(hidden)]
    #[must_use]
    pub fn in_agent(self) -> Self {
        Self { is_in_agent: true, ..self }
    }

    /// Returns the reconciler of this domain over `store`, with the system clock and without events;
    /// [`with_clock`](Reconciler::with_clock) and [`with_events`](Reconciler::with_events) replace them.
    ///
    /// ```
    /// # mod konfidence_sdk { pub(crate) use {konfidence_sdk_core::*, konfidence_sdk_delivery as delivery, konfidence_types as types, serde_json::json}; }
    /// use konfidence_sdk::delivery::{Delivery, Settings, Unit, vector_id};
    /// use konfidence_sdk::store::{Key, MemoryStore, Namespace, ObjectStore};
    /// use konfidence_sdk::types::{Stage, delivery::VectorDeployment};
    /// use konfidence_sdk::json;
    ///
    /// # futures::executor::block_on(async {
    /// let store = MemoryStore::new();
    /// let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": "eu"});
    /// store.insert_raw::<Namespace>(json!({"metadata": {"name": "eu", "labels": labels}}))?;
    /// store.insert_raw::<Stage>(json!({"metadata": {"namespace": "eu", "name": "dev"}, "spec": {"vector": "menu:1"}}))?;
    ///
    /// Delivery::over(store.clone(), Settings::default()).reconcile(&Unit::Stage(Key::new("eu", "dev"))).await?;
    ///
    /// // A deployer takes it from here.
    /// let deployment = store.get(&Key::<VectorDeployment>::new("eu", vector_id("dev", "menu:1", 1))).await?;
    /// assert_eq!(deployment.unwrap().spec.vector, "menu:1");
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub fn over(store: impl DeliveryStore + 'static, settings: Settings) -> Reconciler<Self> {
        Reconciler::new(Self::new(settings), Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}
