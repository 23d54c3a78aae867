//! Schemas of the kinds that are built in, from the types of `k8s-openapi`.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use k8s_openapi::api::authentication::v1::{SelfSubjectReview, TokenReview};
use k8s_openapi::api::authorization::v1::{
    LocalSubjectAccessReview, SelfSubjectAccessReview, SelfSubjectRulesReview, SubjectAccessReview,
};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    Binding, ConfigMap, Event, LimitRange, Namespace, ResourceQuota, Secret, Service, ServiceAccount,
};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::events::v1::Event as EventsV1Event;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{DeleteOptions, ListMeta, ObjectMeta, Status};
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use crate::schema::Schema;

/// Non-atomic lists, which the Rust types do not mark: the field and its key, or `None` for a set.
const LISTS: &[(&str, Option<&str>)] = &[
    ("/properties/ownerReferences", Some("uid")),
    ("/properties/finalizers", None),
    ("/properties/secrets", Some("name")),
    ("/properties/status/properties/conditions", Some("type")),
];

/// Parts of built-in kinds that have one owner as a whole.
const ATOMIC: &[&str] = &[
    "/properties/ownerReferences/items",
    "/properties/secrets/items",
    "/properties/imagePullSecrets/items",
    "/properties/involvedObject",
    "/properties/regarding",
    "/properties/related",
];

/// Pointer to the schema of a definition's `openAPIV3Schema`.
const SCHEMA: &str = "/properties/spec/properties/versions/items/properties/schema/properties/openAPIV3Schema";

/// Schema keywords whose value can have several types.
const ANYTHING: &[&str] =
    &["default", "example", "enum/items", "items", "additionalItems", "additionalProperties", "dependencies"];

/// Returns the schema of a type with all references inlined, cached per process.
pub(crate) fn of<K: JsonSchema>() -> Arc<Schema> {
    static CACHE: LazyLock<Mutex<HashMap<String, Arc<Schema>>>> = LazyLock::new(Mutex::default);
    let mut cached = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    Arc::clone(cached.entry(K::schema_id().into_owned()).or_insert_with(|| Arc::new(make::<K>())))
}

fn make<K: JsonSchema>() -> Schema {
    let mut settings = SchemaSettings::openapi3();
    settings.inline_subschemas = true;
    settings.meta_schema = None;
    let mut schema = settings.into_generator().into_root_schema_for::<K>().to_value();
    open_references(&mut schema);
    if let Some(fields) = schema.as_object_mut() {
        // The types require the metadata because it is no `Option` there; a client need not send it.
        fields.remove("required");
        fields.remove("components");
        fields.remove("title");
    }
    for place in ANYTHING {
        if let Some(part) = schema.pointer_mut(&format!("{SCHEMA}/properties/{place}")) {
            *part = json!({"x-kubernetes-preserve-unknown-fields": true});
        }
    }
    for (pointer, key) in LISTS {
        let Some(list) = schema.pointer_mut(pointer).and_then(Value::as_object_mut) else { continue };
        if list.get("type").and_then(Value::as_str) != Some("array") {
            continue;
        }
        match key {
            Some(key) => {
                list.insert("x-kubernetes-list-type".into(), "map".into());
                list.insert("x-kubernetes-list-map-keys".into(), json!([key]));
            }
            None => {
                list.insert("x-kubernetes-list-type".into(), "set".into());
            }
        }
    }
    for pointer in ATOMIC {
        if let Some(part) = schema.pointer_mut(pointer) {
            part["x-kubernetes-map-type"] = "atomic".into();
        }
    }
    compile(schema)
}

/// Returns the schemas of all built-in types by name, with references, for `OpenAPI`.
pub(crate) fn definitions() -> &'static Map<String, Value> {
    static CACHE: LazyLock<Map<String, Value>> = LazyLock::new(|| {
        let mut settings = SchemaSettings::openapi3();
        settings.meta_schema = None;
        let mut generator = settings.into_generator();
        generator.subschema_for::<Namespace>();
        generator.subschema_for::<ConfigMap>();
        generator.subschema_for::<Secret>();
        generator.subschema_for::<Service>();
        generator.subschema_for::<EndpointSlice>();
        generator.subschema_for::<ServiceAccount>();
        generator.subschema_for::<Event>();
        generator.subschema_for::<EventsV1Event>();
        generator.subschema_for::<Lease>();
        generator.subschema_for::<Role>();
        generator.subschema_for::<RoleBinding>();
        generator.subschema_for::<LimitRange>();
        generator.subschema_for::<ResourceQuota>();
        generator.subschema_for::<CustomResourceDefinition>();
        generator.subschema_for::<Binding>();
        generator.subschema_for::<SelfSubjectReview>();
        generator.subschema_for::<TokenReview>();
        generator.subschema_for::<LocalSubjectAccessReview>();
        generator.subschema_for::<SubjectAccessReview>();
        generator.subschema_for::<SelfSubjectAccessReview>();
        generator.subschema_for::<SelfSubjectRulesReview>();
        generator.subschema_for::<ListMeta>();
        generator.subschema_for::<DeleteOptions>();
        generator.subschema_for::<Status>();
        let mut all = generator.take_definitions(true);
        for (name, definition) in &mut all {
            // Only core events require `metadata`.
            let required = definition.get_mut("required").and_then(Value::as_array_mut);
            if let Some(required) = required.filter(|_| !name.ends_with(".core.v1.Event")) {
                required.retain(|field| field != "metadata");
            }
        }
        if let Some(event) = all.get_mut("io.k8s.api.events.v1.Event") {
            event["required"] = json!(["eventTime"]);
        }
        let phase =
            all.get_mut("io.k8s.api.core.v1.NamespaceStatus").and_then(|one| one.pointer_mut("/properties/phase"));
        if let Some(phase) = phase {
            phase["enum"] = json!(["Active", "Terminating"]);
        }
        all
    });
    &CACHE
}

/// The schema of `metadata`, the same for every kind.
pub(crate) static METADATA: LazyLock<Arc<Schema>> = LazyLock::new(of::<ObjectMeta>);

fn compile(schema: Value) -> Schema {
    match Schema::compile(schema) {
        Ok(schema) => schema,
        // The types are fixed at build time and a test compiles each of them.
        Err(error) => {
            tracing::error!(%error, "a built-in schema does not compile");
            Schema::open()
        }
    }
}

/// Replaces the references of recursive types, which cannot be inlined, by schemas that accept any value.
fn open_references(schema: &mut Value) {
    match schema {
        Value::Object(fields) => {
            // `JSONSchemaProps` has a property named `$ref`, which is not a reference.
            if fields.get("$ref").is_some_and(Value::is_string) {
                *schema = json!({"x-kubernetes-preserve-unknown-fields": true});
                return;
            }
            // An object without declared fields (`fieldsV1`, raw extensions) can hold anything.
            let silent = ["properties", "additionalProperties"].iter().all(|name| !fields.contains_key(*name));
            if silent && fields.get("type").and_then(Value::as_str) == Some("object") {
                fields.insert("x-kubernetes-preserve-unknown-fields".into(), true.into());
            }
            fields.values_mut().for_each(open_references);
        }
        Value::Array(items) => items.iter_mut().for_each(open_references),
        _ => {}
    }
}
