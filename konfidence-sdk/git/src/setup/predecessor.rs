//! What another installation has left in a project's repository: its commits, and its open pull requests (V85).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::text::OneLine;
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::git::GitTarget;

use crate::branches::{self, Purpose};
use crate::decide::message::{is_of_release, is_of_return};
use crate::exchange::leftovers;
use crate::record::Record;
use crate::{GatesStatus, Git, GitError, HistoryRequest, PullRequest, Remote, access, fields};

/// Number of the newest changes of the versions whose messages are read.
const MAX_CHANGES: usize = 20;

/// An open pull request of Konfidence that changes a version of the project, and that none of its Stages has opened.
#[derive(Clone, Debug)]
pub struct OtherPullRequest {
    remote: Remote,
    request: PullRequest,
    title: String,
    /// Whether it may be a revert or a rollback. A set-up never closes those.
    pub goes_back: bool,
}

impl OtherPullRequest {
    /// Returns a sentence about it, with the remedy.
    pub fn describe(&self) -> String {
        let remedy = if self.goes_back {
            "it stays open, because it takes a version back, so merge it or close it yourself"
        } else {
            "if that installation no longer runs, close it with `konfidence setup --close-pull-requests`"
        };
        format!(
            "another installation of Konfidence has opened the pull request {} ({}), and no gate of this project \
             changes its status; {remedy}",
            self.request.url, self.title
        )
    }

    /// Sets its status to pending unless it goes back, because no gate of this project would ever do that. Returns a warning if
    /// that fails.
    pub async fn hold(&self, git: &dyn Git) -> Option<String> {
        if self.goes_back {
            return None;
        }
        let status = GatesStatus::closed(
            "Another installation of Konfidence has opened this; close it, or run that installation",
        );
        let why = git.show_status(&self.remote, &self.request, &status).await.err()?;
        Some(format!("warning: the pull request {} keeps its status, so close it yourself: {why}", self.request.url))
    }

    /// Closes it unless it goes back, and says what has happened.
    pub async fn close(&self, git: &dyn Git) -> Option<String> {
        if self.goes_back {
            return None;
        }
        let link = &self.request.url;
        Some(match leftovers::close(git, &self.remote, &self.request).await {
            Ok(()) => format!("closed the pull request {link}"),
            Err(why) => format!("warning: the pull request {link} could not be closed, so close it yourself: {why}"),
        })
    }
}

fn by_branch<'a>(targets: &[&'a GitTarget]) -> impl Iterator<Item = Vec<&'a GitTarget>> {
    let mut branches = BTreeMap::<_, Vec<_>>::new();
    for target in targets {
        branches.entry(&target.branch).or_default().push(*target);
    }
    branches.into_values()
}

fn files_of(targets: &[&GitTarget]) -> Vec<String> {
    Vec::from_iter(targets.iter().flat_map(|target| fields::files(&target.fields)).collect::<BTreeSet<_>>())
}

/// Returns the other pull requests for `targets`. `stored` and `stages` are the objects that the cluster has for the project.
pub async fn other_pull_requests(
    git: &dyn Git,
    secret: &Secret,
    targets: &[&GitTarget],
    stored: &[DeploymentTarget],
    stages: &[Stage],
) -> Result<Vec<OtherPullRequest>, GitError> {
    let recorded: BTreeSet<_> = stored.iter().filter_map(|it| Some(Record::of(it).pending?.branch)).collect();
    let identities: BTreeSet<_> = stages.iter().map(branches::identity).collect();
    let mut others = Vec::new();
    for targets in by_branch(targets).filter(|targets| targets.iter().any(|target| target.pull_request)) {
        let remote = access::remote(secret, targets[0]).map_err(GitError::Refused)?;
        for listed in git.list_pull_requests(&remote).await? {
            let Some(branch) = listed.branch.filter(|branch| branch.starts_with(branches::PREFIX)) else { continue };
            let named = branches::parse(&branch);
            if recorded.contains(&branch) || named.is_some_and(|(_, identity)| identities.contains(identity)) {
                continue;
            }
            let Some(changes) = git.changes(&remote, &listed.request.head, &files_of(&targets)).await? else {
                continue;
            };
            let differs = |target: &&GitTarget| {
                fields::versions_in(&target.fields, &changes.before)
                    != fields::versions_in(&target.fields, &changes.after)
            };
            if !targets.iter().any(differs) {
                continue;
            }
            let log = git.log(&remote, &changes.base, &listed.request.head).await?;
            let message = log.iter().map(|commit| &*commit.message).rfind(|message| is_of_release(message));
            let title = message.and_then(|message| message.lines().next()).unwrap_or(&branch);
            others.push(OtherPullRequest {
                goes_back: named.map_or(message.is_none_or(is_of_return), |(purpose, _)| purpose != Purpose::Release),
                title: OneLine(&format!("{title:.100}")).to_string(),
                remote: remote.clone(),
                request: listed.request,
            });
        }
    }
    Ok(others)
}

/// Returns one of the last commits that have changed the versions of `targets`, if Konfidence has made it.
pub async fn commit_of_konfidence(git: &dyn Git, secret: &Secret, targets: &[&GitTarget]) -> Option<String> {
    for targets in by_branch(targets) {
        let remote = access::remote(secret, targets[0]).ok()?;
        let head = git.head(&remote, Duration::from_mins(1)).await.ok()?;
        let request = HistoryRequest { head, paths: files_of(&targets), ..HistoryRequest::default() };
        let revisions = git.history(&remote, &request).await.ok()??.revisions;
        for pair in revisions.windows(2).rev().take(MAX_CHANGES) {
            let log = git.log(&remote, &pair[0].0, &pair[1].0).await.ok()?;
            let is_ours = |commit: &&crate::LoggedCommit| {
                is_of_release(&commit.message) && commit.files.iter().any(|file| request.paths.contains(file))
            };
            if let Some(commit) = log.iter().find(is_ours) {
                return Some(format!("{:.7}", commit.id));
            }
        }
    }
    None
}
