//! One Stage `eu/dev` with its Gateway, and what users, the deployer and the Gateway do to it.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::{Clock, ManualClock};
use konfidence_sdk_core::event::{NoEvents, RecordedEvents};
pub(super) use konfidence_sdk_core::kernel::fixture::NamedObjects;
use konfidence_sdk_core::kernel::fixture::{self, condition_of, items, state_of, store_with_manual_collector, text};
use konfidence_sdk_core::kernel::{
    self, Fact, Observer, Outcome, Plan, Ports, Reconciler, Report, Task, VersionBook, dry_run,
};
use konfidence_sdk_core::store::{FaultyStore, Key, MemoryStore, Namespace, Object, RecordingStore};
pub(super) use konfidence_types::Stage;
pub(super) use konfidence_types::delivery::{
    DeploymentTarget, EndpointSlice, Service, StageVersion, VectorActivation, VectorDeployment,
};
pub(super) use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};
pub(super) use serde_json::{Value, json};

pub(super) use crate::{Action, RouteWrite, Settings};
use crate::{Delivery, Memory, Unit, vector_id};

pub(super) const ROUTE: &str = "konfidence-stage-dev";
const CONTROLLER: &str = "example.com/gateway";

#[derive(Default)]
struct Writes(Mutex<Vec<Action>>);

impl Observer<Delivery> for Writes {
    fn step(&self, _: &Unit, report: &Report<Delivery>) {
        if report.result.is_ok() && matches!(report.step.task, Task::Write(_)) {
            self.0.lock().unwrap().push(report.step.action.clone());
        }
    }
}

pub(super) struct World {
    pub(super) store: MemoryStore,
    pub(super) faults: FaultyStore<MemoryStore>,
    pub(super) requests: RecordingStore<FaultyStore<MemoryStore>>,
    pub(super) events: RecordedEvents,
    pub(super) clock: ManualClock,
    pub(super) controller: Reconciler<Delivery>,
    /// The namespace of the Stage that the methods act on.
    pub(super) namespace: &'static str,
    writes: Arc<Writes>,
}

pub(super) fn condition(type_: &str, status: &str, reason: &str) -> Value {
    json!({"type": type_, "status": status, "reason": reason, "message": "", "lastTransitionTime": "2026-09-01T06:00:00Z"})
}

/// Returns the result `name`, exposed on port 80 of `service`.
pub(super) fn exposed(name: &str, service: &str, namespace: &str) -> Value {
    let spec = json!({"Namespace": namespace, "K8sName": service, "ServicePorts": [{"port": 80}], "Ingress": {"Enabled": true}});
    json!({"name": name, "type": "http-k8s-service", "spec": spec})
}

impl NamedObjects for World {
    fn memory(&self) -> &MemoryStore {
        &self.store
    }

    fn key<K: Object>(&self, name: &str) -> Key<K> {
        Key::new(if matches!(&*K::kind(&()), "GatewayClass" | "Namespace") { "" } else { self.namespace }, name)
    }

    fn delete<K: Object>(&self, name: &str) {
        fixture::delete(&self.store, &self.key::<K>(name));
        self.store.engine().collect_garbage();
    }
}

impl World {
    pub(super) fn new() -> Self {
        Self::with(Settings::default())
    }

    pub(super) fn with(settings: Settings) -> Self {
        let (store, clock) = store_with_manual_collector("2026-09-01T06:00:00Z".parse().unwrap());
        let faults = FaultyStore::new(store.clone(), 0);
        let (requests, events, writes) =
            (RecordingStore::new(faults.clone()), RecordedEvents::default(), Arc::new(Writes::default()));
        let controller =
            Delivery::over(requests.clone(), settings).with_clock(clock.clone()).with_events(events.clone());
        let controller = controller.observed_by(writes.clone());
        let mut world = Self { store, faults, requests, events, clock, controller, namespace: "", writes };
        let class = json!({"metadata": {"name": "proxy"}, "spec": {"controllerName": CONTROLLER}});
        world.store.insert_raw::<GatewayClass>(class).unwrap();
        world.add_landscape("eu");
        world
    }

