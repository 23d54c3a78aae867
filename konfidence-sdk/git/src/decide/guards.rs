//! What no commit may do, whichever path has led to it (V5, V18, V22). Each commit and pull request begins here.

use konfidence_sdk_core::internal::deployers::Verdict;
use konfidence_sdk_core::internal::doubts::doubts;
use konfidence_sdk_core::internal::marks::Marked;
use konfidence_sdk_core::internal::marks::apps::OFFER;
use konfidence_sdk_core::internal::named::is_same_version;
use konfidence_sdk_impact::object::stores::is_known_store;
use konfidence_types::deployer::DeployerReason::{ChangedInGit, ClusterUnreachable, InvalidLandscape, ReturnFailed};
use konfidence_types::git::GitField;

use super::goal::{Cause, Goal, goes_back};
use crate::load::View;
use crate::record::{Held, Record};
use crate::versions::name_of_hotfix;
use crate::{access, fields};

/// An older chart can prune a PVC, and an older database may not read its files.
pub(super) fn reverts_by_itself(record: &Record, field: &GitField) -> bool {
    field.revert.unwrap_or_else(|| {
        let is_chart = fields::is_chart(field) || record.charts.contains(&field.component);
        let mut learnt = record.images.get(&field.component).into_iter().flatten();
        !is_chart
            && !learnt.any(|image| is_known_store(image))
            && !is_known_store(field.image.as_ref().unwrap_or(&field.component))
    })
}

/// Returns why the commit of `goal` may not be made, and notes in the record since when it waits for a consent.
pub(super) fn check(view: &View, record: &mut Record, goal: &Goal<'_>) -> Option<Verdict> {
    for sibling in &view.siblings {
        if let Some(field) = sibling.target.as_ref().and_then(|other| access::shared_field(&view.target, other)) {
            let message = format!(
                "{} has the field `{}` too; give each stage a value of its own",
                sibling.name,
                fields::key(field)
            );
            return Some((InvalidLandscape, message));
        }
    }
    if let Some(loss) = view.loss().filter(|_| !goes_back(view, &goal.placed.id)) {
        return Some((ClusterUnreachable, loss.clone()));
    }
    let risk = risk(view, record, goal)?;
    record.held.take_if(|held| held.id != goal.placed.id);
    let held = record.held.get_or_insert_with(|| Held { id: goal.placed.id.clone(), resumed: view.resumed() });
    (!view.is_resumed_since(held.resumed.as_ref())).then_some(risk)
}

/// Returns what the commit of `goal` could lose without a person's consent.
pub(super) fn risk(view: &View, record: &Record, goal: &Goal<'_>) -> Option<Verdict> {
    let all = &view.target.fields;
    let present = record.edit.as_ref().map(|edit| &edit.values).or(record.committed.as_ref().map(|it| &it.values))?;
    let changing = fields::differing(all, present, &goal.values);
    let stage = view.name();
    let resume = format!("`konfidence resume stage/{stage}`");
    if let Some(risk) = risk_of_app(view, goal, &resume) {
        return Some(risk);
    }
    // An image that was never seen may be a database (V27).
    let is_unknown = |field: &GitField| view.app.is_some() && field.image.is_none() && field.revert.is_none();
    if let Some(field) = changing
        .iter()
        .find(|field| goal.cause == Cause::Failure && (is_unknown(field) || !reverts_by_itself(record, field)))
    {
        let command = if view.is_recall() { resume } else { format!("`konfidence rollback stage/{stage}`") };
        let remedy = format!("run {command}, or set `revert: true` for its field");
        let message =
            format!("an older {} could lose data, so it is not reverted automatically; {remedy}", field.component);
        return Some((ReturnFailed, message));
    }
    changing.into_iter().filter(|_| goal.cause != Cause::Person).find_map(|field| {
        let name = &field.component;
        let hotfix = record.hotfixes.get(name)?;
        let next = fields::version_of(all, name, &goal.values)?.to_string();
        let is_in_git = is_same_version(&fields::version_of(all, name, present)?.to_string(), &hotfix.version);
        let undoes =
            goal.cause == Cause::Failure || hotfix.replaces.iter().any(|version| is_same_version(version, &next));
        let message = format!(
            "{name} {next} would undo the hotfix {}; release a version that has the fix, or go on with {resume}",
            hotfix.version
        );
        let is_accepted = goal.cause == Cause::Flow && view.comment().contains(&name_of_hotfix(name, &hotfix.version));
        (is_in_git && undoes && !is_accepted)
            .then_some((if goal.cause == Cause::Failure { ReturnFailed } else { ChangedInGit }, message))
    })
}

/// Keeps a revert from going behind an adoption (V31), and an offer from replacing other versions than it has shown (V33).
fn risk_of_app(view: &View, goal: &Goal<'_>, resume: &str) -> Option<Verdict> {
    let app = view.app.as_ref()?;
    let vector = &goal.placed.vector;
    if goal.cause == Cause::Failure && (app.in_git.is_behind_adoption(vector) || app.in_git.has_withdrawn(vector)) {
        let message = format!(
            "a revert to {vector} would undo a commit of another writer or a rollback; commit a correction, or go on with {resume}"
        );
        return Some((ReturnFailed, message));
    }
    let offer = view.promotion.as_ref().and_then(|promotion| promotion.value(&OFFER));
    let present = app.in_git.present()?;
    if goal.cause != Cause::Flow || offer.is_some_and(|offer| offer.replaces == present) {
        return None;
    }
    let doubts = doubts(&app.in_git, &app.source, &app.source_name, vector).join("; ");
    (!doubts.is_empty())
        .then(|| (ChangedInGit, format!("it would now replace {present}, and {doubts}; go on with {resume}")))
}
