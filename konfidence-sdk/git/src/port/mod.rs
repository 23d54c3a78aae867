//! The port to git repositories and their hosts.

#![cfg_attr(feature = "mock", allow(clippy::used_underscore_binding, reason = "the mock uses every argument"))]

mod clusters;
mod conformance;
mod memory;
mod pull_requests;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
pub use clusters::Clusters;
pub use conformance::check_conformance;
pub use memory::MemoryGit;
pub use pull_requests::{
    Changes, GatesStatus, ListedPullRequest, MergeOutcome, PullRequest, PullRequestState, RequiredChecks,
};

/// The texts of files, by their paths from the root of a repository.
pub type Files = BTreeMap<String, String>;

/// A branch of a repository, with the credentials for it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Remote {
    /// The repository's URL.
    pub url: String,
    /// The branch.
    pub branch: String,
    /// The credentials, which may be sent to the host of that URL alone.
    pub credentials: Credentials,
}

impl Remote {
    /// Names a branch that needs no credentials.
    pub fn new(url: impl Into<String>, branch: impl Into<String>) -> Self {
        Self { url: url.into(), branch: branch.into(), credentials: Credentials::default() }
    }
}

/// What a repository's Secret holds. An empty text stands for a missing key.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Credentials {
    /// The user's name.
    pub username: String,
    /// An access token.
    pub password: String,
    /// The id of a GitHub App, which takes the place of the token.
    pub app_id: String,
    /// The private key of that App, as PEM.
    pub app_key: String,
    /// The CA of the host, as PEM.
    pub ca: String,
    /// A private SSH key with which commits are signed.
    pub signing_key: String,
    /// The API for pull requests: `github`, `gitlab` or `gitea`.
    pub provider: String,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

/// A commit that is to be pushed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Commit {
    /// The id of its parent.
    pub parent: String,
    /// The new texts of files that the parent has. They keep their modes.
    pub files: Files,
    /// Its author, as `Name <address>`.
    pub author: String,
    /// Its message.
    pub message: String,
    /// The branch that it begins, for a pull request. `None`: it continues the remote's branch.
    pub new_branch: Option<String>,
    /// Further files on which its decision rests. It must not be pushed on top of a commit that changes one of them.
    pub depends_on: Vec<String>,
    /// Whether it is a revert or a rollback, which should not wait for releases.
    pub is_urgent: bool,
}

impl Commit {
    /// Returns whether it may be pushed on top of `earlier`, in the same push.
    ///
    /// An empty commit is meant to make other pushes fail, so it goes alone.
    pub fn can_follow(&self, earlier: &Self) -> bool {
        [earlier, self].iter().all(|commit| commit.new_branch.is_none() && !commit.files.is_empty())
            && earlier.parent == self.parent
            && self.files.keys().chain(&self.depends_on).all(|file| !earlier.files.contains_key(file))
    }
}

/// A commit in the history of a branch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoggedCommit {
    /// Its id.
    pub id: String,
    /// The name of its author, which nothing has verified.
    pub author: String,
    /// Its message.
    pub message: String,
    /// The files in which it differs from all its parents.
    pub files: Vec<String>,
}

/// What [`Git::history`] is asked for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HistoryRequest {
    /// The commit at which the history ends.
    pub head: String,
    /// The commit after which it begins, if that is an ancestor of `head`.
    pub since: Option<String>,
    /// The files.
    pub paths: Vec<String>,
    /// Whether the usual limits have proved too small, so that the implementation should go back as far as it may.
    pub is_deep: bool,
}

/// What some files have been along the first parents of a commit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FileHistory {
    /// Each commit that changes one of the files, with the texts of all of them. The oldest comes first.
    pub revisions: Vec<(String, Files)>,
    /// Where it begins.
    pub start: HistoryStart,
    /// Whether `since` is known to be no ancestor of the head, as after a force-push. Only then do the rules withdraw a version
    /// that they have recorded and that this history lacks.
    pub is_rewritten: bool,
}

/// Where a [`FileHistory`] begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum HistoryStart {
    /// After the commit `since` of the request.
    Since,
    /// At the repository's first commit.
    Root,
    /// At a limit of the implementation. The first revision then has the oldest texts that are known.
    #[default]
    Cut,
    /// After the commit `since`, which is behind another parent of a merge than the first. `git pull` makes such merges. The
    /// revisions follow that parent, and include the merge.
    BehindMerge,
}

impl HistoryStart {
    pub(crate) fn is_after_since(self) -> bool {
        matches!(self, Self::Since | Self::BehindMerge)
    }
}

