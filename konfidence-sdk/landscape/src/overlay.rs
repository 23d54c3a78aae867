//! A landscape store in which some kinds are mocked.

use k8s_openapi::api::core::v1::{Namespace, PersistentVolumeClaim, Secret};
use konfidence_types::Landscape;

konfidence_sdk_core::overlay! {
    /// A memory store with some kinds mocked, for injecting one specific error into an otherwise real flow.
    LandscapeOverlay {
        landscapes: Landscape,
        namespaces: Namespace,
        claims: PersistentVolumeClaim,
        secrets: Secret,
    }
}
