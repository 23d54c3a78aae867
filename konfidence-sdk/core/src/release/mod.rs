//! Whether a version may go on, and where a stage can go back to. Every system that promotes asks these rules.
//!
//! | module | decides |
//! |---|---|
//! | [`source`] | whether a version is bad where it came from, for routing, pushed applications and pipelines |
//! | [`deployed`] | the facts for that, and the two minutes, for a Stage on which a deployer reports |
//! | [`eligibility`] | the same for each image of a stage in git, with all else that holds a commit |
//! | [`recall`] | nothing; it is the request for a rollback after a failed watch |
//! | [`way_back`] | the target of a rollback or a revert |
//!
//! The other modules have what those rules and their callers read about Stages, vectors and gates.
//! `konfidence-sdk` exports a few of their types, but not this module.

pub mod active_checks;
pub mod calendar;
pub mod deployed;
pub mod eligibility;
pub mod ids;
pub mod links;
pub mod named;
pub mod proposed;
pub mod recall;
pub mod source;
pub mod stages;
pub mod vector_version;
pub mod versions;
pub mod way_back;

use konfidence_types::{VectorTemplate, annotation};
use kube::core::ResourceExt;

/// Returns whether `template` asks for signatures, and has a vector for which nobody is known to have checked them (A117).
///
/// Only assembly publishes a vector with its digest.
pub fn is_unverified(template: &VectorTemplate) -> bool {
    let Some(status) = &template.status else { return false };
    (template.spec.verify_artifacts.is_some() || template.spec.verify_vector.is_some())
        && status.latest_vector.as_ref().is_some_and(|vector| !vector.is_empty())
        && status.latest_vector_digest.is_none()
        && template.annotations().get(annotation::MODE).is_none_or(|mode| mode != annotation::MODE_EXTERNAL)
}
