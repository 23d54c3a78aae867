//! The invariants of promotion, stated over stored objects alone.
//!
//! Two drivers evaluate them: the simulator's [`PromotionChecker`](super::PromotionChecker), which follows one history
//! and remembers all of it, and the state-space exploration, which branches and remembers as little as it can. Each
//! supplies its memory as a [`WriteHistory`].

mod creation;
mod describe;
mod rest;
mod write;

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;

pub use self::creation::{Created, source_version};
pub use self::describe::describe;
pub use self::rest::FlowAtRest;
pub use self::write::{
    check_config_update, check_one_in_progress, check_promotion_deletion, check_promotion_update, check_stage_write,
};
use konfidence_sdk_core::promotion::{Record, controller_uid};
use konfidence_sdk_core::store::Key;

/// What the invariants need to know of the present and of earlier writes. Each `uid` is a promotion's.
pub trait WriteHistory {
    /// Returns the config that exists under `key`.
    fn config(&self, key: &Key<VectorPromotionConfig>) -> Option<Arc<VectorPromotionConfig>>;

    /// Returns the existing promotions that are in progress.
    fn in_progress(&self) -> Vec<Arc<VectorPromotion>>;

    /// Returns the last state of a promotion, also of a deleted one: deletion does not stop a write in flight (I4).
    fn promotion(&self, uid: &str) -> Option<Arc<VectorPromotion>>;

    /// Returns whether any Stage was ever written for a live promotion.
    fn has_written(&self, uid: &str) -> bool;

    /// Returns an existing Stage that was written for a live promotion, unless a user has removed the record.
    fn written_stage(&self, uid: &str) -> Option<Arc<Stage>>;

    /// Returns whether a Landscape ever managed `namespace`: a view may be from that time.
    fn ever_managed(&self, project: &str, landscape: &str, namespace: &str) -> bool;
}

/// Returns whether `promotion` has no owner, or the config with the uid `owner` (R2).
pub fn is_member(promotion: &VectorPromotion, owner: Option<&str>) -> bool {
    controller_uid(promotion).is_none_or(|uid| Some(uid) == owner)
}

/// Returns the key of the config that `promotion` names.
pub(super) fn config_key(promotion: &VectorPromotion) -> Key<VectorPromotionConfig> {
    Key::new(promotion.namespace().unwrap_or_default(), &promotion.spec.vector_promotion_config_name)
}

/// Returns the records of a Stage by config name, without the parser that the rules use.
pub(super) fn records(stage: &Stage) -> BTreeMap<String, Record> {
    let text = stage.annotations().get(annotation::PROMOTIONS);
    text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default()
}

fn stored_sequence(config: &VectorPromotionConfig) -> Option<i64> {
    config.status.as_ref()?.sequence
}
