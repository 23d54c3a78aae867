//! The result of an operation that writes one object, with its warnings.

use std::sync::Arc;

use crate::kernel::Edited;

/// The object in which an operation of a [`Project`](super::Project) has recorded the user's decision, and any warnings.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Recorded<K> {
    /// The object after the operation.
    pub object: Arc<K>,
    /// Whether the operation has changed anything. `false` if the same decision was already stored.
    ///
    /// A repeated override starts its time anew, and a repeated `resume_stage` applies the vector again, so both count
    /// as changes.
    pub changed: bool,
    /// Warnings to show to the user, for example that a freeze does not stop a rollout that is under way.
    pub warnings: Vec<String>,
}

impl<K> Recorded<K> {
    pub(super) fn written(object: Arc<K>) -> Self {
        Self { object, changed: true, warnings: Vec::new() }
    }

    pub(super) fn edited(edited: Edited<K>) -> Self {
        Self { object: edited.object, changed: edited.changed, warnings: Vec::new() }
    }

    /// Adds the warnings that a read has found. If that read has failed, the operation still counts, and says so.
    #[cfg(feature = "policy")]
    pub(super) fn with_warnings(mut self, found: Result<Vec<String>, super::ProjectError>) -> Self {
        self.warnings.extend(found.unwrap_or_else(|error| vec![format!("some warnings may be missing: {error}")]));
        self
    }
}
