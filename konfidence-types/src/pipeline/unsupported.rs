//! Settings of Kokumi that are not built here. The schemas name them in order to refuse them (K120): as unknown fields,
//! some clients would drop a security setting silently.

use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

pub(super) fn verify(schema: &mut Schema) {
    refuse(
        schema,
        "verify",
        "object",
        "source.verify is not supported: verify the source yourself, and name its digest",
    );
}

pub(super) fn vendor(schema: &mut Schema) {
    refuse(schema, "vendor", "object", "vendor is not supported: copy the source and its images yourself");
}

pub(super) fn source_verification(schema: &mut Schema) {
    let message = "requireSourceVerification is not supported: sources are not verified";
    refuse(schema, "requireSourceVerification", "boolean", message);
}

pub(super) fn image_policy(_: &mut SchemaGenerator) -> Schema {
    let rule = json!({"rule": "self != 'Vendor'", "message": "the policy Vendor is not supported: use Record or Pin"});
    json_schema!({"type": "string", "enum": ["Record", "Pin", "Vendor"], "x-kubernetes-validations": [rule]})
}

fn refuse(schema: &mut Schema, field: &str, type_: &str, message: &str) {
    let mut property = json!({
        "description": "A setting of Kokumi that is refused here.",
        "type": type_,
        "x-kubernetes-validations": [{"rule": "false", "message": message}],
    });
    if type_ == "object" {
        property["x-kubernetes-preserve-unknown-fields"] = true.into();
    }
    if let Some(properties) = schema.get_mut("properties").and_then(Value::as_object_mut) {
        properties.insert(field.into(), property);
    }
}
