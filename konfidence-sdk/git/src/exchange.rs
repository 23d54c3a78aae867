//! The requests to the repository that a record calls for. They run in the background, and are safe to repeat.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use konfidence_types::git::GitTarget;

use crate::fields::{self, Values};
use crate::record::{Pending, Phase};
use crate::{Commit, Files, Git, GitError, PullRequest, PullRequestState, Remote};

const AUTHOR: &str = "Konfidence <noreply@konfidence.cloud>";

/// What an [`Answer`] is valid for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Question {
    pub(crate) remote: Remote,
    pub(crate) target: GitTarget,
    pub(crate) serial: u64,
    pub(crate) pending: Option<Pending>,
    /// What the status of a pull request is to show.
    pub(crate) are_gates_open: bool,
}

/// One run of a question.
#[derive(Clone, Debug, PartialEq)]
pub struct Exchange {
    pub(crate) question: Question,
    /// The commits that Argo CD or Flux report, at which the fields are read too.
    pub(crate) revisions: BTreeSet<String>,
    /// Zero for a new question. A repetition may use the head that another stage has fetched.
    pub(crate) max_age: Duration,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Answer {
    pub(crate) head: String,
    pub(crate) values: Values,
    /// The values at those of the revisions that could be read.
    pub(crate) earlier: BTreeMap<String, Values>,
    pub(crate) pull_request: Option<PullRequest>,
    pub(crate) auto_merge_refusal: Option<String>,
}

impl Exchange {
    /// Acts first and reads afterwards, because a push or a merge may have won against a withdrawal.
    pub(crate) async fn run(self, git: Arc<dyn Git>) -> Result<Arc<Answer>, String> {
        let git = &*git;
        let mut answer = Answer::default();
        if let Some(pending) = &self.question.pending {
            self.act(git, pending, &mut answer).await.map_err(|error| error.to_string())?;
        }
        if answer.head.is_empty() {
            let max_age = match self.question.pending.as_ref().map(|pending| pending.phase) {
                // The push has lost its race, and so has just shown the head.
                Some(Phase::Pushing) => Duration::from_secs(5),
                Some(_) => Duration::ZERO,
                None => self.max_age,
            };
            answer.head = git.head(&self.question.remote, max_age).await.map_err(|error| error.to_string())?;
        }
        answer.values = self.values(git, &answer.head).await?;
        for revision in &self.revisions {
            answer.earlier.extend(self.values(git, revision).await.map(|values| (revision.clone(), values)));
        }
        Ok(Arc::new(answer))
    }

    async fn files(&self, git: &dyn Git, commit: &str) -> Result<Files, GitError> {
        git.read(&self.question.remote, commit, &fields::paths(&self.question.target.fields)).await
    }

    async fn values(&self, git: &dyn Git, commit: &str) -> Result<Values, String> {
        fields::read(&self.question.target.fields, &self.files(git, commit).await.map_err(|error| error.to_string())?)
    }

    async fn act(&self, git: &dyn Git, pending: &Pending, answer: &mut Answer) -> Result<(), GitError> {
        let remote = &self.question.remote;
        match pending.phase {
            Phase::Pushing => answer.head = self.push(git, pending).await?.unwrap_or_default(),
            Phase::Fencing => match self.push(git, pending).await {
                // A branch that is protected from this commit is protected from the one that it is to prevent as well.
                Err(GitError::Rejected(_)) => {}
                pushed => answer.head = pushed?.unwrap_or_default(),
            },
            Phase::Proposing => answer.pull_request = Some(self.propose(git, pending, answer).await?),
            Phase::Closing => {
                answer.pull_request = git.pull_request(remote, &pending.branch, pending.number).await?;
                if let Some(request) = answer.pull_request.as_ref().filter(|request| is_open(request)) {
                    git.close(remote, request.number).await?;
                }
            }
        }
        Ok(())
    }

    async fn push(&self, git: &dyn Git, pending: &Pending) -> Result<Option<String>, GitError> {
        let Question { remote, target, .. } = &self.question;
        let mut commit = Commit {
            parent: pending.parent.clone(),
            files: Files::new(),
            author: target.author.as_deref().unwrap_or(AUTHOR).into(),
            message: pending.message.clone(),
            new_branch: (pending.phase == Phase::Proposing).then(|| pending.branch.clone()),
        };
        if pending.phase != Phase::Fencing {
            let files = self.files(git, &pending.parent).await?;
            commit.files = fields::write(&target.fields, &files, &pending.release.values).map_err(GitError::Refused)?;
        }
        git.push(remote, &commit).await
    }

    async fn propose(&self, git: &dyn Git, pending: &Pending, answer: &mut Answer) -> Result<PullRequest, GitError> {
        let remote = &self.question.remote;
        let Some(mut request) = git.pull_request(remote, &pending.branch, pending.number).await? else {
            self.push(git, pending).await?;
            let opened = git.open(remote, &pending.branch, &pending.message).await?;
            return Ok(PullRequest { state: PullRequestState::Open, ..opened });
        };
        // Gitea also calls a pull request unmergeable while it is checking that. Without a change of our files there is no conflict.
        if request.state == PullRequestState::Conflicting {
            let head = git.head(remote, Duration::ZERO).await?;
            if self.files(git, &head).await? == self.files(git, &pending.parent).await? {
                request.state = PullRequestState::Open;
            }
        }
        if self.max_age.is_zero() && is_open(&request) {
            // The status only informs, so a token without that permission holds nothing up.
            _ = git.show_gates(remote, &request.head, self.question.are_gates_open).await;
        }
        if self.question.target.auto_merge && self.question.are_gates_open && request.state == PullRequestState::Open {
            // Hosts refuse that while they are checking the pull request, so each read asks again.
            answer.auto_merge_refusal = git.auto_merge(remote, &request).await.err().map(|why| why.to_string());
        }
        Ok(request)
    }
}

pub(crate) fn is_open(request: &PullRequest) -> bool {
    matches!(request.state, PullRequestState::Open | PullRequestState::Conflicting)
}
