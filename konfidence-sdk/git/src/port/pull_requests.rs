//! Pull requests, as the port [`Git`](super::Git) describes them.

use super::Files;

/// A pull request, which GitLab calls a merge request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PullRequest {
    /// Its number in the repository.
    pub number: u64,
    /// Its page.
    pub url: String,
    /// The id of its last commit.
    pub head: String,
    /// Whether it is open.
    pub state: PullRequestState,
    /// Whether a person has marked it as a draft. It is then not merged.
    pub is_draft: bool,
}

impl PullRequest {
    /// Describes a pull request.
    pub fn new(number: u64, url: impl Into<String>, head: impl Into<String>, state: PullRequestState) -> Self {
        Self { number, url: url.into(), head: head.into(), state, is_draft: false }
    }
}

/// The state of a [`PullRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PullRequestState {
    /// It waits for its merge.
    Open,
    /// It is open, and the host says that it cannot be merged.
    Conflicting,
    /// It was merged, squashed or rebased.
    Merged,
    /// It was closed without a merge.
    Closed,
}

/// An open pull request of any author.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListedPullRequest {
    /// Its number and its head.
    pub request: PullRequest,
    /// The branch from which it comes. `None`: that is in a fork.
    pub branch: Option<String>,
}

impl ListedPullRequest {
    /// Describes a pull request from `branch`, or from a fork.
    pub fn new(request: PullRequest, branch: Option<String>) -> Self {
        Self { request, branch }
    }
}

/// What the merge of a commit would bring to a branch. Anybody may have written these texts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Changes {
    /// The newest commit that both have.
    pub base: String,
    /// The files that differ between that and the commit. A renamed file has both its names.
    pub files: Vec<String>,
    /// The texts in `base` of those that were asked for. One that cannot be read is empty, and an absent one is left out.
    pub before: Files,
    /// The same in the commit.
    pub after: Files,
}

/// The commit status `konfidence/gates`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct GatesStatus {
    /// Whether the pull request may be merged.
    pub is_open: bool,
    /// One line of plain text. An implementation shortens it to what its host takes.
    pub description: String,
}

impl GatesStatus {
    /// Returns a status that allows the merge.
    pub fn open(description: impl Into<String>) -> Self {
        Self { is_open: true, description: description.into() }
    }

    /// Returns a status that forbids the merge.
    pub fn closed(description: impl Into<String>) -> Self {
        Self { is_open: false, description: description.into() }
    }
}

/// Which of the host's checks have to pass before a merge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RequiredChecks {
    /// Every check, also an optional one.
    All,
    /// Only those that the host demands. That is for reverts and rollbacks.
    OfTheHost,
}

/// The answer to a request for a merge. Any other obstacle, such as a missing review, is a refusal.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MergeOutcome {
    /// It is merged.
    Merged,
    /// The host merges only what is up to date with the branch, and nothing else is known to be in the way.
    Behind,
    /// Checks may still be running. The text says what the host has reported.
    Checking(String),
    /// The host has not caught up with a change of the branch, such as another merge. That ends within seconds.
    Busy,
}
