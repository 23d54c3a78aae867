//! A git host that remembers all that was done to it, so that it can be copied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use konfidence_sdk::git::{
    Changes, Commit, FileHistory, Files, GatesStatus, Git, GitError, HistoryRequest, ListedPullRequest, LoggedCommit,
    MemoryGit, PullRequest, PullRequestState, Remote,
};
use serde::{Deserialize, Serialize};

use super::facts::Writer;
use super::ready;
use crate::host::remote;

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Operation {
    Commit { parent: String, branch: Option<String>, files: Files, author: String, message: String },
    Open { branch: String },
    Close { number: u64 },
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct State {
    operations: Vec<Operation>,
    merged: BTreeSet<u64>,
    /// The stage and the version that each commit sets.
    proposed: BTreeMap<String, (String, String)>,
    /// Whether the status `konfidence/gates` of a commit is green.
    pub(super) statuses: BTreeMap<String, bool>,
    /// The description of that status.
    #[serde(default)]
    pub(super) descriptions: BTreeMap<String, String>,
    /// Whether the team's CI has yet to pass, so that no pull request is merged automatically.
    pub(super) awaits_ci: bool,
    /// Whether the next push to the main branch arrives without an answer. The host is then down.
    pub(super) loses_next_answer: bool,
    pub(super) is_down: bool,
    /// The changes of the main branch that the judge has not seen yet.
    pub(super) unjudged: Vec<(String, String, Writer)>,
}

impl State {
    pub(super) fn has_open_pull_request(&self) -> bool {
        let opened = self.operations.iter().filter(|operation| matches!(operation, Operation::Open { .. })).count();
        let is_closed =
            |number| self.operations.iter().any(|it| matches!(it, Operation::Close { number: own } if *own == number));
        !(1..=opened as u64).all(is_closed)
    }
}

#[derive(Default)]
pub(super) struct Host {
    git: MemoryGit,
    state: Mutex<State>,
}

/// Returns the stage and the version that a commit sets.
fn change_in(files: &Files) -> Option<(String, String)> {
    let (path, text) = files.iter().next()?;
    Some((path.strip_suffix("/cart.yaml")?.into(), text.trim().strip_prefix("tag: ")?.into()))
}

impl Host {
    pub(super) fn restore(state: State) -> Self {
        let host = Self::default();
        state.operations.iter().for_each(|operation| _ = host.perform(operation.clone()));
        *host.state() = state;
        host
    }

    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(super) fn main(&self) -> String {
        ready(self.git.head(&remote(), Duration::ZERO)).unwrap_or_default()
    }

    /// Returns the id of a new commit.
    fn perform(&self, operation: Operation) -> Option<String> {
        let id = match operation.clone() {
            Operation::Commit { parent, files, .. } if parent.is_empty() => {
                files.iter().map(|(path, text)| self.git.commit("main", path, text)).next_back()
            }
            Operation::Commit { parent, branch, files, author, message } => {
                let mut commit = Commit::default();
                (commit.parent, commit.new_branch, commit.files) = (parent, branch, files);
                (commit.author, commit.message) = (author, message);
                Some(ready(self.git.push(&remote(), &commit)).unwrap()?)
            }
            Operation::Open { branch } => ready(self.git.open(&remote(), &branch, "")).map(|_| None).unwrap(),
            Operation::Close { number } => ready(self.git.close(&remote(), number)).map(|()| None).unwrap(),
        };
        self.state().operations.push(operation);
        id
    }

    pub(super) fn commit(&self, path: &str, text: &str, writer: Writer) {
        let files = Files::from([(path.into(), text.into())]);
        self.state().unjudged.extend(change_in(&files).map(|(stage, version)| (stage, version, writer)));
        let message = format!("change {path}");
        self.perform(Operation::Commit { parent: self.main(), branch: None, files, author: "anna".into(), message });
    }

    pub(super) fn set_version(&self, stage: &str, version: &str, writer: Writer) {
        self.commit(&format!("{stage}/cart.yaml"), &format!("tag: {version}\n"), writer);
    }

    /// Commits a file to a person's branch, opens its pull request unless it has one, and returns that.
    pub(super) fn propose(&self, branch: &str, path: &str, text: &str) -> PullRequest {
        let request = || ready(self.git.pull_request(&remote(), branch, None)).unwrap();
        if request().is_some() {
            self.git.commit(branch, path, text);
        } else {
            let (files, author) = ([(path.into(), text.into())].into(), "ben".into());
            self.perform(Operation::Commit {
                parent: self.main(),
                branch: Some(branch.into()),
                files,
                author,
                message: String::new(),
            });
            self.perform(Operation::Open { branch: branch.into() });
        }
        request().unwrap()
    }

    /// Returns each open pull request whose status is green, with its stage and its version.
    pub(super) fn green_pull_requests(&self) -> Vec<(PullRequest, String, String)> {
        let known = self.state();
        let open = self.git.open_pull_requests().into_iter();
        let ours = open.filter(|request| known.proposed.contains_key(&request.head));
        let green = ours.filter(|request| known.statuses.get(&request.head) == Some(&true));
        green
            .map(|request| {
                let (stage, version) = known.proposed[&request.head].clone();
                (request, stage, version)
            })
            .collect()
    }

    pub(super) fn open_pull_requests(&self) -> usize {
        self.git.open_pull_requests().len()
    }

    pub(super) fn squash(&self, request: &PullRequest, writer: Writer) {
        let (stage, version) = self.state().proposed[&request.head].clone();
        self.set_version(&stage, &version, writer);
        self.perform(Operation::Close { number: request.number });
        self.state().merged.insert(request.number);
    }

    fn answer(&self) -> Result<&MemoryGit, GitError> {
        if self.state().is_down { Err(GitError::Unavailable("the host is down".into())) } else { Ok(&self.git) }
    }
}

#[async_trait::async_trait]
impl Git for Host {
    async fn head(&self, remote: &Remote, max_age: Duration) -> Result<String, GitError> {
        self.answer()?.head(remote, max_age).await
    }

    async fn read(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        self.answer()?.read(remote, commit, paths).await
    }

    async fn list(&self, remote: &Remote, commit: &str, folder: &str) -> Result<BTreeMap<String, bool>, GitError> {
        self.answer()?.list(remote, commit, folder).await
    }

    async fn log(&self, remote: &Remote, from: &str, to: &str) -> Result<Vec<LoggedCommit>, GitError> {
        self.answer()?.log(remote, from, to).await
    }

    async fn history(&self, remote: &Remote, request: &HistoryRequest) -> Result<Option<FileHistory>, GitError> {
        self.answer()?.history(remote, request).await
    }

    async fn push(&self, _: &Remote, commit: &Commit) -> Result<Option<String>, GitError> {
        self.answer()?;
        let Commit { parent, files, author, message, new_branch: branch, .. } = commit.clone();
        let change = change_in(&files);
        let Some(id) = self.perform(Operation::Commit { parent, branch, files, author, message }) else {
            return Ok(None);
        };
        let mut state = self.state();
        if commit.new_branch.is_some() {
            state.proposed.extend(change.map(|change| (id.clone(), change)));
            return Ok(Some(id));
        }
        state.unjudged.extend(change.map(|(stage, version)| (stage, version, Writer::Konfidence)));
        state.is_down = std::mem::take(&mut state.loses_next_answer);
        if state.is_down { Err(GitError::Unavailable("no answer".into())) } else { Ok(Some(id)) }
    }

    async fn pull_request(
        &self,
        remote: &Remote,
        branch: &str,
        number: Option<u64>,
    ) -> Result<Option<PullRequest>, GitError> {
        let mut found = self.answer()?.pull_request(remote, branch, number).await?;
        if let Some(merged) = found.as_mut().filter(|request| self.state().merged.contains(&request.number)) {
            merged.state = PullRequestState::Merged;
        }
        Ok(found)
    }

    async fn open(&self, remote: &Remote, branch: &str, _: &str) -> Result<PullRequest, GitError> {
        self.answer()?;
        self.perform(Operation::Open { branch: branch.into() });
        Ok(self.git.pull_request(remote, branch, None).await?.unwrap())
    }

    async fn close(&self, _: &Remote, number: u64) -> Result<(), GitError> {
        self.answer()?;
        self.perform(Operation::Close { number });
        Ok(())
    }

    async fn auto_merge(&self, _: &Remote, request: &PullRequest) -> Result<(), GitError> {
        self.answer()?;
        if self.state().awaits_ci {
            return Err(GitError::Refused("its checks are pending".into()));
        }
        self.squash(request, Writer::Konfidence);
        Ok(())
    }

    async fn show_gates(&self, _: &Remote, commit: &str, are_open: bool) -> Result<(), GitError> {
        self.answer()?;
        self.state().statuses.insert(commit.into(), are_open);
        Ok(())
    }

    async fn show_status(&self, remote: &Remote, request: &PullRequest, status: &GatesStatus) -> Result<(), GitError> {
        self.show_gates(remote, &request.head, status.is_open).await?;
        self.state().descriptions.insert(request.head.clone(), status.description.clone());
        Ok(())
    }

    async fn list_pull_requests(&self, remote: &Remote) -> Result<Vec<ListedPullRequest>, GitError> {
        let mut all = self.answer()?.list_pull_requests(remote).await?;
        for listed in &mut all {
            listed.branch.take_if(|branch| branch.starts_with("fork/"));
        }
        Ok(all)
    }

    async fn changes(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Option<Changes>, GitError> {
        self.answer()?.changes(remote, commit, paths).await
    }

    async fn merged_by(&self, _: &Remote, _: &str) -> Result<Option<String>, GitError> {
        Ok(Some("carla".into()))
    }
}
