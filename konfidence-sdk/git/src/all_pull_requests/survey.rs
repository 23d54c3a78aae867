//! The requests about the pull requests of others. They run in the background, one after the other, so ours never wait long (V54).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::MAX_PULL_REQUESTS;
use super::ownership::{self, Effects, StageFiles};
use crate::{GatesStatus, Git, GitError, ListedPullRequest, Remote, fields};

/// Maximum number of heads that are read before statuses are written again.
const HEADS_IN_A_ROUND: usize = 10;
/// Maximum number of statuses that one round writes. GitHub takes eighty a minute.
const STATUSES_IN_A_ROUND: usize = 25;
/// The same for pull requests beyond the limit that are not known to be green. A flood must not use up the host's rate limit.
const REFUSALS_IN_A_ROUND: usize = 2;

/// A branch whose pull requests get a status.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Branch {
    pub(super) remote: Remote,
    pub(super) stages: Vec<StageFiles>,
    /// The branches of the pull requests that get it, if not all do.
    pub(super) only: Option<BTreeSet<String>>,
}

/// What is known about the head of a pull request.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Content {
    /// It is ours, or its turn has not come.
    NotRead,
    Read(Arc<Effects>),
    /// It is beyond a limit of its own.
    Refused(String),
    /// Git has failed on it so many times.
    Failed(u32),
    /// Too many others are open.
    BeyondLimit,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Open {
    pub(super) branch: Arc<Branch>,
    pub(super) listed: ListedPullRequest,
    pub(super) content: Content,
}

impl Open {
    /// Returns whether Konfidence has opened it. `own` has the branches that the records name.
    pub(super) fn is_among(&self, own: &BTreeSet<String>) -> bool {
        self.listed.branch.as_ref().is_some_and(|branch| own.contains(branch))
    }
}

/// The state after a round.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Survey {
    /// In the order in which they are served: forks last, and otherwise the newest first.
    pub(super) open: Vec<Open>,
    /// By number, the head that has got a status, and that status.
    shown: BTreeMap<u64, (String, GatesStatus)>,
    /// Whether the pull requests have just been read.
    pub(super) awaits_statuses: bool,
    /// Whether further heads wait to be read.
    pub(super) has_more: bool,
    /// What has failed in this round, and in the one before it.
    pub(super) faults: BTreeSet<String>,
    pub(super) reported: BTreeSet<String>,
    number: u32,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Round {
    Read {
        branches: Vec<Arc<Branch>>,
        own: BTreeSet<String>,
        last: Arc<Survey>,
    },
    /// The statuses are by the numbers of their pull requests.
    Show {
        statuses: BTreeMap<u64, GatesStatus>,
        last: Arc<Survey>,
    },
}

impl Round {
    pub(super) async fn run(self, git: &dyn Git) -> Survey {
        match self {
            Self::Read { branches, own, last } => {
                let mut survey = Survey {
                    shown: last.shown.clone(),
                    awaits_statuses: true,
                    reported: last.faults.clone(),
                    number: last.number.wrapping_add(1),
                    ..Survey::default()
                };
                for branch in &branches {
                    survey.list(git, branch, &own, &last).await;
                }
                survey.shown.retain(|number, _| survey.open.iter().any(|open| open.listed.request.number == *number));
                survey.read_heads(git, &own).await;
                survey
            }
            Self::Show { statuses, last } => {
                let mut survey = Survey { awaits_statuses: false, ..Survey::clone(&last) };
                survey.show(git, &last.open, &statuses).await;
                survey
            }
        }
    }
}

