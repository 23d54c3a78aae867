//! The commits of other writers that a failure names (V23).

use std::collections::BTreeSet;

use konfidence_sdk_core::marks::ledger::Ledger;

use super::message::VECTOR;
use super::{forms, release};
use crate::exchange::{Answer, is_read};
use crate::glob::resolve;
use crate::load::View;
use crate::observe::{Kind, Observed, argocd, items, text};
use crate::{LoggedCommit, fields};

/// Maximum number of commits that are named.
const MAX_SUSPECTS: usize = 3;

/// Returns the files and the folders of our repository that the Stage's appliers name, and the files of its fields.
pub(super) fn applied_paths(view: &View) -> BTreeSet<String> {
    let named = view.observed.iter().flat_map(|object| paths_of(view, object));
    named.chain(fields::files(&view.target.fields)).collect()
}

fn paths_of(view: &View, object: &Observed) -> Vec<String> {
    let Some(body) = &object.body else { return Vec::new() };
    match object.name.kind {
        Kind::Application => argocd::paths(body, &view.target),
        Kind::Kustomization if object.revision(&view.target).is_none() => Vec::new(),
        Kind::Kustomization => {
            let folder = text(&body.spec["path"]);
            let components = items(&body.spec["components"]).iter().map(text);
            components.chain(["."]).filter_map(|path| resolve(folder, path)).collect()
        }
        // What applies these objects is not observed, and is taken to read the folders of their files.
        Kind::HelmRelease | Kind::Deployment | Kind::StatefulSet => {
            let chart = &body.spec["chart"]["spec"];
            let in_git = [&chart["chart"]].into_iter().chain(items(&chart["valuesFiles"]));
            let in_git =
                in_git.filter(|_| chart["sourceRef"]["kind"] == "GitRepository").map(|path| resolve("", text(path)));
            view.target.fields.iter().map(|field| resolve(&field.file, "..")).chain(in_git).flatten().collect()
        }
    }
}

fn name(commit: &LoggedCommit) -> String {
    format!("{:.7} by {:.40} ({:.60})", commit.id, commit.author, commit.message.lines().next().unwrap_or_default())
}

/// Names the commits of others that the cluster may have got together with a release that fails.
pub(super) fn suspects(view: &View, answer: Option<&Answer>) -> String {
    let mut ranked = answer.map(|answer| others(view, answer)).unwrap_or_default();
    ranked.sort_by_key(|suspect| std::cmp::Reverse(suspect.nearness));
    let named = ranked.iter().take(MAX_SUSPECTS).map(|suspect| name(suspect.commit));
    let more = ranked.len().checked_sub(MAX_SUSPECTS + 1).map(|more| format!("{} more", more + 1));
    match named.chain(more).collect::<Vec<_>>().join(", ") {
        named if named.is_empty() => named,
        named => format!("; the failure may also be caused by someone else's commit: {named}"),
    }
}

/// Names a commit that has changed what the stage deploys after its release.
pub(super) fn since_release(view: &View, answer: &Answer) -> Option<String> {
    others(view, answer).into_iter().find(|suspect| suspect.is_later).map(|suspect| name(suspect.commit))
}

struct Suspect<'a> {
    commit: &'a LoggedCommit,
    nearness: Option<usize>,
    /// Whether it follows the release.
    is_later: bool,
}

/// Returns the commits since the last good one that have changed what the stage deploys, without the release's own.
fn others<'a>(view: &View, answer: &'a Answer) -> Vec<Suspect<'a>> {
    let places = applied_paths(view);
    let others: Vec<_> = view.siblings.iter().filter_map(|it| it.target.as_ref()).flat_map(|it| &it.fields).collect();
    let all_fields: Vec<_> = view.target.fields.iter().chain(others.iter().copied()).collect();
    let is_of_other_app = |file: &str| forms::of(view).owner_of(view, &all_fields, file).is_some();
    // A file is the likelier cause the more folders it shares with what this stage deploys.
    let nearness = |file: &String| {
        let shared =
            |place: &String| place.split('/').zip(file.split('/')).take_while(|(one, other)| one == other).count();
        let is_of_other_stage = !places.contains(file) && others.iter().any(|field| field.file == *file);
        (is_read(&answer.inputs, file) && !is_of_other_stage && !is_of_other_app(file))
            .then(|| places.iter().map(shared).max())
    };
    // A squash may keep only the title, and appends the number of the pull request.
    let link = view.record.committed.as_ref().and_then(|release| release.link.as_ref());
    let number = link.and_then(|link| link.rsplit('/').next()).map(|number| format!("(#{number})"));
    let is_release = |commit: &LoggedCommit| {
        let title = commit.message.lines().next().unwrap_or_default();
        link == Some(&release::link_to(view, &commit.id))
            || number.as_ref().is_some_and(|number| title.ends_with(number))
            || commit.message.lines().any(|line| line.trim_start().starts_with(VECTOR))
    };
    // The commit of the versions that ran before is known to be good, whoever has written it.
    let ledger = Ledger::of(&*view.stage);
    let earlier = ledger.entries.iter().skip(1).filter(|entry| entry.active.is_some() && entry.failure.is_none());
    let good: Vec<_> = earlier.filter_map(|entry| entry.arrival.as_ref()?.commits.first()).collect();
    let history = answer.history.as_deref().unwrap_or_default();
    let own = view.record.committed.as_ref().and_then(|release| release.commit.as_ref());
    let later =
        history.iter().position(|commit| Some(&commit.id) == own || link == Some(&release::link_to(view, &commit.id)));
    // After the merge of an old clone, the log has that merge in place of the release's commit.
    let own_files = fields::files(&view.target.fields);
    let carrier = history.iter().rposition(|commit| commit.files.iter().any(|file| own_files.contains(file)));
    let carrier = carrier.filter(|_| later.is_none() && !history.iter().any(is_release));
    let is_good = |commit: &LoggedCommit| {
        let link = release::link_to(view, &commit.id);
        good.iter().any(|good| commit.id.starts_with(&good.id) && good.link.as_ref().is_none_or(|own| *own == link))
    };
    let suspects = history.iter().enumerate().filter(|(_, commit)| !is_release(commit) && !is_good(commit)).filter_map(
        |(position, commit)| {
            let nearness = commit.files.iter().filter_map(nearness).max()?;
            Some(Suspect {
                commit,
                nearness,
                is_later: carrier != Some(position) && later.is_none_or(|later| position < later),
            })
        },
    );
    suspects.collect()
}
