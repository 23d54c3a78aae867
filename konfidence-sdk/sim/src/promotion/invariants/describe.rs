//! One-line descriptions of objects, for traces.

use std::fmt::Write;

use konfidence_sdk_core::promotion::{Attempt, Phase, controller_uid};
use konfidence_sdk_core::store::engine::Document;
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, annotation};

use crate::promotion::Kind;

/// Describes the fields of an object that the invariants are about.
pub fn describe(kind: &str, object: &Document) -> String {
    let Some(kind) = Kind::named(kind) else { return String::new() };
    let text = match kind {
        Kind::Promotion => object.parse::<VectorPromotion>().ok().map(|it| promotion(&it)),
        Kind::Config => object.parse::<VectorPromotionConfig>().ok().map(|it| config(&it)),
        Kind::Stage => object.parse::<Stage>().ok().map(|it| stage(&it)),
        Kind::Template => object
            .parse::<VectorTemplate>()
            .ok()
            .map(|it| it.status.as_ref().and_then(|status| status.latest_vector.clone()).unwrap_or_default()),
        Kind::Landscape | Kind::Namespace => Some(String::new()),
    };
    text.unwrap_or_default()
}

fn promotion(promotion: &VectorPromotion) -> String {
    let mut text = format!("{:?}, {}", Phase::of_promotion(promotion), promotion.spec.vector);
    // Writing into a String cannot fail.
    let _ = write!(text, " to {}, sequence {}", promotion.spec.target, promotion.spec.sequence);
    match controller_uid(promotion) {
        Some(uid) => {
            let _ = write!(text, ", owner {}", short(uid));
        }
        None => text.push_str(", by hand"),
    }
    if let Some(attempt) = Attempt::of(promotion) {
        let _ = write!(text, ", attempt {}", attempt.number);
    }
    let _ = write!(text, " (uid {})", short(promotion.metadata.uid.as_deref().unwrap_or_default()));
    text
}

fn config(config: &VectorPromotionConfig) -> String {
    let uid = short(config.metadata.uid.as_deref().unwrap_or_default());
    let sequence = config.status.as_ref().and_then(|status| status.sequence);
    let sequence = sequence.map_or_else(|| "not initialised".to_owned(), |sequence| format!("at sequence {sequence}"));
    let suspended = if config.spec.suspend == Some(true) { ", suspended" } else { "" };
    format!("{} to {}, {sequence}{suspended} (uid {uid})", config.spec.source, config.spec.target)
}

fn stage(stage: &Stage) -> String {
    let annotations = stage.metadata.annotations.clone().unwrap_or_default();
    let mut text = format!("{:?}", stage.spec.vector);
    for name in [annotation::PROMOTIONS, annotation::FENCED] {
        if let Some(value) = annotations.get(name) {
            let _ = write!(text, ", {} {value}", name.trim_start_matches("konfidence.cloud/"));
        }
    }
    let _ = write!(text, " (uid {})", short(stage.metadata.uid.as_deref().unwrap_or_default()));
    text
}

/// Abbreviates a UUID; any other uid stays whole.
fn short(uid: &str) -> &str {
    uid.get(..8).filter(|start| start.bytes().all(|it| it.is_ascii_hexdigit())).unwrap_or(uid)
}
