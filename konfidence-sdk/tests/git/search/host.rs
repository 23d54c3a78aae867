//! A git host that remembers all that was done to it, so that it can be copied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use konfidence_sdk::git::{
    Changes, Commit, FileHistory, Files, GatesStatus, Git, GitError, HistoryRequest, HistoryStart, ListedPullRequest,
    LoggedCommit, MemoryGit, PullRequest, PullRequestState, Remote,
};
use serde::{Deserialize, Serialize};

use super::facts::Writer;
use super::ready;
use super::setup::STAGES;
use super::steps::Steps;
use crate::host::{URL, remote};

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Operation {
    Commit {
        parent: String,
        branch: Option<String>,
        files: Files,
        author: String,
        message: String,
    },
    Open {
        branch: String,
    },
    /// The main branch is replaced by one that leaves it after `fork`. With `merged`, that ends with a merge of this commit.
    Fork {
        fork: String,
        merged: Option<String>,
    },
    Close {
        number: u64,
    },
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
    /// The pull requests that people have marked as drafts.
    #[serde(default)]
    pub(super) drafts: BTreeSet<u64>,
    /// The head that a colleague's clone has.
    #[serde(default)]
    pub(super) old_clone: String,
    /// The parent of the last commit that has changed a version, unless a force-push has removed that commit.
    #[serde(default)]
    pub(super) before_last_change: Option<String>,
    /// Whether the team's CI has yet to pass, so that no pull request is merged automatically.
    pub(super) awaits_ci: bool,
    /// Whether the next push to the main branch arrives without an answer. The host is then down.
    pub(super) loses_next_answer: bool,
    pub(super) is_down: bool,
    /// The changes of the main branch that the judge has not seen yet.
    pub(super) unjudged: Vec<(String, String, Writer)>,
}

impl State {
    /// Returns for each time that the main branch was replaced whether that was by a merge.
    pub(super) fn forks(&self) -> Vec<bool> {
        let forks = self.operations.iter().filter_map(|operation| match operation {
            Operation::Fork { merged, .. } => Some(merged.is_some()),
            _ => None,
        });
        forks.collect()
    }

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
    /// `MemoryGit` only adds commits to a branch, so the main branch is the last of these. Each has its merge and second parent.
    forks: Mutex<Vec<Option<(String, String)>>>,
    pub(super) steps: Steps,
}

