//! What the parts of the SDK share with each other.
//!
//! `konfidence-sdk` does not export this module, but it exports some of its types, such as `git::Settings`.

#[macro_use]
pub mod ablation;
pub mod active_checks;
pub mod annotations;
#[cfg(feature = "registry")]
pub mod archive;
pub mod calendar;
#[cfg(feature = "registry")]
pub mod deployers;
pub mod durations;
#[cfg(any(test, feature = "fixture"))]
pub mod fixture;
mod ids;
pub mod marks;
pub mod named;
pub mod pods;
mod private;
pub mod proposed;
pub mod retried;
#[cfg(feature = "sim")]
pub mod simulated;
pub mod stages;
pub mod vector_version;
pub mod versions;
pub mod workloads;

use jiff::SignedDuration;
use konfidence_types::{VectorTemplate, annotation};
use kube::core::ResourceExt;

pub use ids::{VECTOR_ID_HASH, split_vector_id, vector_id};
pub use konfidence_sdk_base::path;
#[cfg(feature = "registry")]
pub use konfidence_sdk_base::{document, respelling};
pub use konfidence_sdk_base::{first_of, list, stores};
pub use private::*;

pub use crate::kernel::explain::dry_run;
pub use crate::kernel::operation::{OperationError, edit, ensure_stored, found};
pub use crate::kernel::refused::fingerprint;
pub use crate::kernel::stored::not_stored;
#[cfg(feature = "registry")]
pub use crate::registry::keyring::value_of;
pub use crate::store::narrow::is_always_parsed;

/// Maximum trusted difference between the clocks of two writers.
pub const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// Returns whether `host`, which may have a port, is on the loopback interface.
pub fn is_loopback(host: &str) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(host, |(name, _)| name);
    name == "localhost" || name.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok_and(|it| it.is_loopback())
}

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
