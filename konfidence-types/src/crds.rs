//! Custom resource definitions of all kinds.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;

use crate::catalogue::{self, Kind};

/// Returns the definitions that every installation may have, ordered by name. The [optional](Kind::is_optional) ones
/// are left out, so that applying these never replaces a definition of another product.
///
/// ```
/// let names: Vec<_> = konfidence_types::crds::all().into_iter().filter_map(|crd| crd.metadata.name).collect();
/// assert!(names.contains(&"landscapes.konfidence.cloud".to_owned()));
/// assert!(names.is_sorted());
/// ```
pub fn all() -> Vec<CustomResourceDefinition> {
    sorted(catalogue::all().iter().filter(|kind| !kind.is_optional))
}

/// Returns the definitions of [`all`] and those of [pipelines](crate::pipeline), ordered by name.
pub fn including_optional() -> Vec<CustomResourceDefinition> {
    sorted(catalogue::all().iter())
}

fn sorted(kinds: impl Iterator<Item = &'static Kind>) -> Vec<CustomResourceDefinition> {
    let mut all: Vec<_> = kinds.filter_map(Kind::definition).collect();
    all.sort_by(|one, other| one.metadata.name.cmp(&other.metadata.name));
    all
}
