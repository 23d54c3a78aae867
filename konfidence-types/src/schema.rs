//! Parts of the schemas that the derives do not generate.

use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value};

/// Transforms the schema of a struct so that an optional field may be absent, but not `null`.
///
/// The derive makes an `Option` `nullable: true`. The API server then keeps a `null`, and `has(self.field)` is true for a
/// field without a value, which no rule expects. Without `nullable` the API server drops a `null` before validation, as
/// it does under the public CRDs.
pub(crate) fn absent_not_null(schema: &mut Schema) {
    let Some(properties) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
    for property in properties.values_mut().filter_map(Value::as_object_mut) {
        drop_null_alternative(property);
        drop_null_type(property);
    }
}

/// Transforms the schema of a struct that denies unknown fields. A definition may not say so: the server prunes them.
pub(crate) fn strict(schema: &mut Schema) {
    absent_not_null(schema);
    schema.remove("additionalProperties");
}

/// Has the server store unknown fields at every depth, so that the controller can refuse them. Clients such as Helm let the
/// server drop them in silence, which would lose a misspelt restriction (G13).
pub(crate) fn keeping_unknown_fields(schema: &mut Schema) {
    if schema.get("properties").is_some() {
        schema.insert("x-kubernetes-preserve-unknown-fields".into(), true.into());
    }
    schemars::transform::transform_subschemas(&mut keeping_unknown_fields, schema);
}

/// Makes a list a map by `name`, so that the server refuses a name that stands twice.
pub(crate) fn keyed_by_name(schema: &mut Schema) {
    schema.insert("x-kubernetes-list-type".into(), "map".into());
    schema.insert("x-kubernetes-list-map-keys".into(), vec!["name"].into());
}

/// Names `gates` in the schema of a config in order to refuse it. If it were pruned, the flow would run without them (G12).
pub(crate) fn refusing_gates(schema: &mut Schema) {
    if let Some(properties) = schema.get_mut("properties").and_then(Value::as_object_mut) {
        let gates = serde_json::json!({
            "description": "Refused: gates belong in a StagePolicy.",
            "type": "array",
            "items": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
            "x-kubernetes-validations": [
                {"rule": "size(self) == 0", "message": "a config has no gates; write them in a StagePolicy for its target"},
            ],
        });
        properties.insert("gates".into(), gates);
    }
}

fn drop_null_type(property: &mut Map<String, Value>) {
    if let Some(Value::Array(types)) = property.get_mut("type") {
        types.retain(|kind| kind != "null");
        if let [only] = types.as_slice() {
            let only = only.clone();
            property.insert("type".to_owned(), only);
        }
    }
    if let Some(Value::Array(values)) = property.get_mut("enum") {
        values.retain(|value| !value.is_null());
    }
}

/// Replaces `anyOf: [T, null]` by T. Keywords of the field itself, its description for one, override those of T.
fn drop_null_alternative(property: &mut Map<String, Value>) {
    let Some(Value::Array(alternatives)) = property.get("anyOf") else { return };
    let [Value::Object(inner), Value::Object(null)] = alternatives.as_slice() else { return };
    if null.get("type").is_some_and(|kind| kind == "null") {
        let inner = inner.clone();
        property.remove("anyOf");
        for (key, value) in inner {
            property.entry(key).or_insert(value);
        }
    }
}

/// Returns the schema of conditions: `metav1.Condition` with its usual validation, as a list-map by type, so that
/// server-side apply merges the conditions of two managers.
pub(crate) fn conditions(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "array",
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["type"],
        "items": {
            "type": "object",
            "required": ["lastTransitionTime", "message", "reason", "status", "type"],
            "properties": {
                "lastTransitionTime": {
                    "description": "When the condition last changed.",
                    "type": "string",
                    "format": "date-time",
                },
                "message": {
                    "description": "Details for users. May be empty.",
                    "type": "string",
                    "maxLength": 32_768,
                },
                "observedGeneration": {
                    "description": "metadata.generation that the condition was computed for.",
                    "type": "integer",
                    "format": "int64",
                    "minimum": 0,
                },
                "reason": {
                    "description": "Reason in CamelCase. Newer versions may write reasons that older versions do not list.",
                    "type": "string",
                    "minLength": 1,
                    "maxLength": 1024,
                    "pattern": "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$",
                },
                "status": {
                    "description": "True, False or Unknown.",
                    "type": "string",
                    "enum": ["True", "False", "Unknown"],
                },
                "type": {
                    "description": "What the condition is about; unique in its list.",
                    "type": "string",
                    "maxLength": 316,
                    "pattern": "^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$",
                },
            },
        },
    })
}

/// Pattern of vectors: no control characters, because vectors are shown on terminals and written into headers.
pub(crate) const NO_CONTROL_CHARACTERS: &str = r"^[^\x00-\x1f\x7f-\x9f]*$";

/// Returns the schema of any JSON value: it is neither pruned nor validated.
pub(crate) fn any_json(_: &mut SchemaGenerator) -> Schema {
    json_schema!({ "x-kubernetes-preserve-unknown-fields": true })
}

/// Gives a status the default `observedGeneration: -1`, which the API server shows until a controller has written one.
///
/// `helm --wait` and Flux take an object without a status for ready, and wait while that field is not its generation.
pub(crate) fn unobserved_at_first(schema: &mut Schema) {
    schema.insert("default".into(), serde_json::json!({"observedGeneration": -1}));
    add_observed_generation(schema, "-1 until the controller has written the status, and absent afterwards.");
}

fn add_observed_generation(schema: &mut Schema, description: &str) {
    if let Some(properties) = schema.get_mut("properties").and_then(Value::as_object_mut) {
        let field = serde_json::json!({"description": description, "type": "integer", "format": "int64"});
        properties.entry("observedGeneration").or_insert(field);
    }
}

/// Gives a status the default `Ready=Unknown`, with the effect of [`unobserved_at_first`]. A controller of any release
/// replaces that condition, but only one that knows `observedGeneration` would replace a -1.
pub(crate) fn pending_at_first(schema: &mut Schema) {
    let ready = serde_json::json!({
        "type": crate::condition_type::READY,
        "status": "Unknown",
        "reason": crate::LandscapeReason::Pending.as_str(),
        "message": "no controller has reported yet",
        "lastTransitionTime": "1970-01-01T00:00:00Z",
    });
    schema.insert("default".into(), serde_json::json!({"conditions": [ready]}));
}
