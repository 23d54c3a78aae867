//! A bare, shallow clone of one branch. It has only the blobs that were read, if the host can send those later.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt;
use std::time::Instant;

use konfidence_sdk::git::{Commit, Files, GitError, Remote};
use tempfile::TempDir;

use super::command;

/// After so many commits the clone is made anew, which is cheaper than collecting its garbage.
const MAX_COMMITS: usize = 500;
const FETCH: [&str; 6] = ["fetch", "--quiet", "--depth=1", "--no-tags", "--filter=blob:none", "origin"];

/// The mode and the object id of each path.
type Entries = BTreeMap<String, (String, String)>;

pub(super) struct Mirror {
    remote: Remote,
    /// It is taken out while git runs. So a run that is cancelled takes the clone with it, and leaves no lock file behind.
    folder: Option<TempDir>,
    /// The head, and when the request that showed it began.
    head: Option<(Instant, String)>,
    commits: BTreeSet<String>,
    /// The texts that were read, by their object ids.
    texts: BTreeMap<String, String>,
}

fn scratch_failure(why: impl std::fmt::Display) -> GitError {
    GitError::Unavailable(format!("the temporary folder for git is not usable: {why}"))
}

impl Mirror {
    pub(super) fn new(remote: &Remote) -> Self {
        Self { remote: remote.clone(), folder: None, head: None, commits: BTreeSet::new(), texts: BTreeMap::new() }
    }

    pub(super) async fn prepare(&mut self) -> Result<(), GitError> {
        if self.folder.is_some() && self.commits.len() < MAX_COMMITS {
            return Ok(());
        }
        let folder = TempDir::with_prefix("konfidence-git-").map_err(scratch_failure)?;
        for (name, text) in [("ca.crt", &self.remote.credentials.ca), ("key", &self.remote.credentials.signing_key)] {
            let file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(folder.path().join(name));
            file.and_then(|mut file| writeln!(file, "{text}")).map_err(scratch_failure)?;
        }
        command::run(&self.remote, folder.path(), &["init", "--quiet", "--bare", "--template="], "").await??;
        *self = Self { folder: Some(folder), ..Self::new(&self.remote) };
        Ok(())
    }

    async fn git(&mut self, arguments: &[&str], input: &str) -> Result<String, GitError> {
        let folder = self.folder.take().ok_or_else(|| scratch_failure("git was interrupted"))?;
        let output = command::run(&self.remote, folder.path(), arguments, input).await?;
        self.folder = Some(folder);
        output
    }

    fn known_head(&self, not_before: Instant) -> Option<String> {
        self.head.clone().filter(|(at, _)| *at >= not_before).map(|(_, head)| head)
    }

    /// Returns the commit of a reference. With version 0 of the protocol that is one request, where a fetch takes three.
    async fn advertised(&mut self, reference: &str) -> Result<Option<String>, GitError> {
        let listed = self.git(&["-c", "protocol.version=0", "ls-remote", "origin", reference], "").await?;
        Ok(listed.lines().find_map(|line| line.strip_suffix(reference)?.strip_suffix('\t')).map(str::to_owned))
    }

    /// Returns the head, which has probably not moved.
    pub(super) async fn poll(&mut self, not_before: Instant) -> Result<String, GitError> {
        if self.head.is_some() && self.known_head(not_before).is_none() {
            let began = Instant::now();
            let head = self.advertised(&format!("refs/heads/{}", self.remote.branch)).await?;
            self.head = head.filter(|head| self.commits.contains(head)).map(|head| (began, head));
        }
        self.head(not_before).await
    }

    pub(super) async fn head(&mut self, not_before: Instant) -> Result<String, GitError> {
        if let Some(head) = self.known_head(not_before) {
            return Ok(head);
        }
        let began = Instant::now();
        let branch = format!("+refs/heads/{}:refs/fetched", self.remote.branch);
        self.git(&[&FETCH[..], &[&branch]].concat(), "").await?;
        let head = self.git(&["rev-parse", "refs/fetched"], "").await?.trim().to_owned();
        self.commits.insert(head.clone());
        self.head = Some((began, head.clone()));
        Ok(head)
    }

