//! The requests about a pull request, which is identified by its repository, its branch and its head (V11, V12).

use std::time::Duration;

use jiff::Timestamp;
use konfidence_sdk_core::release::eligibility::{Histories, objections};

use super::{Exchange, Turns};
use crate::record::Pending;
use crate::{GatesStatus, Git, GitError, PullRequest, PullRequestState, fields};

/// A pull request, and what is known about its head.
#[derive(Clone, Debug, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Proposal {
    pub(crate) request: PullRequest,
    /// Whether the host no longer has it. Its state is then `Closed`.
    pub(crate) is_deleted: bool,
    /// The commit that this run has pushed to its branch.
    pub(crate) pushed: Option<String>,
    /// `None`: that was not looked at.
    pub(super) content: Option<Content>,
    /// The status that its head is known to have.
    pub(crate) shown: Option<GatesStatus>,
    /// Whether its head is known to have the status of a withdrawn pull request.
    is_withdrawn: bool,
    /// The list of configuration that its description is known to have.
    pub(super) described: Option<String>,
    /// Whether the host can lose that status while the head stays.
    may_lose_status: bool,
    /// Whether our other pull requests wait for this one (V51).
    pub(crate) has_turn: bool,
    /// When its merge is worth another try, if that is before the next poll.
    pub(crate) retry_at: Option<Timestamp>,
    /// In how many runs in a row the host has been busy with other merges.
    pub(super) busy_runs: u32,
    /// What has become of its merge in this run. `None`: none was asked for, or the host is not ready yet.
    pub(super) merge: Option<Merge>,
    /// Why the host has not taken a closed status, so that it may still allow the merge.
    pub(crate) status_fault: Option<GitError>,
    /// What a person should know while it waits.
    pub(crate) remark: Option<String>,
}

/// What the head of a pull request would bring to the branch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// The release, and nothing else. The branch may have been merged into it, or it was rebased.
    Release,
    /// The release, and changes by another writer.
    More,
    /// Versions that no gate has seen.
    OtherVersions,
}

/// The host's answer about a merge, where that is final.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Merge {
    Done,
    Refused,
}

/// After so many polls without a change, the host is asked about an app's pull request only in one of as many.
const RESTING: u32 = 15;

const CLOSING: &str = "Konfidence has closed this pull request, because the stage has changed since it was opened, has \
    to be rolled back, or has closed a gate while the pull request was being opened. The pull request's branch is kept, with any commits that were added to it.";

impl Proposal {
    /// Returns whether it has more than the commit that was `pushed`.
    pub(crate) fn is_amended(&self, pushed: Option<&str>) -> bool {
        let has_moved = !self.is_deleted && pushed.is_some_and(|pushed| pushed != self.request.head);
        self.content.map_or(has_moved, |content| content != Content::Release)
    }

    /// Returns whether the run has found and left it open, so that it says nothing new about the branch.
    pub(super) fn is_waiting(&self) -> bool {
        self.request.state == PullRequestState::Open && self.pushed.is_none() && self.merge != Some(Merge::Done)
    }

    pub(crate) fn new(request: PullRequest) -> Self {
        let (is_deleted, pushed, content, shown, may_lose_status, has_turn, remark) = Default::default();
        let (described, retry_at, busy_runs, status_fault) = Default::default();
        Self {
            request,
            is_deleted,
            pushed,
            content,
            shown,
            is_withdrawn: false,
            described,
            may_lose_status,
            has_turn,
            retry_at,
            busy_runs,
            merge: None,
            status_fault,
            remark,
        }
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
        let last = self.last.as_ref().filter(|_| self.follows_git && !target.auto_merge && !self.max_age.is_zero())?;
        let is_resting = last.repetitions > RESTING && last.repetitions % RESTING != 0;
        last.proposal.as_ref().filter(|proposal| {
            is_resting && {
                let status = self.status(proposal.content, &self.known_histories());
                // A token may lack the permission for statuses, which matters only while the gates are closed.
                proposal.shown.as_ref().map_or(status.is_open, |shown| *shown == status)
                    && (status.is_open || !proposal.may_lose_status)
            }
        })
    }

