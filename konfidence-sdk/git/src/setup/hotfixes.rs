//! The hotfixes that a promotion would replace, as far as the records of its Stages show that (V25).

use konfidence_sdk_core::release::named::is_same_version;
use konfidence_types::delivery::DeploymentTarget;

use crate::fields;
use crate::record::Record;
use crate::versions::{name_of_hotfix, versions_in_name};

/// A version that a person has committed, and that a vector does not have.
#[doc(hidden)]
#[derive(Debug)]
#[non_exhaustive]
pub struct ReplacedHotfix {
    /// `COMPONENT=TAG`.
    pub name: String,
    /// Whether the vector's version has appeared since the hotfix, so that it may have the correction.
    pub by_newer: bool,
}

/// Returns the hotfixes that `vector` would replace in the Stage of `target`. `source` is the target of the Stage before it.
#[doc(hidden)]
pub fn replaced_hotfixes(
    target: &DeploymentTarget,
    source: Option<&DeploymentTarget>,
    vector: &str,
) -> Vec<ReplacedHotfix> {
    let (record, Some(git)) = (Record::of(target), &target.spec.git) else { return Vec::new() };
    let recorded = |deployment_target| Record::of(deployment_target).versions.remove(vector);
    let versions = versions_in_name(vector).or_else(|| source.into_iter().chain([target]).find_map(recorded));
    let committed = record.committed.map(|release| release.values).unwrap_or_default();
    let present = record.edit.map_or_else(|| committed.clone(), |edit| edit.values);
    let edited = fields::differing_components(&git.fields, &committed, &present);
    let names = edited.iter().chain(record.hotfixes.keys().filter(|name| !edited.contains(*name)));
    let replaced = names.filter_map(|name| {
        let version = fields::version_of(&git.fields, name, &present)?.to_string();
        let adopted = record.hotfixes.get(name).filter(|hotfix| is_same_version(&hotfix.version, &version));
        let next = match &versions {
            Some(versions) => Some(versions.get(name)?.to_string()),
            None => None,
        };
        let by_newer = adopted
            .zip(next.as_ref())
            .is_some_and(|(hotfix, next)| !hotfix.replaces.iter().any(|older| is_same_version(older, next)));
        let is_lost = next.is_none_or(|next| !is_same_version(&next, &version));
        (is_lost && (adopted.is_some() || edited.contains(name)))
            .then(|| ReplacedHotfix { name: name_of_hotfix(name, &version), by_newer })
    });
    replaced.collect()
}
