//! The components and the config of an assembled vector, for templates that name them (R89).
//!
//! The vector is read only until its objects are recorded. A restart therefore asks no registry about running vectors, and
//! an outage of the registry turns none of them back.

use std::sync::Arc;

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::source::{VectorSource, open};
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::registry::vector::{self, Content};
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::VectorDeployment;

/// The content of a vector, or why it cannot be read.
pub(super) type Outcome = Result<Arc<Content>, String>;

/// The effect of this domain: reading a vector from its registry.
#[derive(Clone, Debug, PartialEq)]
pub struct ReadVector {
    pub(super) reference: Reference,
    pub(super) deployment: Key<VectorDeployment>,
    /// The project of the Stage's namespace; empty if it has none.
    pub(super) project: String,
}

impl ReadVector {
    pub(super) async fn run(self, source: Option<VectorSource>) -> Outcome {
        let (registry, keyring) = open(source.as_ref(), &self.reference, &self.project, self.deployment.namespace())?;
        let stored = vector::read(registry, &keyring, &self.reference).await;
        Ok(stored.map_err(|it| foreign(&it.with_flag_remedy()))?.vector.content.into())
    }
}
