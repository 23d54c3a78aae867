//! Applications that follow `HEAD`. They get our commits only while our branch is the repository's default one (V117).

use std::time::Duration;

use konfidence_types::git::GitTarget;

use super::{Exchange, Question};
use crate::Git;
use crate::fault::Fault;
use crate::observe::{Kind, Observed, argocd, text};
use crate::record::Phase;

/// How old the host's answer may be before a write, and while a question is repeated. It lists all references of the repository.
const BEFORE_WRITE: Duration = Duration::from_secs(2);
const WHILE_WAITING: Duration = Duration::from_mins(1);

/// Returns whether `object` is an Application that reads a field's file at `HEAD`.
///
/// One that has only its chart there may get its values from another branch, or from its parent.
pub(crate) fn follows_head(object: &Observed, target: &GitTarget) -> bool {
    let Some(application) = object.body.as_ref().filter(|_| object.name.kind == Kind::Application) else {
        return false;
    };
    let sources = argocd::sources(&application.spec).iter().filter(|source| argocd::is_in_repository(source, target));
    let revisions: Vec<_> =
        sources.map(|source| text(&source["targetRevision"]).trim_start_matches("refs/heads/")).collect();
    let has_field = |path: &String| {
        let folder = format!("{path}/");
        path.is_empty() || target.fields.iter().any(|field| field.file == *path || field.file.starts_with(&folder))
    };
    (revisions.contains(&"") || revisions.contains(&"HEAD"))
        && !revisions.contains(&&*target.branch)
        && argocd::paths(application, target).iter().any(has_field)
}

impl Exchange {
    /// Refuses to go on with a branch that the stage's Application does not read. A release can still be withdrawn.
    pub(super) async fn require_default_branch(&self, git: &dyn Git) -> Result<(), Fault> {
        let Question { remote, pending, .. } = &self.question;
        let is_withdrawn =
            pending.as_ref().is_some_and(|it| matches!(it.release.phase, Phase::Fencing | Phase::Closing));
        let Some(application) = self.follower_of_head.as_ref().filter(|_| !is_withdrawn) else { return Ok(()) };
        let own = &remote.branch;
        match git.default_branch(remote, if self.joins_round { BEFORE_WRITE } else { WHILE_WAITING }).await {
            Some(default) if default != *own => Err(Fault::Target(format!(
                "{application} follows HEAD, which is the branch {default}, so it gets no commit to {own}; set the \
                 branch to {default} in konfidence.yaml and run `konfidence setup`, or set its targetRevision to {own}"
            ))),
            _ => Ok(()),
        }
    }
}
