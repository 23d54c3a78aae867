//! The writes of live objects. Flux makes all others; these are the ones that no manifest can express.

use konfidence_sdk_core::release::stages::EXPECTS_PODS;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use serde_json::{Value, json};

use super::{LiveRequest, LiveVerb, ObjectName, Place};
use crate::object::json::{fields, items, text, unite};
use crate::object::{KEPT_BY_US, Object, SPARED, STOPPED};

/// With the value `disabled`, Flux does not apply the object.
const RECONCILE: &str = "kustomize.toolkit.fluxcd.io/reconcile";
/// The field managers of the command `helm`, of Flux's Helm, and of a replica count until an autoscaler takes it.
const HELM: &str = "helm";
const HELM_IN_FLUX: &str = "helm-controller";
const HANDOVER: &str = "konfidence-handover";
const MANAGER: &str = "konfidence";

/// One conditional write.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    pub(in crate::deploy) object: ObjectName,
    /// What it does, as a verb.
    pub(in crate::deploy) purpose: &'static str,
    verb: LiveVerb,
}

/// The marks on a live object.
pub(in crate::deploy) trait Marks {
    fn is_spared(&self) -> bool;
    /// Returns whether it has the `mark` that keeps Flux or Helm from deleting it.
    fn has_mark(&self, mark: (&str, &str)) -> bool;
    /// Returns whether its author has given it that mark.
    fn is_kept_by_author(&self, mark: (&str, &str)) -> bool;
    /// Returns whether the command `helm` owns some of its fields.
    fn has_fields_of_helm(&self) -> bool;
}

impl Marks for Object {
    fn is_spared(&self) -> bool {
        self.annotation(SPARED).is_some()
    }

    fn has_mark(&self, (name, value): (&str, &str)) -> bool {
        self.annotation(name).or(self.label(name)) == Some(value)
    }

    fn is_kept_by_author(&self, mark: (&str, &str)) -> bool {
        self.has_mark(mark) && !self.is_spared() && self.annotation(KEPT_BY_US).is_none()
    }

    fn has_fields_of_helm(&self) -> bool {
        has_manager(self, HELM)
    }
}

fn has_manager(object: &Object, manager: &str) -> bool {
    items(&object.json()["metadata"]["managedFields"]).iter().any(|entry| entry["manager"] == manager)
}

impl Change {
    fn patch(purpose: &'static str, object: &Object, mut patch: Value) -> Self {
        patch["metadata"]["resourceVersion"] = object.json()["metadata"]["resourceVersion"].clone();
        Self { object: ObjectName::of(object), purpose, verb: LiveVerb::Patch(patch) }
    }

    pub(in crate::deploy) fn delete(object: &Object) -> Self {
        let [uid, version] = ["uid", "resourceVersion"].map(|field| text(&object.json()["metadata"][field]).to_owned());
        Self { object: ObjectName::of(object), purpose: "delete", verb: LiveVerb::Delete(uid, version) }
    }

    /// Keeps Flux or Helm from deleting an object that the next release lacks. Both read their `mark` from the live object.
    pub(in crate::deploy) fn spare(object: &Object, (name, value): (&str, &str)) -> Self {
        Self::patch("mark", object, json!({"metadata": {"annotations": {SPARED: name, name: value}}}))
    }

    pub(in crate::deploy) fn unmark(object: &Object) -> Self {
        Self::patch("unmark", object, json!({"metadata": {"annotations": without_marks(object)}}))
    }

    /// Takes our marks from an object that a neighbour has taken over, so that its pods no longer count for the stage.
    pub(in crate::deploy) fn give_up(object: &Object) -> Self {
        let labels = json!({DEPLOYMENT_NAME: null, EXPECTS_PODS: null});
        Self::patch("unmark", object, json!({"metadata": {"annotations": without_marks(object), "labels": labels}}))
    }

    pub(in crate::deploy) fn start_hook(job: &Object, parallelism: i64, deadline: Option<i64>) -> Self {
        Self::patch("start", job, json!({"spec": {"parallelism": parallelism, "activeDeadlineSeconds": deadline}}))
    }

    /// Has a Job that is held back fail without a pod. Helm would go on waiting for one that is deleted.
    pub(in crate::deploy) fn cancel_hook(job: &Object) -> Self {
        Self::patch("cancel", job, json!({"spec": {"activeDeadlineSeconds": 1}}))
    }

    /// Gives a Secret exactly this `data`.
    pub(in crate::deploy) fn fill(secret: &Object, data: &Value) -> Self {
        let removed = fields(&secret.json()["data"]).map(|(key, _)| (key.clone(), Value::Null));
        let data: Value = removed.chain(fields(data).map(|(key, value)| (key.clone(), value.clone()))).collect();
        Self::patch("fill", secret, json!({"data": data}))
    }

