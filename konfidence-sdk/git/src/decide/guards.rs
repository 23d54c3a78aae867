//! The commits that could lose data or a person's work, and so wait for `konfidence resume` (V5, V18, V22, V31).

use konfidence_sdk_base::images::is_known_store;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::release::way_back::{Flaw, way_back};
use konfidence_types::deployer::DeployerReason::{Deploying, InvalidLandscape, ReturnFailed};
use konfidence_types::git::GitField;

use super::forms;
use super::goal::{Cause, Goal};
use crate::load::View;
use crate::record::{Held, Record};
use crate::{access, fields};

pub(super) fn is_chart(record: &Record, field: &GitField) -> bool {
    fields::is_chart(field) || record.charts.contains(&field.component)
}

/// Returns whether the chart that git has is known to have changed nothing that keeps data (V101).
pub(super) fn has_harmless_chart(record: &Record) -> bool {
    record.committed.as_ref().and_then(|release| release.own.as_ref()).is_some_and(|own| own.is_chart_harmless)
}

/// An older chart can prune a PVC, and an older database may not read its files.
pub(super) fn may_lose_data(view: &View, record: &Record, field: &GitField, is_chart_harmless: bool) -> bool {
    let mut learnt = record.images.get(&field.component).into_iter().flatten();
    match field.revert {
        Some(reverts) => !reverts,
        None if is_chart(record, field) => !is_chart_harmless,
        None => {
            forms::of(view).has_unknown_image(field)
                || learnt.any(|image| is_known_store(image))
                || is_known_store(field.image.as_ref().unwrap_or(&field.component))
        }
    }
}

/// Returns why the commit of `goal` may not be made, and notes in the record since when it waits for a consent.
pub(super) fn check(view: &View, record: &mut Record, goal: &Goal<'_>) -> Option<Verdict> {
    if access::is_read_only(&view.target) {
        let message = "another tool, such as Flux's image automation, updates this stage's versions in git, so \
            Konfidence commits nothing; to let Konfidence commit, remove that tool's marker comments (such as \
            `$imagepolicy`) from the stage's files and run `konfidence setup`";
        return Some((InvalidLandscape, message.into()));
    }
    for sibling in &view.siblings {
        if let Some(field) = sibling.target.as_ref().and_then(|other| access::shared_field(&view.target, other)) {
            let message = format!(
                "this stage and the stage {other} both keep their version in the \
                 field `{field}`; give each stage its own field",
                other = sibling.name,
                field = fields::key(field)
            );
            return Some((InvalidLandscape, message));
        }
    }
    let way_back = view.exchange.as_ref().and_then(|(last, _)| last.question.way_back.as_ref());
    if way_back.is_some_and(|checked| checked.values != goal.values) {
        return Some((Deploying, "this vector waits until the stage's files have been checked for it".into()));
    }
    let risk = risk(view, record, goal)?;
    record.held.take_if(|held| held.id != goal.stage_vector.id);
    let held = record.held.get_or_insert_with(|| Held { id: goal.stage_vector.id.clone(), resumed: view.resumed() });
    (!view.is_resumed_since(held.resumed.as_ref())).then_some(risk)
}

/// Returns what the commit of `goal` could lose without a person's consent.
pub(super) fn risk(view: &View, record: &Record, goal: &Goal<'_>) -> Option<Verdict> {
    let form = forms::of(view);
    let changing = fields::differing(&view.target.fields, record.present_values()?, &goal.values);
    let may_lose_data = |field: &&GitField| may_lose_data(view, record, field, has_harmless_chart(record));
    let downgraded = changing.into_iter().find(may_lose_data).filter(|_| goal.cause == Cause::Failure);
    let of_data = downgraded.map(|field| {
        let verb = if view.is_recall() { "resume" } else { "rollback" };
        let remedy = format!(
            "revert anyway with `konfidence {verb} {}`, or allow automatic \
             reverts with `revert: true` on the component's field",
            forms::of(view).argument(view)
        );
        let message = format!(
            "downgrading {component} could lose data, so Konfidence does not revert it automatically; {remedy}",
            component = field.component
        );
        (ReturnFailed, message)
    });
    of_data.or_else(|| of_way_back(view, record, goal)).or_else(|| form.risk(view, record, goal))
}

/// Keeps an automatic revert from undoing a commit of another writer, or a rollback (V31, V74).
///
/// A failure of the earlier vector does not hold it, because that was the state before the release.
fn of_way_back(view: &View, record: &Record, goal: &Goal<'_>) -> Option<Verdict> {
    let vector = &goal.stage_vector.vector;
    let failed = record.committed.as_ref().filter(|_| goal.cause == Cause::Failure && !goal.is_partial)?;
    let earlier = way_back(&*view.stage, std::slice::from_ref(vector), &failed.vector).pop()?;
    let cause = match earlier.flaw {
        Some(Flaw::TakenBack) => "this stage has gone back from that version",
        _ if earlier.undoes_commit => "the revert would undo someone else's commit",
        _ => return None,
    };
    let stage = forms::of(view).argument(view);
    let message = format!(
        "Konfidence does not revert to {vector} automatically, because {cause}; go back to the last good version with \
         `konfidence rollback {stage}`, release a fix, or let Konfidence revert anyway with `konfidence resume {stage}`"
    );
    Some((ReturnFailed, message))
}