    fn known_histories(&self) -> Histories {
        self.last.as_ref().map_or(self.recorded.clone(), |last| last.readings.over(self.recorded.clone()))
    }

    pub(super) fn status(&self, content: Option<Content>, histories: &Histories) -> GatesStatus {
        if content == Some(Content::OtherVersions) {
            return GatesStatus::closed("someone else has changed the versions in this pull request");
        }
        let Some(candidate) = &self.question.candidate else {
            return GatesStatus::closed("Konfidence has not checked the version in this pull request yet");
        };
        let first = objections(candidate, histories).into_iter().next();
        first.map_or(GatesStatus::open("The gates are open"), |objection| GatesStatus::closed(objection.text))
    }

    /// Returns `request` with what the last run has learnt about the same head.
    fn recalled(&self, request: PullRequest) -> Proposal {
        let last = self.last_proposal.as_ref();
        let known = last.filter(|last| last.request.number == request.number && last.request.head == request.head);
        let (content, shown) = known.map(|last| (last.content, last.shown.clone())).unwrap_or_default();
        let described = known.and_then(|last| last.described.clone());
        let busy_runs = known.map_or(0, |last| last.busy_runs);
        let is_withdrawn = known.is_some_and(|last| last.is_withdrawn);
        Proposal { content, shown, is_withdrawn, described, busy_runs, ..Proposal::new(request) }
    }

    /// Closes the pull request, if there is one.
    pub(super) async fn withdraw(&self, git: &dyn Git, pending: &Pending) -> Result<Option<Proposal>, GitError> {
        let remote = &self.question.remote;
        let request = git.pull_request(remote, &pending.branch, pending.number).await?;
        let mut proposal = request.map(|request| self.recalled(request));
        // A person could reopen it, and would find the status that it had last.
        if let Some(unmerged) = proposal.as_mut().filter(|it| it.request.state != PullRequestState::Merged)
            && !unmerged.is_withdrawn
        {
            let status = GatesStatus::closed("Konfidence has withdrawn this pull request");
            unmerged.is_withdrawn = git.show_status(remote, &unmerged.request, &status).await.is_ok();
        }
        if let Some(open) = proposal.as_ref().filter(|proposal| is_open(&proposal.request)) {
            git.close(remote, open.request.number).await?;
            if self.follows_git && (pending.head.is_none() || open.is_amended(pending.head.as_deref())) {
                // A token that may not comment must not hold up a revert.
                _ = git.comment(remote, open.request.number, CLOSING).await;
            }
        }
        Ok(proposal)
    }

