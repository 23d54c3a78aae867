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
    /// Makes `vector` the latest vector of a template, from which its configs promote it. A
    /// [version alone](crate::promotion::is_version) is appended to the template's `spec.uploadTarget`. Idempotent.
    ///
    /// The digest and the changes in the template's status describe the previous vector, so they are removed. No
    /// registry is asked whether the vector exists.
    ///
    /// # Errors
    /// A [`Refusal`] if the template does not exist or is assembled by Konfidence, or if no Stage could carry the vector.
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
