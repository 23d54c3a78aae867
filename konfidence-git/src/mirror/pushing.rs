//! Our own commits: how they are stored and pushed, and what is remembered of them, so that none has to be read back.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::time::Instant;

use konfidence_sdk::git::{Commit, GitError};

use super::{Entries, Mirror};

/// A commit that this clone has made. It has the same files as its parent, and only some of them differ.
pub(super) struct OwnCommit {
    pub(super) parent: String,
    pub(super) changed: Entries,
}

impl Mirror {
    /// Returns `commit` and those before it, as far as they are our own.
    pub(super) fn own_commits<'a>(&'a self, commit: &str) -> impl Iterator<Item = &'a OwnCommit> + use<'a> {
        std::iter::successors(self.own.get(commit), |own| self.own.get(&own.parent))
    }

    /// Returns the newest commit up to `commit` that is not our own.
    pub(super) fn base_of(&self, commit: &str) -> String {
        self.own_commits(commit).last().map_or(commit, |own| &own.parent).to_owned()
    }

    /// Stores commits on top of each other, and returns their ids. Without an index, the cost does not grow with the number of files.
    async fn store(&mut self, commits: &[Commit], parent: &str) -> Result<Vec<String>, GitError> {
        let paths: Vec<_> = commits.iter().flat_map(|commit| commit.files.keys().cloned()).collect();
        let before = self.entries(parent, &paths).await?;
        let (mut script, mut from, mut marks) = (String::new(), parent.to_owned(), 0);
        for Commit { author, message, files, .. } in commits {
            let mut changes = String::new();
            for (path, text) in files {
                let missing = || GitError::Refused(format!("the branch has no file {path}"));
                let (mode, _) = before.get(path).ok_or_else(missing)?;
                marks += 1;
                _ = writeln!(script, "blob\nmark :{marks}\ndata {}\n{text}", text.len());
                _ = writeln!(changes, "M {mode} :{marks} {}", serde_json::json!(path));
            }
            marks += 1;
            let (author, length) = (author.replace('\n', " "), message.len() + 1);
            _ = writeln!(script, "commit refs/made\nmark :{marks}\ncommitter {author} now");
            _ = writeln!(script, "data {length}\n{message}\nfrom {from}\n{changes}");
            from = format!(":{marks}");
        }
        (1..=marks).for_each(|mark| _ = writeln!(script, "get-mark :{mark}"));
        let output = self.git(&["fast-import", "--quiet", "--force", "--date-format=now"], &script).await?;
        let mut marked = output.lines().map(str::to_owned);
        let mut next = || marked.next().ok_or_else(|| GitError::Unavailable("git has not stored a commit".into()));

        let mut ids = Vec::<String>::new();
        for commit in commits {
            let (mut changed, mut replaced) = (Entries::new(), BTreeMap::new());
            for (path, text) in &commit.files {
                let blob = next()?;
                if let Some((mode, old)) = before.get(path).filter(|(_, old)| *old != blob) {
                    self.keep_text(path, blob.clone(), text.clone());
                    changed.insert(path.clone(), (mode.clone(), blob));
                    replaced.insert(path.clone(), Some(old.clone()));
                }
            }
            let parent = ids.last().map_or(parent, String::as_str).to_owned();
            let id = self.signed(commit, next()?, &parent).await?;
            self.commits.insert(id.clone());
            self.index.add_own(&id, &parent, replaced);
            self.own.insert(id.clone(), OwnCommit { parent, changed });
            ids.push(id);
        }
        Ok(ids)
    }

    /// Returns a signed commit with the files of `id`, or that itself if there is no key.
    async fn signed(&mut self, commit: &Commit, id: String, parent: &str) -> Result<String, GitError> {
        if self.remote.credentials.signing_key.is_empty() {
            return Ok(id);
        }
        let author = commit.author.replace('\n', " ");
        let (name, address) = author.trim_end_matches('>').split_once(" <").unwrap_or_default();
        let [name, address, tree] =
            [format!("user.name={name}"), format!("user.email={address}"), format!("{id}^{{tree}}")];
        let signing = ["-c", &name, "-c", &address, "commit-tree", "-S./key", "-p", parent, &tree];
        Ok(self.git(&signing, &commit.message).await?.trim().into())
    }

    /// Pushes commits with one parent on top of each other, and returns their ids, or none after a lost race.
    ///
    /// A plain push would succeed after the branch was reset to an ancestor, and restore the removed commits.
    pub(crate) async fn push(&mut self, commits: &[Commit], asked: Instant) -> Result<Vec<String>, GitError> {
        let Some(Commit { parent, new_branch, .. }) = commits.first() else { return Ok(Vec::new()) };
        let is_new = new_branch.is_some();
        // A commit that has come too late for its round has lost against our own push, which the host need not confirm.
        let is_late = self.head.iter().flat_map(|(_, head)| self.own_commits(head)).any(|own| own.parent == *parent);
        if !is_new && (is_late || self.known_head(asked).is_some_and(|head| head != *parent)) {
            return Ok(Vec::new());
        }
        let mut ids = self.store(commits, parent).await?;
        let last = ids.last().unwrap_or(parent).clone();
        let branch = format!("refs/heads/{}", new_branch.as_ref().unwrap_or(&self.remote.branch));
        let lease = format!("--force-with-lease={branch}:{}", if is_new { "" } else { parent });
        let began = Instant::now();
        match self.git(&["push", "--porcelain", "--no-thin", &lease, "origin", &format!("{last}:{branch}")], "").await {
            Ok(_) if is_new => {}
            Ok(_) => self.head = Some((began, last)),
            // Hosts word a lost race in many ways, so the branch decides.
            Err(GitError::Rejected(_)) if is_new && self.has_branch(&branch).await? => ids.clear(),
            Err(GitError::Rejected(_)) if !is_new && self.head(began).await? != *parent => ids.clear(),
            Err(error) => {
                self.head = None;
                return Err(error);
            }
        }
        Ok(ids)
    }

    pub(crate) async fn try_push(&mut self) -> Result<(), GitError> {
        let head = self.head(Instant::now()).await?;
        self.git(&["push", "--dry-run", "origin", &format!("{head}:refs/heads/konfidence/dry-run")], "").await.map(drop)
    }
}
