//! A git host whose pushes can arrive late, which can be down, and whose pull requests people merge, delete and push to.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::git::{
    Commit, FileHistory, Files, Git, GitError, HistoryRequest, LoggedCommit, MemoryGit, MergeOutcome, PullRequest,
    PullRequestState, Remote, RequiredChecks,
};

pub(crate) const URL: &str = "https://git.example/deploy";
pub(crate) const FILE: &str = "dev/values.yaml";

pub(crate) fn remote() -> Remote {
    Remote::new(URL, "main")
}

#[derive(Default)]
pub(crate) struct Host {
    pub(crate) git: MemoryGit,
    state: Mutex<State>,
}

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a switch of a test")]
pub(crate) struct State {
    /// While it has a list, pushes end there without an answer.
    pub(crate) held: Option<Vec<Commit>>,
    pub(crate) is_down: bool,
    pub(crate) has_full_disk: bool,
    /// A hook rejects each commit whose message does not begin with this.
    pub(crate) title_prefix: &'static str,
    pub(crate) default_branch: Option<String>,
    /// Whether only the API for pull requests is down.
    pub(crate) has_rate_limit: bool,
    /// Each status that was shown, with its commit.
    pub(crate) gates: Vec<(String, bool)>,
    pub(crate) refuses_statuses: bool,
    pub(crate) refuses_merges: bool,
    /// For so many merges, the host is busy with another.
    pub(crate) busy_merges: usize,
    pub(crate) has_drafts: bool,
    pub(crate) token_expiry: Option<jiff::Timestamp>,
    pub(crate) cancellations: usize,
    /// How often the head was asked for without sharing a recent fetch.
    pub(crate) own_fetches: usize,
    /// The head of a recent fetch. A caller who accepts one gets it until the next push.
    pub(crate) shared_head: Option<String>,
    pub(crate) comments: usize,
    /// The files that were read, and the token with which the head was last asked for.
    pub(crate) read: BTreeSet<String>,
    pub(crate) last_token: String,
    pub(crate) last_branch: String,
    /// Why a status was last closed.
    pub(crate) last_reason: String,
    pub(crate) last_message: String,
    pub(crate) last_description: String,
    merged: BTreeSet<u64>,
    deleted: BTreeSet<u64>,
}

impl Host {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn answer(&self) -> Result<&MemoryGit, GitError> {
        if self.state().has_full_disk {
            return Err(GitError::DiskFull("the disk is full".into()));
        }
        if self.state().is_down { Err(GitError::Unavailable("the host is down".into())) } else { Ok(&self.git) }
    }

    pub(crate) fn open_request(&self) -> Option<PullRequest> {
        self.git.open_pull_requests().pop()
    }

    /// Closes the open pull request, and returns its number.
    pub(crate) fn decline(&self) -> Option<u64> {
        let number = self.open_request()?.number;
        block_on(self.git.close(&remote(), number)).ok().map(|()| number)
    }

    pub(crate) fn delete(&self) {
        let number = self.decline();
        self.state().deleted.extend(number);
    }

    /// Squashes the open pull request.
    pub(crate) fn merge(&self) {
        self.open_request().inspect(|request| self.squash(request, FILE));
    }

    pub(crate) fn squash(&self, request: &PullRequest, file: &str) {
        let files = block_on(self.git.read(&remote(), &request.head, &[file.into()])).unwrap();
        self.git.commit("main", file, &files[file]);
        block_on(self.git.close(&remote(), request.number)).unwrap();
        self.state().merged.insert(request.number);
    }
}

