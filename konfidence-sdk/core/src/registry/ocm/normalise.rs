//! `jsonNormalisation/v4alpha1`: the part of a descriptor that its digest covers (A76).

use serde_json::{Map, Value, json};

use super::{items, text};
use crate::registry::canonical_json;

pub(super) fn normalise(component: &Value) -> Vec<u8> {
    let list = |key: &str, reduce: fn(&Value) -> Value| items(&component[key]).map(reduce).collect::<Value>();
    let mut normal = reduced(component, &["name", "version", "creationTime"], false);
    normal["provider"] = provider(&component["provider"]);
    normal["resources"] = list("resources", |resource| {
        let keys = ["name", "version", "extraIdentity", "type", "relation", "digest"];
        reduced(resource, &keys[..keys.len() - usize::from(has_no_access(resource))], false)
    });
    normal["sources"] = list("sources", |source| reduced(source, &["name", "version", "extraIdentity", "type"], false));
    normal["componentReferences"] = list("componentReferences", |reference| {
        reduced(reference, &["name", "version", "extraIdentity", "componentName", "digest"], true)
    });
    drop_nulls(&mut normal);
    canonical_json(&json!({"component": normal}))
}

pub(in crate::registry) fn has_no_access(resource: &Value) -> bool {
    matches!(text(&resource["access"]["type"]), "none" | "None")
}

/// Returns an object with the members `keys` and the labels that count.
fn reduced(object: &Value, keys: &[&str], keeps_all_labels: bool) -> Value {
    let is_left_out = |key: &str| match key {
        "extraIdentity" => object[key].as_object().is_some_and(Map::is_empty),
        "creationTime" => object[key] == "",
        _ => false,
    };
    let members = keys.iter().filter(|key| !is_left_out(key));
    let mut reduced: Map<_, _> = members.map(|key| ((*key).to_owned(), object[key].clone())).collect();
    let labels: Vec<_> = items(&object["labels"])
        .map(|label| (label, label["signing"] == true))
        .filter(|(_, is_signed)| *is_signed || keeps_all_labels)
        .map(|(label, is_signed)| {
            json!({"name": label["name"], "value": label["value"], "signing": is_signed.then_some(true)})
        })
        .collect();
    if !labels.is_empty() {
        reduced.insert("labels".to_owned(), labels.into());
    }
    reduced.into()
}

fn provider(provider: &Value) -> Value {
    match serde_json::from_str(text(provider)) {
        Ok(object @ Value::Object(_)) => reduced(&object, &["name"], false),
        _ if provider.is_object() => reduced(provider, &["name"], false),
        _ => json!({"name": provider}),
    }
}

fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(members) => {
            members.retain(|_, member| !member.is_null());
            members.values_mut().for_each(drop_nulls);
        }
        Value::Array(elements) => elements.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
