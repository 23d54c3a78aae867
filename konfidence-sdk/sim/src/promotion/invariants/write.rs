//! The invariants of single writes.

use std::sync::Arc;

use konfidence_sdk_core::promotion::{Phase, Record, conditions_of, controller_uid, gate_is_open};
use konfidence_sdk_core::store::Key;
use konfidence_sdk_core::store::engine::Document;
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;
use serde_json::Value;

use super::{WriteHistory, config_key, is_member, records, stored_sequence};
use crate::{Violation, violates};

/// Checks, after any write, that no config has two members in progress (S1).
pub fn check_one_in_progress(history: &impl WriteHistory) -> Result<(), Violation> {
    let running = history.in_progress();
    for key in running.iter().skip(1).map(|promotion| config_key(promotion)) {
        let owner = history.config(&key).and_then(|config| config.uid());
        let members = running.iter().filter(|it| config_key(it) == key && is_member(it, owner.as_deref()));
        let names: Vec<_> = members.map(|member| member.name_any()).collect();
        if names.len() > 1 {
            return violates("S1", format!("{} are in progress at once", names.join(" and ")));
        }
    }
    Ok(())
}

/// Checks a controller's update of a promotion that was in phase `from`: the transition is legal (P20, P22, P28), and a
/// result agrees with what was written (S5).
pub fn check_promotion_update(
    history: &impl WriteHistory,
    from: Phase,
    promotion: &VectorPromotion,
) -> Result<(), Violation> {
    let (name, uid) = (promotion.name_any(), promotion.uid().unwrap_or_default());
    match (from, Phase::of_promotion(promotion)) {
        (Phase::InProgress, Phase::Succeeded) if !history.has_written(&uid) => {
            violates("S5", format!("{name} ends Succeeded, and it wrote no Stage"))
        }
        (Phase::InProgress, to @ (Phase::TimedOut | Phase::Refused)) => match history.written_stage(&uid) {
            Some(stage) => violates("S5", format!("{name} ends {to:?}, and it wrote Stage {}", Key::of(&*stage))),
            None => Ok(()),
        },
        (Phase::Waiting, Phase::Waiting | Phase::Superseded)
        | (Phase::Ready | Phase::Blocked, Phase::Blocked | Phase::InProgress | Phase::Superseded)
        | (Phase::Unknown, Phase::Superseded)
        | (Phase::InProgress, Phase::InProgress | Phase::Succeeded) => Ok(()),
        (_, to) if from.is_terminal() => {
            violates("P22", format!("{name} was {from:?} and is written again, to {to:?}"))
        }
        (Phase::InProgress, to) => violates("P28", format!("{name} goes from {from:?} to {to:?}")),
        (_, to) => violates("P20", format!("{name} goes from {from:?} to {to:?}")),
    }
}

/// Checks a controller's deletion of a promotion: it is terminal (P43), and its owner has stored its number (R14).
pub fn check_promotion_deletion(history: &impl WriteHistory, promotion: &VectorPromotion) -> Result<(), Violation> {
    let (name, phase) = (promotion.name_any(), Phase::of_promotion(promotion));
    if !phase.is_terminal() {
        return violates("P43", format!("{name} is deleted by a controller while it is {phase:?}"));
    }
    let owner = history.config(&config_key(promotion)).filter(|config| {
        config.metadata.uid.as_deref() == controller_uid(promotion) && config.metadata.deletion_timestamp.is_none()
    });
    match owner.map(|owner| stored_sequence(&owner).unwrap_or(0)) {
        Some(stored) if stored < promotion.spec.sequence => {
            violates("R14", format!("{name} is cleaned up while its config stores sequence {stored}"))
        }
        _ => Ok(()),
    }
}

/// Checks a controller's update of a config: the stored number never falls (R14).
pub fn check_config_update(before: &VectorPromotionConfig, after: &VectorPromotionConfig) -> Result<(), Violation> {
    if stored_sequence(before) > stored_sequence(after) {
        return violates("R14", format!("the sequence of {} falls to {:?}", Key::of(after), stored_sequence(after)));
    }
    Ok(())
}

