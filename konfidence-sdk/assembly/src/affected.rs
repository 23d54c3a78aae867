//! Which templates a changed template affects: itself, its rivals for the target, and those that build on it.

use konfidence_sdk_core::kernel::{Changed, Keys, Reader};
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::store::{Index, Key, Query, StoreError};
use konfidence_types::{VectorTemplate, VectorTemplateSpec};
use serde_json::Value;

use super::load::MAX_CHAIN;
use super::{Assembly, AssemblyStore, Template};

pub(super) const BY_BASE: Index<Template> =
    Index::<Template>::new("base", |object| text(&object["spec"]["base"]["name"]).into_iter().collect())
        .typed(|template| template.spec.base.iter().map(|base| base.name.clone()).collect());

pub(super) const BY_TARGET: Index<Template> = Index::<Template>::new("upload-target", |object| {
    object["spec"]["uploadTarget"].as_str().and_then(repository).into_iter().collect()
})
.typed(|template| target(&template.spec).into_iter().collect());

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

/// Returns the repository of a reference, which is the same however its scheme and host are spelled (A23).
pub(super) fn repository(reference: &str) -> Option<String> {
    Some(reference.parse::<Reference>().ok()?.repository().to_string())
}

pub(super) fn target(spec: &VectorTemplateSpec) -> Option<String> {
    repository(&spec.upload_target)
}

pub(super) async fn by_template(
    read: &Reader<'_, dyn AssemblyStore>,
    changed: &Changed<Template>,
) -> Result<Keys<Assembly>, StoreError> {
    let namespace = changed.key.namespace();
    let listed = async |index, value: String| {
        let listed = read.list(&Query::<Template>::within(namespace).by(index, value)).await?;
        let names = listed.items.iter().map(|it| Key::<VectorTemplate>::of(it));
        let unreadable = listed.unreadable.iter().map(|it| Key::new(namespace, &*it.object.name));
        Ok::<Vec<_>, StoreError>(names.chain(unreadable).collect())
    };
    let mut keys = Keys::<Assembly>::from([Key::new(namespace, changed.key.name())]);
    // A cycle or a chain that is too long concerns templates far away (A36).
    let mut level = vec![changed.key.name().to_owned()];
    for _ in 0..MAX_CHAIN {
        for base in std::mem::take(&mut level) {
            for dependent in listed(BY_BASE, base).await? {
                if keys.insert(dependent.clone()) {
                    level.push(dependent.name().to_owned());
                }
            }
        }
    }
    if let Some(target) = changed.text("/spec/uploadTarget").as_deref().and_then(repository) {
        keys.extend(listed(BY_TARGET, target).await?);
    }
    Ok(keys)
}
