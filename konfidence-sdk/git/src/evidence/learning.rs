//! The image of an app's field that names none. It is the one that is seen with the field's version (V27).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::git::GitTarget;

use super::images::{all_images, has_version, split};
use crate::fields::{self, Values};
use crate::observe::apps::is_own_image;
use crate::observe::{Observed, image_name};

/// By component, the images that have had its versions so far, the likeliest first.
pub(crate) type Images = BTreeMap<String, Vec<String>>;

/// Gives each field without an image the likeliest one.
pub(crate) fn complete(target: &mut GitTarget, images: &Images) {
    for field in target.fields.iter_mut().filter(|field| field.image.is_none()) {
        field.image = images.get(&field.component).and_then(|images| images.first()).cloned();
    }
}

/// Returns `known` after what the clusters show of `values`. `target` is as its user wrote it.
pub(crate) fn learn(app: &str, target: &GitTarget, values: &Values, observed: &[Observed], known: &Images) -> Images {
    let is_declared = |image: &str| {
        target.fields.iter().filter_map(|it| it.image.as_ref()).any(|own| image_name(own) == image_name(image))
    };
    let mut running = BTreeSet::new();
    for object in observed.iter().filter(|object| object.shared_with.is_none()) {
        let is_own = |image: &&str| object.neighbours.is_none() || is_own_image(app, target, image);
        running.extend(all_images(object).filter(is_own).filter(|image| !is_declared(image)));
    }
    let unnamed = target.fields.iter().filter(|field| field.image.is_none() && !fields::is_chart(field));
    let learnt = unnamed.filter_map(|field| {
        let name = &field.component;
        let version = fields::version_of(&target.fields, name, values)?;
        let known = known.get(name).cloned().unwrap_or_default();
        // A sidecar may have the next version by chance, so others count only once the likelier images are gone.
        let is_known = |image: &str| known.iter().any(|known| image_name(known) == image_name(image));
        let tests: [&dyn Fn(&str) -> bool; 3] = [&is_known, &|image| image_name(image) == name, &|_| true];
        let is_eligible = tests.into_iter().find(|test| running.iter().any(|image| test(image))).unwrap_or(&is_known);
        let matching = running.iter().filter(|image| is_eligible(image) && has_version(image, &version));
        let mut images: Vec<_> = matching.map(|image| split(image).0.to_owned()).collect();
        images.dedup();
        images.sort_by_key(|image| (!image_name(image).contains(name), !image.contains(app)));
        let images = if images.is_empty() { known } else { images };
        (!images.is_empty()).then(|| (name.clone(), images))
    });
    learnt.collect()
}
