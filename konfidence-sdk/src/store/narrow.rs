//! Tolerant parsing: the fields that decisions need, when the rest of an object does not parse (P59).
//!
//! The kinds have fields of several domains. A value that a newer version of one domain writes must not stop another.
//! An object that does not parse as a whole is therefore parsed again with the required fields and all others that
//! parse. No data is lost, because writes are patches.

use std::borrow::Cow;

use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use kube::core::Resource;
use serde_json::{Map, Value, json};

use super::Object;

/// Extracts the fields that decisions read. `None`: they have another shape.
type Part = fn(&Value) -> Option<Value>;

/// Returns the extractor of a kind. Kinds without one are parsed as a whole.
fn decided_on<K: Object>() -> Option<Part> {
    let kinds: [(_, Part); 7] = [
        // Their types keep unknown fields, in which a store may have skipped a part that is nested too deeply.
        (name_of::<ResourceBinding>(), |object| Some(object.clone())),
        (name_of::<PromiseRevision>(), |object| Some(object.clone())),
        (name_of::<VectorPromotion>(), |object| {
            let mut status = fields(object, "status", &["conditions"])?;
            // A reference that does not parse must not count as absent: that Stage may have been written (R9).
            if let Some(stage) = object.pointer("/status/promotedStageRef").filter(|stage| !stage.is_null()) {
                status["promotedStageRef"] =
                    json!({"kind": "Stage", "name": stage["name"], "namespace": stage["namespace"]});
            }
            Some(with_parts(object, object["spec"].clone(), status))
        }),
        (name_of::<VectorPromotionConfig>(), |object| {
            Some(with_parts(object, object["spec"].clone(), fields(object, "status", &["sequence"])?))
        }),
        (name_of::<Landscape>(), |object| {
            let (spec, status) = (fields(object, "spec", &["namespace"])?, fields(object, "status", &["namespace"])?);
            Some(with_parts(object, spec, status))
        }),
        (name_of::<VectorTemplate>(), |object| {
            let spec = json!({"uploadTarget": "", "components": []});
            Some(with_parts(object, spec, fields(object, "status", &["latestVector"])?))
        }),
        (name_of::<Stage>(), |object| Some(with_parts(object, fields(object, "spec", &["vector"])?, Value::Null))),
    ];
    kinds.into_iter().find_map(|(name, part)| (name == name_of::<K>()).then_some(part))
}

fn name_of<K: Resource<DynamicType = ()>>() -> (Cow<'static, str>, Cow<'static, str>) {
    (K::group(&()), K::kind(&()))
}

/// Returns the keys in `metadata.managedFields` that decisions look for (P57). A store may leave `managedFields` out of an
/// object that has none of them.
pub fn fields_with_read_owners<K: Object>() -> &'static [&'static str] {
    if name_of::<K>() == name_of::<VectorPromotionConfig>() { &["f:requireApproval", "f:suspend"] } else { &[] }
}

/// Parses the fields that decisions read, and all others that parse. `None`: a field that decisions read does not
/// parse.
pub fn narrowed<K: Object>(raw: &Value) -> Option<K> {
    let mut narrow = decided_on::<K>()?(raw)?;
    let mut read = K::deserialize(&narrow).ok()?;
    for section in ["spec", "status"] {
        for (field, value) in raw.get(section).and_then(Value::as_object).into_iter().flatten() {
            if narrow.get(section).and_then(|section| section.get(field)) == Some(value) {
                continue;
            }
            let mut wider = narrow.clone();
            if let Some(section) = object_in(&mut wider, section) {
                section.insert(field.clone(), value.clone());
            }
            if let Ok(more) = K::deserialize(&wider) {
                (narrow, read) = (wider, more);
            }
        }
    }
    Some(read)
}

fn object_in<'a>(object: &'a mut Value, section: &str) -> Option<&'a mut Map<String, Value>> {
    object.as_object_mut()?.entry(section).or_insert_with(|| json!({})).as_object_mut()
}

/// Returns an object of the same identity with `spec` and `status`, as far as they are given.
fn with_parts(raw: &Value, spec: Value, status: Value) -> Value {
    let mut object = json!({"apiVersion": raw["apiVersion"], "kind": raw["kind"], "metadata": raw["metadata"]});
    for (name, part) in [("spec", spec), ("status", status)] {
        if !part.is_null() {
            object[name] = part;
        }
    }
    object
}

/// Returns those of the named fields that a section has. `None`: the section is not an object.
fn fields(raw: &Value, section: &str, names: &[&str]) -> Option<Value> {
    match raw.get(section) {
        None | Some(Value::Null) => Some(json!({})),
        Some(Value::Object(section)) => {
            let own = section.iter().filter(|(name, _)| names.contains(&name.as_str()));
            Some(own.map(|(name, value)| (name.clone(), value.clone())).collect::<Map<_, _>>().into())
        }
        Some(_) => None,
    }
}
