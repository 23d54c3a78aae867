//! What CI may name with `konfidence push --image`. The template decides that, so a job needs no `konfidence.yaml`.

use konfidence_sdk_core::registry::Reference;
use konfidence_types::VectorTemplate;

use crate::settings::config::is_unversioned;

/// Checks `COMPONENT=GIVEN`, and returns the tag and the image whose digest is to be stored. A chart has no image.
pub fn named(template: &VectorTemplate, component: &str, given: &str) -> Result<(String, Option<Reference>), String> {
    let authored = template.spec.vector_config.as_ref().and_then(|config| config.authored.as_ref());
    if authored.and_then(|authored| authored.get("charts")?.get(component)).is_some() {
        let is_plain = given.chars().all(|letter| letter.is_ascii_alphanumeric() || "_.+-".contains(letter));
        if !is_plain || !given.starts_with(char::is_alphanumeric) {
            return Err(format!("{given:?} is not a valid chart version; write a version such as {component}=1.4.2"));
        }
        return Ok((given.into(), None));
    }
    let declared = template.spec.components.iter().find(|declared| declared.as_.as_deref() == Some(component));
    let Some(declared) = declared.map(|declared| &declared.name).filter(|image| is_unversioned(image)) else {
        return Err(format!(
            "--image cannot set {component}, because that component is unknown or already has a tag or a tag range; \
             under `components` in konfidence.yaml, list its image with no tag and no range, and run \
             `konfidence setup`"
        ));
    };
    let version = given.strip_prefix(declared.trim_start_matches("http://")).and_then(|rest| rest.strip_prefix(':'));
    let image = format!("{declared}:{}", version.unwrap_or(given)).parse::<Reference>().ok();
    let tag = image.as_ref().and_then(Reference::tag);
    Ok((
        tag.ok_or_else(|| format!("{given:?} is not a valid tag for the image {declared}; write {component}=TAG"))?,
        image,
    ))
}
