//! The annotations of the source gate, with which a promotion waits until its source has served the vector (R70).

use konfidence_types::annotation::REQUIRE_SOURCE_ACTIVE;
use konfidence_types::{GoDuration, SourceKind, SourceRef, VectorPromotion, VectorPromotionConfig, extension};
use kube::core::ResourceExt;

use super::new_promotion::requires_approval;
use crate::condition::foreign;

/// Returns whether `promotion` still waits for its vector to be active in the source Stage, including any required
/// soak. Such a promotion is `Waiting`, even if it is approved.
pub fn awaits_source(promotion: &VectorPromotion) -> bool {
    crate::marks::awaits_source(promotion)
}

/// Returns the soak that a config or a promotion with this `source` asks for; `None` if it has no source gate.
///
/// # Errors
/// A description of what is wrong with the annotation, and the remedy.
pub(crate) fn soak(object: &impl ResourceExt, source: &SourceRef) -> Result<Option<GoDuration>, String> {
    let Some(soak) = extension::REQUIRE_SOURCE_ACTIVE.read(object.meta()) else { return Ok(None) };
    if source.kind != SourceKind::Stage {
        return Err(format!(
            "the annotation {REQUIRE_SOURCE_ACTIVE} needs a Stage as the source, and {source} serves nothing: remove it"
        ));
    }
    soak.map(Some).map_err(|invalid| foreign(&invalid.to_string()))
}

/// Returns what is wrong with the source gate of `config`, if anything is.
pub(crate) fn invalid_gate(config: &VectorPromotionConfig) -> Option<String> {
    soak(config, &config.spec.source).err()
}

/// Describes when `config` promotes, as the end of a sentence.
pub(crate) fn describe_gates(config: &VectorPromotionConfig) -> String {
    let approval = if requires_approval(config) { "after approval" } else { "automatically" };
    match soak(config, &config.spec.source) {
        Ok(Some(GoDuration::ZERO)) => format!("{approval}, once the source serves the vector"),
        Ok(Some(soak)) => format!("{approval}, once the source has served the vector for {soak}"),
        Ok(None) | Err(_) => approval.to_owned(),
    }
}
