//! The message of a commit, and the description of its pull request.

use jiff::Timestamp;
use konfidence_sdk_core::internal::marks::{Marked, REQUESTED_BY, ROLLBACK};
use konfidence_sdk_core::text::OneLine;
use konfidence_types::Stage;
use kube::ResourceExt;
use serde_json::json;

use crate::exchange::description::section;
use crate::fields;
use crate::load::View;
use crate::record::{Phase, Record, Release};
use crate::review::{LandscapeStage, review, without_references};

const TITLE: &str = "{stage}: {action} {versions}";
/// Begins the line that marks a commit as a release.
pub(super) const VECTOR: &str = "Vector: ";
const REASON: &str = "Reason: ";
const ACTIONS: [&str; 3] = ["promote", "revert to", "roll back to"];

/// Returns whether Konfidence has written `message`. A host may have indented it in a squashed commit, or kept only its title.
pub(crate) fn is_of_release(message: &str) -> bool {
    message.lines().any(|line| line.trim_start().starts_with(VECTOR) || has_action(line, &ACTIONS))
}

/// Returns whether such a message is that of a revert or a rollback.
pub(crate) fn is_of_return(message: &str) -> bool {
    message.lines().any(|line| line.starts_with(REASON) || has_action(line, &ACTIONS[1..]))
}

/// Returns whether `line` is the default title of an app's commit, with one of `actions`.
fn has_action(line: &str, actions: &[&str]) -> bool {
    let title = line.split_once(": ").filter(|(stage, _)| stage.contains('/') && !stage.contains(' '));
    title.is_some_and(|(_, rest)| actions.iter().any(|action| rest.starts_with(&format!("{action} "))))
}

pub(super) fn of(view: &View, record: &Record, release: &Release) -> String {
    let [promote, revert, roll_back] = ACTIONS;
    let action = match release.phase {
        Phase::Fencing => "withdraw",
        _ if view.is_active(&release.id) => revert,
        _ if view.is_rollback() => roll_back,
        _ => promote,
    };
    let all = &view.target.fields;
    let changed =
        fields::differing_components(all, &release.replaced, &release.values).into_iter().filter_map(|name| {
            let version = fields::version_of(all, &name, &release.values)?;
            Some(format!("{name} {}", if version.tag.is_empty() { version.digest } else { version.tag }))
        });
    let title = view.target.message.as_deref().unwrap_or(TITLE).replace("{action}", action);
    let title = title
        .replace("{stage}", &super::forms::of(view).name(view))
        .replace("{versions}", &changed.collect::<Vec<_>>().join(", "));
    let mut lines = vec![title, String::new(), format!("{VECTOR}{}", release.vector)];
    let overtaken = record.committed.as_ref().and_then(|failed| match &failed.phase {
        Phase::Overtaken { reason, .. } if view.is_active(&release.id) => Some(reason.clone()),
        _ => failed.late_failure().filter(|_| release.is_partial).cloned(),
    });
    if let Some(reason) = overtaken.or(view.abort().map(|abort| abort.to_string())) {
        lines.push(format!("{REASON}{}", without_references(&reason)));
    } else if let Some(promotion) = view.promotion.as_ref().filter(|_| release.id == view.wanted.id) {
        lines.push(format!("Promotion: {}", promotion.name_any()));
        if view.is_rollback() {
            lines.extend(promotion.value(&REQUESTED_BY).map(|user| format!("Requested-by: {user}")));
            lines.extend(promotion.value(&ROLLBACK).map(|reason| format!("{REASON}{}", without_references(&reason))));
        }
        lines.extend(view.approvers().iter().map(|approver| format!("Approved-by: {approver}")));
    }
    lines.extend(release.note.iter().map(|note| format!("Note: {note}")));
    lines.iter().map(|line| OneLine(line).to_string()).collect::<Vec<_>>().join("\n")
}

/// Returns the evidence for a pull request (V42). A revert has its reason instead.
pub(super) fn description(view: &View, record: &Record, release: &Release, now: Timestamp) -> Option<String> {
    if release.phase != Phase::Proposing || view.is_active(&release.id) {
        return None;
    }
    let place = |landscape: &str, stage: &Stage| {
        Some(LandscapeStage::new(
            landscape,
            serde_json::from_value::<konfidence_types::Stage>(json!(stage)).ok()?.into(),
        ))
    };
    let mut target = place(super::forms::of(view).name(view).split('/').next()?, &view.stage)?;
    target.ledger = super::ledger::updated(view, record, None, now)?;
    let others: Vec<_> =
        view.siblings.iter().filter_map(|sibling| place(&sibling.name, sibling.stage.as_ref()?)).collect();
    let mut review = review(view.promotion.as_ref()?, &target, &Vec::from_iter(&others), None, now);
    if view.source.sides.as_ref().is_none_or(|sides| !sides.compares_keys) || release.goes_back {
        return Some(review.markdown());
    }
    review.drop_configuration(&target);
    Some(format!("{}\n\n{}", section(""), review.markdown()))
}
