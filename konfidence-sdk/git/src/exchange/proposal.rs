//! The requests about a pull request, which is identified by its repository, its branch and its head (V11, V12).

use std::time::Duration;

use konfidence_sdk_core::internal::eligibility::{Histories, objections};

use super::{Exchange, Question};
use crate::record::Pending;
use crate::{Git, GitError, PullRequest, PullRequestState, fields};

/// A pull request, and what is known about its head.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Proposal {
    pub(crate) request: PullRequest,
    /// Whether the host no longer has it. Its state is then `Closed`.
    pub(crate) is_deleted: bool,
    /// The commit that this run has pushed to its branch.
    pub(crate) pushed: Option<String>,
    /// `None`: that was not looked at.
    content: Option<Content>,
    /// The status that its head is known to have.
    shown: Option<Status>,
    /// What a person should know while it waits.
    pub(crate) remark: Option<String>,
}

#[cfg(test)]
impl Proposal {
    pub(crate) fn of(request: PullRequest) -> Self {
        Self { request, is_deleted: false, pushed: None, content: None, shown: None, remark: None }
    }
}

/// The status `konfidence/gates`.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Status {
    Open,
    Closed { reason: String },
}

/// What the head of a pull request would bring to the branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    /// The release, and nothing else. The branch may have been merged into it, or it was rebased.
    Release,
    /// The release, and changes by another writer.
    More,
    /// Versions that no gate has seen.
    OtherVersions,
}

/// After so many polls without a change, the host is asked about an app's pull request only in one of as many.
const RESTING: u32 = 15;

const CLOSING: &str = "Konfidence closes this pull request, because the stage has changed or has to go back. \
    Its branch stays, with the changes that were added to it.";

impl Proposal {
    /// Returns whether it has more than the commit that was `pushed`.
    pub(crate) fn is_amended(&self, pushed: Option<&str>) -> bool {
        let has_moved = !self.is_deleted && pushed.is_some_and(|pushed| pushed != self.request.head);
        self.content.map_or(has_moved, |content| content != Content::Release)
    }

    fn new(request: PullRequest) -> Self {
        Self { request, is_deleted: false, pushed: None, content: None, shown: None, remark: None }
    }
}

pub(crate) fn is_open(request: &PullRequest) -> bool {
    matches!(request.state, PullRequestState::Open | PullRequestState::Conflicting)
}

impl Exchange {
    /// Returns the last state of a pull request about which the host is not asked this time. Hundreds of open ones would use
    /// up its rate limit, and a merge shows on the branch.
    pub(crate) fn resting_proposal(&self) -> Option<&Proposal> {
        let target = &self.question.target;
        let last =
            self.last.as_ref().filter(|_| target.app.is_some() && !target.auto_merge && !self.max_age.is_zero())?;
        let is_resting = last.repetitions > RESTING && last.repetitions % RESTING != 0;
        last.proposal.as_ref().filter(|proposal| {
            is_resting && {
                let status = self.status(proposal.content, &self.known_histories());
                // A token may lack the permission for statuses, which matters only while the gates are closed.
                proposal.shown.as_ref().map_or(status == Status::Open, |shown| *shown == status)
            }
        })
    }

    fn known_histories(&self) -> Histories {
        self.last.as_ref().map_or(self.recorded.clone(), |last| last.readings.over(self.recorded.clone()))
    }

    fn status(&self, content: Option<Content>, histories: &Histories) -> Status {
        if content == Some(Content::OtherVersions) {
            return Status::Closed { reason: "another writer has pushed other versions to it".into() };
        }
        let Some(candidate) = &self.question.candidate else {
            return Status::Closed { reason: "its version has not been checked".into() };
        };
        let first = objections(candidate, histories).into_iter().next();
        first.map_or(Status::Open, |objection| Status::Closed { reason: objection.text })
    }

    /// Closes the pull request, if there is one.
    pub(super) async fn withdraw(&self, git: &dyn Git, pending: &Pending) -> Result<Option<Proposal>, GitError> {
        let remote = &self.question.remote;
        let request = git.pull_request(remote, &pending.branch, pending.number).await?;
        if let Some(request) = request.as_ref().filter(|request| is_open(request)) {
            git.close(remote, request.number).await?;
            if self.question.target.app.is_some() && pending.head.as_ref() != Some(&request.head) {
                // A token that may not comment must not hold up a revert.
                _ = git.comment(remote, request.number, CLOSING).await;
            }
        }
        Ok(request.map(Proposal::new))
    }

