//! The images in objects, found and replaced as Kustomize does it.

use serde_json::Value;

use super::{Pin, visit_containers};

/// Replaces the images of `object`, as Flux does with the same pins.
pub fn pin_images(object: &mut Value, pins: &[Pin]) {
    visit_containers(object, &mut |container| {
        if let Some(pin) = pins.iter().find(|pin| container["image"] == pin.from) {
            container["image"] = pin.to.as_str().into();
        }
    });
}
