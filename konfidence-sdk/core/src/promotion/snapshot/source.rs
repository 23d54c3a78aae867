//! Sources of vectors, abstracted from their kind: a key, a version and the current vector (P5).
//!
//! A new kind of source, such as an OCI tag, starts as a variant here.

use std::fmt;

use konfidence_types::{SourceKind, SourceRef, Stage, VectorPromotion, VectorTemplate, annotation};
use kube::core::ResourceExt;

use crate::release::is_unverified;
use crate::store::{Key, Version};

/// Key of a source of any kind.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum SourceKey {
    /// A template in the config's own namespace.
    Template(Key<VectorTemplate>),
    /// A Stage in a Landscape's managed namespace.
    Stage(Key<Stage>),
}

impl fmt::Display for SourceKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Template(key) => write!(f, "VectorTemplate {key}"),
            Self::Stage(key) => write!(f, "Stage {key}"),
        }
    }
}

/// The state of a config's source, which is a template or a Stage, at the time it was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceView {
    /// The UID and `resourceVersion` of the source.
    pub version: Version,
    /// The vector that the source had when it was read. It is empty if the source had no vector yet.
    pub vector: String,
}

impl SourceView {
    /// Reads a template's `status.latestVector`, unless that is unverified.
    pub(crate) fn of_template(template: &VectorTemplate) -> Self {
        let status = template.status.as_ref().filter(|_| !is_unverified(template));
        let vector = status.and_then(|status| status.latest_vector.clone()).unwrap_or_default();
        Self { version: Version::of(template), vector }
    }

    /// Reads a Stage's `spec.vector`.
    pub(crate) fn of_stage(stage: &Stage) -> Self {
        Self { version: Version::of(stage), vector: stage.spec.vector.clone() }
    }
}

/// Resolves `reference`, given the managed namespace of its Landscape if it names one.
pub(crate) fn source_key(
    reference: &SourceRef,
    own_namespace: &str,
    managed_namespace: Option<&str>,
) -> Option<SourceKey> {
    match reference.kind {
        SourceKind::VectorTemplate => Some(SourceKey::Template(Key::new(own_namespace, &reference.name))),
        SourceKind::Stage => managed_namespace.map(|namespace| SourceKey::Stage(Key::new(namespace, &reference.name))),
    }
}

/// Formats the stamp of the source that a promotion is created for: `<uid>/<resourceVersion>` (R13).
pub(crate) fn version_text(version: &Version) -> String {
    format!("{}/{}", version.uid, version.resource_version)
}

/// Returns the source's resourceVersion from the stamp of `promotion`. Hand-made and older promotions have none.
pub(crate) fn source_version_of(promotion: &VectorPromotion) -> Option<u64> {
    let (_, version) = promotion.annotations().get(annotation::SOURCE_VERSION)?.rsplit_once('/')?;
    version.parse().ok()
}

/// Parses a resourceVersion for comparison with others of its kind (R13). Returns `None` if it is not a number.
pub(crate) fn ordinal(version: &Version) -> Option<u64> {
    version.resource_version.parse().ok()
}
