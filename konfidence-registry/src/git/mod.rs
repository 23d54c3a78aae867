//! The port to git: the program `git` for commits, and each host's API for pull requests.

#![expect(clippy::disallowed_methods, reason = "the age of a fetch and the life of a token are real time")]

mod app;
mod branch;
mod command;
mod hosts;
mod limits;
mod mirror;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use konfidence_sdk::git::{
    Commit, FileHistory, Files, Git, GitError, HistoryRequest, LoggedCommit, PullRequest, Remote,
};
use tokio::sync::OwnedMutexGuard;

use self::branch::Branch;
use self::hosts::Host;
use self::limits::RateLimits;
use self::mirror::Mirror;
use crate::lock;

/// A clone that nothing has used for so long is deleted.
const IDLE: Duration = Duration::from_hours(1);

/// Runs the program `git` in bare, shallow clones below the system's temporary folder.
///
/// Only callers with the same credentials share a clone. `git` gets no environment but `PATH`, the proxy's variables and
/// `SSL_CERT_FILE`, and follows no redirect.
#[derive(Default)]
pub struct GitProgram {
    allows_plain: bool,
    tokens: app::AppTokens,
    limits: RateLimits,
    branches: Mutex<BTreeMap<Remote, (Instant, Arc<Branch>)>>,
}

impl GitProgram {
    /// Also accepts URLs with `http://` and `file://`, for development.
    #[must_use]
    pub fn allowing_plain(self, allows_plain: bool) -> Self {
        Self { allows_plain, ..self }
    }

    /// Proves that the host accepts pushes with these credentials, and changes nothing. A branch's protection is not seen.
    pub async fn try_push(&self, remote: &Remote) -> Result<(), GitError> {
        self.mirror(remote).await?.try_push().await
    }

    async fn admit(&self, remote: &Remote) -> Result<Remote, GitError> {
        let is_plain = ["http://", "file://"].iter().any(|scheme| remote.url.starts_with(scheme));
        if remote.url.starts_with("https://") || (is_plain && self.allows_plain) {
            return self.tokens.authorize(remote, &self.limits).await;
        }
        Err(GitError::Refused("the repository's URL has to begin with https://; correct it".into()))
    }

    async fn branch(&self, remote: &Remote) -> Result<Arc<Branch>, GitError> {
        let remote = self.admit(remote).await?;
        let mut branches = lock(&self.branches);
        branches.retain(|_, (used, _)| used.elapsed() < IDLE);
        let (used, branch) =
            branches.entry(remote).or_insert_with_key(|remote| (Instant::now(), Arc::new(Branch::new(remote))));
        *used = Instant::now();
        Ok(branch.clone())
    }

    async fn mirror(&self, remote: &Remote) -> Result<OwnedMutexGuard<Mirror>, GitError> {
        self.branch(remote).await?.mirror().await
    }

    /// Returns `result`. After a refusal, a GitHub App gets a new token for its next request.
    fn checked<T>(&self, remote: &Remote, result: Result<T, GitError>) -> Result<T, GitError> {
        if matches!(result, Err(GitError::Refused(_))) {
            self.tokens.forget(remote);
        }
        result
    }

    async fn on_host<T>(
        &self,
        remote: &Remote,
        request: impl AsyncFnOnce(&Host<'_>) -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let authorized = self.admit(remote).await?;
        let host = Host::of(&authorized, &self.limits)?;
        let result = request(&host).await;
        if host.has_refused_the_token() {
            self.tokens.forget(remote);
        }
        result
    }
}

#[async_trait]
impl Git for GitProgram {
    async fn head(&self, remote: &Remote, max_age: Duration) -> Result<String, GitError> {
        let asked = Instant::now();
        self.checked(remote, self.mirror(remote).await?.head(asked.checked_sub(max_age).unwrap_or(asked)).await)
    }

    async fn read(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        self.branch(remote).await?.read(commit, paths).await
    }

    async fn list(&self, remote: &Remote, commit: &str, folder: &str) -> Result<BTreeMap<String, bool>, GitError> {
        self.mirror(remote).await?.list(commit, folder).await
    }

    async fn comment(&self, remote: &Remote, number: u64, text: &str) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.comment(number, text).await).await
    }

    async fn push(&self, remote: &Remote, commit: &Commit) -> Result<Option<String>, GitError> {
        self.checked(remote, self.branch(remote).await?.push(commit).await)
    }

    async fn log(&self, remote: &Remote, from: &str, to: &str) -> Result<Vec<LoggedCommit>, GitError> {
        self.mirror(remote).await?.log(from, to).await
    }

    async fn history(&self, remote: &Remote, request: &HistoryRequest) -> Result<Option<FileHistory>, GitError> {
        self.mirror(remote).await?.history(request).await.map(Some)
    }

    async fn pull_request(
        &self,
        remote: &Remote,
        branch: &str,
        number: Option<u64>,
    ) -> Result<Option<PullRequest>, GitError> {
        self.on_host(remote, async |host| host.find(branch, number).await).await
    }

    async fn open(&self, remote: &Remote, branch: &str, message: &str) -> Result<PullRequest, GitError> {
        self.open_with_description(remote, branch, message, "").await
    }

    async fn open_with_description(
        &self,
        remote: &Remote,
        branch: &str,
        message: &str,
        markdown: &str,
    ) -> Result<PullRequest, GitError> {
        self.on_host(remote, async |host| host.open(branch, message, markdown).await).await
    }

    async fn close(&self, remote: &Remote, number: u64) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.close(number).await).await
    }

    async fn auto_merge(&self, remote: &Remote, request: &PullRequest) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.merge(request).await).await
    }

    async fn cancel_auto_merge(&self, remote: &Remote, request: &PullRequest) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.cancel_auto_merge(request).await).await
    }

    async fn show_gates(&self, remote: &Remote, commit: &str, are_open: bool) -> Result<(), GitError> {
        let closed = (!are_open).then_some("A gate has closed");
        self.on_host(remote, async |host| host.show_gates(commit, closed).await).await
    }

    async fn show_closed_gates(&self, remote: &Remote, commit: &str, reason: &str) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.show_gates(commit, Some(reason)).await).await
    }
}