/// Returns the stage and the version that a commit sets.
fn change_in(files: &Files) -> Option<(String, String)> {
    let (path, text) = files.iter().next()?;
    Some((path.strip_suffix("/cart.yaml")?.into(), text.trim().strip_prefix("tag: ")?.replace("\nworker: ", "+")))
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

    fn main_branch(&self) -> Remote {
        Remote::new(URL, format!("main-{}", self.forks.lock().unwrap().len()))
    }

    pub(super) fn main(&self) -> String {
        ready(self.git.head(&self.main_branch(), Duration::ZERO)).unwrap_or_default()
    }

    /// Commits a README on top of `fork`, merges `merged` into that, and makes the result the main branch.
    fn fork(&self, fork: String, merged: Option<String>) {
        let mut commit = Commit::default();
        commit.new_branch = Some(format!("main-{}", self.forks.lock().unwrap().len() + 1));
        (commit.parent, commit.files) = (fork, [("README.md".into(), self.main())].into());
        commit.parent = ready(self.git.push(&remote(), &commit)).unwrap().unwrap();
        let branch = Remote::new(URL, commit.new_branch.take().unwrap());
        let merge = merged.map(|merged| {
            let paths = STAGES.map(|stage| format!("{stage}/cart.yaml"));
            commit.files = ready(self.git.read(&branch, &merged, &paths)).unwrap();
            (ready(self.git.push(&branch, &commit)).unwrap().unwrap(), merged)
        });
        self.forks.lock().unwrap().push(merge);
    }

    /// A colleague commits in an old clone, runs `git pull`, and pushes. The old head becomes a second parent.
    pub(super) fn merge_old_clone(&self) {
        let fork = self.state().old_clone.clone();
        self.perform(Operation::Fork { fork, merged: Some(self.main()) });
    }

    /// Removes the last change of a version, after which `stage` has `version` again.
    pub(super) fn force_push(&self, stage: &str, version: &str) {
        let fork = self.state().before_last_change.take().unwrap();
        self.perform(Operation::Fork { fork, merged: None });
        self.state().unjudged.push((stage.into(), version.into(), Writer::Person));
    }

    /// Returns the id of a new commit.
    fn perform(&self, operation: Operation) -> Option<String> {
        let id = match operation.clone() {
            Operation::Commit { parent, files, .. } if parent.is_empty() => {
                files.iter().map(|(path, text)| self.git.commit(&self.main_branch().branch, path, text)).next_back()
            }
            Operation::Commit { parent, branch, files, author, message } => {
                let is_change = branch.is_none() && change_in(&files).is_some();
                let mut commit = Commit::default();
                (commit.parent, commit.new_branch, commit.files) = (parent, branch, files);
                (commit.author, commit.message) = (author, message);
                let id = ready(self.git.push(&self.main_branch(), &commit)).unwrap()?;
                if is_change {
                    self.state().before_last_change = Some(commit.parent);
                }
                Some(id)
            }
            Operation::Fork { fork, merged } => {
                self.fork(fork, merged);
                None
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
        self.commit(&format!("{stage}/cart.yaml"), &format!("tag: {}\n", version.replace('+', "\nworker: ")), writer);
    }

    pub(super) fn versions_of_neighbour(&self) -> BTreeMap<String, String> {
        let file = |stage| self.git.file(&self.main_branch().branch, &format!("{stage}/web.yaml"));
        let version = |stage: &str| Some((stage.into(), file(stage.to_owned())?.trim().strip_prefix("tag: ")?.into()));
        STAGES.into_iter().filter_map(version).collect()
    }

    /// Takes a commit at once.
    pub(super) fn receive(&self, commit: &Commit) -> Result<Option<String>, GitError> {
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

    /// Returns each open pull request of Konfidence, with its stage and its version.
    pub(super) fn own_pull_requests(&self) -> Vec<(PullRequest, String, String)> {
        let known = self.state();
        let own = self.git.open_pull_requests().into_iter().filter_map(|request| {
            let (stage, version) = known.proposed.get(&request.head)?.clone();
            Some((request, stage, version))
        });
        own.collect()
    }

    /// Returns those of them whose status is green.
    pub(super) fn green_pull_requests(&self) -> Vec<(PullRequest, String, String)> {
        let mut own = self.own_pull_requests();
        own.retain(|(request, ..)| self.state().statuses.get(&request.head) == Some(&true));
        own
    }

    pub(super) fn close_by_hand(&self, request: &PullRequest) {
        self.perform(Operation::Close { number: request.number });
    }

    pub(super) fn description_of(&self, request: &PullRequest) -> String {
        ready(self.git.description(&remote(), request.number)).unwrap()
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
    async fn head(&self, _: &Remote, max_age: Duration) -> Result<String, GitError> {
        self.steps.next().await;
        let head = self.answer()?.head(&self.main_branch(), max_age).await;
        self.steps.next().await;
        head
    }

    async fn read(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        self.steps.next().await;
        self.answer()?.read(remote, commit, paths).await
    }

    async fn list(&self, remote: &Remote, commit: &str, folder: &str) -> Result<BTreeMap<String, bool>, GitError> {
        self.answer()?.list(remote, commit, folder).await
    }

    async fn log(&self, remote: &Remote, from: &str, to: &str) -> Result<Vec<LoggedCommit>, GitError> {
        self.answer()?.log(remote, from, to).await
    }

    async fn history(&self, remote: &Remote, request: &HistoryRequest) -> Result<Option<FileHistory>, GitError> {
        let Some(history) = self.answer()?.history(remote, request).await? else { return Ok(None) };
        let merges = self.forks.lock().unwrap().clone();
        for (merge, second_parent) in merges.into_iter().flatten().rev().filter(|_| history.is_rewritten) {
            let (mut newer, mut older) = (request.clone(), request.clone());
            (newer.since, older.head) = (Some(merge), second_parent);
            let Some(newer) = self.git.history(remote, &newer).await?.filter(|it| !it.is_rewritten) else { continue };
            let Some(older) = self.history(remote, &older).await?.filter(|it| !it.is_rewritten) else { continue };
            let mut history = FileHistory::default();
            (history.start, history.revisions) =
                (HistoryStart::BehindMerge, [older.revisions, newer.revisions].concat());
            return Ok(Some(history));
        }
        Ok(Some(history))
    }

    async fn push(&self, _: &Remote, commit: &Commit) -> Result<Option<String>, GitError> {
        match self.steps.queue(commit) {
            Some(result) => result.await.unwrap(),
            None => self.receive(commit),
        }
    }

    async fn pull_request(
        &self,
        remote: &Remote,
        branch: &str,
        number: Option<u64>,
    ) -> Result<Option<PullRequest>, GitError> {
        let mut found = self.answer()?.pull_request(remote, branch, number).await?;
        if let Some(request) = &mut found {
            request.is_draft = self.state().drafts.contains(&request.number);
            if self.state().merged.contains(&request.number) {
                request.state = PullRequestState::Merged;
            }
        }
        Ok(found)
    }

    async fn open(&self, remote: &Remote, branch: &str, _: &str) -> Result<PullRequest, GitError> {
        self.answer()?;
        self.perform(Operation::Open { branch: branch.into() });
        Ok(self.git.pull_request(remote, branch, None).await?.unwrap())
    }

    async fn open_with_description(
        &self,
        remote: &Remote,
        branch: &str,
        message: &str,
        markdown: &str,
    ) -> Result<PullRequest, GitError> {
        let request = self.open(remote, branch, message).await?;
        self.git.set_description(remote, request.number, markdown).await.map(|()| request)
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

    async fn changes(&self, _: &Remote, commit: &str, paths: &[String]) -> Result<Option<Changes>, GitError> {
        self.answer()?.changes(&self.main_branch(), commit, paths).await
    }

    async fn merged_by(&self, _: &Remote, _: &str) -> Result<Option<String>, GitError> {
        Ok(Some("carla".into()))
    }
}
