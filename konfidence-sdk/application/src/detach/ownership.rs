//! The labels, annotations and field managers of an object that is handed over.
//!
//! Flux's field manager is renamed, and not removed. The server gives fields without any manager to `before-first-apply`,
//! with which the next apply conflicts, and Helm only removes fields that are its own.

use konfidence_sdk_core::release::stages::EXPECTS_PODS;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use konfidence_types::deployer::COPY_LABEL;
use serde_json::{Map, Value, json};

use super::{MANAGER, Write};
use crate::object::json::{fields, items, remove, text, unite};
use crate::object::{DATABASE, HOOK_ACCOUNT, KEEP_IN_FLUX, KEEP_IN_HELM, KEPT_BY_US, Kind, Object, SPARED};

/// Each kind of Flux, with the labels that name the object of that kind which has applied another.
pub(super) const ORIGINS: [(&str, [&str; 2]); 2] = [
    ("HelmRelease", ["helm.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/namespace"]),
    ("Kustomization", ["kustomize.toolkit.fluxcd.io/name", "kustomize.toolkit.fluxcd.io/namespace"]),
];
const FLUX_MANAGERS: [&str; 2] = ["helm-controller", "kustomize-controller"];

/// The deployer's instructions to Flux, besides those to keep an object.
const INSTRUCTIONS: [&str; 2] = ["kustomize.toolkit.fluxcd.io/force", "kustomize.toolkit.fluxcd.io/ssa"];

pub(super) const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// Maximum size of that annotation. All annotations of an object together may have 256 KiB.
const MAX_LAST_APPLIED: usize = 200 << 10;

/// The tool that gets the application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Heir {
    Helm,
    Kubectl,
}

impl Heir {
    pub(super) fn command(self) -> &'static str {
        match self {
            Self::Helm => "`helm upgrade`",
            Self::Kubectl => "`kubectl apply`",
        }
    }

    /// Returns its field manager and operation. Where Helm applies on the client, it heeds no manager.
    fn manager(self) -> (&'static str, &'static str) {
        match self {
            Self::Helm => ("helm", "Apply"),
            Self::Kubectl => ("kubectl-client-side-apply", "Update"),
        }
    }
}

fn entries(object: &Object) -> &[Value] {
    items(&object.json()["metadata"]["managedFields"])
}

pub(super) fn is_managed_by_flux(object: &Object) -> bool {
    entries(object).iter().any(|entry| FLUX_MANAGERS.contains(&text(&entry["manager"])))
}

pub(super) fn is_managed_by_detach(object: &Object) -> bool {
    entries(object).iter().any(|entry| entry["manager"] == MANAGER)
}

/// Returns the one write after which `object` belongs to `heir`. `is_current` says whether the installed vector has it.
///
/// It changes nothing but metadata, so no pod restarts.
pub(super) fn hand_over(object: &Object, heir: Heir, is_current: bool) -> Write {
    let (manager, operation) = heir.manager();
    let (inherited, mut staying): (Vec<_>, Vec<_>) =
        entries(object).iter().cloned().partition(|entry| is_inherited(entry, manager));
    let mut owned = json!({});
    for entry in &inherited {
        unite(&mut owned, &entry["fieldsV1"]);
    }
    // A count that belongs to nobody stays if the files have none, and causes no conflict if they have another.
    if let Some(spec) = owned.get_mut("f:spec").filter(|_| object.is_workload()) {
        remove(spec, "f:replicas");
    }

    let labels = ORIGINS.iter().flat_map(|(_, labels)| *labels).chain([DEPLOYMENT_NAME, COPY_LABEL, EXPECTS_PODS]);
    let marks = marks(object, is_current);
    let mut metadata = json!({"labels": nulls(labels), "annotations": nulls(marks)});
    // With that annotation, `kubectl apply --prune` would delete what an earlier vector has left behind.
    if heir == Heir::Kubectl && is_current {
        let applied = last_applied(object, &owned, &metadata).to_string();
        if applied.len() <= MAX_LAST_APPLIED {
            metadata["annotations"][LAST_APPLIED] = applied.into();
        }
    }
    staying.push(json!({
        "manager": manager,
        "operation": operation,
        "apiVersion": object.api_version(),
        "fieldsType": "FieldsV1",
        "fieldsV1": owned,
    }));
    metadata["managedFields"] = staying.into();
    Write { manager, ..Write::merge(object, json!({"metadata": metadata})) }
}

