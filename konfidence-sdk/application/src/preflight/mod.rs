//! What a release would harm or lack in a cluster. The caller reads the live objects, and these functions compare them.

mod adoption;
mod login;
mod namespace;
mod quota;
mod registries;
mod secrets;

pub(crate) use self::adoption::objects_of_release;
pub use self::adoption::{Adoption, compared_objects};
pub use self::login::expiry;
pub use self::namespace::{openings, refusals};
pub use self::quota::{Shortage, shortages};
pub use self::registries::{missing_repository, nested_path};
pub use self::secrets::{SecretContent, check_secrets_from_ci};
use crate::object::Object;

/// Returns a warning for each image that a workload with a claim would go back to, because it may not read its data (D15).
pub fn risks_of_rollback(running: &[Object], earlier: &[Object]) -> Vec<String> {
    let mut risks = Vec::new();
    for store in running.iter().filter(|object| object.is_workload() && object.pods.have_claim()) {
        let title = store.title();
        let Some(before) = earlier.iter().find(|object| object.title() == title) else { continue };
        for image in before.images.difference(&store.images) {
            risks.push(format!("{title} has a PVC, and goes back to {image}, which may not read its data"));
        }
    }
    risks
}
