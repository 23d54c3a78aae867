//! Readers of single fields. A field that is absent or has another type counts as empty.
//!
//! The structs of `k8s-openapi` cannot read a whole rendered object: a chart may leave a number as text, and the mark for a
//! generated value can stand in any place.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use konfidence_sdk_base::path::{self, Segment};
use kube::core::{Expression, Selector};
use serde_json::Value;

use crate::object::Labels;

pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn count(value: &Value) -> Option<i32> {
    value.as_i64()?.try_into().ok()
}

pub fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Reads labels as a stored plan has them, in which a value that is no text is empty.
pub(super) fn stored_labels(value: &Value) -> Labels {
    fields(value).map(|(name, value)| (name.clone(), text(value).to_owned())).collect()
}

/// Reads labels as a selector sees them. One that a template has left without a value does not exist in the cluster.
pub fn labels(value: &Value) -> Labels {
    fields(value).filter(|(_, value)| !value.is_null()).map(|(name, value)| (name.clone(), spelling(value))).collect()
}

/// Reads the selector of a Service, or the `matchLabels` of another.
pub fn equalities(value: &Value) -> Selector {
    let expression = |(name, value): (&String, &Value)| match value {
        Value::Null => Expression::DoesNotExist(name.clone()),
        value => Expression::Equal(name.clone(), spelling(value)),
    };
    fields(value).map(expression).collect()
}

/// Reads a label selector. Returns `None` for one that is absent or invalid, which selects nothing.
pub fn selector(value: &Value) -> Option<Selector> {
    value.as_object()?;
    let mut selector = equalities(&value["matchLabels"]);
    for requirement in items(&value["matchExpressions"]) {
        let key = requirement["key"].as_str()?.to_owned();
        let values = requirement["values"].as_array().map(|values| values.iter().map(spelling).collect());
        selector.extend(match text(&requirement["operator"]) {
            "In" => Expression::In(key, values?),
            "NotIn" => Expression::NotIn(key, values?),
            "Exists" => Expression::Exists(key),
            "DoesNotExist" => Expression::DoesNotExist(key),
            _ => return None,
        });
    }
    Some(selector)
}

/// Returns a value as text, whatever its type.
pub fn spelling(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Returns the text that a value of a Secret stands for.
pub fn decoded(value: &str) -> Option<String> {
    // Kustomize writes a long value in several lines.
    String::from_utf8(STANDARD.decode(value.replace(['\r', '\n'], "")).ok()?).ok()
}

/// Reads a quantity such as `250m` or `1Gi`.
pub fn quantity(text: &str) -> Option<f64> {
    const UNITS: [(&str, f64); 15] = [
        ("Ki", 1024.0),
        ("Mi", 1_048_576.0),
        ("Gi", 1_073_741_824.0),
        ("Ti", 1_099_511_627_776.0),
        ("Pi", 1_125_899_906_842_624.0),
        ("Ei", 1_152_921_504_606_846_976.0),
        ("n", 1e-9),
        ("u", 1e-6),
        ("m", 1e-3),
        ("k", 1e3),
        ("M", 1e6),
        ("G", 1e9),
        ("T", 1e12),
        ("P", 1e15),
        ("E", 1e18),
    ];
    let with_unit = UNITS.iter().find_map(|(unit, factor)| Some((text.strip_suffix(unit)?, *factor)));
    let (number, factor) = with_unit.unwrap_or((text, 1.0));
    Some(number.parse::<f64>().ok().filter(|number| number.is_finite())? * factor)
}

/// Removes a field, and returns whether it existed.
pub fn remove(value: &mut Value, field: &str) -> bool {
    value.as_object_mut().and_then(|fields| fields.remove(field)).is_some()
}

/// Keeps those fields of the map at `pointer` that `keeps` accepts.
pub fn retain(value: &mut Value, pointer: &str, keeps: impl Fn(&str, &Value) -> bool) {
    if let Some(Value::Object(fields)) = value.pointer_mut(pointer) {
        fields.retain(|name, field| keeps(name, field));
    }
}

/// Returns each value that is no map, with the keys that lead to it.
pub fn leaves(values: &Value) -> Vec<(Vec<&str>, &Value)> {
    let Value::Object(members) = values else { return vec![(Vec::new(), values)] };
    let mut all = Vec::new();
    for (name, member) in members {
        for (keys, leaf) in leaves(member) {
            all.push(([vec![name.as_str()], keys].concat(), leaf));
        }
    }
    all
}

pub fn value_at<'a>(values: &'a Value, keys: &[&str]) -> Option<&'a Value> {
    keys.iter().try_fold(values, |value, key| value.get(key))
}