/// Returns whether the fields of a manager's entry go to `heir`: those of Flux, of Konfidence, and the heir's earlier ones.
fn is_inherited(entry: &Value, heir: &str) -> bool {
    let manager = text(&entry["manager"]);
    let is_ours = FLUX_MANAGERS.contains(&manager) || manager.starts_with("konfidence");
    (is_ours || manager == heir) && entry["subresource"] != "status"
}

/// Returns the annotations that are removed. What may hold data and is in no file stays protected.
///
/// A store that was scaled to zero for its successor keeps that mark, which has its earlier count.
fn marks(object: &Object, is_current: bool) -> Vec<&'static str> {
    let mut marks = INSTRUCTIONS.to_vec();
    marks.extend([HOOK_ACCOUNT, DATABASE]);
    let is_spared = object.annotation(SPARED).is_some();
    let is_kept = object.annotation(KEPT_BY_US).is_some();
    if is_spared || (is_kept && is_current) {
        marks.extend([KEPT_BY_US, SPARED, KEEP_IN_FLUX.0, KEEP_IN_HELM.0]);
    }
    marks
}

fn nulls<'a>(names: impl IntoIterator<Item = &'a str>) -> Value {
    names.into_iter().map(|name| (name, Value::Null)).collect()
}

/// Returns the fields that Flux has applied, without the labels and annotations of `removed`.
///
/// kubectl deletes those of them that the files lack.
fn last_applied(object: &Object, owned: &Value, removed: &Value) -> Value {
    let mut applied = extract(object.json(), owned);
    applied["apiVersion"] = object.api_version().into();
    applied["kind"] = object.kind_name().into();
    applied["metadata"]["name"] = object.name().into();
    for map in ["labels", "annotations"] {
        let names = fields(&removed[map]).map(|(name, _)| name.as_str());
        for name in names.chain([LAST_APPLIED]) {
            remove(&mut applied["metadata"][map], name);
        }
        // kubectl would delete the whole map, with the entries of other writers, if the files have none.
        if fields(&applied["metadata"][map]).next().is_none() {
            remove(&mut applied["metadata"], map);
        }
    }
    // No annotation repeats a secret.
    if object.is(Kind::Secret) {
        remove(&mut applied, "data");
    }
    applied
}

/// Returns those parts of `value` that are in `set`, which has the format `FieldsV1`.
fn extract(value: &Value, set: &Value) -> Value {
    if fields(set).next().is_none() {
        return value.clone();
    }
    if let Value::Array(all) = value {
        let members = all.iter().filter_map(|item| Some(extract(item, set_of_item(item, set)?)));
        return members.collect();
    }
    let members =
        fields(value).filter_map(|(name, member)| Some((name.clone(), extract(member, set.get(format!("f:{name}"))?))));
    members.collect::<Map<_, _>>().into()
}

/// Returns the fields of one item of a list, which `set` names by its keys or by its value.
fn set_of_item<'a>(item: &Value, set: &'a Value) -> Option<&'a Value> {
    let names_item = |name: &str| {
        let parsed = name.get(2..).and_then(|json| serde_json::from_str::<Value>(json).ok());
        parsed.is_some_and(|parsed| {
            if name.starts_with("k:") {
                fields(&parsed).all(|(key, value)| item[key] == *value)
            } else {
                parsed == *item
            }
        })
    };
    fields(set).find(|(name, _)| names_item(name)).map(|(_, below)| below)
}