    /// Opens the pull request, or brings its status up to date and merges it if that is allowed.
    pub(super) async fn propose(&self, git: &dyn Git, turns: &Turns, pending: &Pending) -> Result<Proposal, GitError> {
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
                let opened = git
                    .open_with_description(remote, &pending.branch, &pending.message, &self.first_description(pending))
                    .await?;
                return Ok(Proposal {
                    pushed,
                    ..Proposal::new(PullRequest { state: PullRequestState::Open, ..opened })
                });
            }
        };
        if !is_open(&request) {
            return Ok(self.recalled(request));
        }
        // Gitea also calls a pull request unmergeable while it is checking that. Without a change of our files there is no conflict.
        if request.state == PullRequestState::Conflicting {
            let head = git.head(remote, Duration::ZERO).await?;
            if self.files(git, &head).await? == self.files(git, &pending.parent).await? {
                request.state = PullRequestState::Open;
            }
        }
        let mut proposal = Proposal { may_lose_status: git.loses_statuses(remote), ..self.recalled(request) };
        if proposal.content.is_none() {
            proposal.content = Some(self.content(git, pending, &proposal.request.head).await?);
        }
        let (status, failure) = self.show_gates(git, &mut proposal).await?;
        if status.is_open && self.question.target.auto_merge {
            self.merge(git, turns, pending, &mut proposal).await;
        } else if !status.is_open {
            let has_other_versions = proposal.content == Some(Content::OtherVersions);
            let advice = if has_other_versions {
                "restore the versions that Konfidence proposed, or close the pull request"
            } else {
                "do not merge the pull request yet"
            };
            proposal.remark = Some(format!("{}, so {advice}", status.description));
        }
        // Without its status, a host that requires that never allows the merge. So this cause comes first.
        if let Some(why) = failure {
            let failure = format!(
                "Konfidence could not report the state of the gates to the pull request on the git host: {why}"
            );
            let parts = if status.is_open {
                [Some(failure), proposal.remark.take()]
            } else {
                [proposal.remark.take(), Some(failure)]
            };
            proposal.remark = Some(parts.into_iter().flatten().collect::<Vec<_>>().join("; "));
        }
        Ok(proposal)
    }

    async fn content(&self, git: &dyn Git, pending: &Pending, head: &str) -> Result<Content, GitError> {
        if pending.head.as_deref() == Some(head) {
            return Ok(Content::Release);
        }
        let target = &self.question.target;
        let files = self.files(git, head).await?;
        let values = fields::read_despite_pins(target, &files).map(|(values, _)| values);
        // The pins of a way back are judged on the branch itself (V138).
        let values =
            if pending.release.goes_back { values } else { fields::pins::refuse(&target.fields, &files).and(values) };
        if !values.is_ok_and(|values| fields::differing(&target.fields, &values, &pending.release.values).is_empty()) {
            return Ok(Content::OtherVersions);
        }
        let (bases, changed) = match self.difference(git, pending, head).await {
            Err(GitError::Refused(_) | GitError::Rejected(_)) => return Ok(Content::More),
            found => found?,
        };
        let has_other_files = changed.iter().any(|file| !files.contains_key(file));
        for parent in bases.iter().filter(|_| !has_other_files) {
            let mut expected = self.files(git, parent).await?;
            expected.extend(fields::write(&target.fields, &expected, &pending.release.values).unwrap_or_default());
            if expected == files {
                return Ok(Content::Release);
            }
        }
        Ok(Content::More)
    }

    /// Returns the commits of the branch on which `head` may be based, and the files that it changes.
    async fn difference(
        &self,
        git: &dyn Git,
        pending: &Pending,
        head: &str,
    ) -> Result<(Vec<String>, Vec<String>), GitError> {
        let remote = &self.question.remote;
        if let Some(changes) = git.changes(remote, head, &[]).await? {
            return Ok((vec![changes.base], changes.files));
        }
        let base = git.head(remote, Duration::ZERO).await?;
        let files = git.log(remote, &base, head).await?.into_iter().flat_map(|commit| commit.files).collect();
        Ok((vec![pending.parent.clone(), base], files))
    }

    /// Gives the head its status, and returns that with the host's failure to take it. The next run repeats a failed write.
    async fn show_gates(
        &self,
        git: &dyn Git,
        proposal: &mut Proposal,
    ) -> Result<(GatesStatus, Option<GitError>), GitError> {
        let remote = &self.question.remote;
        let mut status = self.status(proposal.content, &self.known_histories());
        if status.is_open && proposal.shown.as_ref() != Some(&status) {
            let head = git.head(remote, self.max_age).await?;
            status = self.status(proposal.content, &self.newest_histories(git, &head).await);
        }
        let mut failure = None;
        if proposal.shown.as_ref() != Some(&status) || (proposal.may_lose_status && !status.is_open) {
            failure = git.show_status(remote, &proposal.request, &status).await.err();
            proposal.shown = failure.is_none().then(|| status.clone());
            proposal.status_fault = failure.clone().filter(|_| !status.is_open);
        }
        if !status.is_open {
            failure = failure.or(git.cancel_auto_merge(remote, &proposal.request).await.err());
        }
        Ok((status, failure))
    }
}
