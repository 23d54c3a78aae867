//! The commits of other writers that a failure names (V23).

use super::forms;
use super::message::VECTOR;
use crate::LoggedCommit;
use crate::exchange::Answer;
use crate::load::View;
use crate::observe::{argocd, text};

/// Maximum number of commits that are named.
const MAX_SUSPECTS: usize = 3;

/// Names the commits of others that the cluster may have got together with a release that fails.
pub(super) fn suspects(view: &View, answer: Option<&Answer>) -> String {
    if view.record.committed.as_ref().is_some_and(|release| release.is_adopted) {
        return String::new();
    }
    let applications = view.observed.iter().filter_map(|object| object.body.as_ref());
    let sources = applications.flat_map(|body| argocd::sources(&body.spec).iter().chain([&body.spec]));
    let folders = sources.map(|source| text(&source["path"]).trim_start_matches("./")).filter(|path| !path.is_empty());
    let places: Vec<_> = folders.chain(view.target.fields.iter().map(|field| &*field.file)).collect();
    let others: Vec<_> = view.siblings.iter().filter_map(|it| it.target.as_ref()).flat_map(|it| &it.fields).collect();
    let all_fields: Vec<_> = view.target.fields.iter().chain(others.iter().copied()).collect();
    let is_of_other_app = |file: &str| forms::of(view).owner_of(view, &all_fields, file).is_some();
    // A file is the likelier cause the more folders it shares with what this stage deploys.
    let nearness = |file: &String| {
        let shared =
            |place: &&str| place.split('/').zip(file.split('/')).take_while(|(one, other)| one == other).count();
        let is_of_other_stage = !places.contains(&&**file) && others.iter().any(|field| field.file == *file);
        (!is_of_other_stage && !is_of_other_app(file)).then(|| places.iter().map(shared).max())
    };
    // A squash may keep only the title, and appends the number of the pull request.
    let link = view.record.committed.as_ref().and_then(|release| release.link.as_ref());
    let number = link.and_then(|link| link.rsplit('/').next()).map(|number| format!("(#{number})"));
    let is_release = |commit: &LoggedCommit| {
        let title = commit.message.lines().next().unwrap_or_default();
        number.as_ref().is_some_and(|number| title.ends_with(number))
            || commit.message.lines().any(|line| line.trim_start().starts_with(VECTOR))
    };
    let history = answer.and_then(|answer| answer.history.as_ref()).into_iter().flatten().filter(|it| !is_release(it));
    let mut ranked: Vec<_> =
        history.filter_map(|commit| Some((commit.files.iter().filter_map(nearness).max()?, commit))).collect();
    ranked.sort_by_key(|(nearness, _)| std::cmp::Reverse(*nearness));
    let named = ranked.iter().take(MAX_SUSPECTS).map(|(_, commit)| {
        format!("{:.7} by {:.40} ({:.60})", commit.id, commit.author, commit.message.lines().next().unwrap_or_default())
    });
    let more = ranked.len().checked_sub(MAX_SUSPECTS + 1).map(|more| format!("{} more", more + 1));
    match named.chain(more).collect::<Vec<_>>().join(", ") {
        named if named.is_empty() => named,
        named => format!("; the cause may also be a commit of another writer: {named}"),
    }
}
