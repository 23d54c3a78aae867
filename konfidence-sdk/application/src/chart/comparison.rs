//! What differs between two renders of one object, and why (D8).

use serde_json::{Value, json};

use crate::object::GENERATED;
use crate::object::json::decoded;
pub(super) use crate::object::placeholder::{PLACEHOLDERS, has_placeholder};

/// The build metadata of the chart's version in the second render.
pub(super) const BUILD: &str = "f1c5d16e57ab";

#[derive(Debug, Default)]
pub(super) struct Comparison {
    pub(super) is_generated: bool,
    /// Whether a generated value is in `data` or `stringData`.
    pub(super) has_generated_data: bool,
    pub(super) has_secret: bool,
    /// The operations of a JSON patch that give back the chart's own version. Otherwise each change of the chart would
    /// restart the pods that have the version in a label, stores included.
    pub(super) restored: Vec<Value>,
}

impl Comparison {
    /// Compares, and replaces the generated values of `first`. `build` is the build metadata of the chart's own version.
    pub(super) fn of(first: &mut Value, second: &Value, build: Option<&str>) -> Self {
        let mut comparison = Self::default();
        comparison.walk(first, second, "", build);
        comparison
    }

    fn walk(&mut self, first: &mut Value, second: &Value, pointer: &str, build: Option<&str>) {
        match (&mut *first, second) {
            (first, second) if first == second => {}
            (Value::Object(fields), Value::Object(others)) if fields.keys().eq(others.keys()) => {
                for (name, field) in fields {
                    let escaped = name.replace('~', "~0").replace('/', "~1");
                    self.walk(field, &others[name], &format!("{pointer}/{escaped}"), build);
                }
            }
            (Value::Array(items), Value::Array(others)) if items.len() == others.len() => {
                for (index, (item, other)) in items.iter_mut().zip(others).enumerate() {
                    self.walk(item, other, &format!("{pointer}/{index}"), build);
                }
            }
            (Value::String(own), Value::String(other)) if differs_by_placeholder(own, other) => self.has_secret = true,
            (Value::String(own), Value::String(other)) if differs_by_version(own, other, build) => {
                self.restored.push(json!({"op": "replace", "path": pointer, "value": own}));
            }
            _ => {
                self.is_generated = true;
                self.has_generated_data |= pointer.starts_with("/data") || pointer.starts_with("/stringData");
                *first = GENERATED.into();
            }
        }
    }
}

fn differs_by_placeholder(own: &str, other: &str) -> bool {
    let is_equal = |own: &str, other: &str| other.replace(PLACEHOLDERS[1], PLACEHOLDERS[0]) == own;
    is_equal(own, other) || decoded(own).zip(decoded(other)).is_some_and(|(own, other)| is_equal(&own, &other))
}

/// Charts write the plus of a version as `_` or `-` in labels, and cut those to 63 characters.
fn differs_by_version(own: &str, other: &str, build: Option<&str>) -> bool {
    ["+", "_", "-"].iter().any(|plus| {
        let added = format!("{plus}{BUILD}");
        let before = build.map(|build| format!("{plus}{build}")).unwrap_or_default();
        let is_cut = other.len() == 63 && other.strip_prefix(own).is_some_and(|rest| added.starts_with(rest));
        is_cut || other.replace(&added, &before) == own
    })
}
