//! Whether a running value and a wanted one are the same.
//!
//! A live object has the server's defaults, and a rendered one has marks where only Helm knows the value. Neither is a difference.

use serde_json::Value;

use crate::object::json::{decoded, items, quantity, spelling};
use crate::object::{GENERATED, Object};

/// The beginning of what stands for a value from a Secret.
const PLACEHOLDER: &str = "placeholder-for-a-value-from-";

fn is_unknown(text: &str) -> bool {
    text.contains(GENERATED) || text.contains(PLACEHOLDER)
}

/// Returns whether only Helm knows a part of `value`.
pub(crate) fn has_unknown(value: &Value) -> bool {
    match value {
        Value::String(text) => is_unknown(text) || decoded(text).is_some_and(|plain| is_unknown(&plain)),
        Value::Array(all) => all.iter().any(has_unknown),
        Value::Object(fields) => fields.values().any(has_unknown),
        _ => false,
    }
}

/// Returns whether `whole` has all that `part` says.
fn covers(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (_, Value::Null) => true,
        (Value::String(_), Value::String(_)) if whole == part => true,
        (Value::String(_), _) if has_unknown(whole) => true,
        (_, Value::String(_)) if has_unknown(part) => true,
        (_, Value::Object(fields)) => fields.iter().all(|(name, field)| covers(&whole[name], field)),
        (_, Value::Array(all)) => {
            items(whole).len() == all.len() && items(whole).iter().zip(all).all(|(whole, part)| covers(whole, part))
        }
        // The server leaves out what is empty.
        (Value::Null, _) => *part == false || *part == 0 || *part == "",
        _ => spelling(whole) == spelling(part),
    }
}

/// Returns `value` with each amount of a resource as a number, because the server respells `1024Mi` as `1Gi`.
fn with_amounts(value: &Value, is_amount: bool) -> Value {
    match value {
        Value::Object(fields) => {
            let of_field = |(name, field): (&String, &Value)| {
                (name.clone(), with_amounts(field, is_amount || name == "resources" || name == "sizeLimit"))
            };
            Value::Object(fields.iter().map(of_field).collect())
        }
        Value::Array(all) => all.iter().map(|item| with_amounts(item, is_amount)).collect(),
        _ if is_amount && let Some(amount) = quantity(&spelling(value)) => amount.into(),
        _ => value.clone(),
    }
}

/// Returns whether `after` differs from the value `before`, which is a part of `running`.
pub(super) fn differs(running: &Object, before: &Value, after: &Value) -> bool {
    if before == after {
        return false;
    }
    let before = with_amounts(before, false);
    let after = with_amounts(after, false);
    !covers(&before, &after) || (!running.is_live() && !covers(&after, &before))
}
