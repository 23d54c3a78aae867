//! The containers of an object, which have its images.

use serde_json::Value;

/// Calls `visit` with each container below `value`. As for Kustomize, those are the items of any list of that name.
pub fn visit_containers(value: &mut Value, visit: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Object(fields) if fields.get("kind").is_some_and(|kind| kind == "CustomResourceDefinition") => {}
        Value::Object(fields) => {
            for (name, field) in fields {
                match (&**name, field) {
                    ("containers" | "initContainers", Value::Array(items)) => items.iter_mut().for_each(&mut *visit),
                    (_, field) => visit_containers(field, visit),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| visit_containers(item, visit)),
        _ => {}
    }
}
