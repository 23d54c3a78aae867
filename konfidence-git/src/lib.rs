//! The port to git: the program `git` for commits, and each host's API for pull requests.

#![expect(clippy::disallowed_methods, reason = "the age of a fetch and the life of a token are real time")]

mod app;
mod branch;
mod command;
mod hosts;
mod mirror;
mod rejections;
mod round;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use konfidence_sdk::git::{
    Changes, Commit, FileHistory, Files, GatesStatus, Git, GitError, HistoryRequest, ListedPullRequest, LoggedCommit,
    MergeOutcome, PullRequest, Remote, RequiredChecks,
};
use konfidence_sdk_git::project::internal::BranchRules;
use serde_json::Value;
use tokio::sync::OwnedMutexGuard;

use self::branch::Branch;
use self::hosts::{Host, Provider, Session};
use self::mirror::Mirror;

/// A clone or a session that nothing has used for so long is deleted.
const IDLE: Duration = Duration::from_hours(1);

/// Runs the program `git` in bare, shallow clones below the system's temporary folder.
///
/// Only callers with the same credentials share a clone. `git` gets no environment but `PATH`, the proxy's variables and
/// `SSL_CERT_FILE`, and follows no redirect.
#[derive(Default)]
pub struct GitProgram {
    allows_plain: bool,
    tokens: app::AppTokens,
    /// By the host's origin with the credentials. A rate limit counts the requests of a token to all repositories.
    sessions: Shared<Session>,
    branches: Shared<Branch>,
    /// The clones in which the heads of pull requests are examined. A stranger's commit thus never delays a revert.
    scratch: Shared<Branch>,
}

/// Locks a mutex. No critical section here leaves its value inconsistent if it panics.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What callers share, each with the time of its last use.
type Shared<T> = Mutex<BTreeMap<Remote, (Instant, Arc<T>)>>;

