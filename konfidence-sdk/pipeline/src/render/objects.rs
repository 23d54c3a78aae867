//! The objects of a rendered artifact, for showing what a promotion would change.

use std::collections::BTreeMap;

use konfidence_sdk_core::respelling::in_standard_yaml;
use serde_json::Value;

use super::archive;

/// Returns the objects in the layer of a Preparation's artifact as YAML, by `KIND NAME` or `KIND NAMESPACE/NAME`.
///
/// # Errors
///
/// What is wrong with the layer.
pub fn rendered_objects(layer: &[u8]) -> Result<BTreeMap<String, String>, String> {
    let mut objects = BTreeMap::<_, String>::new();
    for (path, text) in archive::manifests(layer, false)?.files {
        let mut documents: Vec<Value> = serde_saphyr::from_multiple(&in_standard_yaml(&text))
            .map_err(|_| format!("{path} cannot be compared as YAML"))?;
        while let Some(object) = documents.pop() {
            let [kind, namespace, name] = ["/kind", "/metadata/namespace", "/metadata/name"]
                .map(|at| object.pointer(at).and_then(Value::as_str).unwrap_or_default());
            if let Some(items) = object["items"].as_array().filter(|_| kind.ends_with("List")) {
                documents.extend(items.iter().cloned());
            } else if !kind.is_empty() {
                let key = format!("{kind} {}", format!("{namespace}/{name}").trim_start_matches('/'));
                objects.entry(key).or_default().push_str(&serde_saphyr::to_string(&object).unwrap_or_default());
            }
        }
    }
    Ok(objects)
}
