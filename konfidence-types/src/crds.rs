//! Custom resource definitions of all kinds.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;

use crate::catalogue::{self, Kind};

/// Returns the definitions as they are installed, ordered by name.
///
/// ```
/// let names: Vec<_> = konfidence_types::crds::all().into_iter().filter_map(|crd| crd.metadata.name).collect();
/// assert!(names.contains(&"landscapes.konfidence.cloud".to_owned()));
/// assert!(names.is_sorted());
/// ```
pub fn all() -> Vec<CustomResourceDefinition> {
    let mut all: Vec<_> = catalogue::all().iter().filter_map(Kind::definition).collect();
    all.sort_by(|one, other| one.metadata.name.cmp(&other.metadata.name));
    all
}