fn shared<T>(all: &Shared<T>, key: &Remote, new: impl FnOnce() -> Result<T, GitError>) -> Result<Arc<T>, GitError> {
    let mut all = lock(all);
    all.retain(|_, (used, _)| used.elapsed() < IDLE);
    let found = all.get(key).map_or_else(|| new().map(Arc::new), |(_, known)| Ok(known.clone()))?;
    all.insert(key.clone(), (Instant::now(), found.clone()));
    Ok(found)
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

    /// Returns what the host says about the branch's protection, and about the permissions of the credentials.
    #[doc(hidden)]
    pub async fn rules(&self, remote: &Remote) -> Result<BranchRules, GitError> {
        let (_, permissions) = self.admit(remote).await?;
        self.on_host(remote, async |host| host.rules(&permissions).await).await
    }

    /// Returns `remote` with the token that is to be sent, and the permissions of that if it is a GitHub App's.
    async fn admit(&self, remote: &Remote) -> Result<(Remote, Value), GitError> {
        let is_plain = ["http://", "file://"].iter().any(|scheme| remote.url.starts_with(scheme));
        if remote.url.starts_with("https://") || (is_plain && self.allows_plain) {
            return self.tokens.authorize(remote).await;
        }
        Err(GitError::Refused("the repository's URL has to begin with https://; correct it".into()))
    }

    async fn clone_in(&self, clones: &Shared<Branch>, remote: &Remote) -> Result<Arc<Branch>, GitError> {
        let (authorized, _) = self.admit(remote).await?;
        let branch = shared(clones, remote, || Ok(Branch::new(&authorized)))?;
        *lock(&branch.remote) = authorized;
        Ok(branch)
    }

    async fn branch(&self, remote: &Remote) -> Result<Arc<Branch>, GitError> {
        self.clone_in(&self.branches, remote).await
    }

    async fn mirror(&self, remote: &Remote) -> Result<OwnedMutexGuard<Mirror>, GitError> {
        self.branch(remote).await?.mirror().await
    }

    /// Returns `result`. After a refusal, a GitHub App gets a new token.
    async fn checked<T>(&self, remote: &Remote, branch: &Branch, result: Result<T, GitError>) -> Result<T, GitError> {
        if matches!(result, Err(GitError::Refused(_))) {
            let authorized = lock(&branch.remote).clone();
            self.tokens.note_refusal(remote, &authorized).await;
        }
        result
    }

    async fn on_host<T>(
        &self,
        remote: &Remote,
        request: impl AsyncFnOnce(&Host<'_>) -> Result<T, GitError>,
    ) -> Result<T, GitError> {
        let (authorized, _) = self.admit(remote).await?;
        let mut origin = Remote::new(remote.url.splitn(4, '/').take(3).collect::<Vec<_>>().join("/"), "");
        origin.credentials.clone_from(&remote.credentials);
        let new =
            || Session::new(&remote.credentials).map_err(|why| GitError::Refused(format!("{}: {why}", remote.url)));
        let host = Host::of(&authorized, shared(&self.sessions, &origin, new)?)?;
        let result = request(&host).await;
        if host.has_refused_the_token() {
            self.tokens.note_refusal(remote, &authorized).await;
        }
        result
    }
}

#[async_trait]
impl Git for GitProgram {
    async fn head(&self, remote: &Remote, max_age: Duration) -> Result<String, GitError> {
        let asked = Instant::now();
        let branch = self.branch(remote).await?;
        let head = branch.mirror().await?.head(asked.checked_sub(max_age).unwrap_or(asked)).await;
        self.checked(remote, &branch, head).await
    }

    async fn head_for_push(&self, remote: &Remote, max_age: Duration, is_urgent: bool) -> Result<String, GitError> {
        let asked = Instant::now();
        let branch = self.branch(remote).await?;
        let reading = async { branch.mirror().await?.head(asked.checked_sub(max_age).unwrap_or(asked)).await };
        self.checked(remote, &branch, branch.round.join(is_urgent, reading).await).await
    }

    async fn default_branch(&self, remote: &Remote, max_age: Duration) -> Option<String> {
        let asked = Instant::now();
        self.mirror(remote).await.ok()?.default_branch(asked.checked_sub(max_age).unwrap_or(asked)).await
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
        let branch = self.branch(remote).await?;
        self.checked(remote, &branch, branch.push(commit).await).await
    }

    async fn check_push(&self, remote: &Remote) -> Result<(), GitError> {
        self.try_push(remote).await
    }

    async fn branch_rules(&self, remote: &Remote) -> Result<BranchRules, GitError> {
        self.rules(remote).await
    }

    async fn token_expiry(&self, remote: &Remote) -> Option<jiff::Timestamp> {
        self.on_host(remote, async |host| Ok(host.token_expiry().await)).await.ok()?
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

    async fn description(&self, remote: &Remote, number: u64) -> Result<String, GitError> {
        self.on_host(remote, async |host| host.description(number).await).await
    }

    async fn set_description(&self, remote: &Remote, number: u64, markdown: &str) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.set_description(number, markdown).await).await
    }

    async fn close(&self, remote: &Remote, number: u64) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.close(number).await).await
    }

    async fn auto_merge(&self, remote: &Remote, request: &PullRequest) -> Result<(), GitError> {
        match self.try_merge(remote, request, RequiredChecks::All).await? {
            MergeOutcome::Merged => Ok(()),
            MergeOutcome::Checking(text) => Err(GitError::Refused(text)),
            MergeOutcome::Busy => Err(GitError::Refused("the host is busy with the branch; try again".into())),
            _ => Err(GitError::Refused("it is behind its branch; update it".into())),
        }
    }

    async fn try_merge(
        &self,
        remote: &Remote,
        request: &PullRequest,
        checks: RequiredChecks,
    ) -> Result<MergeOutcome, GitError> {
        self.on_host(remote, async |host| host.merge(request, checks).await).await
    }

    async fn merge_obstacle(&self, remote: &Remote, request: &PullRequest, checks: RequiredChecks) -> Option<GitError> {
        self.on_host(remote, async |host| Ok(host.merge_obstacle(request, checks).await)).await.ok()?
    }

    async fn update_branch(&self, remote: &Remote, request: &PullRequest) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.update_branch(request).await).await
    }

    async fn cancel_auto_merge(&self, remote: &Remote, request: &PullRequest) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.cancel_auto_merge(request).await).await
    }

    async fn show_gates(&self, remote: &Remote, commit: &str, are_open: bool) -> Result<(), GitError> {
        let status =
            if are_open { GatesStatus::open("The gates are open") } else { GatesStatus::closed("A gate has closed") };
        self.on_host(remote, async |host| host.show_on_commit(commit, &status).await).await
    }

    async fn show_closed_gates(&self, remote: &Remote, commit: &str, reason: &str) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.show_on_commit(commit, &GatesStatus::closed(reason)).await).await
    }

    async fn show_status(&self, remote: &Remote, request: &PullRequest, status: &GatesStatus) -> Result<(), GitError> {
        self.on_host(remote, async |host| host.show_status(request, status).await).await
    }

    fn loses_statuses(&self, remote: &Remote) -> bool {
        matches!(hosts::locate(remote), Ok((Provider::GitLab, _)))
    }

    async fn list_pull_requests(&self, remote: &Remote) -> Result<Vec<ListedPullRequest>, GitError> {
        self.on_host(remote, async |host| host.list().await).await
    }

    async fn changes(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Option<Changes>, GitError> {
        self.clone_in(&self.scratch, remote).await?.mirror().await?.changes(commit, paths).await.map(Some)
    }

    async fn merged_by(&self, remote: &Remote, commit: &str) -> Result<Option<String>, GitError> {
        self.on_host(remote, async |host| host.merged_by(commit).await).await
    }
}
