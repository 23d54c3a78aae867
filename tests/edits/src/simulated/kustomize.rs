//! What Kustomize makes of objects, for the patches and images that the deployer gives Flux.

use konfidence_sdk_sim::internal::fixture::{items, text};
use regex::Regex;
use serde_json::Value;

use crate::judge::name;

fn matches(pattern: &Value, value: &str) -> bool {
    let Some(pattern) = pattern.as_str() else { return true };
    // Compiling a pattern would take most of the time of a test.
    if pattern.contains(['[', '\\', '$']) {
        return Regex::new(&format!("^(?:{pattern})$")).unwrap().is_match(value);
    }
    pattern.trim_matches(['(', ')']).split('|').any(|choice| choice == value)
}

fn is_target(target: &Value, object: &Value) -> bool {
    let annotations = &object["metadata"]["annotations"];
    let holds = |term: &str| match (term.split_once("!="), term.strip_prefix('!')) {
        (Some((key, value)), _) => annotations[key] != value,
        (_, Some(key)) => annotations[key].is_null(),
        _ => !annotations[term].is_null(),
    };
    let group = text(&object["apiVersion"]).split_once('/').map_or("", |(group, _)| group);
    matches(&target["kind"], text(&object["kind"]))
        && matches(&target["group"], group)
        && matches(&target["name"], name(object))
        && target["annotationSelector"].as_str().is_none_or(|terms| terms.split(',').all(holds))
}

/// Applies `patches`, `images` and `nameSuffix` of `settings`. A merging patch replaces lists.
pub(super) fn build(mut objects: Vec<Value>, settings: &Value) -> Vec<Value> {
    for entry in items(&settings["patches"]) {
        let mut patch: Value = text(&entry["patch"]).lines().next().unwrap().parse().unwrap();
        if patch["$patch"] == "delete" {
            objects.retain(|object| !is_target(&entry["target"], object));
            continue;
        }
        for object in objects.iter_mut().filter(|object| is_target(&entry["target"], object)) {
            if patch.is_array() {
                json_patch::patch(object, &serde_json::from_value::<json_patch::Patch>(patch.clone()).unwrap())
                    .unwrap();
            } else {
                patch["apiVersion"] = object["apiVersion"].clone();
                patch["kind"] = object["kind"].clone();
                patch["metadata"]["name"] = name(object).into();
                json_patch::merge(object, &patch);
            }
        }
    }
    for object in &mut objects {
        object["metadata"]["name"] = format!("{}{}", name(object), text(&settings["nameSuffix"])).into();
        let containers = object.pointer_mut("/spec/template/spec/containers").and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten() {
            let written = format!("{}$", text(&container["image"]));
            if let Some(pin) = items(&settings["images"]).find(|pin| pin["name"] == written) {
                let [repository, tag, digest] = ["newName", "newTag", "digest"].map(|field| text(&pin[field]));
                container["image"] = format!("{repository}:{tag}@{digest}").into();
            }
        }
    }
    objects
}
