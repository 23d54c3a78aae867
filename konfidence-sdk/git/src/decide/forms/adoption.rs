//! The commits of other writers to an app, and what its Stage says about git (V30 to V32).

use jiff::Timestamp;
use konfidence_sdk_core::condition::{foreign, to_the_second};
use konfidence_sdk_core::kernel::{Step, Write};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::apps::{ADOPTED, Adoption, Entry, IN_GIT, InGit};
use konfidence_sdk_core::marks::version_history::VERSION_HISTORY;
use konfidence_sdk_core::text::OneLine;

use crate::decide::goal::{Cause, Goal};
use crate::decide::{eligibility, own_changes, release};
use crate::exchange::Answer;
use crate::fault::Fault;
use crate::load::View;
use crate::load::apps::App;
use crate::observe::apps::{OWN_CLUSTER, clusters_of};
use crate::record::{Baseline, Edit, Record, Release};
use crate::versions::{adoptable, versions_in_name};
use crate::{Action, GitReleases, access};

/// Returns whether the Stage has to adopt what git has, although the recorded values may not have changed.
pub(super) fn is_due(view: &View, record: &Record) -> bool {
    let Some(committed) = &record.committed else { return true };
    // The commit that the Stage has adopted may have been reverted meanwhile, and must not come back.
    let is_unrecorded = view.is_adoption() && committed.id != view.wanted.id && view.abort().is_none();
    let versions = versions_in_name(&committed.vector).unwrap_or_default();
    let fields = &view.target.fields;
    let has_same_components = fields.iter().all(|field| versions.contains_key(&field.component))
        && versions.keys().all(|name| fields.iter().any(|field| field.component == *name));
    is_unrecorded || !has_same_components
}

/// Records the values of `answer` as another writer's, and returns their release once the Stage asks for them.
pub(super) fn adopt(
    view: &View,
    record: &mut Record,
    answer: &Answer,
    now: Timestamp,
) -> Result<Option<Release>, Fault> {
    let vector = adoptable(&view.target.fields, &answer.values);
    let Some(edit) = record.edit.as_ref().filter(|edit| edit.values == answer.values) else {
        let adoption = vector.ok().map(|vector| Adoption {
            vector,
            commit: answer.origin.as_ref().map_or(&answer.head, |origin| &origin.commit.id).clone(),
            author: answer
                .origin
                .as_ref()
                .map(|origin| OneLine(&format!("{:.60}", origin.commit.author)).to_string())
                .unwrap_or_default(),
            merged_by: answer
                .origin
                .as_ref()
                .and_then(|origin| origin.merged_by.as_ref())
                .map(|account| OneLine(&format!("{account:.60}")).to_string()),
        });
        record.edit = Some(Edit { values: answer.values.clone(), resumed: None, adoption });
        return Ok(None);
    };
    let is_answered = view.stage.value(&ADOPTED) == edit.adoption || (view.is_adoption() && view.abort().is_none());
    if vector? != view.wanted.vector || !is_answered {
        return Ok(None);
    }
    let goal =
        Goal { stage_vector: &view.wanted, values: answer.values.clone(), cause: Cause::Person, is_partial: false };
    let mut release = release::new(view, record, &goal, answer, now);
    release.is_adopted = true;
    release.link = edit.adoption.as_ref().map(|adoption| release::link_to(view, &adoption.commit));
    release.replaced = record.committed.as_ref().map(|last| last.values.clone()).unwrap_or_default();
    if release.changed.len() == 1 {
        release.required.clone_from(&release.changed);
    }
    release.own = record.committed.as_ref().and_then(|last| own_changes::remaining(view, last, &answer.values, now));
    release.changed.extend(release.own.iter().flat_map(|own| own_changes::components(view, own)));
    release.goes_back |= view.active.as_ref().is_some_and(|active| active.vector == release.vector);
    // The cluster may have got the values long ago, so every attempt counts, and no trouble is an excuse.
    let templates = std::mem::take(&mut release.baseline.templates);
    let revision = record.committed.as_ref().and_then(|last| last.commit.clone()).unwrap_or(answer.head.clone());
    release.baseline = Baseline { templates, revision: Some(revision), ..Baseline::default() };
    Ok(Some(release))
}

/// Returns the write that shows `record` to promotion and policy, unless the Stage has that already. The record is stored first.
pub(super) fn tell_stage(view: &View, app: &App, record: &Record, now: Timestamp) -> Option<Step<GitReleases>> {
    let mut in_git = app.in_git.clone();
    in_git.request = record.edit.as_ref().and_then(|edit| edit.adoption.clone());
    in_git.fault = None;
    let committed = record.committed.as_ref().map(|release| (release.vector.clone(), release.is_adopted));
    let present = in_git.request.as_ref().map(|request| (request.vector.clone(), true)).or(committed);
    if let Some((vector, is_adopted)) = present.filter(|(vector, _)| in_git.present() != Some(vector)) {
        let has_skipped_gates = (is_adopted && view.source_name().is_some() && !in_git.vectors.is_empty())
            || app.source.entry(&vector).is_some_and(|entry| entry.has_skipped_gates);
        if in_git.vectors.is_empty() {
            in_git.source_at_set_up = app.source.present().map(str::to_owned);
        }
        in_git.enter(Entry { vector, is_adopted, has_skipped_gates, withdrawal: None });
    }
    let amended = record.pending.as_ref().filter(|pending| pending.release.is_amended && !pending.release.goes_back);
    in_git.amended = amended.and_then(|pending| pending.release.link.clone());
    // A stage that is no longer read-only begins to follow its source now, so what differs needs an approval (V34).
    if in_git.is_read_only && !access::is_read_only(&view.target) {
        in_git.source_at_set_up = app.source.present().map(str::to_owned);
    }
    in_git.is_read_only = access::is_read_only(&view.target);
    in_git.is_remote = clusters_of(&view.target) != [OWN_CLUSTER];
    in_git.observed_since = app.lost.is_empty().then(|| in_git.observed_since.unwrap_or(to_the_second(now)));
    if in_git == app.in_git || in_git.vectors.is_empty() {
        return None;
    }
    // Promotion offers a vector as soon as it stands here, and then looks for its versions in the history.
    let write = Write::edit(&*view.stage, |stage| {
        stage.put(&IN_GIT, Some(&in_git));
        eligibility::shown_history(view, record).inspect(|history| stage.put(&VERSION_HISTORY, Some(history)));
    });
    Some(Step::write(Action::NoteGit, write))
}

/// Returns the write that says why an app has not got its first vector.
pub(super) fn report_fault(view: &View, fault: &Fault) -> Option<Step<GitReleases>> {
    let stored = InGit::of(&*view.stage);
    let is_new = stored.vectors.is_empty();
    let in_git = InGit { fault: Some(foreign(&fault.to_string())), ..stored.clone() };
    (is_new && in_git != stored)
        .then(|| Step::write(Action::NoteGit, Write::edit(&*view.stage, |stage| stage.put(&IN_GIT, Some(&in_git)))))
}
