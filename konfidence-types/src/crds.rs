//! Custom resource definitions of all kinds.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;

use crate::upgrade::{UpgradePlan, UpgradeRun};
use crate::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};

/// Returns the definitions as they are installed, ordered by name.
///
/// ```
/// let names: Vec<_> = konfidence_types::crds::all().into_iter().filter_map(|crd| crd.metadata.name).collect();
/// assert_eq!(names[0], "landscapes.konfidence.cloud");
/// assert!(names.is_sorted());
/// ```
pub fn all() -> Vec<CustomResourceDefinition> {
    vec![
        Landscape::crd(),
        Stage::crd(),
        UpgradePlan::crd(),
        UpgradeRun::crd(),
        VectorPromotionConfig::crd(),
        VectorPromotion::crd(),
        VectorTemplate::crd(),
    ]
}
