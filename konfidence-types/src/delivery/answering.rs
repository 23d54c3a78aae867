//! The vectors that answer the requests of a Stage, which for a pushed application need not be the active one (D96).

use super::condition_type::{ANSWERING, IN_PLACE};
use crate::{Condition, Stage, condition};

/// Returns the vectors of the condition `Answering`, if there is one. References to a registry need no escapes in JSON.
#[doc(hidden)]
pub fn listed_as_answering(conditions: &[Condition]) -> Option<Vec<&str>> {
    serde_json::from_str(&condition(conditions, ANSWERING)?.message).ok()
}

impl Stage {
    /// Returns the vectors that may answer the requests of its pushed application, the one that arrived last first.
    ///
    /// At rest, that is the active vector alone. It is empty for a Stage without such an application, and before its first vector runs.
    pub fn answering(&self) -> Vec<&str> {
        let Some(status) = &self.status else { return Vec::new() };
        if let Some(listed) = listed_as_answering(&status.conditions) {
            return listed;
        }
        if condition(&status.conditions, IN_PLACE).is_none() {
            return Vec::new();
        }
        Vec::from_iter(self.active().map(|active| active.vector.as_str()))
    }
}