#[async_trait::async_trait]
impl Git for Host {
    async fn head(&self, remote: &Remote, max_age: Duration) -> Result<String, GitError> {
        self.state().last_token.clone_from(&remote.credentials.password);
        self.state().own_fetches += usize::from(max_age.is_zero());
        if let Some(head) = self.state().shared_head.clone().filter(|_| !max_age.is_zero()) {
            return Ok(head);
        }
        self.answer()?.head(remote, max_age).await
    }
    async fn default_branch(&self, _: &Remote, _: Duration) -> Option<String> {
        self.state().default_branch.clone()
    }
    async fn read(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        self.state().read.extend(paths.iter().cloned());
        self.answer()?.read(remote, commit, paths).await
    }
    async fn log(&self, remote: &Remote, from: &str, to: &str) -> Result<Vec<LoggedCommit>, GitError> {
        self.answer()?.log(remote, from, to).await
    }
    async fn history(&self, remote: &Remote, request: &HistoryRequest) -> Result<Option<FileHistory>, GitError> {
        self.answer()?.history(remote, request).await
    }
    async fn push(&self, remote: &Remote, commit: &Commit) -> Result<Option<String>, GitError> {
        self.state().shared_head = None;
        self.state().last_message.clone_from(&commit.message);
        if !commit.message.starts_with(self.state().title_prefix) {
            return Err(GitError::Rejected("pre-receive hook declined".into()));
        }
        if let Some(held) = &mut self.state().held {
            held.push(commit.clone());
            return Err(GitError::Unavailable("no answer".into()));
        }
        self.answer()?.push(remote, commit).await
    }
    async fn pull_request(
        &self,
        remote: &Remote,
        branch: &str,
        number: Option<u64>,
    ) -> Result<Option<PullRequest>, GitError> {
        if self.state().has_rate_limit {
            return Err(GitError::Unavailable("the API has a rate limit".into()));
        }
        let found = self.answer()?.pull_request(remote, branch, number).await?;
        let state = self.state();
        Ok(found.filter(|request| !state.deleted.contains(&request.number)).map(|mut request| {
            request.is_draft = state.has_drafts;
            if state.merged.contains(&request.number) {
                request.state = PullRequestState::Merged;
            }
            request
        }))
    }
    async fn open(&self, remote: &Remote, branch: &str, message: &str) -> Result<PullRequest, GitError> {
        self.state().last_branch = branch.into();
        self.answer()?.open(remote, branch, message).await
    }
    async fn open_with_description(
        &self,
        remote: &Remote,
        branch: &str,
        message: &str,
        markdown: &str,
    ) -> Result<PullRequest, GitError> {
        self.state().last_description = markdown.into();
        self.open(remote, branch, message).await
    }
    async fn close(&self, remote: &Remote, number: u64) -> Result<(), GitError> {
        self.answer()?.close(remote, number).await
    }
    async fn merged_by(&self, _: &Remote, _: &str) -> Result<Option<String>, GitError> {
        Ok((!self.state().merged.is_empty()).then(|| "carla".into()))
    }
    async fn token_expiry(&self, _: &Remote) -> Option<jiff::Timestamp> {
        self.state().token_expiry
    }
    async fn comment(&self, _: &Remote, _: u64, _: &str) -> Result<(), GitError> {
        self.state().comments += 1;
        Ok(())
    }

    async fn auto_merge(&self, _: &Remote, _: &PullRequest) -> Result<(), GitError> {
        if self.state().refuses_merges {
            return Err(GitError::Refused("a review is missing".into()));
        }
        // The executor of the caller cannot be entered again.
        std::thread::scope(|scope| _ = scope.spawn(|| self.merge()));
        Ok(())
    }
    async fn try_merge(
        &self,
        remote: &Remote,
        request: &PullRequest,
        _: RequiredChecks,
    ) -> Result<MergeOutcome, GitError> {
        if self.state().busy_merges > 0 {
            self.state().busy_merges -= 1;
            return Ok(MergeOutcome::Busy);
        }
        self.auto_merge(remote, request).await.map(|()| MergeOutcome::Merged)
    }
    async fn merge_obstacle(&self, _: &Remote, _: &PullRequest, _: RequiredChecks) -> Option<GitError> {
        self.state().refuses_merges.then(|| GitError::Refused("a review is missing".into()))
    }
    async fn cancel_auto_merge(&self, _: &Remote, _: &PullRequest) -> Result<(), GitError> {
        self.state().cancellations += 1;
        Ok(())
    }
    async fn show_closed_gates(&self, remote: &Remote, commit: &str, reason: &str) -> Result<(), GitError> {
        self.state().last_reason = reason.into();
        self.show_gates(remote, commit, false).await
    }
    async fn show_gates(&self, _: &Remote, commit: &str, are_open: bool) -> Result<(), GitError> {
        let mut state = self.state();
        if state.refuses_statuses {
            return Err(GitError::Unavailable("502".into()));
        }
        state.gates.push((commit.into(), are_open));
        Ok(())
    }
}
