//! The conditions of a VectorDeployment that only inform: `Impact`, `ReturnIncomplete`, `ChangedByHand`, `HookFailed` and `Remarks`.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::Notes;
use konfidence_sdk_core::list;
use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, HOOK_FAILED, IMPACT, REMARKS, RETURN_INCOMPLETE};

use super::pass::{GRANT, Pass};
use super::{drift, hooks, migrations, observation};
use crate::deploy::live::SECRETS;
use crate::object::json::text;

/// Time between two looks at the pods of an update without a release. No watch shows that one crashes.
const PACE: SignedDuration = SignedDuration::from_secs(15);

/// Plans the next look while a remark can change without an event.
pub(super) fn tend(pass: &mut Pass<'_>) {
    if observation::update_at_rest(pass).is_some() {
        pass.draft.plan.wake_at(after(pass.now, PACE));
    }
}

/// Sets or removes them for the vector with this id. They follow the stored record, which a restart does not lose.
pub(super) fn note(pass: &Pass<'_>, notes: &mut Notes, id: &str) {
    let record = &pass.view.stored.record;
    match record.impact.as_ref().filter(|impact| impact.id == id) {
        Some(impact) => {
            _ = notes.set(IMPACT, true, if impact.is_stopped { "Stopped" } else { "Shown" }, &impact.message);
        }
        None => notes.remove(IMPACT),
    }
    let installed = record.installed.as_ref().filter(|installed| installed.id == id);
    match installed.map(|installed| Vec::from_iter(&installed.precautions.held)).filter(|held| !held.is_empty()) {
        Some(held) => {
            let remedy = "push files that name what it runs, or a new version with its earlier image; if it is no database, \
                          leave it out of `databases` in konfidence.yaml";
            let message = format!(
                "{} stays at the later vector, because its image or its size has changed; {remedy}",
                list(&held, " and ")
            );
            notes.set(RETURN_INCOMPLETE, true, "DatabaseKept", message);
        }
        None => notes.remove(RETURN_INCOMPLETE),
    }
    match record.drift.describe().filter(|_| installed.is_some()) {
        Some(changes) => {
            _ = notes.set(CHANGED_BY_HAND, true, if record.drift.is_kept { "Kept" } else { "ToBeUndone" }, changes);
        }
        None => notes.remove(CHANGED_BY_HAND),
    }
    match hooks::failed_attempt(pass, id) {
        Some(attempt) => {
            let message = format!("a hook has failed in attempt {attempt}, and the same push tries it once more");
            notes.set(HOOK_FAILED, true, HOOK_FAILED, message);
        }
        None => notes.remove(HOOK_FAILED),
    }
    let is_shown = pass.view.current().as_deref() == Some(id) || pass.view.active() == Some(id);
    match remarks(pass) {
        remarks if is_shown && !remarks.is_empty() => _ = notes.set(REMARKS, true, "Remarks", remarks.join(". ")),
        _ => notes.remove(REMARKS),
    }
}

fn remarks(pass: &Pass<'_>) -> Vec<String> {
    let record = &pass.view.stored.record;
    let mut remarks =
        Vec::from_iter(record.unfinished.as_ref().map(|it| migrations::describe_unfinished(pass, &it.job)));
    remarks.extend(drift::remarks(pass));
    remarks.extend(observation::update_at_rest(pass));
    if record.lacks_grant {
        remarks.push(format!("the last release was judged by the stored vectors alone, because {GRANT}"));
    }
    if let Some(precautions) = record.installed.as_ref().map(|installed| &installed.precautions) {
        let stores: BTreeSet<_> =
            precautions.fields.iter().filter(|kept| text(&kept.value).contains('@')).map(|kept| &kept.store).collect();
        for store in stores.into_iter().filter(|store| !precautions.held.contains(*store)) {
            remarks.push(format!(
                "{store} keeps its image although its tag has moved; to update it, name another tag or a digest"
            ));
        }
        for title in &precautions.foreign {
            remarks.push(format!("{title} has another owner now, and is left as it is"));
        }
        for claim in precautions.left_out.iter().filter(|title| title.starts_with("PersistentVolumeClaim ")) {
            remarks.push(format!("{claim} keeps its larger size, which the files of the next release have to name"));
        }
    }
    // A generator leaves a Secret behind with each release. `explain` and an event name those.
    let kept: Vec<_> = record.cleanup.kept.iter().filter(|name| name.type_() != SECRETS).collect();
    if !kept.is_empty() {
        let objects = list(&kept, ", ");
        remarks.push(format!(
            "the application no longer has {objects}, which Konfidence has kept; delete what you do not need"
        ));
    }
    remarks
}
