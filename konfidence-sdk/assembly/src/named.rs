//! The versions that CI names for a template whose vectors are committed to git.
//!
//! They stand in the status, so CI needs no permission to edit the template, and cannot choose a repository (A62).

use std::borrow::Cow;

use konfidence_sdk_core::internal::marks::Marked;
use konfidence_sdk_core::registry::Reference;
use konfidence_types::git::{RECORD_TAGS, named_versions};
use konfidence_types::{VectorTemplate, VectorTemplateSpec};

pub(super) fn records_tags(template: &VectorTemplate) -> bool {
    template.value(&RECORD_TAGS) == Some(true)
}

/// Returns the spec with the named versions: of the components that have none, and of the charts in `authored.charts`.
pub(super) fn spec_of(template: &VectorTemplate) -> Cow<'_, VectorTemplateSpec> {
    if !records_tags(template) {
        return Cow::Borrowed(&template.spec);
    }
    let mut spec = template.spec.clone();
    for (name, version) in named_versions(template) {
        for component in spec.components.iter_mut().filter(|component| component.as_.as_ref() == Some(&name)) {
            let named = format!("{}{}{version}", component.name, if version.starts_with('@') { "" } else { ":" });
            if named.parse::<Reference>().is_ok_and(|named| component.name.parse().ok() == Some(named.unversioned())) {
                component.name = named;
            }
        }
        let authored = spec.vector_config.as_mut().and_then(|config| config.authored.as_mut());
        if let Some(chart) = authored.and_then(|authored| authored.get_mut("charts")?.get_mut(&name)) {
            *chart = version.into();
        }
    }
    Cow::Owned(spec)
}
