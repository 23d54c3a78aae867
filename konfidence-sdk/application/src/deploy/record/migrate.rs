//! The migration of a record of format 1, in any phase of a release or a return (D31).
//!
//! It happens when the record is read. The ConfigMap gets the new format only with its next change.

use konfidence_sdk_base::images::is_known_store;
use serde_json::{Map, Value, json};

use crate::object::json::{items, text};

/// The format that this release writes. A record of format 1 does not name its format.
pub(super) const FORMAT: u32 = 2;

fn take(object: &mut Value, field: &str) -> Value {
    object.as_object_mut().and_then(|fields| fields.remove(field)).unwrap_or_default()
}

/// Moves each field that `from` has into a new object, under another name.
fn gather(from: &mut Value, names: &[(&str, &str)]) -> Value {
    let moved = names.iter().map(|(old, new)| ((*new).to_owned(), take(from, old)));
    moved.filter(|(_, value)| !value.is_null()).collect::<Map<_, _>>().into()
}

/// Returns the fields of the present format, or `None` for a later format.
pub(super) fn to_present_format(mut record: Value) -> Option<Value> {
    let format = record.as_object_mut()?.remove("format");
    if let Some(format) = format {
        return (format == FORMAT).then_some(record);
    }
    let kept = [take(&mut record, "leftBehind"), take(&mut record, "abandoned")];
    record["cleanup"] =
        gather(&mut record, &[("isTending", "isPending"), ("dropped", "dropped"), ("spared", "spared")]);
    record["cleanup"]["kept"] = kept.iter().flat_map(items).map(|title| name_of(text(title))).collect();
    let mut comeback = take(&mut record, "comeback");
    record["returning"] = match take(&mut comeback, "failure") {
        Value::Null if comeback.is_null() => Value::Null,
        Value::Null => json!({"Applying": comeback}),
        failure => json!({"Failed": failure}),
    };
    record.get_mut("attempt").filter(|attempt| attempt.is_object()).map(upgrade_attempt);
    record.get_mut("installed").filter(|installed| installed.is_object()).map(upgrade_installation);
    for list in ["releases", "copies"] {
        for entry in record.get_mut(list).and_then(Value::as_object_mut).into_iter().flat_map(Map::values_mut) {
            let pointer = if list == "copies" { "/release/contents" } else { "/contents" };
            entry.pointer_mut(pointer).filter(|contents| contents.is_object()).map(upgrade_contents);
        }
    }
    Some(record)
}

/// Format 1 has no API version for a kept object, so that of an operator is never read again.
fn name_of(title: &str) -> String {
    match title.split(' ').next() {
        Some("Deployment" | "StatefulSet" | "DaemonSet") => format!("apps/v1 {title}"),
        Some("PersistentVolumeClaim" | "Secret") => format!("v1 {title}"),
        _ => format!(" {title}"),
    }
}

fn upgrade_attempt(attempt: &mut Value) {
    let early = gather(attempt, &[("hasFirstStores", "isFirst"), ("successors", "successors")]);
    let [is_inspected, is_clearing] = ["isInspected", "isClearing"].map(|flag| take(attempt, flag) == true);
    attempt["course"] = gather(attempt, &["isInPlace", "isFromNothing", "ofHelm"].map(|name| (name, name)));
    attempt["phase"] = match attempt["phase"].as_str() {
        Some("Fetch") if is_inspected => json!({"Inspected": early}),
        Some("Stores") => json!({"Stores": early}),
        Some("Update") if is_clearing => "Handover".into(),
        Some("Settle") if is_clearing => "HandoverToSettle".into(),
        _ => attempt["phase"].clone(),
    };
}

fn upgrade_installation(installed: &mut Value) {
    let mut precautions = take(installed, "precautions");
    installed["supervision"] = json!({"Inherited": {"wasRetried": take(&mut precautions, "stuckPods") == "Retried"}});
    let same = ["leftOut", "held", "operated", "isDelicate"].map(|name| (name, name));
    installed["precautions"] = gather(&mut precautions, &[&same[..], &[("images", "fields")]].concat());
}

fn upgrade_contents(contents: &mut Value) {
    let mut names: Vec<_> = items(&take(contents, "stateless")).iter().map(|name| text(name).to_owned()).collect();
    for store in contents.get_mut("stores").and_then(Value::as_array_mut).into_iter().flatten() {
        names.push(name_of(text(&store["title"])));
        let known = items(&store["images"]).iter().filter(|image| is_known_store(text(&image["reference"])));
        let programs: Vec<_> = known.map(|image| image["container"].clone()).collect();
        store["isDatabase"] = (!programs.is_empty()).into();
        store["programs"] = programs.into();
    }
    let objects = names.iter().filter_map(|name| name.split_once(' '));
    contents["objects"] =
        objects.map(|(version, title)| (title.to_owned(), json!(version))).collect::<Map<_, _>>().into();
}
