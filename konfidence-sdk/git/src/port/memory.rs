//! A repository in memory, for tests and examples.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;

use super::{
    Changes, Commit, FileHistory, Files, Git, GitError, HistoryRequest, HistoryStart, ListedPullRequest, LoggedCommit,
    PullRequest, PullRequestState, Remote,
};

/// One repository in memory, which answers for every URL. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct MemoryGit(Arc<Mutex<Repository>>);

#[derive(Debug, Default)]
struct Repository {
    trees: BTreeMap<String, Files>,
    /// Each commit, with the id of its parent.
    log: BTreeMap<String, (LoggedCommit, String)>,
    heads: BTreeMap<String, String>,
    pull_requests: BTreeMap<String, PullRequest>,
    descriptions: BTreeMap<u64, String>,
}

impl Repository {
    fn commit(&mut self, branch: &str, commit: &Commit) -> String {
        let mut tree = self.trees.get(&commit.parent).cloned().unwrap_or_default();
        let id = format!("{:040}", self.trees.len() + 1);
        let changed = commit.files.iter().filter(|(path, text)| tree.get(*path) != Some(text));
        let logged = LoggedCommit {
            id: id.clone(),
            author: commit.author.split(" <").next().unwrap_or_default().into(),
            message: commit.message.clone(),
            files: changed.map(|(path, _)| path.clone()).collect(),
        };
        tree.extend(commit.files.clone());
        self.log.insert(id.clone(), (logged, commit.parent.clone()));
        self.trees.insert(id.clone(), tree);
        self.heads.insert(branch.into(), id.clone());
        if let Some(request) = self.pull_requests.get_mut(branch) {
            request.head.clone_from(&id);
        }
        id
    }

    fn ancestry<'a>(&'a self, commit: &str) -> impl Iterator<Item = &'a LoggedCommit> + use<'a> {
        std::iter::successors(self.log.get(commit), |(_, parent)| self.log.get(parent)).map(|(logged, _)| logged)
    }
}

impl MemoryGit {
    /// Commits one file to `branch`, as another writer would, and returns the commit's id.
    pub fn commit(&self, branch: &str, path: &str, text: &str) -> String {
        let mut repository = self.lock();
        let parent = repository.heads.get(branch).cloned().unwrap_or_default();
        let files = [(path.into(), text.into())].into();
        let message = format!("change {path}");
        repository.commit(branch, &Commit { parent, files, author: "someone".into(), message, ..Commit::default() })
    }

    /// Returns the text of a file at the head of `branch`.
    pub fn file(&self, branch: &str, path: &str) -> Option<String> {
        let repository = self.lock();
        repository.trees.get(repository.heads.get(branch)?)?.get(path).cloned()
    }

