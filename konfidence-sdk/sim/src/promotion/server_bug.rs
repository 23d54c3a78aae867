//! Injected server bugs, which void a rule without touching a decision. The simulator and the state-space exploration
//! use them to show that their checks can fail.

use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::store::Verb;
use konfidence_types::{VectorPromotion, annotation};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{IncomingWrite, ServerBug};

/// A defect of the API server or of a cache, with the rule that it voids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Bug {
    /// P23: patches of Stages are unconditional.
    StageWithoutVersion,
    /// P23: patches of promotions are unconditional.
    PromotionWithoutVersion,
    /// R7: the fence is unconditional.
    BlindFence,
    /// R7: the fence is acknowledged but not stored.
    DropsFence,
    /// R7: the fence is stored without the version of the promotion.
    FenceWithoutVersion,
    /// R6: the attempt is acknowledged but not stored.
    DropsAttempt,
    /// R6: the attempt is not stored, and succeeds whenever the promotion is in progress.
    AttemptIsARead,
    /// R1: a cache shows its controller's writes before the watch has delivered them.
    Overlay,
    /// R10: names get a unique suffix, so they no longer lock a number.
    GeneratedNames,
    /// R11, R13: live reads are served from the cache.
    LiveReadsFromCache,
}

impl Bug {
    /// Returns whether every patch of `kind` is unconditional.
    pub fn ignores_versions(self, kind: &str) -> bool {
        matches!(
            (self, kind),
            (Self::StageWithoutVersion, "Stage") | (Self::PromotionWithoutVersion, "VectorPromotion")
        )
    }

    /// Alters a merge patch of the object `stored`. Returns whether its expected version is still enforced.
    pub fn distort(self, kind: &str, stored: &Value, merge: &mut Value) -> bool {
        let value_of = |name: &str| merge["metadata"]["annotations"][name].as_str().map(str::to_owned);
        let is_running =
            || VectorPromotion::deserialize(stored).is_ok_and(|it| Phase::of_promotion(&it) == Phase::InProgress);
        match (self, value_of(annotation::FENCED), value_of(annotation::ATTEMPT)) {
            (Self::BlindFence, Some(_), _) => return false,
            (Self::DropsFence, Some(_), _) | (Self::DropsAttempt, _, Some(_)) => *merge = json!({}),
            (Self::FenceWithoutVersion, Some(fence), _) => {
                merge["metadata"]["annotations"][annotation::FENCED] = json!(fence.split('@').next());
            }
            (Self::AttemptIsARead, _, Some(_)) if is_running() => {
                *merge = json!({});
                return false;
            }
            _ => {}
        }
        !self.ignores_versions(kind)
    }
}

impl ServerBug for Bug {
    fn write(&self, write: &mut IncomingWrite<'_>) {
        match (write.verb, write.stored) {
            (Verb::Create, _) if *self == Self::GeneratedNames => {
                let name = &mut write.body["metadata"]["name"];
                *name = json!(format!("{}-{}", name.as_str().unwrap_or_default(), write.revision));
            }
            (Verb::Patch | Verb::PatchStatus, Some(stored)) => {
                write.is_conditional = self.distort(write.kind, stored, &mut write.body);
            }
            _ => {}
        }
    }

    fn serves_live_reads_from_cache(&self) -> bool {
        *self == Self::LiveReadsFromCache
    }

    fn overlays_own_writes(&self) -> bool {
        *self == Self::Overlay
    }
}
