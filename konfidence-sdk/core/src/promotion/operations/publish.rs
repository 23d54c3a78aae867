//! Publication of a vector, for pipelines that build vectors themselves.

use konfidence_types::{VectorTemplate, extension};
use serde_json::json;

use super::refusal::Refusal;
use super::version::{is_version, latest_vector};
use crate::kernel::{self, Edited, Judged, Reconciler};
use crate::promotion::Promotions;
use crate::store::Key;

/// Maximum length of a vector that a promotion and a Stage can carry, in characters.
const MAX_VECTOR: usize = 4096;

impl Reconciler<Promotions> {
    /// Sets `vector` as the latest vector of a template, so that the configs which have this template as their source
    /// promote it. If `vector` is a [bare version](crate::promotion::is_version) such as `1.2.0`, it is appended to the
    /// template's `spec.uploadTarget`. The call is idempotent.
    ///
    /// The digest and the list of changes in the template's status describe the previous vector, so they are removed.
    /// This method does not check that the vector exists in a registry.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the template does not exist, if Konfidence assembles the template's vectors itself, or
    /// if the vector is blank, contains a control character or is longer than 4,096 characters.
    pub async fn publish(
        &self,
        template: &Key<VectorTemplate>,
        vector: &str,
    ) -> Result<Edited<VectorTemplate>, Refusal> {
        let not_found = || Refusal::TemplateNotFound { template: template.clone() };
        let judge = |read: &VectorTemplate| {
            if extension::MODE.read(&read.metadata) == Some(Ok(extension::Mode::Assemble)) {
                return Err(Refusal::Assembled { template: template.clone() });
            }
            let vector =
                if is_version(vector) { format!("{}:{vector}", read.spec.upload_target) } else { vector.into() };
            if vector.trim().is_empty() || vector.chars().any(char::is_control) || vector.chars().count() > MAX_VECTOR {
                return Err(Refusal::InvalidVector { template: template.clone() });
            }
            if latest_vector(read) == Some(&vector) {
                return Ok(Judged::Nothing);
            }
            Ok(Judged::Status(json!({"status": {"latestVector": vector, "latestVectorDigest": null, "changes": null}})))
        };
        kernel::edit(self.store(), template, not_found, judge).await
    }
}
