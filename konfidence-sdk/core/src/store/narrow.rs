//! Tolerant parsing: the required fields of a type, when the rest of an object does not parse (P59).
//!
//! The kinds have fields of several domains. A value that a newer version of one domain writes must not stop another.
//! An object that does not parse as a whole is therefore parsed again with the required fields and all others that
//! parse. No data is lost, because writes are patches.
//!
//! Tolerance belongs to a Rust type, not to a kind, and only the types below have it. Each domain says in its table of
//! kinds what it reads. One that needs more than the required fields reads [`Strict`](super::Strict) or a type of its
//! own, so a new domain changes nothing here.

use std::any::TypeId;

use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, catalogue};
use serde_json::{Map, Value, json};

use super::Object;

/// How a type is parsed if an object does not parse as a whole.
struct Tolerance {
    /// The fields that have to parse, as JSON pointers.
    required: &'static [&'static str],
    /// Extracts them. `None`: they have another shape.
    extract: fn(&Value) -> Option<Value>,
}

/// Returns the tolerance of a type. Types without one are parsed as a whole.
fn tolerance(of: TypeId) -> Option<Tolerance> {
    let is = |other| of == other;
    Some(if is(TypeId::of::<ResourceBinding>()) || is(TypeId::of::<PromiseRevision>()) {
        // These types keep unknown fields, in which a store may have skipped a part that is nested too deeply.
        Tolerance { required: &["/spec", "/status"], extract: |object| Some(object.clone()) }
    } else if is(TypeId::of::<VectorPromotion>()) {
        Tolerance {
            required: &[
                "/spec",
                "/status/conditions",
                "/status/promotedStageRef/name",
                "/status/promotedStageRef/namespace",
            ],
            extract: |object| {
                let mut status = fields(object, "status", &["conditions"])?;
                // A reference that does not parse must not count as absent: that Stage may have been written (R9).
                if let Some(stage) = object.pointer("/status/promotedStageRef").filter(|stage| !stage.is_null()) {
                    status["promotedStageRef"] =
                        json!({"kind": "Stage", "name": stage["name"], "namespace": stage["namespace"]});
                }
                Some(with_parts(object, object["spec"].clone(), status))
            },
        }
    } else if is(TypeId::of::<VectorPromotionConfig>()) {
        Tolerance {
            required: &["/spec", "/status/sequence"],
            extract: |object| {
                Some(with_parts(object, object["spec"].clone(), fields(object, "status", &["sequence"])?))
            },
        }
    } else if is(TypeId::of::<Landscape>()) {
        Tolerance {
            required: &["/spec/namespace", "/status/namespace"],
            extract: |object| {
                let spec = fields(object, "spec", &["namespace"])?;
                Some(with_parts(object, spec, fields(object, "status", &["namespace"])?))
            },
        }
    } else if is(TypeId::of::<VectorTemplate>()) {
        Tolerance {
            required: &["/status/latestVector"],
            extract: |object| {
                let spec = json!({"uploadTarget": "", "components": []});
                Some(with_parts(object, spec, fields(object, "status", &["latestVector"])?))
            },
        }
    } else if is(TypeId::of::<Stage>()) {
        Tolerance {
            required: &["/spec/vector", "/status/active"],
            // What a Stage serves must not count as absent (R79).
            extract: |object| {
                let spec = fields(object, "spec", &["vector"])?;
                Some(with_parts(object, spec, fields(object, "status", &["active"])?))
            },
        }
    } else {
        return None;
    })
}

/// Returns whether an object is unreadable as `K` whenever the field at `pointer` does not parse.
pub fn is_always_parsed<K: Object>(pointer: &str) -> bool {
    let covers =
        |required: &&str| pointer.strip_prefix(required).is_some_and(|it| it.is_empty() || it.starts_with('/'));
    tolerance(TypeId::of::<K>()).is_none_or(|tolerance| tolerance.required.iter().any(covers))
}

/// Returns the keys in `metadata.managedFields` that decisions look for (P57). A store may leave `managedFields` out of an
/// object that has none of them.
pub fn fields_with_read_owners<K: Object>() -> &'static [&'static str] {
    catalogue::of::<K>().map_or(&[], |kind| kind.read_owners)
}

/// Parses the fields that `K` requires, and all others that parse. `None`: a required field does not parse, or `K` is
/// not tolerant.
///
/// The tolerant types are `Stage`, `Landscape`, `VectorTemplate`, `VectorPromotion` and `VectorPromotionConfig`. They
/// require the fields that promotions and landscapes are decided on.
pub fn narrowed<K: Object>(raw: &Value) -> Option<K> {
    K::deserialize(&parsing_part(TypeId::of::<K>(), raw, |part| K::deserialize(part).is_ok())?).ok()
}

/// Returns the fields that a type requires, and all others with which it still `parses`.
fn parsing_part(of: TypeId, raw: &Value, parses: fn(&Value) -> bool) -> Option<Value> {
    let mut narrow = (tolerance(of)?.extract)(raw).filter(parses)?;
    for section in ["spec", "status"] {
        for (field, value) in raw.get(section).and_then(Value::as_object).into_iter().flatten() {
            if narrow.get(section).and_then(|section| section.get(field)) == Some(value) {
                continue;
            }
            let mut wider = narrow.clone();
            if let Some(section) = object_in(&mut wider, section) {
                section.insert(field.clone(), value.clone());
            }
            if parses(&wider) {
                narrow = wider;
            }
        }
    }
    Some(narrow)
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