    /// Returns the open pull requests.
    pub fn open_pull_requests(&self) -> Vec<PullRequest> {
        self.lock().pull_requests.values().filter(|request| request.state == PullRequestState::Open).cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, Repository> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn missing(what: &str, name: &str) -> GitError {
    GitError::Refused(format!("the repository has no {what} {name}; correct its name"))
}

#[async_trait]
impl Git for MemoryGit {
    async fn head(&self, remote: &Remote, _: Duration) -> Result<String, GitError> {
        self.lock().heads.get(&remote.branch).cloned().ok_or_else(|| missing("branch", &remote.branch))
    }

    async fn read(&self, _: &Remote, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        let repository = self.lock();
        let tree = repository.trees.get(commit).ok_or_else(|| missing("commit", commit))?;
        let listing = |folder: &str| {
            let names = tree.keys().filter_map(|path| path.strip_prefix(folder)?.strip_prefix('/')?.split('/').next());
            Some(names.flat_map(|name| [name, "\n"]).collect::<String>()).filter(|names| !names.is_empty())
        };
        Ok(paths
            .iter()
            .filter_map(|path| Some((path.clone(), tree.get(path).cloned().or_else(|| listing(path))?)))
            .collect())
    }

    async fn list(&self, _: &Remote, commit: &str, folder: &str) -> Result<BTreeMap<String, bool>, GitError> {
        let repository = self.lock();
        let tree = repository.trees.get(commit).ok_or_else(|| missing("commit", commit))?;
        let below = tree.keys().filter(|path| folder.is_empty() || path.starts_with(&format!("{folder}/")));
        Ok(below.map(|path| (path.clone(), false)).collect())
    }

    async fn push(&self, remote: &Remote, commit: &Commit) -> Result<Option<String>, GitError> {
        let mut repository = self.lock();
        let branch = commit.new_branch.as_ref().unwrap_or(&remote.branch);
        let holds_lease = repository.heads.get(branch) == commit.new_branch.is_none().then_some(&commit.parent);
        Ok(holds_lease.then(|| repository.commit(branch, commit)))
    }

    async fn log(&self, _: &Remote, from: &str, to: &str) -> Result<Vec<LoggedCommit>, GitError> {
        let repository = self.lock();
        let known: Vec<_> = repository.ancestry(from).collect();
        Ok(repository.ancestry(to).take_while(|commit| !known.contains(commit)).take(50).cloned().collect())
    }

    async fn history(&self, _: &Remote, request: &HistoryRequest) -> Result<Option<FileHistory>, GitError> {
        let repository = self.lock();
        repository.trees.get(&request.head).ok_or_else(|| missing("commit", &request.head))?;
        let mut history = FileHistory { revisions: Vec::new(), start: HistoryStart::Root, is_rewritten: false };
        for commit in repository.ancestry(&request.head) {
            if request.since.as_ref() == Some(&commit.id) {
                history.start = HistoryStart::Since;
                break;
            }
            if commit.files.iter().any(|file| request.paths.contains(file)) {
                let tree = &repository.trees[&commit.id];
                let files = request.paths.iter().filter_map(|path| Some((path.clone(), tree.get(path)?.clone())));
                history.revisions.push((commit.id.clone(), files.collect()));
            }
        }
        history.revisions.reverse();
        history.is_rewritten = request.since.is_some() && history.start == HistoryStart::Root;
        Ok(Some(history))
    }

    async fn pull_request(&self, _: &Remote, branch: &str, _: Option<u64>) -> Result<Option<PullRequest>, GitError> {
        Ok(self.lock().pull_requests.get(branch).cloned())
    }

    async fn open(&self, remote: &Remote, branch: &str, _: &str) -> Result<PullRequest, GitError> {
        let mut repository = self.lock();
        let head = repository.heads.get(branch).ok_or_else(|| missing("branch", branch))?;
        let number = repository.pull_requests.len() as u64 + 1;
        let request = PullRequest::new(number, format!("{}/pulls/{number}", remote.url), head, PullRequestState::Open);
        Ok(repository.pull_requests.entry(branch.into()).or_insert(request).clone())
    }

    async fn open_with_description(
        &self,
        remote: &Remote,
        branch: &str,
        message: &str,
        markdown: &str,
    ) -> Result<PullRequest, GitError> {
        let request = self.open(remote, branch, message).await?;
        self.set_description(remote, request.number, markdown).await.map(|()| request)
    }

    async fn description(&self, _: &Remote, number: u64) -> Result<String, GitError> {
        Ok(self.lock().descriptions.get(&number).cloned().unwrap_or_default())
    }

    async fn set_description(&self, _: &Remote, number: u64, markdown: &str) -> Result<(), GitError> {
        self.lock().descriptions.insert(number, markdown.into());
        Ok(())
    }

    async fn close(&self, _: &Remote, number: u64) -> Result<(), GitError> {
        let mut repository = self.lock();
        let request = repository.pull_requests.values_mut().find(|request| request.number == number);
        request.ok_or_else(|| missing("pull request", &number.to_string()))?.state = PullRequestState::Closed;
        Ok(())
    }

    async fn show_gates(&self, remote: &Remote, commit: &str, _: bool) -> Result<(), GitError> {
        self.read(remote, commit, &[]).await.map(drop)
    }

    async fn list_pull_requests(&self, _: &Remote) -> Result<Vec<ListedPullRequest>, GitError> {
        let repository = self.lock();
        let open = repository.pull_requests.iter().filter(|(_, request)| request.state == PullRequestState::Open);
        let mut all: Vec<_> =
            open.map(|(branch, request)| ListedPullRequest::new(request.clone(), Some(branch.clone()))).collect();
        all.sort_by_key(|listed| std::cmp::Reverse(listed.request.number));
        Ok(all)
    }

    async fn changes(&self, remote: &Remote, commit: &str, paths: &[String]) -> Result<Option<Changes>, GitError> {
        let repository = self.lock();
        let head = repository.heads.get(&remote.branch).ok_or_else(|| missing("branch", &remote.branch))?;
        let in_branch: Vec<_> = repository.ancestry(head).collect();
        let base = repository.ancestry(commit).find(|ancestor| in_branch.contains(ancestor));
        let base = base.ok_or_else(|| missing("ancestor of the commit", commit))?.id.clone();
        let [before, after] = [&*base, commit].map(|id| &repository.trees[id]);
        let files: Vec<_> = after.keys().filter(|path| before.get(*path) != after.get(*path)).cloned().collect();
        let [before, after] = [before, after].map(|tree| {
            let asked = files.iter().filter(|path| paths.contains(path));
            asked.filter_map(|path| Some((path.clone(), tree.get(path)?.clone()))).collect()
        });
        Ok(Some(Changes { base, files, before, after }))
    }
}