    /// Creates an object. An apply without force changes no field that another writer has set.
    pub(in crate::deploy) fn create(object: &Object) -> Self {
        Self {
            object: ObjectName::of(object),
            purpose: "create",
            verb: LiveVerb::Apply(object.json().clone(), MANAGER),
        }
    }

    /// Scales a store to zero. The same write keeps its claims, and notes on the object what it had.
    pub(in crate::deploy) fn stop(store: &Object) -> Self {
        let mut had = json!({"replicas": store.pods.replicas.unwrap_or(1)});
        let mut spec = json!({"replicas": 0});
        if store.json()["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"] == "Delete" {
            had["persistentVolumeClaimRetentionPolicy"] = json!({"whenScaled": "Delete"});
            spec["persistentVolumeClaimRetentionPolicy"] = json!({"whenScaled": "Retain"});
        }
        let had = store.annotation(STOPPED).map_or(had.to_string(), str::to_owned);
        Self::patch(
            "stop",
            store,
            json!({"metadata": {"annotations": {STOPPED: had, RECONCILE: "disabled"}}, "spec": spec}),
        )
    }

    /// Undoes [`stop`](Self::stop). Files without `replicas` would leave the store at zero.
    pub(in crate::deploy) fn resume(store: &Object) -> Self {
        let had: Value = serde_json::from_str(store.annotation(STOPPED).unwrap_or_default()).unwrap_or_default();
        let mut spec = json!({"replicas": had["replicas"].as_u64().unwrap_or(1)});
        if had["persistentVolumeClaimRetentionPolicy"]["whenScaled"] == "Delete" {
            spec["persistentVolumeClaimRetentionPolicy"] = json!({"whenScaled": "Delete"});
        }
        Self::patch(
            "resume",
            store,
            json!({"metadata": {"annotations": {STOPPED: null, RECONCILE: null}}, "spec": spec}),
        )
    }

    /// Gives a Deployment the other strategy. An apply on the server cannot set `Recreate`, because it keeps the defaults of
    /// `RollingUpdate`, and it does not take back what this write has set.
    pub(in crate::deploy) fn switch_strategy(deployment: &Object) -> Self {
        let strategy = if deployment.pods.are_recreated { "RollingUpdate" } else { "Recreate" };
        let patch = json!({"spec": {"strategy": {"type": strategy, "rollingUpdate": null}}});
        Self::patch("set the strategy of", deployment, patch)
    }

    pub(in crate::deploy) fn scale(deployment: &Object, replicas: i32) -> Self {
        Self::patch("scale", deployment, json!({"spec": {"replicas": replicas}}))
    }

    /// Has another manager hold the replica count, unless one does. A field that its only manager drops is reset.
    pub(in crate::deploy) fn hold_count(workload: &Object) -> Option<Self> {
        let metadata =
            json!({"name": workload.name(), "resourceVersion": workload.json()["metadata"]["resourceVersion"]});
        let spec = json!({"replicas": workload.pods.replicas?});
        let count = json!({"apiVersion": workload.api_version(), "kind": workload.kind_name(), "metadata": metadata, "spec": spec});
        let verb = LiveVerb::Apply(count, HANDOVER);
        (!has_manager(workload, HANDOVER)).then(|| Self {
            object: ObjectName::of(workload),
            purpose: "hold the count of",
            verb,
        })
    }

    /// Gives Flux the fields that the command `helm` owns. Otherwise a field that the chart drops would stay for ever.
    pub(in crate::deploy) fn take_from_helm(object: &Object) -> Self {
        let mut entries = Vec::<Value>::new();
        for entry in items(&object.json()["metadata"]["managedFields"]) {
            let mut entry = entry.clone();
            if entry["manager"] == HELM {
                entry["manager"] = HELM_IN_FLUX.into();
            }
            let is_twin =
                |other: &&mut Value| ["manager", "operation", "subresource"].iter().all(|key| other[key] == entry[key]);
            match entries.iter_mut().find(is_twin).filter(|twin| twin["manager"] == HELM_IN_FLUX) {
                Some(twin) => unite(&mut twin["fieldsV1"], &entry["fieldsV1"]),
                None => entries.push(entry),
            }
        }
        Self::patch("take over", object, json!({"metadata": {"managedFields": entries}}))
    }

    pub(in crate::deploy) fn request(&self, place: &Place) -> LiveRequest {
        self.object.request(place, self.verb.clone())
    }

    /// Identifies it among the writes that the server has refused.
    pub(in crate::deploy) fn id(&self) -> String {
        format!("{} {}", self.purpose, self.object)
    }
}

/// Returns the patch of annotations that ends the sparing of an object.
fn without_marks(object: &Object) -> Value {
    object.spared_marks().chain([SPARED]).map(|name| (name, Value::Null)).collect()
}
