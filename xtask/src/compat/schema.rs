//! The promises of schemas: the fields of the custom resources, and the values of the chart.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::{Promises, requires};
use crate::{TaskResult, files};

/// Returns the names, versions, subresources and fields of all kinds.
pub(super) fn kinds(root: &Path) -> TaskResult<Promises> {
    // Only the chart has all definitions in one folder.
    let (folder, mut promises) = (root.join("deploy/chart/definitions"), Promises::new());
    for file in fs::read_dir(&folder).map_err(files::failed(&folder))?.flatten().map(|entry| entry.path()) {
        let crd: Value = serde_saphyr::from_str(&files::read(&file)?).map_err(files::failed(&file))?;
        let spec = &crd["spec"];
        let kind = format!("{}/{}", text(&spec["group"]), text(&spec["names"]["kind"]));
        promises.insert(format!("{kind} is {}", text(&spec["scope"])));
        let names = ["plural", "singular"].map(|name| &spec["names"][name]).into_iter();
        let names = names.chain(items(&spec["names"]["shortNames"])).chain(items(&spec["names"]["categories"]));
        promises.extend(names.filter_map(Value::as_str).map(|name| format!("{kind} is found as {name}")));
        for version in items(&spec["versions"]).filter(|version| version["served"] == true) {
            let at = format!("{kind}/{} ", text(&version["name"]));
            promises
                .extend(entries(&version["subresources"]).map(|(name, _)| format!("{at}has the subresource {name}")));
            let selectable = items(&version["selectableFields"]).map(|field| text(&field["jsonPath"]));
            promises.extend(selectable.map(|field| format!("{at}{field} is selectable")));
            let schema = &version["schema"]["openAPIV3Schema"];
            describe(schema, schema, &at, &mut promises);
        }
    }
    Ok(promises)
}

/// Returns the values that the chart's schema accepts, and those that it has defaults for.
pub(super) fn chart(root: &Path) -> TaskResult<Promises> {
    let (schema, defaults) = (root.join("deploy/chart/values.schema.json"), root.join("deploy/chart/values.yaml"));
    let schema: Value = serde_json::from_str(&files::read(&schema)?).map_err(files::failed(&schema))?;
    let defaults: Value = serde_saphyr::from_str(&files::read(&defaults)?).map_err(files::failed(&defaults))?;
    let mut promises = Promises::new();
    describe(&schema, &schema, "schema ", &mut promises);
    // Helm merges the defaults in before it validates, so users need not supply what has one.
    promises.retain(|line| {
        let path = line.strip_prefix("schema ").and_then(|it| it.split_once(super::REQUIRES));
        path.is_none_or(|(path, _)| defaults.pointer(&path.replace('.', "/")).is_none())
    });
    fields(&defaults, "values ", usize::MAX, &mut promises);
    Ok(promises)
}

fn describe(document: &Value, schema: &Value, at: &str, promises: &mut Promises) {
    let referred = schema["$ref"].as_str().and_then(|pointer| document.pointer(pointer.strip_prefix('#')?));
    let schema = referred.unwrap_or(schema);
    let types = schema["type"].as_str().into_iter().chain(items(&schema["type"]).map(text));
    promises.extend(types.map(|name| format!("{at}: {name}")));
    promises.extend(items(&schema["enum"]).map(|value| format!("{at} accepts {value}")));
    promises.extend(schema.get("default").map(|value| format!("{at} defaults to {value}")));
    if schema["x-kubernetes-preserve-unknown-fields"] == true {
        promises.insert(format!("{at} keeps unknown fields"));
    }
    if schema.get("properties").is_some() {
        // The server fills in a default before it validates.
        let required = items(&schema["required"]).map(text);
        promises.insert(requires(at, required.filter(|name| schema["properties"][name].get("default").is_none())));
    }
    for (name, field) in entries(&schema["properties"]) {
        describe(document, field, &format!("{at}.{name}"), promises);
    }
    for (keyword, step) in [("items", "[]"), ("additionalProperties", ".*")] {
        if schema[keyword].is_object() {
            describe(document, &schema[keyword], &format!("{at}{step}"), promises);
        }
    }
}

/// Adds path and type of each field of a document, down to `depth` levels.
pub(super) fn fields(value: &Value, at: &str, depth: usize, promises: &mut Promises) {
    let name = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    promises.insert(format!("{at}: {name}"));
    let Some(depth) = depth.checked_sub(1) else { return };
    for item in items(value) {
        fields(item, &format!("{at}[]"), depth, promises);
    }
    for (name, field) in entries(value) {
        fields(field, &format!("{at}.{name}"), depth, promises);
    }
}

pub(super) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::compat::broken;

    #[test]
    fn a_schema_may_gain_optional_fields_and_values_only() {
        let of = |schema: Value| {
            let mut promises = Promises::new();
            describe(&schema, &schema, "oven", &mut promises);
            promises
        };
        let released = of(json!({"properties": {"heat": {"type": "integer"}, "fan": {"enum": ["on", "off"]}}}));
        let grown = json!({"heat": {"type": "integer"}, "fan": {"enum": ["on", "off", "low"]}, "door": {}});
        assert!(broken(&released, &of(json!({"properties": grown}))).is_empty());
        let changed = json!({"required": ["fan"], "properties": {"heat": {"type": "string"}, "fan": {"enum": ["on"]}}});
        let lines = ["oven requires: nothing", r#"oven.fan accepts "off""#, "oven.heat: integer"];
        assert_eq!(broken(&released, &of(changed)), lines);
    }
}
