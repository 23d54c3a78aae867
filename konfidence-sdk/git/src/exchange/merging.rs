//! The automatic merge of our own pull request (V24, V51).

use std::time::Duration;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;

use super::proposal::{Content, Merge, Proposal};
use super::turns::Claim;
use super::{Exchange, Question, Turns};
use crate::record::Pending;
use crate::{Git, GitError, MergeOutcome, PullRequest, PullRequestState, RequiredChecks, fields};

/// How long the checks of a new head get to start. Until then, our own status would count as all of them.
const CHECKS_START: SignedDuration = SignedDuration::from_secs(30);
/// How soon a merge is tried again while the host is busy, and how often before the usual polls take over.
const BUSY_PAUSE: SignedDuration = SignedDuration::from_secs(3);
const MAX_BUSY_RUNS: u32 = 20;

fn required_checks(claim: Claim) -> RequiredChecks {
    if claim.goes_back { RequiredChecks::OfTheHost } else { RequiredChecks::All }
}

fn awaits_host(why: impl std::fmt::Display) -> String {
    format!("Konfidence merges the pull request once the git host allows it: {why}")
}

impl Exchange {
    /// Asks for the merge of a pull request whose gates are open, and notes in `proposal` why that has not happened.
    pub(super) async fn merge(&self, git: &dyn Git, turns: &Turns, pending: &Pending, proposal: &mut Proposal) {
        let request = &proposal.request.clone();
        let claim = Claim { number: request.number, goes_back: pending.release.goes_back, now: self.now };
        proposal.remark = if request.is_draft {
            Some("the pull request is a draft; Konfidence merges it once it is marked as ready".into())
        } else if proposal.content != Some(Content::Release) {
            Some("someone else has pushed to the pull request, so merge it by hand".into())
        } else if let Some(why) = self.lasting_obstacle(git, request, claim).await {
            proposal.merge = Some(Merge::Refused);
            Some(awaits_host(why))
        } else if self.is_still_allowed(git, pending, request).await == Some(true) {
            self.merge_in_turn(git, turns, pending, proposal, claim).await
        } else {
            None
        };
        let first = turns.of(&self.question.remote, |queue| queue.first(self.now));
        proposal.has_turn = first.is_some_and(|first| first.number == claim.number);
    }

    /// Returns why the host still refuses a merge that it has refused in the last run. No fetch is needed then (V120).
    async fn lasting_obstacle(&self, git: &dyn Git, request: &PullRequest, claim: Claim) -> Option<GitError> {
        let last = self.last.as_ref()?.proposal.as_ref()?;
        if last.merge != Some(Merge::Refused) || last.request != *request {
            return None;
        }
        git.merge_obstacle(&self.question.remote, request, required_checks(claim)).await
    }

    /// A merge after a person's edit would mix versions that no gate has seen. The next decision closes such a pull request.
    async fn is_still_allowed(&self, git: &dyn Git, pending: &Pending, request: &PullRequest) -> Option<bool> {
        let Question { remote, target, .. } = &self.question;
        let head = git.head(remote, Duration::ZERO).await.ok()?;
        let (values, _) = self.writable_values(git, &head).await.ok()?;
        Some(
            request.state == PullRequestState::Open
                && fields::differing(&target.fields, &values, &pending.release.replaced).is_empty()
                && self.status(Some(Content::Release), &self.newest_histories(git, &head).await).is_open,
        )
    }

    /// Returns what the pull request waits for, unless it is merged.
    async fn merge_in_turn(
        &self,
        git: &dyn Git,
        turns: &Turns,
        pending: &Pending,
        proposal: &mut Proposal,
        claim: Claim,
    ) -> Option<String> {
        let (remote, request) = (&self.question.remote, &proposal.request);
        // It does not name the other one, so that the Stages of all that wait are not written after each merge.
        let in_line = || {
            Some(
                "the git host merges only up-to-date branches, so Konfidence updates and merges its pull \
                 requests one at a time, and another pull request is ahead of this one"
                    .into(),
            )
        };
        if turns.of(remote, |queue| queue.ahead_of(claim)).is_some() && !claim.goes_back {
            return in_line();
        }
        let seen = pending.head_seen.as_ref().filter(|(head, _)| *head == request.head);
        let checks_start = after(seen.map_or(self.now, |(_, time)| *time), CHECKS_START);
        if self.now < checks_start && !claim.goes_back {
            proposal.retry_at = Some(checks_start);
            return Some("Konfidence gives the git host's checks 30 seconds to start before it merges".into());
        }
        let busy_runs = std::mem::take(&mut proposal.busy_runs);
        let obstacle = match git.try_merge(remote, request, required_checks(claim)).await {
            Ok(MergeOutcome::Merged) => {
                proposal.merge = Some(Merge::Done);
                None
            }
            Ok(MergeOutcome::Busy) => {
                proposal.busy_runs = busy_runs.saturating_add(1);
                proposal.retry_at = (busy_runs < MAX_BUSY_RUNS).then(|| after(self.now, BUSY_PAUSE));
                return Some(
                    "the git host is still busy with a change of the branch, so Konfidence tries again".into(),
                );
            }
            Ok(MergeOutcome::Checking(why)) => {
                turns.of(remote, |queue| _ = (claim.goes_back && queue.is_needed).then(|| queue.take(claim)));
                return Some(awaits_host(why));
            }
            Ok(MergeOutcome::Behind) if turns.of(remote, |queue| queue.take(claim)).is_err() => return in_line(),
            Ok(MergeOutcome::Behind) => match git.update_branch(remote, request).await {
                Ok(()) => {
                    return Some("Konfidence is bringing the pull request up to date with its base branch".into());
                }
                Err(why) => {
                    Some(format!("the pull request is behind its base branch, and could not be updated: {why}"))
                }
            },
            Err(why) => {
                proposal.merge = Some(Merge::Refused);
                Some(awaits_host(why))
            }
        };
        turns.of(remote, |queue| queue.end(claim));
        obstacle
    }
}
