//! Validation of objects: metadata, then the schema or the rules of a built-in kind.

mod builtin;
mod types;

use serde_json::Value;

pub(super) use self::types::{type_meta, undecodable};
use crate::field::{FieldError, FieldErrors};
use crate::json::{list, text};
use crate::names;
use crate::resource::Resource;

/// Maximum total size of an object's annotations, in bytes.
const MAX_ANNOTATIONS: usize = 256 << 10;

/// Returns all errors of an object. `old` is its current state on an update; `is_status` marks a write to `/status`.
pub(super) fn check(resource: &Resource, object: &Value, old: Option<&Value>, is_status: bool) -> FieldErrors {
    let mut errors = metadata(resource, &object["metadata"], old.map(|old| &old["metadata"]));
    if !resource.custom {
        // Only a namespace has rules for its status.
        if !is_status || resource.kind == "Namespace" {
            errors.extend(builtin::check(resource, object, old));
        }
        return errors;
    }
    let wrong_type: FieldErrors = [("kind", resource.kind.clone()), ("apiVersion", resource.api_version())]
        .into_iter()
        .filter(|(field, expected)| object[field] != *expected)
        .map(|(field, expected)| FieldError::invalid(field, object[field].clone(), format!("must be {expected}")))
        .collect();
    if !wrong_type.is_empty() {
        wrong_type
    } else if is_status {
        resource.schema.check_status(object, old, errors)
    } else {
        resource.schema.check(object, old, errors)
    }
}

fn metadata(resource: &Resource, metadata: &Value, old: Option<&Value>) -> FieldErrors {
    let mut errors = match old {
        Some(old) => transition(metadata, old),
        None => name(resource, metadata),
    };
    let entries = |field: &str| {
        let entries = metadata[field].as_object().into_iter().flatten();
        entries.map(|(key, value)| (key, value.as_str().unwrap_or_default()))
    };
    for (key, value) in entries("labels") {
        errors.extend(invalid("metadata.labels", key, names::label_key(key)));
        errors.extend(invalid("metadata.labels", value, names::label_value(value)));
    }
    for (key, _) in entries("annotations") {
        errors.extend(invalid("metadata.annotations", key, names::label_key(&key.to_lowercase())));
    }
    if entries("annotations").map(|(key, value)| key.len() + value.len()).sum::<usize>() > MAX_ANNOTATIONS {
        errors.push(FieldError::too_long("metadata.annotations", MAX_ANNOTATIONS as u64));
    }
    errors.extend(owners(list(metadata, "/ownerReferences")));
    for (index, name) in list(metadata, "/finalizers").iter().filter_map(Value::as_str).enumerate() {
        errors.extend(invalid("metadata.finalizers", name, names::label_key(name)));
        if !resource.custom && !name.contains('/') && !matches!(name, "foregroundDeletion" | "orphan" | "kubernetes") {
            let why = "must be a standard finalizer or have a domain prefix";
            errors.push(FieldError::invalid(format!("metadata.finalizers[{index}]"), name, why));
        }
    }
    errors
}

fn name(resource: &Resource, metadata: &Value) -> FieldErrors {
    let (name, prefix) = (text(metadata, "/name"), text(metadata, "/generateName"));
    if name.is_empty() {
        return vec![FieldError::required("metadata.name", "name or generateName is required")];
    }
    let is_label = resource.is_builtin("Namespace") || resource.is_builtin("Service");
    let check = if is_label { names::label } else { names::subdomain };
    // A prefix may end with a dash, because a generated suffix follows.
    let of_prefix = invalid("metadata.generateName", prefix, check(&format!("{prefix}x")));
    of_prefix.chain(invalid("metadata.name", name, check(name))).collect()
}

/// Checks that an update neither changes a deletion nor adds a finalizer during it.
fn transition(metadata: &Value, old: &Value) -> FieldErrors {
    let mut errors = Vec::new();
    for name in ["deletionTimestamp", "deletionGracePeriodSeconds"] {
        if let Some(value) = metadata.get(name).filter(|value| Some(*value) != old.get(name)) {
            errors.push(FieldError::invalid(format!("metadata.{name}"), value.clone(), "field is immutable"));
        }
    }
    let present = list(old, "/finalizers");
    if old.get("deletionTimestamp").is_some()
        && let Some(added) = list(metadata, "/finalizers").iter().find(|name| !present.contains(name))
    {
        let why = format!("no new finalizers can be added if the object is being deleted, found {added}");
        errors.push(FieldError::forbidden("metadata.finalizers", why));
    }
    errors
}

fn owners(owners: &[Value]) -> FieldErrors {
    let field = "metadata.ownerReferences";
    let mut errors = Vec::new();
    for owner in owners {
        for name in ["apiVersion", "kind", "name", "uid"] {
            if owner[name].as_str().is_none_or(str::is_empty) {
                errors.push(FieldError::invalid(format!("{field}.{name}"), "", "must not be empty"));
            }
        }
        if owner["apiVersion"] == "v1" && owner["kind"] == "Event" {
            errors.push(FieldError::invalid(field, owner.clone(), "an Event cannot be an owner"));
        }
    }
    if let Some(second) = owners.iter().filter(|owner| owner["controller"] == true).nth(1) {
        errors.push(FieldError::invalid(field, second.clone(), "only one owner can be the controller"));
    }
    errors
}

fn invalid(field: &str, value: &str, violations: Vec<String>) -> impl Iterator<Item = FieldError> {
    violations.into_iter().map(move |why| FieldError::invalid(field, value, why))
}
