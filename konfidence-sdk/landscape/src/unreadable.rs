//! The conditions of a Landscape that depends on an object that does not parse, or does not parse itself.

use jiff::Timestamp;
use konfidence_sdk_core::kernel::{Notes, Write};
use konfidence_sdk_core::store::{Key, ObjectRef, Unreadable, Version};
use konfidence_types::{Condition, Landscape, LandscapeReason, condition_type};
use serde_json::{Value, json};

use super::steps::{LandscapeAction, STYLE, Step};

/// Returns the step that reports `cause` in both conditions of the Landscape `key`, unless they already do.
pub(super) fn report(key: &Key<Landscape>, landscape: &Value, cause: &Unreadable, now: Timestamp) -> Option<Step> {
    let before: Vec<Condition> = landscape
        .pointer("/status/conditions")
        .and_then(|conditions| serde_json::from_value(conditions.clone()).ok())
        .unwrap_or_default();
    let message = message(cause);
    let generation = landscape.pointer("/metadata/generation").and_then(Value::as_i64);
    let mut notes = Notes::about(STYLE, ObjectRef::named(key), generation, &before, now);
    for type_ in [condition_type::READY, condition_type::NAMESPACE_READY] {
        notes.set(type_, false, LandscapeReason::ObjectUnreadable, &message);
    }
    notes.stall(condition_type::READY, true);
    let after = notes.conditions;
    let status = || json!({ "status": { "conditions": after } });
    (after != before).then(|| {
        Step::write(
            LandscapeAction::ReportUnreadable,
            Write::status::<Landscape>(key, Version::of_json(landscape), status()),
        )
    })
}

pub(super) fn message(cause: &Unreadable) -> String {
    format!(
        "{} does not parse: {}; correct it, or upgrade Konfidence; nothing is done for this landscape meanwhile",
        cause.object, cause.message
    )
}