    /// Opens the pull request, or brings its status up to date and merges it if that is allowed.
    pub(super) async fn propose(&self, git: &dyn Git, pending: &Pending) -> Result<Proposal, GitError> {
        let remote = &self.question.remote;
        let mut request = match (git.pull_request(remote, &pending.branch, pending.number).await?, pending.number) {
            (Some(request), _) => request,
            (None, Some(number)) => {
                let link = pending.release.link.clone().unwrap_or_default();
                let gone = PullRequest::new(number, link, "", PullRequestState::Closed);
                return Ok(Proposal { is_deleted: true, ..Proposal::new(gone) });
            }
            (None, None) => {
                let pushed = self.push(git, pending).await?;
                let opened =
                    git.open_with_description(remote, &pending.branch, &pending.message, &pending.description).await?;
                return Ok(Proposal {
                    pushed,
                    ..Proposal::new(PullRequest { state: PullRequestState::Open, ..opened })
                });
            }
        };
        if !is_open(&request) {
            return Ok(Proposal::new(request));
        }
        // Gitea also calls a pull request unmergeable while it is checking that. Without a change of our files there is no conflict.
        if request.state == PullRequestState::Conflicting {
            let head = git.head(remote, Duration::ZERO).await?;
            if self.files(git, &head).await? == self.files(git, &pending.parent).await? {
                request.state = PullRequestState::Open;
            }
        }
        let known =
            self.last.as_ref().and_then(|last| last.proposal.as_ref()).filter(|last| last.request.head == request.head);
        let content = match known.and_then(|last| last.content) {
            Some(content) => content,
            None => self.content(git, pending, &request.head).await?,
        };
        let mut proposal = Proposal {
            content: Some(content),
            shown: known.and_then(|last| last.shown.clone()),
            ..Proposal::new(request)
        };
        self.show_gates(git, &mut proposal).await?;
        if proposal.remark.is_none() && self.question.target.auto_merge {
            proposal.remark = self.merge(git, pending, &proposal.request, content).await;
        }
        Ok(proposal)
    }

    async fn content(&self, git: &dyn Git, pending: &Pending, head: &str) -> Result<Content, GitError> {
        if pending.head.as_deref() == Some(head) {
            return Ok(Content::Release);
        }
        let Question { remote, target, .. } = &self.question;
        let files = self.files(git, head).await?;
        let values = fields::read_target(target, &files).map(|(values, _)| values);
        if !values.is_ok_and(|values| fields::differing(&target.fields, &values, &pending.release.values).is_empty()) {
            return Ok(Content::OtherVersions);
        }
        let base = git.head(remote, Duration::ZERO).await?;
        let commits = match git.log(remote, &base, head).await {
            Err(GitError::Refused(_)) => return Ok(Content::More),
            commits => commits?,
        };
        let has_other_files = commits.iter().flat_map(|commit| &commit.files).any(|file| !files.contains_key(file));
        for parent in [&pending.parent, &base].into_iter().filter(|_| !has_other_files) {
            let mut expected = self.files(git, parent).await?;
            expected.extend(fields::write(&target.fields, &expected, &pending.release.values).unwrap_or_default());
            if expected == files {
                return Ok(Content::Release);
            }
        }
        Ok(Content::More)
    }

    /// Gives the head its status. If the host refuses that, the next run repeats it, because a token may lack that permission.
    async fn show_gates(&self, git: &dyn Git, proposal: &mut Proposal) -> Result<(), GitError> {
        let remote = &self.question.remote;
        let mut status = self.status(proposal.content, &self.known_histories());
        if status == Status::Open && proposal.shown != Some(Status::Open) {
            let head = git.head(remote, self.max_age).await?;
            status = self.status(proposal.content, &self.newest_histories(git, &head).await);
        }
        let mut failure = None;
        if proposal.shown.as_ref() != Some(&status) {
            let head = &proposal.request.head;
            let shown = match &status {
                Status::Open => git.show_gates(remote, head, true).await,
                Status::Closed { reason } => git.show_closed_gates(remote, head, reason).await,
            };
            failure = shown.err();
            proposal.shown = failure.is_none().then(|| status.clone());
        }
        let Status::Closed { reason } = status else { return Ok(()) };
        let failure = git.cancel_auto_merge(remote, &proposal.request).await.err().or(failure);
        let has_other_versions = proposal.content == Some(Content::OtherVersions);
        let cause = format!(
            "{reason}, so {}",
            if has_other_versions { "undo that or close it" } else { "do not merge it yet" }
        );
        proposal.remark =
            Some(failure.map_or(cause.clone(), |why| format!("{cause}; the host could not be told: {why}")));
        Ok(())
    }

    /// Asks for the merge, and returns why that has not happened.
    async fn merge(&self, git: &dyn Git, pending: &Pending, request: &PullRequest, content: Content) -> Option<String> {
        let Question { remote, target, .. } = &self.question;
        if request.is_draft {
            return Some("it is a draft, and is merged once it is marked as ready".into());
        }
        if content != Content::Release {
            return Some("another writer has pushed to it, so merge it by hand".into());
        }
        // A merge after a person's edit would mix versions that no gate has seen. The next decision closes it.
        let head = git.head(remote, Duration::ZERO).await.ok()?;
        let values = self.values(git, &head).await.ok()?;
        if request.state != PullRequestState::Open
            || !fields::differing(&target.fields, &values, &pending.release.replaced).is_empty()
            || self.status(Some(content), &self.newest_histories(git, &head).await) != Status::Open
        {
            return None;
        }
        git.auto_merge(remote, request).await.err().map(|why| format!("it is merged once the host allows that: {why}"))
    }
}
