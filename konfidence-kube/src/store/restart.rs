//! Denials of an API server that is starting (P65).
//!
//! kube-apiserver accepts connections seconds before it has read its roles, and answers those requests with 403. Taken
//! for a refusal, that would fail a promotion, or keep a resource out of an upgrade for minutes. The restart also breaks
//! all watches, and they come back only when the roles are read.

use konfidence_sdk::store::StoreError;

use super::KubeStore;

/// Parts of the messages of the authorizer, and of admission plugins that wait for their caches.
const OF_A_STARTING_SERVER: [&str; 2] = ["is forbidden: User \"", "is forbidden: not yet ready to handle request"];

impl KubeStore {
    /// Turns a denial that a restart explains into an outage.
    pub(super) fn allow_for_restart(&self, error: StoreError) -> StoreError {
        match error {
            StoreError::Forbidden { object, message }
                if OF_A_STARTING_SERVER.iter().any(|part| message.contains(part))
                    && self.caches.as_ref().is_some_and(|caches| caches.are_interrupted(&object.namespace)) =>
            {
                StoreError::Unavailable { object, message, outage: true, source: None }
            }
            other => other,
        }
    }
}
