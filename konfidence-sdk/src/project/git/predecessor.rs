//! What a set-up says about another installation that has used the project's repository (V85).

use std::sync::Arc;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_git::project::internal::{OtherPullRequest, commit_of_konfidence, other_pull_requests};
use konfidence_types::Stage;
use konfidence_types::git::GitTarget;

use crate::git::Git;
use crate::project::{Project, ProjectError, ReleaseStore};
use crate::store::Query;

/// What was found of other installations.
#[derive(Clone, Debug, Default)]
pub(super) struct Predecessor {
    /// Whether the project is new to this cluster, although Konfidence has committed to its files.
    pub(super) is_rebuilt: bool,
    /// A sentence about the stages that may have been frozen, and would now take the next version by themselves.
    pub(super) loosened: Option<String>,
    /// The lines for the plan.
    pub(super) lines: Vec<String>,
    /// Their open pull requests.
    pub(super) pull_requests: Vec<OtherPullRequest>,
}

impl Predecessor {
    /// Returns whether a confirmation would close a pull request.
    pub(super) fn has_closable(&self) -> bool {
        self.pull_requests.iter().any(|request| !request.goes_back)
    }

    /// Closes the pull requests that neither revert nor roll back, or else sets their status to pending. Returns what to tell.
    pub(super) async fn stop_pull_requests(&self, git: &dyn Git, may_close: bool) -> Vec<String> {
        let mut lines = Vec::new();
        for request in &self.pull_requests {
            lines.extend(if may_close { request.close(git).await } else { request.hold(git).await });
        }
        lines
    }
}

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Searches the repository for the commits and the pull requests of other installations.
    ///
    /// `targets` are those that the set-up gives the project, each with the name of its stage.
    pub(super) async fn predecessor(
        &self,
        git: &dyn Git,
        secret: &Secret,
        targets: &[(&str, &GitTarget)],
    ) -> Result<Predecessor, ProjectError> {
        let entry = self.entry(false);
        let landscapes = entry.landscapes().await?;
        let mut stages = Vec::new();
        for namespace in landscapes.keys() {
            let listed = entry.store.list_live(&Query::<Stage>::within(namespace)).await?;
            stages.extend(listed.items.into_iter().map(Arc::unwrap_or_clone));
        }
        let mut found = Predecessor::default();
        let is_written =
            |target: &GitTarget| target.app.as_ref().is_none_or(|app| app.source.is_some() && !app.read_only);
        let written: Vec<_> = targets.iter().filter(|(_, target)| is_written(target)).collect();
        let of_written: Vec<_> = written.iter().map(|(_, target)| *target).collect();
        if stages.is_empty()
            && let Some(commit) = commit_of_konfidence(git, secret, &of_written).await
        {
            found.is_rebuilt = true;
            found.lines.push(of_rebuild(&commit));
            found.loosened = of_lost_freezes(&written);
        }
        let all: Vec<_> = targets.iter().map(|(_, target)| *target).collect();
        let stored = if all.iter().any(|it| it.pull_request) { entry.targets(&landscapes).await? } else { Vec::new() };
        match other_pull_requests(git, secret, &all, &stored, &stages).await {
            Ok(others) => found.pull_requests = others,
            Err(why) => found.lines.push(format!("not checked: the pull requests of other installations ({why})")),
        }
        found.lines.extend(found.pull_requests.iter().map(|request| format!("warning: {}", request.describe())));
        Ok(found)
    }
}

fn of_rebuild(commit: &str) -> String {
    format!(
        "warning: this project is new to the cluster, but Konfidence has already released to its files (commit \
         {commit}); git does not have the freezes, rejections, approvals, overrides, histories, notifiers and \
         hand-written policies of that installation, so restore its backup instead if you have one (docs/backup.md)"
    )
}

fn of_lost_freezes(written: &[&(&str, &GitTarget)]) -> Option<String> {
    let is_automatic = |target: &GitTarget| target.flow.as_ref().is_some_and(|flow| !flow.require_approval);
    let mut automatic: Vec<_> = written.iter().filter(|(_, it)| is_automatic(it)).map(|(stage, _)| *stage).collect();
    automatic.sort_unstable();
    automatic.dedup();
    (!automatic.is_empty()).then(|| {
        format!(
            "each next version goes to {} as soon as the gates in konfidence.yaml allow it, also where that \
             was frozen; to hold those versions, give each such stage `approval: true` in konfidence.yaml now, run \
             `konfidence freeze` after the set-up, and then take that key out again",
            automatic.join(" and ")
        )
    })
}
