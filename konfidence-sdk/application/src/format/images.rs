//! The images in objects, found and replaced as Kustomize does it.

use serde_json::Value;

use super::Pin;

/// Splits an image into its repository, its tag and its digest.
pub fn split_image(image: &str) -> (&str, Option<&str>, Option<&str>) {
    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    match name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')) {
        Some((repository, tag)) => (repository, Some(tag), digest),
        None => (name, None, digest),
    }
}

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

/// Replaces the images of `object`, as Flux does with the same pins.
pub fn pin_images(object: &mut Value, pins: &[Pin]) {
    visit_containers(object, &mut |container| {
        if let Some(pin) = pins.iter().find(|pin| container["image"] == pin.from) {
            container["image"] = pin.to.as_str().into();
        }
    });
}
