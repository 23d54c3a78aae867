//! How the workloads differ from what was applied (D282).
//!
//! They are compared with their own state at the end of the release. The files would differ by defaults and by admission.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use konfidence_sdk_core::first_of;
use konfidence_sdk_core::registry::Digest;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::contents::pointer_of_pods;
use crate::object::Object;
use crate::object::json::{items, text};

/// Maximum number of changed workloads that a message names.
const MAX_NAMED: usize = 5;

/// What has happened to the installation since Flux was given it. All maps are by `KIND NAME`.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(in crate::deploy) struct Drift {
    /// When Flux was given it. `None`: an earlier release of Konfidence did that.
    pub(in crate::deploy) since: Option<Timestamp>,
    /// Flux's digest of the values with which the shapes were applied. A new secret value changes pods without a release.
    pub(in crate::deploy) values: String,
    pub(in crate::deploy) shapes: BTreeMap<String, Shape>,
    /// Each as the predicate of a sentence.
    pub(in crate::deploy) changes: BTreeMap<String, String>,
    /// The workloads whose changes have ended while Flux corrected drift.
    pub(in crate::deploy) undone: BTreeSet<String>,
    /// Whether changes are to stay.
    pub(in crate::deploy) is_kept: bool,
    /// Whether Flux's object of the application is to be suspended for that.
    pub(in crate::deploy) is_held: bool,
    /// A sentence about a workload whose pods keep crashing.
    pub(in crate::deploy) crashing: Option<String>,
}

/// What people change of a workload or a CronJob in an incident.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(in crate::deploy) struct Shape {
    /// Hashes, because a pod's variables may be secret.
    images: Vec<String>,
    pods: String,
    replicas: Option<i32>,
    is_suspended: bool,
}

impl Drift {
    pub(in crate::deploy) fn begin(now: Timestamp) -> Self {
        Self { since: Some(now), ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Lists the changes, if there are any.
    pub(in crate::deploy) fn describe(&self) -> Option<String> {
        let all: Vec<_> = self.changes.iter().map(|(title, change)| format!("{title} {change}")).collect();
        (!all.is_empty()).then(|| first_of(&all, MAX_NAMED, "; "))
    }
}

fn hash(text: &str) -> String {
    format!("{:.10}", Digest::of(text.as_bytes()).hex())
}

fn managers(workload: &Object) -> &[Value] {
    items(&workload.json()["metadata"]["managedFields"])
}

/// Returns the fields of the spec that each run of kubectl or Helm has written from `since` on.
fn written_by_hand(workload: &Object, since: Timestamp) -> impl Iterator<Item = &Value> {
    let is_by_hand = move |entry: &&Value| {
        let is_later = text(&entry["time"]).parse().is_ok_and(|time: Timestamp| time.as_second() >= since.as_second());
        is_later && (text(&entry["manager"]).starts_with("kubectl") || entry["manager"] == "helm")
    };
    managers(workload).iter().filter(is_by_hand).map(|entry| &entry["fieldsV1"]["f:spec"])
}

/// Returns whether an autoscaler, which need not be among the files, has set the count.
fn is_autoscaled(workload: &Object) -> bool {
    managers(workload).iter().any(|entry| {
        let manager = text(&entry["manager"]);
        entry["subresource"] == "scale" && (manager == "kube-controller-manager" || manager.starts_with("keda"))
    })
}

impl Shape {
    fn of(workload: &Object) -> Self {
        // The uid keeps the hash from revealing a weak password.
        let pods =
            json!([workload.json()["metadata"]["uid"], workload.json().pointer(pointer_of_pods(&workload.title()))]);
        Self {
            images: workload.images.iter().map(|image| hash(image)).collect(),
            pods: hash(&pods.to_string()),
            replicas: workload.pods.replicas,
            is_suspended: workload.json()["spec"]["suspend"] == true,
        }
    }

    /// Returns the shape of a workload, unless a person has changed it during the release that began at `since`.
    pub(in crate::deploy) fn as_applied(workload: &Object, since: Timestamp) -> Option<Self> {
        let is_of_shape = |spec: &Value| {
            ["/f:template/f:spec", "/f:jobTemplate", "/f:suspend"].iter().any(|field| spec.pointer(field).is_some())
        };
        (!written_by_hand(workload, since).any(is_of_shape)).then(|| Self::of(workload))
    }

    /// Returns how `workload` differs from this shape. Unless its count `is_fixed`, only a count of zero is a change.
    pub(in crate::deploy) fn change_of(&self, workload: &Object, since: Timestamp, is_fixed: bool) -> Option<String> {
        let present = Self::of(workload);
        let mut changes = Vec::new();
        if let Some(image) = workload.images.iter().find(|image| !self.images.contains(&hash(image))) {
            let (name, digest) = image.split_once('@').unwrap_or((image, ""));
            changes.push(format!("has the image {name}@{digest:.19}").trim_end_matches('@').to_owned());
        } else if present.pods != self.pods && written_by_hand(workload, since).next().is_some() {
            // Operators such as Reloader change pods too.
            changes.push("has another pod template".into());
        }
        let count = present.replicas.filter(|_| present.replicas != self.replicas && !is_autoscaled(workload));
        changes.extend(count.filter(|count| is_fixed || *count == 0).map(|count| format!("is scaled to {count}")));
        if present.is_suspended != self.is_suspended {
            changes.push(if present.is_suspended { "is suspended" } else { "is resumed" }.into());
        }
        (!changes.is_empty()).then(|| changes.join(" and "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn web(manager: &str, pointer: &str, value: Value) -> Object {
        let fields = json!({"f:spec": {"f:template": {"f:spec": {}}}});
        let entry =
            json!({"manager": manager, "time": "2026-09-01T06:00:00Z", "subresource": "scale", "fieldsV1": fields});
        let pods = json!({"metadata": {}, "spec": {"containers": [{"name": "web", "image": "web:2", "env": []}]}});
        let mut web = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "managedFields": [entry]},
            "spec": {"replicas": 2, "suspend": false, "template": pods},
        });
        *web["spec"].pointer_mut(pointer).unwrap() = value;
        Object::new(web, "")
    }

    #[test]
    fn d282_the_changes_of_people_count_and_not_those_of_operators() {
        let since = Timestamp::UNIX_EPOCH;
        let applied = Shape::as_applied(&web("helm-controller", "/replicas", json!(2)), since).unwrap();
        for (manager, pointer, value, expected) in [
            ("k9s", "/template/spec/containers/0/image", json!("web:1"), Some("has the image web:1")),
            ("kubectl-set", "/template/spec/containers/0/env", json!([{}]), Some("has another pod template")),
            ("Reloader", "/template/spec/containers/0/env", json!([{}]), None),
            ("kubectl-rollout", "/template/metadata", json!({"annotations": {"restartedAt": "now"}}), None),
            ("kubectl", "/replicas", json!(0), Some("is scaled to 0")),
            ("kube-controller-manager", "/replicas", json!(7), None),
            ("kubectl-patch", "/suspend", json!(true), Some("is suspended")),
        ] {
            assert_eq!(applied.change_of(&web(manager, pointer, value), since, true).as_deref(), expected, "{manager}");
        }
        assert_eq!(Shape::as_applied(&web("kubectl-set", "/replicas", json!(2)), since), None);
    }
}
