//! The commits that have brought a release's values, and the stage's own configuration that has changed with them (V41).

use std::collections::BTreeSet;

use konfidence_sdk_core::internal::marks::ledger::{Arrival, Commit};

use super::forms;
use super::release::link_to;
use crate::exchange::Answer;
use crate::glob::has_word;
use crate::load::View;
use crate::review::is_link;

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
    for logged in &origin.log {
        let is_origin = logged.id == origin.commit.id;
        config.extend(
            logged
                .files
                .iter()
                .filter(|file| is_of_stage(view, file) && forms::of(view).may_configure(view, file, is_origin)),
        );
    }
    let others = origin
        .log
        .iter()
        .filter(|logged| logged.id != origin.commit.id && logged.files.iter().any(|file| config.contains(file)));
    let commits = [&origin.commit].into_iter().chain(others).take(MAX_COMMITS);
    Some(Arrival {
        commits: commits.map(|logged| commit(view, &logged.id, &logged.author, &logged.message)).collect(),
        config: config.iter().take(MAX_FILES).map(|file| format!("{file:.200}")).collect(),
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

/// Returns whether `file` has no version, and reaches this stage alone. That is judged by its path: a shared base needs no promotion.
fn is_of_stage(view: &View, file: &str) -> bool {
    let own = &view.target;
    let mut others =
        view.siblings.iter().filter_map(|sibling| sibling.target.as_ref()).filter(|other| other.branch == own.branch);
    let is_own_folder =
        |folder: &str| others.clone().flat_map(|other| &other.fields).all(|field| !is_below(&field.file, folder));
    let mut folders = own.fields.iter().filter_map(|field| Some(field.file.rsplit_once('/')?.0));
    let is_beside = folders.any(|folder| is_below(file, folder) && is_own_folder(folder));
    let is_named = view.name().split('/').next().is_some_and(|stage| has_word(file, stage));
    own.fields.iter().all(|field| field.file != file) && (is_beside || is_named || others.next().is_none())
}

fn is_below(file: &str, folder: &str) -> bool {
    file.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}
