//! The JSON merge patches that kubectl and Helm send for a custom resource.

use serde_json::{Map, Value};

use crate::object::json::fields;

/// Returns the patch that turns `from` into `to`.
pub(super) fn two_way(from: &Value, to: &Value) -> Value {
    let mut patch: Map<_, _> =
        fields(from).filter(|(name, _)| to.get(name).is_none()).map(|(name, _)| (name.clone(), Value::Null)).collect();
    for (name, value) in fields(to).filter(|(name, value)| from.get(name) != Some(value)) {
        let is_map = value.is_object() && from[name].is_object();
        patch.insert(name.clone(), if is_map { two_way(&from[name], value) } else { value.clone() });
    }
    patch.into()
}

/// Returns the patch that sets what differs from the `live` object, and removes what was `applied` and is no longer `wanted`.
pub(super) fn three_way(applied: &Value, wanted: &Value, live: &Value) -> Value {
    let mut patch = Map::new();
    collect(&two_way(applied, wanted), true, &mut patch);
    collect(&two_way(live, wanted), false, &mut patch);
    patch.into()
}

/// Adds to `patch` either the removals of `source`, or all else.
fn collect(source: &Value, takes_removals: bool, patch: &mut Map<String, Value>) {
    for (name, value) in fields(source) {
        if fields(value).next().is_some() {
            let mut below = patch.get(name).and_then(Value::as_object).cloned().unwrap_or_default();
            collect(value, takes_removals, &mut below);
            if !below.is_empty() {
                patch.insert(name.clone(), below.into());
            }
        } else if value.is_null() == takes_removals {
            patch.entry(name).or_insert_with(|| value.clone());
        }
    }
}
