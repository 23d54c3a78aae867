//! Whether a running value and a wanted one are the same.
//!
//! A live object has the server's defaults, and a rendered one has marks where only Helm knows the value. Neither is a difference.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::object::json::{decoded, fields, items, quantity, remove, spelling, text};
use crate::object::{GENERATED, Kind, LAST_APPLIED, Object};

/// The beginning of what stands for a value from a Secret.
const PLACEHOLDER: &str = "placeholder-for-a-value-from-";

pub(crate) fn is_unknown(text: &str) -> bool {
    text.contains(GENERATED) || text.contains(PLACEHOLDER)
}

/// Returns whether only Helm knows a part of `value`.
pub fn has_unknown(value: &Value) -> bool {
    match value {
        Value::String(text) => is_unknown(text) || decoded(text).is_some_and(|plain| is_unknown(&plain)),
        Value::Array(all) => all.iter().any(has_unknown),
        Value::Object(fields) => fields.values().any(has_unknown),
        _ => false,
    }
}

/// Returns whether `whole` has all that `part` says. The server respells an amount, such as `1024Mi` as `1Gi`.
pub(crate) fn covers(whole: &Value, part: &Value, is_amount: bool) -> bool {
    match (whole, part) {
        (_, Value::Null) => true,
        (Value::String(_), Value::String(_)) if whole == part => true,
        (Value::String(_), _) if has_unknown(whole) => true,
        (_, Value::String(_)) if has_unknown(part) => true,
        (_, Value::Object(fields)) => fields
            .iter()
            .all(|(name, field)| covers(&whole[name], field, is_amount || name == "resources" || name == "sizeLimit")),
        (_, Value::Array(all)) => {
            items(whole).len() == all.len()
                && items(whole).iter().zip(all).all(|(whole, part)| covers(whole, part, is_amount))
        }
        // The server leaves out what is empty.
        (Value::Null, _) => *part == false || *part == 0 || *part == "",
        _ if is_amount && let Some(amount) = quantity(&spelling(part)) => quantity(&spelling(whole)) == Some(amount),
        _ => spelling(whole) == spelling(part),
    }
}

/// Returns whether `after` differs from the value `before`, which is a part of `running`.
pub(crate) fn differs(running: &Object, before: &Value, after: &Value) -> bool {
    before != after
        && (running.is_complete
            || !covers(before, after, false)
            || (!running.is_live() && !covers(after, before, false)))
}

impl Object {
    /// Returns what its author says, without its name and what a server or kubectl adds. Each label and annotation has an entry.
    pub(crate) fn content(&self) -> BTreeMap<(&str, &str), &Value> {
        let own = fields(&self.json)
            .filter(|(name, _)| !matches!(name.as_str(), "apiVersion" | "kind" | "metadata" | "status"));
        let mut content: BTreeMap<_, _> = own.map(|(name, field)| (("", name.as_str()), field)).collect();
        for part in ["labels", "annotations"] {
            let marks = fields(&self.json["metadata"][part]).filter(|(name, _)| *name != LAST_APPLIED);
            content.extend(marks.map(|(name, value)| ((part, name.as_str()), value)));
        }
        content
    }

    /// Returns whether `after` says something else than this object.
    pub(crate) fn is_changed_by(&self, after: &Self) -> bool {
        if self.json == after.json {
            return false;
        }
        let sides = [self.content(), after.content()];
        sides.iter().flat_map(BTreeMap::keys).any(|name| {
            let [before, after] = sides.each_ref().map(|side| side.get(name).copied().unwrap_or(&Value::Null));
            differs(self, before, after)
        })
    }

    /// Marks a server's object that is compared with another such.
    pub(crate) fn complete(self) -> Self {
        Self { is_complete: true, ..self }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Moves the `stringData` of a Secret into its `data`, as the server does.
    pub(crate) fn normalized(mut self) -> Self {
        // A number stays where it is, so that it is found invalid.
        let is_valid =
            |plain: &Value| plain.is_object() && fields(plain).all(|(_, value)| value.is_string() || value.is_null());
        if self.is(Kind::Secret) && is_valid(&self.json["stringData"]) && !self.is_encrypted() {
            let plain = self.json["stringData"].take();
            remove(&mut self.json, "stringData");
            if !self.json["data"].is_object() {
                self.json["data"] = json!({});
            }
            for (key, value) in fields(&plain) {
                self.json["data"][key] = STANDARD.encode(text(value)).into();
            }
        }
        self
    }
}