/// Returns the path of a value as Helm's `--set` takes it.
pub fn path_of(keys: &[&str]) -> String {
    keys.iter().map(|key| key.replace('.', "\\.")).collect::<Vec<_>>().join(".")
}

/// Returns the JSON pointer of such a path, which may have indexes as in `env[0].value`.
pub fn pointer_of(text: &str) -> String {
    // The API server writes the key of a map in brackets without quotes.
    let segments = path::parse(text).or_else(|| path::parse(&text.replace('[', "[\"").replace(']', "\"]")));
    let parts = segments.unwrap_or_else(|| vec![Segment::Key(text.into())]).into_iter().map(|segment| match segment {
        Segment::Key(key) => format!("/{}", key.replace('~', "~0").replace('/', "~1")),
        Segment::Index(index) => format!("/{index}"),
        Segment::Element(key, value) => format!("/{key}={value}"),
    });
    parts.collect()
}

/// Returns such a path with the position in `values` of each entry that it names, as in `env[name=TOKEN].value`.
///
/// `None`: a list has no such entry, or several.
pub fn with_positions(path: &str, values: &Value) -> Option<String> {
    let Some((list, rest)) = path.split_once("[name=") else { return Some(path.into()) };
    let (name, rest) = rest.split_once(']')?;
    let mut found =
        items(values.pointer(&pointer_of(list))?).iter().enumerate().filter(|(_, entry)| entry["name"] == name);
    let (index, _) = found.next().filter(|_| found.next().is_none())?;
    with_positions(&format!("{list}[{index}]{rest}"), values)
}

/// Adds to one set of managed fields those of another.
pub fn unite(fields: &mut Value, others: &Value) {
    for (name, other) in others.as_object().into_iter().flatten() {
        match fields.get_mut(name) {
            Some(field) => unite(field, other),
            None => fields[name] = other.clone(),
        }
    }
}

/// Calls `visit` with each text below `value`, and the name of the field that has it or its list.
pub fn visit_texts<'a>(value: &'a Value, field: &'a str, visit: &mut impl FnMut(&'a str, &'a str)) {
    match value {
        Value::String(text) => visit(field, text),
        Value::Array(all) => all.iter().for_each(|item| visit_texts(item, field, visit)),
        Value::Object(members) => {
            // The name of a variable says more about its value than the word `value`.
            let variable = members.get("name").and_then(Value::as_str);
            for (name, member) in members {
                visit_texts(member, variable.filter(|_| name == "value").unwrap_or(name), visit);
            }
        }
        _ => {}
    }
}

/// Returns each value below `value` that `wanted` accepts, with its JSON pointer, which begins with `pointer`.
pub fn find_all<'a>(value: &'a Value, pointer: &str, wanted: fn(&Value) -> bool) -> Vec<(String, &'a Value)> {
    match value {
        _ if wanted(value) => vec![(pointer.to_owned(), value)],
        Value::Array(all) => all
            .iter()
            .enumerate()
            .flat_map(|(index, item)| find_all(item, &format!("{pointer}/{index}"), wanted))
            .collect(),
        Value::Object(members) => {
            let below = |name: &str| format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1"));
            members.iter().flat_map(|(name, member)| find_all(member, &below(name), wanted)).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the first `{{ … }}` in a text, which a generator such as Helm or Jinja was meant to fill in.
pub fn expression_in(text: &str) -> Option<&str> {
    let rest = &text[text.find("{{")?..];
    Some(&rest[..rest.find("}}")? + 2])
}

/// Sets a label or an annotation. The server refuses an object in which those are no map.
pub(crate) fn mark(object: &mut Value, part: &str, name: &str, value: &str) {
    let Some(Value::Object(metadata)) = object.get_mut("metadata") else { return };
    let marks = metadata.entry(part).or_insert(Value::Null);
    if marks.is_null() || marks.is_object() {
        marks[name] = value.into();
    }
}