    /// Returns the entries of `paths` and of the folders above them.
    async fn entries(&mut self, commit: &str, paths: &[String]) -> Result<Entries, GitError> {
        if commit.len() < 40 || !commit.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(GitError::Refused(format!("{commit:?} is not the id of a commit")));
        }
        if !self.commits.contains(commit) {
            self.git(&[&FETCH[..], &[commit]].concat(), "").await?;
            self.commits.insert(commit.into());
        }
        let wanted: Vec<_> = paths
            .iter()
            .flat_map(|path| path.match_indices('/').map(|(end, _)| &path[..end]).chain([&**path]))
            .collect();
        let mut entries = Entries::new();
        for entry in self.git(&[&["ls-tree", "-zt", commit, "--"], &*wanted].concat(), "").await?.split('\0') {
            let [mode, _, id, path] = entry.splitn(4, [' ', '\t']).collect::<Vec<_>>()[..] else { continue };
            if ["120000", "160000"].contains(&mode) && wanted.contains(&path) {
                return Err(GitError::Refused(format!(
                    "{path} is a symbolic link or a submodule; name the file itself"
                )));
            }
            entries.insert(path.into(), (mode.into(), id.into()));
        }
        Ok(entries)
    }

    pub(super) async fn read(&mut self, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        let mut files = Files::new();
        for (path, (mode, id)) in
            self.entries(commit, paths).await?.into_iter().filter(|(path, _)| paths.contains(path))
        {
            if !self.texts.contains_key(&id) {
                let arguments =
                    if mode == "040000" { ["ls-tree", "--name-only", &id] } else { ["cat-file", "blob", &id] };
                let text =
                    self.git(&arguments, "").await.map_err(|why| GitError::Unavailable(format!("{path}: {why}")))?;
                self.texts.insert(id.clone(), text);
            }
            files.insert(path, self.texts[&id].clone());
        }
        Ok(files)
    }

    /// Stores a commit without an index, so that its cost does not grow with the number of files.
    async fn store(&mut self, commit: &Commit, parent: &str) -> Result<String, GitError> {
        let Commit { author, message, files, .. } = commit;
        let entries = self.entries(parent, &files.keys().cloned().collect::<Vec<_>>()).await?;
        let author = author.replace('\n', " ");
        let mut script = format!(
            "commit refs/made\nmark :1\ncommitter {author} now\ndata {}\n{message}\nfrom {parent}\n",
            message.len() + 1
        );
        for (path, text) in files {
            let (mode, _) =
                entries.get(path).ok_or_else(|| GitError::Refused(format!("the branch has no file {path}")))?;
            _ = writeln!(script, "M {mode} inline {}\ndata {}\n{text}", serde_json::json!(path), text.len());
        }
        let mut id = self
            .git(&["fast-import", "--quiet", "--force", "--date-format=now"], &(script + "\nget-mark :1\n"))
            .await?;
        if !self.remote.credentials.signing_key.is_empty() {
            let (name, address) = author.trim_end_matches('>').split_once(" <").unwrap_or_default();
            let [name, address, tree] =
                [format!("user.name={name}"), format!("user.email={address}"), format!("{}^{{tree}}", id.trim())];
            id = self
                .git(&["-c", &name, "-c", &address, "commit-tree", "-S./key", "-p", parent, &tree], message)
                .await?;
        }
        self.commits.insert(id.trim().into());
        Ok(id.trim().into())
    }

    /// Pushes commits with one parent on top of each other, and returns their ids, or none after a lost race.
    ///
    /// A plain push would succeed after the branch was reset to an ancestor, and restore the removed commits.
    pub(super) async fn push(&mut self, commits: &[Commit], asked: Instant) -> Result<Vec<String>, GitError> {
        let mut ids = Vec::new();
        let Some(Commit { parent, new_branch, .. }) = commits.first() else { return Ok(ids) };
        let is_new = new_branch.is_some();
        if !is_new && self.known_head(asked).is_some_and(|head| head != *parent) {
            return Ok(ids);
        }
        let mut last = parent.clone();
        for commit in commits {
            last = self.store(commit, &last).await?;
            ids.push(last.clone());
        }
        let branch = format!("refs/heads/{}", new_branch.as_ref().unwrap_or(&self.remote.branch));
        let lease = format!("--force-with-lease={branch}:{}", if is_new { "" } else { parent });
        let began = Instant::now();
        match self.git(&["push", "--porcelain", "--no-thin", &lease, "origin", &format!("{last}:{branch}")], "").await {
            Ok(_) if is_new => {}
            Ok(_) => self.head = Some((began, last)),
            // Hosts word a lost race in many ways, so the branch decides.
            Err(GitError::Rejected(_)) if is_new && self.advertised(&branch).await?.is_some() => ids.clear(),
            Err(GitError::Rejected(_)) if !is_new && self.head(began).await? != *parent => ids.clear(),
            Err(error) => {
                self.head = None;
                return Err(error);
            }
        }
        Ok(ids)
    }

    pub(super) async fn try_push(&mut self) -> Result<(), GitError> {
        let head = self.head(Instant::now()).await?;
        self.git(&["push", "--dry-run", "origin", &format!("{head}:refs/heads/konfidence/dry-run")], "").await.map(drop)
    }
}