/// A failed request. Its text names the cause and the remedy, and has no credentials.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum GitError {
    /// The request has had no effect.
    #[error("{0}")]
    Refused(String),
    /// The host has received a commit, and its rules for the branch do not accept that.
    #[error("{0}")]
    Rejected(String),
    /// There was no answer, so a push may have arrived, or may still arrive.
    #[error("{0}")]
    Unavailable(String),
    /// The implementation has no room for its own files. As without an answer, a push may have arrived.
    #[error("{0}")]
    DiskFull(String),
}

/// Git repositories and their pull requests. [`check_conformance`] tests an implementation.
#[cfg_attr(feature = "mock", mockall::automock)]
#[async_trait]
pub trait Git: Send + Sync + 'static {
    /// Returns the id of the branch's head, as it was at most `max_age` before this call, and after any push that has ended.
    async fn head(&self, remote: &Remote, max_age: Duration) -> Result<String, GitError>;

    /// Does the same for a caller that will probably push a commit on top of that head. The default calls [`head`](Self::head).
    ///
    /// An implementation may delay callers, so that their commits get the same parent and share a push. `is_urgent` is that of
    /// the [`Commit`].
    async fn head_for_push(&self, remote: &Remote, max_age: Duration, _is_urgent: bool) -> Result<String, GitError> {
        self.head(remote, max_age).await
    }

    /// Returns the branch to which the repository's `HEAD` pointed at most `max_age` ago. `None`: that is not known.
    async fn default_branch(&self, _remote: &Remote, _max_age: Duration) -> Option<String> {
        None
    }

    /// Returns those of `paths` that `commit` has. A folder has its entries' names as lines, and a link is refused.
    async fn read(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Files, GitError>;

    /// Returns the files of `commit` below `folder`, which may be empty. Each has `true` if it is a link or a submodule.
    async fn list(&self, remote: &Remote, _commit: &str, _folder: &str) -> Result<BTreeMap<String, bool>, GitError> {
        Err(GitError::Refused(format!("the files of {} cannot be listed", remote.url)))
    }

    /// Pushes a commit, and returns its id. Returns `None` if its parent is not the head, or if its new branch exists.
    ///
    /// Commits on the same parent may be pushed together, if each [can follow](Commit::can_follow) those before it.
    async fn push(&self, remote: &Remote, commit: &Commit) -> Result<Option<String>, GitError>;

    /// Returns an error if the host would refuse a push with these credentials. It changes nothing, and the default checks nothing.
    async fn check_push(&self, _remote: &Remote) -> Result<(), GitError> {
        Ok(())
    }

    /// Returns what the host says about the branch's protection, and about the permissions of the credentials.
    #[doc(hidden)]
    async fn branch_rules(&self, remote: &Remote) -> Result<crate::setup::internal::BranchRules, GitError> {
        Err(GitError::Refused(format!("the branch protection rules of {} cannot be read", remote.url)))
    }

    /// Returns when the token expires, if the host tells that. It is called at every poll, so it should rarely ask the host.
    async fn token_expiry(&self, _remote: &Remote) -> Option<jiff::Timestamp> {
        None
    }

    /// Returns the commits that `to` has and `from` lacks, newest first, and at most fifty.
    async fn log(&self, remote: &Remote, _from: &str, _to: &str) -> Result<Vec<LoggedCommit>, GitError> {
        Err(GitError::Refused(format!("the history of {} cannot be read", remote.url)))
    }

    /// Returns what files have been along the first parents of a commit.
    ///
    /// The default returns `None`. The rules then use the versions that they have recorded, and miss what git had between two reads.
    async fn history(&self, _remote: &Remote, _request: &HistoryRequest) -> Result<Option<FileHistory>, GitError> {
        Ok(None)
    }

    /// Returns the pull request from `branch` into the remote's branch, in any state. `number` is given once it is known.
    ///
    /// Returns `None` if it was deleted, or if that number is now a pull request between other branches.
    async fn pull_request(
        &self,
        remote: &Remote,
        branch: &str,
        number: Option<u64>,
    ) -> Result<Option<PullRequest>, GitError>;

    /// Opens a pull request from `branch`. The first line of `message` is its title.
    async fn open(&self, remote: &Remote, branch: &str, message: &str) -> Result<PullRequest, GitError>;

    /// Opens a pull request whose description begins with `markdown`. By default that is left out.
    async fn open_with_description(
        &self,
        remote: &Remote,
        branch: &str,
        message: &str,
        _markdown: &str,
    ) -> Result<PullRequest, GitError> {
        self.open(remote, branch, message).await
    }

    /// Returns the description of a pull request. The default is empty, and the rules then leave it alone.
    async fn description(&self, _remote: &Remote, _number: u64) -> Result<String, GitError> {
        Ok(String::new())
    }

    /// Replaces the description of a pull request.
    async fn set_description(&self, remote: &Remote, _number: u64, _markdown: &str) -> Result<(), GitError> {
        Err(GitError::Refused(format!("the pull requests of {} cannot be edited", remote.url)))
    }

    /// Adds a comment to a pull request.
    async fn comment(&self, remote: &Remote, _number: u64, _text: &str) -> Result<(), GitError> {
        Err(GitError::Refused(format!("comments cannot be added to the pull requests of {}", remote.url)))
    }

    /// Closes an open pull request.
    async fn close(&self, remote: &Remote, number: u64) -> Result<(), GitError>;

    /// Merges a pull request if its head is that of `request`, and the host's checks and reviews allow that. It is called again until
    /// then. It should leave no merge scheduled on the host, because that would outlast a push to the branch and a `detach`.
    async fn auto_merge(&self, remote: &Remote, _request: &PullRequest) -> Result<(), GitError> {
        Err(GitError::Refused(format!(
            "automatic merging is not supported for {url}; merge the pull request by hand",
            url = remote.url
        )))
    }

    /// Does the same, and says if the pull request is behind its branch or is being checked. The rules call only this.
    async fn try_merge(
        &self,
        remote: &Remote,
        request: &PullRequest,
        _checks: RequiredChecks,
    ) -> Result<MergeOutcome, GitError> {
        self.auto_merge(remote, request).await.map(|()| MergeOutcome::Merged)
    }

    /// Returns why the host would refuse the merge of `request`, if it tells that without an attempt. It never merges.
    ///
    /// It is called after a refused merge, and saves the fetch that precedes each attempt. The default knows no obstacle.
    async fn merge_obstacle(
        &self,
        _remote: &Remote,
        _request: &PullRequest,
        _checks: RequiredChecks,
    ) -> Option<GitError> {
        None
    }

    /// Asks the host to bring a pull request up to date with the remote's branch. It may get its new head a little later.
    async fn update_branch(&self, remote: &Remote, _request: &PullRequest) -> Result<(), GitError> {
        Err(GitError::Refused(format!(
            "updating a pull request is not supported for {url}; update the pull request's branch by hand",
            url = remote.url
        )))
    }

    /// Cancels a merge that the host has scheduled for a pull request, if there is one.
    async fn cancel_auto_merge(&self, _remote: &Remote, _request: &PullRequest) -> Result<(), GitError> {
        Ok(())
    }

    /// Shows on `commit` whether the gates of its stage are open.
    async fn show_gates(&self, remote: &Remote, commit: &str, are_open: bool) -> Result<(), GitError>;

    /// Shows on `commit` that it must not be merged now, and why. By default the reason is left out.
    async fn show_closed_gates(&self, remote: &Remote, commit: &str, _reason: &str) -> Result<(), GitError> {
        self.show_gates(remote, commit, false).await
    }

    /// Shows `status` on the head of a pull request. The rules call only this, and the default calls one of the last two.
    async fn show_status(&self, remote: &Remote, request: &PullRequest, status: &GatesStatus) -> Result<(), GitError> {
        if status.is_open {
            self.show_gates(remote, &request.head, true).await
        } else {
            self.show_closed_gates(remote, &request.head, &status.description).await
        }
    }

    /// Returns whether a head can lose its status, as on GitLab when it gets a new pipeline. A closed status is then shown
    /// again at each poll, and [`show_status`](Self::show_status) should write only if that is needed.
    fn loses_statuses(&self, _remote: &Remote) -> bool {
        false
    }

    /// Returns the open pull requests into the remote's branch, newest first, and at most a thousand.
    async fn list_pull_requests(&self, remote: &Remote) -> Result<Vec<ListedPullRequest>, GitError> {
        Err(GitError::Refused(format!("the pull requests of {} cannot be listed", remote.url)))
    }

    /// Returns what the merge of `commit` would bring to the remote's branch, with the texts of those of `paths` that it changes.
    ///
    /// The default returns `None`. A commit beyond the implementation's limits gives [`GitError::Rejected`], with the remedy.
    async fn changes(&self, _remote: &Remote, _commit: &str, _paths: &[String]) -> Result<Option<Changes>, GitError> {
        Ok(None)
    }

    /// Returns the account that has merged the pull request by which `commit` came into the remote's branch, if there was one.
    async fn merged_by(&self, _remote: &Remote, _commit: &str) -> Result<Option<String>, GitError> {
        Ok(None)
    }
}
