//! The objects of a test as JSON: what users and Kratix do to them, and short descriptions of their state.

use std::sync::{Arc, Mutex};

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::store::engine::{Collection, Document, EngineError, Scope};
use konfidence_sdk::store::{MemoryStore, Object, Precondition};
use konfidence_sdk_sim::internal::fixture::describe;
pub(crate) use konfidence_sdk_sim::internal::fixture::{items, text};
use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::upgrade::{UpgradePlan, UpgradeRun};
use serde_json::{Value, json};

use crate::upgrade::server::Traffic;

/// Completes `12:05` or `12:05:30` to an instant of Monday, 1 June 2026, and `03-29T01:00` to one of that year; UTC.
pub(crate) fn at(time: &str) -> Timestamp {
    format!("2026-{}{time}Z", if time.contains('T') { "" } else { "06-01T" }).parse().unwrap()
}

/// Returns [`at`] as it is stored.
pub(crate) fn stamp(time: &str) -> String {
    at(time).to_string()
}

pub(crate) fn merged(mut object: Value, patch: Value) -> Value {
    json_patch::merge(&mut object, &patch);
    object
}

/// Joins the `name` of each item with spaces.
pub(crate) fn names(list: &Value) -> String {
    items(list).map(|item| text(&item["name"])).collect::<Vec<_>>().join(" ")
}

#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) store: MemoryStore,
    pub(crate) clock: ManualClock,
    pub(crate) traffic: Arc<Mutex<Traffic>>,
}

impl Cluster {
    fn object<K: Object>(&self, namespace: &str, name: &str) -> Handle {
        let collection = self.store.collection::<K>();
        Handle { collection, clock: self.clock.clone(), namespace: namespace.into(), name: name.into() }
    }

    pub(crate) fn plan(&self) -> Handle {
        self.plan_named("ovens")
    }

    pub(crate) fn plan_named(&self, name: &str) -> Handle {
        self.object::<UpgradePlan>("", name)
    }

    pub(crate) fn run(&self, name: &str) -> Handle {
        self.object::<UpgradeRun>("", name)
    }

    /// Returns the run of a trigger on the first day, such as `1300`.
    pub(crate) fn scheduled(&self, time: &str) -> Handle {
        self.run(&format!("ovens-20260601-{time}"))
    }

    pub(crate) fn revision(&self) -> Handle {
        self.object::<PromiseRevision>("", "any-name")
    }

    pub(crate) fn map(&self, name: &str) -> Handle {
        self.object::<ConfigMap>("kratix-platform-system", name)
    }

    pub(crate) fn snapshot(&self, run: &Handle) -> Handle {
        self.map(&format!("{}-resource-snapshot", run.name))
    }

    /// Returns the binding `namespace/name`; the default namespace is `shop`.
    pub(crate) fn oven(&self, name: &str) -> Handle {
        let (namespace, name) = name.split_once('/').unwrap_or(("shop", name));
        self.object::<ResourceBinding>(namespace, name)
    }

    /// Creates a binding at `v1` whose label `tier` is the first letter of its name.
    pub(crate) fn add_oven(&self, name: &str) -> Handle {
        let oven = self.oven(name);
        let request = json!({"namespace": oven.namespace, "name": oven.name});
        self.oven(name).create(json!({
            "metadata": {"labels": {"tier": oven.name[..1]}},
            "spec": {"promiseRef": {"name": "oven"}, "resourceRef": request, "version": "v1"},
            "status": {"lastAppliedVersion": "v1"},
        }))
    }

    pub(crate) fn add_run(&self, name: &str) -> Handle {
        self.run(name).create(json!({"spec": {"upgradePlanRef": {"name": "ovens"}}}))
    }

    pub(crate) fn add_revision(&self) {
        self.revision().create(json!({"spec": {"promiseRef": {"name": "oven"}, "version": "v2"}}));
    }

    /// Returns the names of the bindings whose `spec.version` is the target.
    pub(crate) fn started(&self) -> String {
        self.names_of::<ResourceBinding>(|oven| oven["spec"]["version"] == "v2")
    }

    pub(crate) fn runs(&self) -> String {
        self.names_of::<UpgradeRun>(|_| true)
    }

    fn names_of<K: Object>(&self, keep: fn(&Value) -> bool) -> String {
        let all = self.store.collection::<K>().list(None).items;
        all.iter().filter(|it| keep(it.json())).map(|it| it.name()).collect::<Vec<_>>().join(" ")
    }

    /// Returns the entries of each group of a run's snapshot.
    pub(crate) fn entries(&self, run: &Handle) -> Vec<String> {
        items(&self.snapshot(run).data("resources")["groups"]).map(|group| names(&group["resources"])).collect()
    }

    /// Returns type and message of all events with a reason.
    pub(crate) fn events(&self, reason: &str) -> Vec<String> {
        let traffic = self.traffic();
        let events = traffic.events.iter().filter(|event| event.reason == reason);
        events.map(|event| format!("{}: {}", event.severity.as_str(), event.note)).collect()
    }
}

/// The name of an object, which need not exist.
pub(crate) struct Handle {
    collection: Collection,
    clock: ManualClock,
    namespace: String,
    pub(crate) name: String,
}

impl Handle {
    pub(crate) fn create(self, object: Value) -> Self {
        let kind = self.collection.resource();
        let identity = json!({
            "apiVersion": format!("{}/{}", kind.group, kind.version).trim_start_matches('/'),
            "kind": kind.kind,
            "metadata": {
                "name": self.name, "namespace": kind.namespaced.then_some(&self.namespace),
                "uid": null, "resourceVersion": null, "creationTimestamp": null,
            },
        });
        self.collection.create(merged(object, identity), Scope::Whole).unwrap();
        self
    }