    /// Returns a world in which the vector `menu:1` is active and settled.
    pub(super) fn serving() -> Self {
        let world = Self::new();
        world.activate("menu:1");
        world
    }

    /// Adds a landscape with a Gateway and a Stage `dev`, and acts on that from now on.
    pub(super) fn add_landscape(&mut self, namespace: &'static str) {
        self.namespace = namespace;
        let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": namespace});
        self.create::<Namespace>(namespace, json!({"metadata": {"labels": labels}}));
        self.add_gateway("konfidence-router", "All");
        self.create::<Stage>("dev", json!({"spec": {"vector": ""}}));
    }

    pub(super) fn add_gateway(&self, name: &str, from: &str) {
        let listener = json!({"name": "http", "protocol": "HTTP", "allowedRoutes": {"namespaces": {"from": from}}});
        let status = json!({"conditions": [condition("Programmed", "True", "Programmed")]});
        self.create::<Gateway>(
            name,
            json!({"spec": {"gatewayClassName": "proxy", "listeners": [listener]}, "status": status}),
        );
    }

    pub(super) fn add_target(&self, name: &str, type_: &str, more: &Value) {
        let mut spec = json!({"type": type_, "connection": {"type": "local"}});
        json_patch::merge(&mut spec, more);
        self.create::<DeploymentTarget>(name, json!({"spec": spec}));
    }

    pub(super) fn unit(&self) -> Unit {
        Unit::Stage(Key::new(self.namespace, "dev"))
    }

    pub(super) fn pass(&self) -> Outcome {
        let outcome = block_on(self.controller.reconcile(&self.unit())).unwrap();
        self.store.engine().collect_garbage();
        outcome
    }

    /// Lets `seconds` pass, and runs a pass.
    pub(super) fn after(&self, seconds: i64) -> Outcome {
        self.clock.advance(SignedDuration::from_secs(seconds));
        self.pass()
    }

    pub(super) fn in_seconds(&self, seconds: i64) -> Timestamp {
        self.clock.now() + SignedDuration::from_secs(seconds)
    }

    /// Takes the writes that were made since the last call.
    pub(super) fn writes(&self) -> Vec<Action> {
        std::mem::take(&mut self.writes.0.lock().unwrap())
    }

    pub(super) fn route_writes(&self) -> Vec<RouteWrite> {
        self.writes()
            .into_iter()
            .filter_map(|it| if let Action::Route(write) = it { Some(write) } else { None })
            .collect()
    }

    /// Sets the Stage's vector, runs a pass, and returns the vector id.
    pub(super) fn promote(&self, vector: &str) -> String {
        self.patch::<Stage>("dev", json!({"spec": {"vector": vector}}));
        self.pass();
        vector_id("dev", vector, self.get::<Stage>("dev")["metadata"]["generation"].as_i64().unwrap())
    }

    /// Creates a Service named `id` with a ready endpoint, and reports it as the exposed result `shop`.
    pub(super) fn deploy(&self, id: &str) {
        self.add_service(id, id);
        self.report(id, &json!({"menu": [exposed("shop", id, self.namespace)]}));
    }

    /// Creates a Service of the vector `id`, and the slice that Kubernetes writes for one ready pod.
    pub(super) fn add_service(&self, name: &str, id: &str) {
        self.create::<Service>(name, json!({"spec": {"ports": [{"port": 80}]}}));
        let labels = json!({"kubernetes.io/service-name": name, "konfidence.cloud/vector-deployment-name": id});
        let ports = json!([{"name": "", "port": 8080}]);
        self.create::<EndpointSlice>(name, json!({"metadata": {"labels": labels}, "endpoints": [{}], "ports": ports}));
    }

    pub(super) fn report(&self, id: &str, results: &Value) {
        let status = json!({"conditions": [condition("Ready", "True", "Up")], "deploymentResults": results});
        self.patch::<VectorDeployment>(id, json!({"status": status}));
    }

    /// Lets the Gateway report on the route, with `other` in place of the positive condition of its type, and runs a pass.
    pub(super) fn gateway_says(&self, other: &Value) -> Outcome {
        self.gateway_writes(other);
        self.pass()
    }

