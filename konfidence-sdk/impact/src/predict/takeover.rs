//! The fields that an applier deletes when it takes them over from another field manager.
//!
//! The real run changes `managedFields`, and then applies. Two dry runs cannot follow each other, so they would keep those fields.

use serde_json::{Value, json};

use crate::appliers::Takeover;
use crate::object::LAST_APPLIED;
use crate::object::json::{fields, items, text};

/// Returns an object without the fields that only the taken managers own, if it has any. It is the result of a server-side apply.
pub(super) fn without_taken_fields(applied: &Value, takeover: Takeover, manager: &str) -> Option<Value> {
    let annotation = format!("f:{LAST_APPLIED}");
    let [mut taken, mut kept] = [json!({}), json!({"f:metadata": {}})];
    for entry in items(&applied["metadata"]["managedFields"]) {
        let is_update = entry["operation"] == "Update";
        let is_taken = entry["subresource"].is_null()
            && match takeover {
                Takeover::None => false,
                Takeover::ClientSideApply => {
                    is_update && entry["fieldsV1"]["f:metadata"]["f:annotations"][&annotation].is_object()
                }
                Takeover::OwnUpdates => is_update && entry["manager"] == manager,
                Takeover::Kubectl => {
                    text(&entry["manager"]).starts_with("kubectl") || entry["manager"] == "before-first-apply"
                }
            };
        add(if is_taken { &mut taken } else { &mut kept }, &entry["fieldsV1"]);
    }
    let mut result = applied.clone();
    prune(&mut result, &taken, &kept);
    (result != *applied).then_some(result)
}

/// Adds one set of fields to another, in which each field that is owned itself has the entry `.`.
fn add(all: &mut Value, set: &Value) {
    if fields(set).next().is_none() {
        all["."] = json!({});
    }
    for (name, below) in fields(set) {
        add(&mut all[name], below);
    }
}

fn prune(value: &mut Value, taken: &Value, kept: &Value) {
    for (step, below) in fields(taken) {
        match (step.split_once(':'), &mut *value) {
            (Some(("f", name)), Value::Object(members)) if kept[step].is_null() => _ = members.remove(name),
            (Some(("f", name)), Value::Object(members)) => {
                members.get_mut(name).into_iter().for_each(|member| prune(member, below, &kept[step]));
            }
            (Some((form, key)), Value::Array(entries)) => {
                let key: Value = key.parse().unwrap_or_default();
                let is_meant = |entry: &Value| {
                    if form == "k" { fields(&key).all(|(name, part)| entry[name] == *part) } else { *entry == key }
                };
                if below["."].is_object() && kept[step]["."].is_null() {
                    entries.retain(|entry| !is_meant(entry));
                }
                entries.iter_mut().filter(|entry| is_meant(entry)).for_each(|entry| prune(entry, below, &kept[step]));
            }
            _ => {}
        }
    }
}
