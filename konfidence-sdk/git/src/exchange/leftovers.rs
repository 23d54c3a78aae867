//! The open pull requests of a Stage that its record does not have, as after a restore (V84).

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;

use super::{Answer, Exchange, is_open};
use crate::branches::{self, Purpose};
use crate::record::Leftover;
use crate::{GatesStatus, Git, GitError, ListedPullRequest, PullRequest, Remote};

/// For how long the Stages of a branch share one list.
const LIST_AGE: SignedDuration = SignedDuration::from_secs(20);

const CLOSING: &str = "Konfidence has closed this pull request, because it has no record of it, for example after a \
    restore from a backup. It opens another one if the version is still wanted. The pull request's branch is kept.";

type List = Result<Arc<Vec<ListedPullRequest>>, GitError>;
type Slot = Arc<futures::lock::Mutex<Option<(Timestamp, List)>>>;

/// The last list of each branch's pull requests, with its time.
#[derive(Default)]
pub(crate) struct Lists(std::sync::Mutex<BTreeMap<Remote, Slot>>);

impl Lists {
    async fn get(&self, git: &dyn Git, remote: &Remote, now: Timestamp) -> List {
        let is_recent = |(time, _): &(Timestamp, List)| now < after(*time, LIST_AGE);
        let slot = {
            let mut slots = self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
            slots.retain(|_, slot| slot.try_lock().is_none_or(|known| known.as_ref().is_none_or(is_recent)));
            slots.entry(remote.clone()).or_default().clone()
        };
        let mut known = slot.lock().await;
        match &*known {
            Some((_, list)) => list.clone(),
            None => known.insert((now, git.list_pull_requests(remote).await.map(Arc::new))).1.clone(),
        }
    }
}

/// Takes the green status from a pull request that no Stage follows, and closes it.
pub(crate) async fn close(git: &dyn Git, remote: &Remote, request: &PullRequest) -> Result<(), GitError> {
    _ = git.show_status(remote, request, &GatesStatus::closed("Konfidence has withdrawn this pull request")).await;
    git.close(remote, request.number).await?;
    _ = git.comment(remote, request.number, CLOSING).await;
    Ok(())
}

impl Exchange {
    /// Returns the leftovers that this process has found. `None`: it has to look, also because the record has gone back.
    fn known_leftovers(&self) -> Option<&Vec<Leftover>> {
        let (serial, known) = self.last.as_ref()?.leftovers.as_ref()?;
        (*serial <= self.question.serial).then_some(known)
    }

    /// Returns whether this run may close a pull request that the record does not have.
    pub(crate) fn looks_for_leftovers(&self) -> bool {
        self.question.target.pull_request && self.known_leftovers().is_none_or(|known| !known.is_empty())
    }

    /// Closes the leftovers, and returns the reverts and rollbacks among them that nothing has replaced. `None`: the host has failed.
    pub(super) async fn sweep(&self, git: &dyn Git, lists: &Lists, answer: &Answer) -> Option<Vec<Leftover>> {
        if !self.looks_for_leftovers() {
            return Some(Vec::new());
        }
        let (remote, pending) = (&self.question.remote, self.question.pending.as_ref());
        let mut found = match self.known_leftovers() {
            Some(known) => known.clone(),
            None => lists.get(git, remote, self.now).await.ok()?.iter().filter_map(|it| self.as_own(it)).collect(),
        };
        found.retain(|leftover| pending.is_none_or(|pending| pending.branch != leftover.branch));
        let has_own_return = pending.is_some_and(|pending| pending.release.goes_back)
            && answer.proposal.as_ref().is_some_and(|proposal| is_open(&proposal.request));
        let mut kept = Vec::new();
        for leftover in found {
            let request = git.pull_request(remote, &leftover.branch, Some(leftover.number)).await.ok()?;
            let Some(request) = request.filter(is_open) else { continue };
            if leftover.purpose == Purpose::Release
                || has_own_return
                || self.values(git, &request.head).await.is_ok_and(|values| values == answer.values)
            {
                close(git, remote, &request).await.ok()?;
            } else {
                kept.push(leftover);
            }
        }
        Some(kept)
    }

    fn as_own(&self, ListedPullRequest { request, branch }: &ListedPullRequest) -> Option<Leftover> {
        let (purpose, identity) = branches::parse(branch.as_ref()?)?;
        let leftover = Leftover { purpose, branch: branch.clone()?, number: request.number, link: request.url.clone() };
        (identity == self.identity).then_some(leftover)
    }
}
