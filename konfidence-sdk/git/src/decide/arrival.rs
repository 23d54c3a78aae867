//! The commits that have brought a release's values, and the stage's own configuration that has changed with them (V41).

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::marks::ledger::{Arrival, Commit, ForcedMerge, ReleaseCommit};
use konfidence_sdk_core::release::links::is_link;
use konfidence_sdk_core::release::proposed::StageAddress;
use konfidence_sdk_core::text::OneLine;

use super::release::link_to;
use super::{eligibility, forms};
use crate::PullRequestState::Merged;
use crate::exchange::Answer;
use crate::fields::owners::Owners;
use crate::load::View;
use crate::record::{Pending, Record, Release};

/// Maximum numbers of the commits and of the files that are named.
const MAX_COMMITS: usize = 3;
const MAX_FILES: usize = 6;

pub(super) fn of(view: &View, answer: &Answer) -> Option<Arrival> {
    if let Some(pending) = view.record.pending.as_ref().filter(|_| answer.is_pushed) {
        return Some(Arrival {
            commits: vec![commit(view, &answer.head, "Konfidence", &pending.message)],
            config: Vec::new(),
        });
    }
    let origin = answer.origin.as_ref()?;
    let mut config: BTreeSet<_> = origin.edited.as_ref()?.iter().collect();
    let is_of_stage = is_of_stage(view);
    for logged in &origin.log {
        let is_origin = logged.id == origin.commit.id;
        config.extend(
            logged
                .files
                .iter()
                .filter(|file| is_of_stage(file) && forms::of(view).may_configure(view, file, is_origin)),
        );
    }
    let own: BTreeSet<_> = config.iter().filter(|file| forms::of(view).is_own_file(view, file)).copied().collect();
    let others = origin
        .log
        .iter()
        .filter(|logged| logged.id != origin.commit.id && logged.files.iter().any(|file| own.contains(file)));
    let commits = [&origin.commit].into_iter().chain(others).take(MAX_COMMITS);
    Some(Arrival {
        commits: commits.map(|logged| commit(view, &logged.id, &logged.author, &logged.message)).collect(),
        config: config.iter().take(MAX_FILES).map(|file| format!("{file:.200}")).collect(),
    })
}

/// Returns how `release` has reached the branch (V126). `None`: git had its values already.
pub(super) fn release_commit(view: &View, release: &Release, answer: &Answer) -> Option<ReleaseCommit> {
    let link = release.link.as_ref()?;
    let generation = view.stage.metadata.generation?;
    if release.is_adopted {
        let adoption = view.record.edit.as_ref()?.adoption.clone()?;
        let merged_by = adoption.merged_by.unwrap_or_default();
        return Some(ReleaseCommit { generation, id: adoption.commit, merged_by, ..ReleaseCommit::default() });
    }
    let pending = view.record.pending.as_ref()?;
    let id = if answer.is_pushed { Some(&answer.head) } else { answer.origin.as_ref().map(|origin| &origin.commit.id) };
    // A person may have committed the same versions, and have left the pull request unmerged.
    let is_merged = answer.proposal.as_ref().map_or(pending.number.is_some(), |it| it.request.state == Merged);
    Some(ReleaseCommit {
        generation: pending.generation.unwrap_or(generation),
        id: id.cloned().unwrap_or_default(),
        pull_request: if is_merged { foreign(link) } else { String::new() },
        merged_by: merged_by(answer).unwrap_or_default(),
    })
}

fn merged_by(answer: &Answer) -> Option<String> {
    let account = answer.origin.as_ref()?.merged_by.as_ref()?;
    Some(OneLine(&format!("{account:.60}")).to_string())
}

/// Describes the arrival of a pull request that was held. If its last status is not known, the present objections decide (V54).
pub(super) fn forced_merge(
    view: &View,
    record: &Record,
    pending: &Pending,
    answer: &Answer,
    now: Timestamp,
) -> Option<ForcedMerge> {
    pending.number?;
    let hold = if let Some(shown) = answer.proposal.as_ref().and_then(|proposal| proposal.shown.as_ref()) {
        (!shown.is_open).then(|| shown.description.clone())?
    } else {
        let candidate = eligibility::proposed(view, record, pending, now);
        eligibility::check(view, &candidate, Some(answer)).into_iter().next()?.text
    };
    Some(ForcedMerge {
        generation: pending.generation.or(view.stage.metadata.generation)?,
        vector: pending.release.vector.clone(),
        by: merged_by(answer),
        hold: foreign(&hold),
    })
}

fn commit(view: &View, id: &str, author: &str, message: &str) -> Commit {
    let mut commit = Commit::default();
    commit.id = format!("{id:.7}");
    commit.author = format!("{author:.40}");
    commit.subject = format!("{:.80}", message.lines().next().unwrap_or_default());
    commit.link = Some(link_to(view, id)).filter(|link| is_link(link));
    commit
}

/// Returns a test whether a file has no version, and reaches this stage alone. A shared base needs no promotion.
fn is_of_stage(view: &View) -> impl Fn(&str) -> bool {
    let own = &view.target;
    let others = view.siblings.iter().filter_map(|sibling| Some((&sibling.name, sibling.target.as_ref()?)));
    let stages = others.filter(|(_, other)| other.branch == own.branch).chain([(&view.landscape, own)]);
    let address = |name: &String| StageAddress { project: String::new(), landscape: name.clone(), name: String::new() };
    let stages: Vec<_> = stages.map(|(landscape, target)| (address(landscape), &*target.fields)).collect();
    move |file| {
        let owners = Owners::new(stages.iter().map(|(address, fields)| (address, *fields))).of(file);
        own.fields.iter().all(|field| field.file != file) && owners.iter().any(|it| it.landscape == view.landscape)
    }
}
