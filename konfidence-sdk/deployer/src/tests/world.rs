//! One VectorDeployment in `eu` with a template, and what the admin, Flux and Argo CD do.

use futures::FutureExt;
use futures::executor::block_on;
use jiff::SignedDuration;
pub(super) use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::clock::{Clock, ManualClock};
use konfidence_sdk_core::event::RecordedEvents;
pub(super) use konfidence_sdk_core::kernel::fixture::NamedObjects;
use konfidence_sdk_core::kernel::fixture::{store_with_manual_collector, text};
use konfidence_sdk_core::kernel::{Due, Fact, Outcome, Reconciler};
pub(super) use konfidence_sdk_core::store::{Fault, Verb};
use konfidence_sdk_core::store::{FaultyStore, Key, MemoryStore, Object, RecordingStore};
use konfidence_sdk_sim::internal::flux;
pub(super) use konfidence_sdk_sim::internal::flux::Outcome::{Runs, Succeeds};
pub(super) use konfidence_types::delivery::{DeploymentTarget, VectorDeployment};
pub(super) use konfidence_types::deployer::{Application, HelmRelease, Kustomization, OciRepository};
pub(super) use serde_json::json;

use crate::Deployer;

/// A failure whose message has several lines, as those of Flux often do.
pub(super) const FAILS: flux::Outcome<'_> = flux::Outcome::Fails("so\nit is\n");
pub(super) const ID: &str = "dev-454d9sd667v7z";
pub(super) const RECORD: &str = "eu.dev-454d9sd667v7z";
pub(super) const SOURCE: &str =
    "{apiVersion: source.toolkit.fluxcd.io/v1, kind: OCIRepository, metadata: {name: '${id}'}, spec: {url: a}}";
pub(super) const APPLY: &str =
    "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: '${id}'}, spec: {}}";
pub(super) const APPLICATION: &str =
    "{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: '${id}'}, spec: {}}";

pub(super) struct World {
    pub(super) store: MemoryStore,
    pub(super) faults: FaultyStore<MemoryStore>,
    pub(super) requests: RecordingStore<FaultyStore<MemoryStore>>,
    pub(super) events: RecordedEvents,
    clock: ManualClock,
    controller: Reconciler<Deployer>,
}

impl NamedObjects for World {
    fn memory(&self) -> &MemoryStore {
        &self.store
    }

    fn key<K: Object>(&self, name: &str) -> Key<K> {
        Key::new(if K::kind(&()) == "ConfigMap" { "konfidence-system" } else { "eu" }, name)
    }
}

impl World {
    /// Returns a world whose template `web` has these objects.
    pub(super) fn with(objects: &[&str]) -> Self {
        Self::of(Deployer::default(), "registry.example/bakery/menu:1.0.0", objects)
    }

    pub(super) fn of(deployer: Deployer, vector: &str, objects: &[&str]) -> Self {
        let (store, clock) = store_with_manual_collector("2026-09-01T06:00:00Z".parse().unwrap());
        let faults = FaultyStore::new(store.clone(), 0);
        let (requests, events) = (RecordingStore::new(faults.clone()), RecordedEvents::default());
        let controller = deployer.over(requests.clone()).with_clock(clock.clone()).with_events(events.clone());
        let world = Self { store, faults, requests, events, clock, controller };
        let owner = json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StageVersion", "name": ID, "uid": "v", "controller": true});
        world.create::<VectorDeployment>(
            ID,
            json!({"metadata": {"ownerReferences": [owner]}, "spec": {"vector": vector}}),
        );
        world.add_target("services", "web");
        world.create::<ConfigMap>(
            "web",
            json!({"metadata": {"labels": {"konfidence.cloud/deployer-template": "true"}}}),
        );
        world.set_template(objects);
        world
    }

    /// Returns a world whose source and Kustomization are ready, and forgets the writes and events.
    pub(super) fn running() -> Self {
        let world = Self::with(&[SOURCE, APPLY]);
        world.pass();
        world.flux_says::<OciRepository>(Succeeds);
        world.flux_says::<Kustomization>(Succeeds);
        assert_eq!(world.state(), "True/VectorDeployed");
        assert_eq!(world.events.reasons(), ["ObjectCreated", "ObjectCreated", "VectorDeployed"]);
        let written = ["VectorDeployment", "ConfigMap", "OCIRepository", "Kustomization", "VectorDeployment"];
        assert_eq!(world.written(), written);
        world.events.take();
        world
    }

    pub(super) fn add_target(&self, name: &str, template: &str) {
        let spec = json!({"type": "konfidence.cloud/services", "connection": {"type": "local"}, "template": template});
        self.create::<DeploymentTarget>(name, json!({"spec": spec}));
    }

    pub(super) fn set_template(&self, objects: &[&str]) {
        self.patch::<ConfigMap>("web", json!({"data": {"objects.yaml": objects.join("\n---\n")}}));
    }

    /// Runs a pass. If that starts to read the vector, runs that job and the pass after it too.
    pub(super) fn pass(&self) -> Outcome {
        let mut outcome = block_on(self.controller.reconcile(&self.key(ID))).unwrap();
        while let Some(due) = self.controller.domain().background.next().now_or_never() {
            match due {
                Due::Job(job) => block_on(job),
                Due::Key(key) => outcome = block_on(self.controller.reconcile(&key)).unwrap(),
                _ => unreachable!(),
            }
        }
        outcome
    }

    pub(super) fn after(&self, seconds: i64) -> Outcome {
        self.clock.advance(SignedDuration::from_secs(seconds));
        self.pass()
    }

    /// Runs a pass, and returns `status/reason` of `VectorDeployed`.
    pub(super) fn state(&self) -> String {
        self.pass();
        ["status", "reason"].map(|field| self.deployed(field)).join("/")
    }

    pub(super) fn deployed(&self, field: &str) -> String {
        text(&self.get::<VectorDeployment>(ID)["status"]["conditions"][0][field]).into()
    }

    /// Takes the kinds of the objects that were written since the last call.
    pub(super) fn written(&self) -> Vec<String> {
        let written = self.requests.writes().into_iter().map(|request| request.kind).collect();
        self.requests.take();
        written
    }

    /// Lets Flux report on the current generation of an object.
    pub(super) fn flux_says<K: Object>(&self, outcome: flux::Outcome<'_>) {
        if let Some(patch) = flux::reconcile(&self.get::<K>(ID), &[], outcome, self.clock.now()) {
            self.patch::<K>(ID, patch);
        }
    }

    pub(super) fn explain(&self) -> Fact {
        block_on(self.controller.explain(&self.key(ID))).unwrap()
    }
}
