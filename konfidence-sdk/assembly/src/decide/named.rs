//! The content of a template whose vectors are committed to git: with the versions that CI has named, and without dropped ones (V2).

use std::borrow::Cow;
use std::collections::BTreeMap;

use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::registry::vector::Content;
use konfidence_sdk_core::release::named::{Choices, LeftOut};
use konfidence_types::git::RECORD_TAGS;
use konfidence_types::{VectorTemplate, VectorTemplateSpec};

use super::{Decider, Stop};
use crate::checks::Question;
use crate::latest_vector;
use crate::push::Desired;
use crate::wanted::Wanted;

pub(super) fn records_tags(template: &VectorTemplate) -> bool {
    template.value(&RECORD_TAGS) == Some(true)
}

fn choices(template: &VectorTemplate) -> Choices {
    if records_tags(template) { Choices::of(template) } else { Choices::default() }
}

/// Sets the version of a component, or of a chart in `authored.charts`. One that is followed changes only if `overrides`.
fn pin(spec: &mut VectorTemplateSpec, name: &str, version: &str, overrides: bool) {
    for component in spec.components.iter_mut().filter(|component| component.as_.as_deref() == Some(name)) {
        let Ok(declared) = component.name.parse::<Reference>() else { continue };
        let image = declared.unversioned();
        let pinned = format!("{image}{}{version}", if version.starts_with('@') { "" } else { ":" });
        if (overrides || declared == image)
            && pinned.parse::<Reference>().is_ok_and(|pinned| pinned.unversioned() == image)
        {
            component.name = pinned;
        }
    }
    let authored = spec.vector_config.as_mut().and_then(|config| config.authored.as_mut());
    if let Some(chart) = authored.and_then(|authored| authored.get_mut("charts")?.get_mut(name)) {
        *chart = version.into();
    }
}

/// Returns the spec with the named versions.
pub(super) fn spec_of(template: &VectorTemplate) -> Cow<'_, VectorTemplateSpec> {
    let mut spec = Cow::Borrowed(&template.spec);
    let Choices { named, again, .. } = choices(template);
    for (name, version) in named {
        pin(spec.to_mut(), &name, &version, false);
    }
    // With the content of the dropped vector, nothing would be published.
    if !again.is_empty() {
        let authored = spec.to_mut().vector_config.get_or_insert_default().authored.get_or_insert_default();
        if authored.is_object() || authored.is_null() {
            authored["namedAgainAfter"] = serde_json::json!(again);
        }
    }
    spec
}

/// Returns the entries that leave out a version of `content`.
fn left_out_of(template: &VectorTemplate, content: &Content) -> BTreeMap<String, LeftOut> {
    let Choices { named, mut left_out, .. } = choices(template);
    left_out.retain(|name, left_out| match content.components.iter().find(|image| image.name == *name) {
        Some(image) => left_out.has(&format!("{}@{}", image.version, image.digest)),
        None => named.get(name).is_some_and(|chart| left_out.has(chart)),
    });
    left_out
}

impl Decider<'_> {
    /// Replaces the versions that a stage has dropped. That alone gives no new vector after the one that the stage has dropped.
    pub(super) fn leave_out(&mut self, resolved: Desired, latest: Option<&Question>) -> Result<Desired, Stop> {
        let all = left_out_of(self.template, &resolved.content);
        if all.is_empty() {
            return Ok(resolved);
        }
        let mut earlier = all.clone();
        earlier.retain(|_, left_out| latest_vector(self.template) != Some(&left_out.after));
        let unchanged = self.without(&earlier, &resolved);
        // Both are asked for before either is looked at, so that their checks stay in use.
        let changed = self.without(&all, &resolved);
        let unchanged = unchanged?;
        let published = latest.and_then(|latest| self.record.describing(latest.reference().version()?));
        if published.is_some_and(|published| published.content == unchanged.digest) { Ok(unchanged) } else { changed }
    }

    fn without(&mut self, left_out: &BTreeMap<String, LeftOut>, resolved: &Desired) -> Result<Desired, Stop> {
        let mut spec = spec_of(self.template).into_owned();
        for (name, left_out) in left_out {
            pin(&mut spec, name, &left_out.instead, true);
        }
        let wanted = Wanted::parse(&spec, &self.snapshot.settings.hosts)?;
        self.desired(&spec, &wanted, self.base(&wanted.target)?, resolved.keys.clone())
    }
}