impl Survey {
    /// Adds the pull requests of one branch, with what `last` knows about their heads.
    async fn list(&mut self, git: &dyn Git, branch: &Arc<Branch>, own: &BTreeSet<String>, last: &Self) {
        let name = &branch.remote.branch;
        let known: Vec<_> = last.open.iter().filter(|open| open.branch.remote.branch == *name).collect();
        let mut listed = git.list_pull_requests(&branch.remote).await.unwrap_or_else(|why| {
            self.faults.insert(format!("the pull requests into the branch {name} cannot be listed: {why}"));
            // A gate that closes meanwhile is still shown on the known ones, if the host takes that.
            known.iter().map(|open| open.listed.clone()).collect()
        });
        if let Some(only) = &branch.only {
            listed.retain(|listed| listed.branch.as_ref().is_some_and(|branch| only.contains(branch)));
        }
        listed.sort_by_key(|listed| (listed.branch.is_none(), std::cmp::Reverse(listed.request.number)));
        let has_same_stages = known.first().is_some_and(|open| open.branch.stages == branch.stages);
        let mut count = 0;
        for listed in listed {
            let mut open = Open { branch: branch.clone(), listed, content: Content::NotRead };
            let head = &open.listed.request.head;
            count += usize::from(!open.is_among(own));
            if count > MAX_PULL_REQUESTS && !open.is_among(own) {
                self.faults.insert(format!(
                    "more than {MAX_PULL_REQUESTS} pull requests into the branch {name} are open, so \
                     Konfidence does not check the gates for all of them; close some"
                ));
                open.content = Content::BeyondLimit;
            } else if let Some(same) =
                known.iter().find(|it| it.listed.request.head == *head && it.content != Content::BeyondLimit)
            {
                open.content = if has_same_stages { same.content.clone() } else { Content::NotRead };
            }
            self.open.push(open);
        }
    }

    async fn read_heads(&mut self, git: &dyn Git, own: &BTreeSet<String>) {
        let round = self.number;
        let is_due = |open: &&mut Open| match open.content {
            Content::NotRead => !open.is_among(own),
            // A commit on which git hangs must not delay the other statuses in every round.
            Content::Failed(count) => round.is_multiple_of(1 << count.saturating_sub(1).min(6)),
            _ => false,
        };
        for (index, open) in self.open.iter_mut().filter(is_due).enumerate() {
            if index == HEADS_IN_A_ROUND {
                self.has_more = true;
                break;
            }
            let Branch { remote, stages, .. } = &*open.branch;
            let later = stages.iter().filter(|stage| stage.is_later);
            let paths: BTreeSet<_> = later.flat_map(|stage| fields::files(&stage.fields)).collect();
            open.content = match git.changes(remote, &open.listed.request.head, &Vec::from_iter(paths)).await {
                Ok(Some(changes)) => Content::Read(Arc::new(ownership::effects(stages, &changes))),
                Ok(None) => Content::Refused("this program cannot compare commits".into()),
                Err(GitError::Rejected(why)) => Content::Refused(why),
                Err(why) => {
                    self.faults.insert(format!("the pull request {} cannot be read: {why}", open.listed.request.url));
                    open.content =
                        Content::Failed(if let Content::Failed(count) = open.content { count + 1 } else { 1 });
                    break;
                }
            };
        }
    }

    /// Writes the statuses that differ, beginning with those that close a green one.
    async fn show(&mut self, git: &dyn Git, open: &[Open], statuses: &BTreeMap<u64, GatesStatus>) {
        let due = open.iter().filter_map(|open| {
            let number = &open.listed.request.number;
            let is_green = self.shown.get(number).is_some_and(|(_, shown)| shown.is_open);
            Some((open, statuses.get(number)?, is_green))
        });
        let mut due: Vec<_> = due.collect();
        due.sort_by_key(|(open, status, is_green)| (!is_green || status.is_open, open.content == Content::BeyondLimit));
        let mut written = 0;
        for (open, status, is_green) in due {
            let is_refusal = open.content == Content::BeyondLimit && !is_green;
            let limit = if is_refusal { REFUSALS_IN_A_ROUND } else { STATUSES_IN_A_ROUND };
            let (remote, request) = (&open.branch.remote, &open.listed.request);
            let wanted = (request.head.clone(), status.clone());
            let is_shown = self.shown.get(&request.number) == Some(&wanted);
            let needs_write =
                if is_shown { !status.is_open && !is_refusal && git.loses_statuses(remote) } else { written < limit };
            if !needs_write {
                continue;
            }
            match git.show_status(remote, request, status).await {
                Ok(()) => {
                    written += usize::from(!is_shown);
                    self.shown.insert(request.number, wanted);
                }
                Err(why) => {
                    // The write may have arrived, so the status is written again even if the gates go back.
                    if let Some((head, _)) = self.shown.get_mut(&request.number) {
                        head.clear();
                    }
                    self.faults.insert(format!(
                        "Konfidence could not set the status `konfidence/gates` on a \
                         pull request into the branch {branch}: {why}",
                        branch = remote.branch
                    ));
                }
            }
        }
    }
}
