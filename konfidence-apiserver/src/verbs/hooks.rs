//! Defaults and side effects of writes to built-in kinds.

use std::sync::Arc;

use k8s_openapi::ByteString;
use konfidence_sdk_core::store::engine::{Whole, WriteEffect, WriteResult};
use serde_json::{Map, Value, json};

use crate::builtin::{APIEXTENSIONS, namespaces, services};
use crate::crd;
use crate::resource::Resource;
use crate::state::Api;
use crate::status::ApiResult;

fn is_crd(resource: &Resource) -> bool {
    resource.group == APIEXTENSIONS
}

/// Opens a transaction for kinds where one request causes several writes.
pub(super) fn whole<'a>(api: &'a Api, resource: &Resource) -> Option<Whole<'a>> {
    is_crd(resource).then(|| api.engine.whole())
}

/// Adds the fields that objects of this kind always have.
fn fill(resource: &Resource, object: &mut Value) {
    if let (Value::Object(fields), Value::Object(always)) = (object, resource.fixed_fields()) {
        if !resource.custom {
            // Go omits optional fields that are empty.
            let empty = |value: &Value| {
                value.as_object().is_some_and(Map::is_empty) || value.as_array().is_some_and(Vec::is_empty)
            };
            fields.retain(|name, value| name == "metadata" || always.contains_key(name) || !empty(value));
        }
        for (name, value) in always {
            fields.entry(name).or_insert(value);
        }
    }
}

/// Applies the defaults on an update through `subresource`.
pub(super) fn before_update(resource: &Resource, subresource: Option<&str>, wanted: &mut Value, old: &Value) {
    if resource.is_builtin("Namespace") && subresource != Some("finalize") {
        // Only `/finalize` changes `spec.finalizers`.
        wanted["spec"] = old["spec"].clone();
    }
    default(resource, wanted);
}

/// Applies the defaults of a built-in kind.
pub(super) fn default(resource: &Resource, object: &mut Value) {
    if resource.is_builtin("Namespace") {
        namespaces::label(object);
    } else if is_crd(resource) {
        crd::complete(object);
    } else if resource.is_builtin("Secret") {
        encode_strings(object);
    } else if resource.is_builtin("Service") {
        services::complete_service(object);
    } else if resource.is_builtin("EndpointSlice") {
        services::complete_slice(object);
    }
    fill(resource, object);
}

/// Adds the initial status, and reports whether the kind has one.
pub(super) fn after_create(resource: &Resource, object: &mut Value) -> bool {
    if resource.is_builtin("Namespace") {
        namespaces::hold(object);
        object["status"] = json!({"phase": "Active"});
        true
    } else if is_crd(resource) {
        object["status"] = crd::first_status(object);
        true
    } else if resource.is_builtin("Service") {
        object["status"] = json!({"loadBalancer": {}});
        true
    } else {
        false
    }
}

/// Runs the side effects of a create or update.
pub(super) fn written(api: &Api, resource: &Resource, written: &WriteResult) {
    if is_crd(resource) && written.outcome != WriteEffect::Unchanged {
        if written.outcome == WriteEffect::Removed {
            crd::uninstall(api, written.object.json());
        } else {
            crd::settle(api, written.object.json());
        }
    }
}

/// Adds the clean-up finalizer to a definition.
pub(super) fn before_delete(api: &Api, resource: &Resource, name: &str) -> ApiResult<()> {
    if is_crd(resource) {
        crd::hold(api, resource, name)?;
    }
    Ok(())
}

/// Runs the side effects of a delete, and returns the object for the response.
pub(super) fn deleted(api: &Arc<Api>, resource: &Resource, written: &WriteResult) -> Value {
    let shown = resource.show(written.object.json()).into_owned();
    if written.outcome == WriteEffect::Removed {
        self::written(api, resource, written);
        return shown;
    }
    if resource.is_builtin("Namespace") {
        return namespaces::terminate(api, written.object.name()).unwrap_or(shown);
    }
    if is_crd(resource) {
        crd::finish(api, written.object.name());
    }
    shown
}

/// Merges the write-only `stringData` into `data`, and defaults the type to `Opaque`.
fn encode_strings(secret: &mut Value) {
    let Some(fields) = secret.as_object_mut() else { return };
    if let Some(Value::Object(strings)) = fields.remove("stringData") {
        let data = fields.entry("data").or_insert_with(|| json!({}));
        for (key, value) in strings {
            let bytes = ByteString(value.as_str().unwrap_or_default().as_bytes().to_vec());
            if let (Value::Object(data), Ok(encoded)) = (&mut *data, serde_json::to_value(bytes)) {
                data.insert(key, encoded);
            }
        }
    }
    fields.entry("type").or_insert_with(|| "Opaque".into());
}