    /// Returns the value at a JSON pointer, or null.
    pub(crate) fn at(&self, pointer: &str) -> Value {
        let object = self.collection.get(&self.namespace, &self.name);
        object.and_then(|object| object.json().pointer(pointer).cloned()).unwrap_or_default()
    }

    /// Merges `patch` into the value at a JSON pointer.
    pub(crate) fn set(&self, pointer: &str, patch: impl Into<Value>) -> &Self {
        let mut object = self.at("");
        let place = pointer.split('/').skip(1).fold(&mut object, |place, key| match key.parse::<usize>() {
            Ok(index) => &mut place[index],
            Err(_) => &mut place[key],
        });
        json_patch::merge(place, &patch.into());
        let replace = |_: &Document| Ok::<_, EngineError>(object.clone());
        self.collection.update(&self.namespace, &self.name, &Precondition::NONE, Scope::Whole, replace).unwrap();
        self
    }

    pub(crate) fn delete(&self) {
        self.collection.delete(&self.namespace, &self.name, &Precondition::NONE, None).unwrap();
    }

    /// Deletes the object while a foreign finalizer keeps it.
    pub(crate) fn terminate(&self) {
        let finalizers: Value = items(&self.at("/metadata/finalizers")).cloned().chain([json!("a.b/keep")]).collect();
        self.set("/metadata/finalizers", finalizers).delete();
    }

    /// Replaces the object by a patched copy with a new uid.
    pub(crate) fn recreate(self, patch: Value) -> Self {
        let copy = merged(self.at(""), patch);
        self.set("/metadata/finalizers", json!([])).delete();
        self.create(copy)
    }

    pub(crate) fn exists(&self) -> bool {
        !self.at("/kind").is_null()
    }

    pub(crate) fn uid(&self) -> String {
        text(&self.at("/metadata/uid")).into()
    }

    pub(crate) fn annotation(&self, name: &str) -> Value {
        self.at(&format!("/metadata/annotations/platform.syntasso.io~1{name}"))
    }

    pub(crate) fn annotate(&self, name: &str, value: &str) -> &Self {
        self.set("/metadata/annotations", json!({format!("platform.syntasso.io/{name}"): value}))
    }

    pub(crate) fn data(&self, key: &str) -> Value {
        serde_json::from_str(text(&self.at("/data")[key])).unwrap()
    }

    pub(crate) fn status(&self, field: &str) -> Value {
        self.at(&format!("/status/{field}"))
    }

    pub(crate) fn group(&self, index: usize) -> Value {
        self.status(&format!("rolloutGroups/{index}"))
    }

    pub(crate) fn raw_condition(&self, type_: &str) -> Option<Value> {
        items(&self.status("conditions")).find(|condition| condition["type"] == type_).cloned()
    }

    /// Returns `status/reason: message`; empty without the condition.
    pub(crate) fn condition(&self, type_: &str) -> String {
        self.raw_condition(type_).as_ref().map(describe).unwrap_or_default()
    }

    /// Returns `state/reason` of a run, with the reason of `RunSucceeded` or else of `Waiting`.
    pub(crate) fn state(&self) -> String {
        let condition = self.raw_condition("RunSucceeded").or_else(|| self.raw_condition("Waiting"));
        format!("{}/{}", text(&self.status("state")), text(&condition.unwrap_or_default()["reason"]))
    }

    /// Returns the counts of a group that are not zero: `2 succeeded, 1 failed`.
    pub(crate) fn counts(&self, index: usize) -> String {
        let group = self.group(index);
        let fields = ["succeeded", "failed", "skipped", "awaitingHealth"].into_iter();
        let counted = fields.filter(|field| group[field].as_i64().unwrap_or(0) != 0);
        counted.map(|field| format!("{} {field}", group[field])).collect::<Vec<_>>().join(", ")
    }

    pub(crate) fn suspend(&self, suspend: bool) -> &Self {
        self.set("/spec/suspend", suspend)
    }

    /// Sets `lastAppliedVersion` and `spec.version` of a binding.
    pub(crate) fn versions(&self, applied: &str, wanted: &str) -> &Self {
        self.set("", json!({"spec": {"version": wanted}, "status": {"lastAppliedVersion": applied}}))
    }

    fn report(&self, type_: &str, status: &str, reason: &str, message: &str) -> &Self {
        let now = self.clock.now().to_string();
        let new =
            json!({"type": type_, "status": status, "reason": reason, "message": message, "lastTransitionTime": now});
        let old = self.status("conditions");
        let others = items(&old).filter(|it| it["type"] != type_).cloned();
        self.set("/status/conditions", [new].into_iter().chain(others).collect::<Value>())
    }

    /// Changes the transition time of the condition that was reported last.
    pub(crate) fn since(&self, time: &str) -> &Self {
        self.set("/status/conditions/0/lastTransitionTime", stamp(time))
    }

    pub(crate) fn succeeds(&self) -> &Self {
        self.set("/status", json!({"lastAppliedVersion": "v2", "failedVersion": null}));
        self.report("UpgradeSucceeded", "True", "UpgradeComplete", "")
    }

    pub(crate) fn fails(&self) -> &Self {
        self.set("/status/failedVersion", "v2").report("UpgradeSucceeded", "False", "UpgradeFailed", "no gas")
    }

    pub(crate) fn health(&self, status: &str) -> &Self {
        self.report("HealthChecksSucceeded", status, if status == "False" { "Unhealthy" } else { "Checked" }, "smoke")
    }

    /// Sets or removes the label that asks Kratix for another attempt.
    pub(crate) fn retry_label(&self, value: Option<&str>) -> &Self {
        self.set("/metadata/labels", json!({"kratix.io/manual-reconciliation": value}))
    }
}