    pub(super) fn gateway_writes(&self, other: &Value) {
        let route = self.get::<HttpRoute>(ROUTE);
        let types: BTreeSet<_> = ["Accepted", "ResolvedRefs"].into_iter().chain(other["type"].as_str()).collect();
        let conditions = types.into_iter().map(|type_| {
            let mut condition = if other["type"] == type_ { other.clone() } else { condition(type_, "True", type_) };
            condition["observedGeneration"] = route["metadata"]["generation"].clone();
            condition
        });
        let parent = json!({"parentRef": route["spec"]["parentRefs"][0], "controllerName": CONTROLLER, "conditions": conditions.collect::<Vec<_>>()});
        self.patch::<HttpRoute>(ROUTE, json!({"status": {"parents": [parent]}}));
    }

    pub(super) fn program(&self) -> Outcome {
        self.gateway_says(&Value::Null)
    }

    /// Promotes and deploys `vector`, and runs a pass: the route is warm, or flipped if it is the first.
    pub(super) fn begin(&self, vector: &str) -> String {
        let id = self.promote(vector);
        self.deploy(&id);
        self.pass();
        id
    }

    /// Takes `vector` as far as the flip of a warm route.
    pub(super) fn flip(&self, vector: &str) -> String {
        let id = self.begin(vector);
        self.program();
        self.after(1);
        id
    }

    /// Takes `vector` as far as the programmed clean route, and forgets the writes and events.
    pub(super) fn activate(&self, vector: &str) -> String {
        let id = self.flip(vector);
        self.program();
        self.after(1);
        self.program();
        assert_eq!((self.stage("Ready"), self.active()), ("True/Active".into(), id.clone()));
        self.writes();
        self.events.take();
        id
    }

    pub(super) fn active(&self) -> String {
        self.get::<Stage>("dev")["status"]["active"]["vectorDeployment"].as_str().unwrap_or_default().into()
    }

    pub(super) fn condition<K: Object>(&self, name: &str, type_: &str) -> Value {
        condition_of(&self.get::<K>(name), type_).clone()
    }

    /// Returns `status/reason` of a condition.
    pub(super) fn state<K: Object>(&self, name: &str, type_: &str) -> String {
        state_of(&self.condition::<K>(name, type_))
    }

    pub(super) fn stage(&self, type_: &str) -> String {
        self.state::<Stage>("dev", type_)
    }

    pub(super) fn message(&self, type_: &str) -> String {
        self.condition::<Stage>("dev", type_)["message"].as_str().unwrap().into()
    }

    /// Returns `phase/reason` of an activation.
    pub(super) fn phase(&self, id: &str) -> String {
        let activation = self.get::<VectorActivation>(id);
        let last = items(&activation["status"]["conditions"]).last().unwrap_or(&Value::Null);
        ["type", "reason"].map(|field| text(&last[field])).join("/")
    }

    /// Returns the Services of the route's first rule with their weights.
    pub(super) fn backends(&self) -> Value {
        let route = self.get::<HttpRoute>(ROUTE);
        items(&route["spec"]["rules"][0]["backendRefs"]).map(|it| json!([it["name"], it["weight"]])).collect()
    }

    pub(super) fn explain(&self) -> Fact {
        block_on(self.controller.explain(&self.unit())).unwrap()
    }

    /// Returns the plan of a second process, which is paused before its first step.
    pub(super) fn decided_elsewhere(&self) -> Plan<Delivery> {
        let (domain, store) = (self.controller.domain(), self.controller.store());
        block_on(dry_run(domain, store, &self.clock, &self.unit(), |_, plan| plan.clone())).unwrap()
    }

    /// Lets that process continue with `steps`, and returns whether all of them succeed.
    pub(super) fn resume(&self, steps: &[kernel::Step<Delivery>]) -> bool {
        let (domain, store) = (self.controller.domain(), self.controller.store());
        let (ports, mut book) =
            (Ports { domain, store, clock: &self.clock, events: &NoEvents }, VersionBook::default());
        steps.iter().all(|step| block_on(kernel::perform_step(&ports, step, &mut book, &mut Memory::default())).is_ok())
    }
}
