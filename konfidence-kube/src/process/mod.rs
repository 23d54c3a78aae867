//! The composition root: a set of domains on one client.
//!
//! The binaries run a [`Process`] in a cluster, `konfidence dev` on its embedded server, and tests in virtual time. Each
//! domain has its own queue, lease and health checks; caches of equal scope and the watches of definitions are shared.

mod controller;
mod hub;
mod kinds;
mod life_cycle;

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Event;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::kernel::ApiVerb::{Create, Get, List, Watch};
use konfidence_sdk::types::GROUP;
use konfidence_sdk_core::kernel::{Domain, Permission, StoreOver};
use kube::Client;
use tokio_util::sync::CancellationToken;

use crate::election::Election;
use crate::health::Health;
use crate::runtime::definition_watches::DefinitionWatches;
pub use crate::runtime::tuning::Tuning;
use crate::store::KubeStore;
use crate::telemetry::{NoTelemetry, Telemetry};
pub use controller::{Controller, Waker};
use life_cycle::AnyController;

/// Returns the cluster-wide permissions that a process needs besides
/// [those of its domains](konfidence_sdk::kernel::permissions).
pub fn permissions() -> BTreeSet<Permission> {
    [Permission::on::<CustomResourceDefinition>([Get, List, Watch]), Permission::on::<Event>([Create])].into()
}

/// A set of domains on one client. The [crate's documentation](crate) has an example.
#[must_use]
pub struct Process {
    client: Client,
    controllers: Vec<AnyController>,
    clock: Arc<dyn Clock>,
    election: Option<Election>,
    namespaces: Option<BTreeSet<String>>,
    has_hub: bool,
    tuning: Tuning,
    health: Health,
    definitions: DefinitionWatches,
    telemetry: Arc<dyn Telemetry>,
}

impl Process {
    /// Returns a process without domains and without an election.
    pub fn new(client: Client) -> Self {
        Self {
            client,
            controllers: Vec::new(),
            clock: Arc::new(SystemClock),
            election: None,
            namespaces: None,
            has_hub: false,
            tuning: Tuning::DEFAULT,
            health: Health::default(),
            definitions: DefinitionWatches::default(),
            telemetry: Arc::new(NoTelemetry),
        }
    }

    /// Adds a domain, or a [`Controller`] of one.
    ///
    /// [`Domain::NAME`] has to be unique: it names the lease (`konfidence-NAME`), the field manager
    /// (`konfidence-NAME-controller`), the source of events, the health checks and the label of metrics.
    pub fn with<D: Domain>(mut self, domain: impl Into<Controller<D>>) -> Self
    where
        D::Store: StoreOver<KubeStore>,
    {
        self.controllers.push(domain.into().erased());
        self
    }

    /// Sets the clock of decisions, events and the stamps of leases. Wake-ups, pace and back-off follow its
    /// [speed](Clock::speed), down to 10 ms; timeouts, health checks and the renewal of leases stay in real time.
    pub fn with_clock(self, clock: impl Clock + 'static) -> Self {
        Self { clock: Arc::new(clock), ..self }
    }

    /// Makes each domain work only while this process holds its lease.
    pub fn with_election(self, election: Election) -> Self {
        Self { election: Some(election), ..self }
    }

    /// Confines watches, reads and writes of namespaced kinds to `namespaces`, so that Roles suffice for them (P62).
    ///
    /// An object elsewhere is [unreadable](konfidence_sdk::store::Unreadable::out_of_scope), and a list of all namespaces
    /// returns these only. So it is not for a domain that decides on such lists, as landscapes and upgrades do.
    pub fn with_namespaces(self, namespaces: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { namespaces: Some(namespaces.into_iter().map(Into::into).collect()), ..self }
    }

    /// Reads and writes the kinds of `konfidence.cloud`, their definitions and all events with `hub`, as an agent does.
    /// [`with_namespaces`](Self::with_namespaces) then confines only those kinds.
    #[doc(hidden)]
    pub fn with_hub(self, hub: Client) -> Self {
        Self { client: hub::split(self.client.clone(), hub), has_hub: true, ..self }
    }

    /// Sets the tuning of every controller that has none of its own.
    pub fn with_tuning(self, tuning: Tuning) -> Self {
        Self { tuning, ..self }
    }

    /// Records reconciles and writes with `telemetry`.
    pub fn with_telemetry(self, telemetry: Arc<dyn Telemetry>) -> Self {
        Self { telemetry, ..self }
    }

    /// Returns the liveness and readiness checks. A clone follows the running process.
    pub fn health(&self) -> &Health {
        &self.health
    }

    /// Runs until `stop`, then drains running reconciles, posts the last events and releases the leases.
    pub async fn run(mut self, stop: &CancellationToken) {
        let telemetry = self.telemetry.clone();
        let store =
            KubeStore::confined_group(self.client.clone(), self.namespaces.take(), self.has_hub.then_some(GROUP))
                .with_write_observer(Arc::new(move |kind, verb| telemetry.wrote(kind, verb)));
        let mut running = Vec::new();
        for controller in std::mem::take(&mut self.controllers) {
            running.push(controller.run(&self, store.fork(), stop));
        }
        join_all(running).await;
    }
}