/// Checks a controller's write of a Stage (S2, S3, S4, P4, P12, P34, P53). Returns the promotion whose record was
/// written, or `None` for a fence.
pub fn check_stage_write(
    history: &impl WriteHistory,
    before: Option<&Document>,
    after: Option<&Document>,
) -> Result<Option<Arc<VectorPromotion>>, Violation> {
    let Some((before, after)) = before.zip(after) else {
        return violates("P4", "a controller creates or deletes a Stage");
    };
    let key = Key::<Stage>::new(after.namespace(), after.name());
    let is_confined = foreign(before.json()) == foreign(after.json());
    let (true, Ok(before), Ok(stage)) = (is_confined, before.parse::<Stage>(), after.parse::<Stage>()) else {
        return violates("P34", format!("a write to Stage {key} changes more than its vector and records"));
    };
    let (old, new) = (records(&before), records(&stage));
    if let Some(lost) = old.keys().find(|name| !new.contains_key(*name)) {
        return violates("S3", format!("the record of {lost} disappears from Stage {key}"));
    }
    let changed: Vec<_> = new.iter().filter(|(name, record)| old.get(*name) != Some(record)).collect();
    match changed[..] {
        [] if before.spec.vector == stage.spec.vector => {
            let fence = stage.annotations().get(annotation::FENCED);
            if let Some(fenced) = fence.and_then(|fence| history.promotion(fence.split('@').next()?)) {
                check_is_target(history, &key, &fenced)?;
            }
            Ok(None)
        }
        [(config, record)] => {
            let Some(writer) = history.promotion(&record.promotion) else {
                return violates("S4", format!("Stage {key} gets a record of the unknown uid {}", record.promotion));
            };
            check_is_target(history, &key, &writer)?;
            check_writer(&stage, &writer)?;
            if let Some(replaced) = old.get(config) {
                check_order(history, &key, &writer, replaced, record)?;
            }
            Ok(Some(writer))
        }
        _ => violates("S4", format!("Stage {key} is written with {} new records", changed.len())),
    }
}

/// Checks that only the promotion's own target is written (P53).
fn check_is_target(history: &impl WriteHistory, key: &Key<Stage>, writer: &VectorPromotion) -> Result<(), Violation> {
    let (target, project) = (&writer.spec.target, writer.namespace().unwrap_or_default());
    if key.name() == target.name && history.ever_managed(&project, &target.landscape, key.namespace()) {
        return Ok(());
    }
    violates("P53", format!("Stage {key} is written for {}, whose target is {target}", writer.name_any()))
}

/// Checks that the promotion may write this vector now (S2, S4).
fn check_writer(stage: &Stage, writer: &VectorPromotion) -> Result<(), Violation> {
    let (statement, defect) = match Phase::of_promotion(writer) {
        // One that has succeeded may still write: its Stage was re-created between two attempts.
        phase if phase.is_terminal() && phase != Phase::Succeeded => ("S2", format!("was {phase:?}")),
        _ if stage.spec.vector != writer.spec.vector => ("S4", format!("does not pin {}", stage.spec.vector)),
        _ if !gate_is_open(conditions_of(writer), writer.spec.require_approval) => ("S4", "is not approved".to_owned()),
        Phase::InProgress | Phase::Succeeded => return Ok(()),
        phase => ("S4", format!("is {phase:?}")),
    };
    violates(statement, format!("Stage {} is written for {}, which {defect}", Key::of(stage), writer.name_any()))
}

/// Checks that the record `new` may replace `old` (S3, P12).
fn check_order(
    history: &impl WriteHistory,
    key: &Key<Stage>,
    writer: &VectorPromotion,
    old: &Record,
    new: &Record,
) -> Result<(), Violation> {
    let (name, current) = (writer.name_any(), history.config(&config_key(writer)).and_then(|config| config.uid()));
    if current.is_some_and(|current| old.owner == current && new.owner != current) {
        return violates("P12", format!("{name} overwrites on Stage {key} what the current config promoted"));
    }
    if old.promotion != new.promotion && old.sequence >= new.sequence {
        return violates("S3", format!("{name} takes Stage {key} from sequence {} to {}", old.sequence, new.sequence));
    }
    Ok(())
}

/// Returns the part of a Stage that promotion must not change.
fn foreign(stage: &Value) -> Value {
    let mut stage = stage.clone();
    if let Some(spec) = stage["spec"].as_object_mut() {
        spec.remove("vector");
    }
    if let Some(metadata) = stage["metadata"].as_object_mut() {
        for field in ["resourceVersion", "generation", "managedFields"] {
            metadata.remove(field);
        }
        if let Some(annotations) = metadata.get_mut("annotations").and_then(Value::as_object_mut) {
            for name in [annotation::PROMOTED_BY, annotation::PROMOTIONS, annotation::FENCED] {
                annotations.remove(name);
            }
            if annotations.is_empty() {
                metadata.remove("annotations");
            }
        }
    }
    stage
}
