//! The objects in a document, without what `kubectl apply` ignores in them.

use std::fmt::Display;

use kube::core::{GroupVersionKind, TypeMeta};
use serde_json::Value;

use super::source::pipe_in;
use crate::failure::Failure;

/// Fields of the metadata that a server sets. A file from `kubectl get -o yaml` has those of another server.
const SET_BY_A_SERVER: [&str; 8] = [
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "generation",
    "managedFields",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// Fields of the metadata that users set. One without a value is left out.
const SET_BY_USERS: [&str; 6] = ["annotations", "finalizers", "generateName", "labels", "namespace", "ownerReferences"];

/// One object to apply.
pub(crate) struct Manifest {
    /// Position for messages: `flow.yaml (document 2)`.
    pub(super) origin: String,
    pub(super) kind: GroupVersionKind,
    pub(super) name: String,
    /// Untyped, because a type would drop a mistyped key before the server can refuse it.
    pub(super) object: Value,
}

/// Adds the object at `position` of `file` to `manifests`, or its items if it is a list.
pub(super) fn collect(
    file: &str,
    position: &str,
    mut object: Value,
    manifests: &mut Vec<Manifest>,
) -> Result<(), Failure> {
    let origin = format!("{file} ({position})");
    let of_items = object["kind"].as_str().and_then(|kind| kind.strip_suffix("List")).map(str::to_owned);
    let Some(of_items) = of_items.filter(|kind| kind.is_empty() || object.get("items").is_some()) else {
        manifests.push(Manifest::new(origin, object)?);
        return Ok(());
    };
    let items = match object.get_mut("items").map(Value::take) {
        Some(Value::Array(items)) => items,
        Some(Value::Null) => Vec::new(),
        _ => return Err(Failure::Other(format!("{origin}: a List without items"))),
    };
    for (at, mut item) in items.into_iter().enumerate() {
        // A server leaves the type out of the items of a NamespaceList, for example.
        if let Some(fields) = item.as_object_mut().filter(|_| !of_items.is_empty()) {
            fields.entry("apiVersion").or_insert_with(|| object["apiVersion"].clone());
            fields.entry("kind").or_insert_with(|| of_items.clone().into());
        }
        collect(file, &format!("{position}, item {}", at + 1), item, manifests)?;
    }
    Ok(())
}

impl Manifest {
    pub(super) fn new(origin: String, mut object: Value) -> Result<Self, Failure> {
        let wrong = |why: String| Failure::Other(format!("{origin}: {why}"));
        if !object.is_object() {
            return Err(wrong("not an object: every document needs apiVersion, kind and metadata.name".into()));
        }
        let text = |field: &str| match object.pointer(&format!("/{}", field.replace('.', "/"))) {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) => Ok(Some(text.clone()).filter(|text| !text.is_empty())),
            Some(Value::Array(_) | Value::Object(_)) => Err(wrong(format!("{field} is not text, but a list or a map"))),
            Some(other) => Err(wrong(format!("{field} is not text: put {other} in quotes"))),
        };
        let required = |field: &str| text(field)?.ok_or_else(|| wrong(format!("{field} is missing")));
        let types = TypeMeta { api_version: required("apiVersion")?, kind: required("kind")? };
        if types.api_version.starts_with("kustomize.config.k8s.io/") {
            return Err(wrong(format!("it is for kustomize: {}", pipe_in("kubectl kustomize", "FOLDER"))));
        }
        let kind = GroupVersionKind::try_from(&types).map_err(|error| wrong(error.to_string()))?;
        let (name, _) = (required("metadata.name")?, text("metadata.namespace")?);
        let empty: Vec<_> = SET_BY_USERS.into_iter().filter(|field| object["metadata"][field].is_null()).collect();
        remove_metadata(&mut object, &empty);
        remove_metadata(&mut object, &SET_BY_A_SERVER);
        // A server reads a label or an annotation without a value as empty text.
        for pointer in ["/metadata/labels", "/metadata/annotations"] {
            let entries = object.pointer_mut(pointer).and_then(Value::as_object_mut).into_iter().flatten();
            entries.filter(|(_, value)| value.is_null()).for_each(|(_, value)| *value = "".into());
        }
        Ok(Self { origin, kind, name, object })
    }

    /// Returns the namespace that the object is in if its kind has namespaces.
    pub(super) fn namespace(&self) -> &str {
        self.object["metadata"]["namespace"].as_str().filter(|namespace| !namespace.is_empty()).unwrap_or("default")
    }

    /// Reports whether the manifest has nothing but a name. It is not applied to an object that already exists, because
    /// that would change nothing except `managedFields`.
    pub(super) fn has_only_a_name(&self) -> bool {
        let has_only = |value: &Value, keys: &[&str]| {
            value.as_object().is_some_and(|fields| fields.keys().all(|key| keys.contains(&key.as_str())))
        };
        has_only(&self.object, &["apiVersion", "kind", "metadata"])
            && has_only(&self.object["metadata"], &["name", "namespace"])
    }

    /// Returns a failure that names the position of the manifest.
    pub(super) fn wrong(&self, why: impl Display) -> Failure {
        Failure::Other(format!("{}: {why}", self.origin))
    }
}

pub(super) fn remove_metadata(object: &mut Value, fields: &[&str]) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.retain(|field, _| !fields.contains(&field.as_str()));
    }
}

pub(super) fn has_null(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_null),
        Value::Object(fields) => fields.values().any(has_null),
        other => other.is_null(),
    }
}

/// Removes the fields without a value, as a server does for `kubectl apply` but not for a server-side apply. A `null`
/// stays where `schema` allows it, in free-form content, and in an unknown field, which the server has to refuse.
pub(super) fn drop_empty_fields(value: &mut Value, schema: &Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| drop_empty_fields(item, &schema["items"])),
        Value::Object(fields) => fields.retain(|name, field| {
            let schema = schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]);
            drop_empty_fields(field, schema);
            !field.is_null() || !schema.is_object() || schema["nullable"] == true
        }),
        _ => {}
    }
}
