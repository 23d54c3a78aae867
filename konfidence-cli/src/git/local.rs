//! The commits of a checkout as the SDK's port to git. It only reads, needs no credentials, and never fetches.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Seek, Write};
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use konfidence_sdk::git::{
    Commit, FileHistory, Files, Git, GitError, HistoryRequest, HistoryStart, PullRequest, Remote,
};

use super::checkout::{Checkout, MAX_FILE};

/// Maximum number of commits in the history of some files.
const MAX_REVISIONS: usize = 500;
/// Maximum number of paths on one command line.
const MAX_PATHS: usize = 500;

/// A checkout, whatever URL a remote has. A branch is that of `origin`, as it was last fetched.
pub(crate) struct LocalGit {
    root: PathBuf,
    /// The revisions that stand for branches.
    revisions: BTreeMap<String, String>,
}

/// An entry of a commit's tree.
struct Entry {
    mode: String,
    id: String,
    path: String,
}

impl Entry {
    fn is_file(&self) -> bool {
        self.mode.starts_with("100")
    }
}

fn read_only<T>() -> Result<T, GitError> {
    Err(GitError::Refused("this needs the project's git token, and only a checkout can be read".into()))
}

impl LocalGit {
    pub(crate) fn new(checkout: &Checkout) -> Self {
        Self { root: checkout.root.clone(), revisions: BTreeMap::new() }
    }

    /// Lets `revision` stand for the head of `branch`.
    pub(crate) fn with_revision(mut self, branch: &str, revision: &str) -> Self {
        self.revisions.insert(branch.into(), revision.into());
        self
    }

    /// Returns the id of the commit that `revision` names.
    pub(crate) fn resolve(&self, revision: &str) -> Result<String, GitError> {
        let id = self.text(&["rev-parse", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")]);
        id.map(|id| id.trim_end().into()).map_err(|_| {
            GitError::Refused(format!(
                "this checkout has no revision {revision}; run `git fetch`, or give the job's checkout `fetch-depth: 0` \
                 on GitHub and `GIT_DEPTH: 0` on GitLab"
            ))
        })
    }

    fn run(&self, arguments: &[&str], input: Stdio) -> Result<Vec<u8>, GitError> {
        let mut command = crate::input::git::command_in(&self.root);
        command.env("GIT_NO_LAZY_FETCH", "1").env("GIT_LITERAL_PATHSPECS", "1").args(arguments).stdin(input);
        let output = command.output();
        let output =
            output.map_err(|why| GitError::Refused(format!("the program git cannot be run ({why}): install it")))?;
        if !output.status.success() {
            let why = String::from_utf8_lossy(&output.stderr);
            return Err(GitError::Refused(format!("`git {}` has failed: {}", arguments[0], why.trim())));
        }
        Ok(output.stdout)
    }

    fn text(&self, arguments: &[&str]) -> Result<String, GitError> {
        Ok(String::from_utf8_lossy(&self.run(arguments, Stdio::null())?).into())
    }

    /// Lists the entries of `tree` at `paths`, or all if there are none. `option` is one of `git ls-tree`.
    fn entries(&self, option: &str, tree: &str, paths: &[&str]) -> Result<Vec<Entry>, GitError> {
        let listed =
            self.text(&[&["ls-tree", "-z", "--full-tree", option, "--end-of-options", tree], paths].concat())?;
        let entries = listed.split_terminator('\0').filter_map(|line| {
            let (about, path) = line.split_once('\t')?;
            let mut about = about.split(' ');
            Some(Entry { mode: about.next()?.into(), id: about.nth(1)?.into(), path: path.into() })
        });
        Ok(entries.collect())
    }

    /// Reads the texts of `files` with one process.
    fn texts(&self, files: &[Entry]) -> Result<Files, GitError> {
        let ids = || {
            let mut ids = tempfile::tempfile()?;
            ids.write_all(files.iter().flat_map(|file| [&file.id, "\n"]).collect::<String>().as_bytes())?;
            ids.rewind().map(|()| ids)
        };
        let ids = ids().map_err(|why| GitError::Refused(format!("a temporary file cannot be written: {why}")))?;
        let output = self.run(&["cat-file", "--batch=%(objectsize)"], ids.into())?;
        let mut rest = &output[..];
        let mut texts = Files::new();
        for Entry { path, .. } in files {
            let Some((content, after)) = next_object(rest) else {
                return Err(GitError::Refused(format!(
                    "this checkout lacks the content of {path}; clone the repository again without --filter"
                )));
            };
            let text = str::from_utf8(content).ok().filter(|text| (text.len() as u64) < MAX_FILE).ok_or_else(|| {
                GitError::Refused(format!("cannot read the file {path}; it must be UTF-8 and smaller than 4 MiB"))
            })?;
            texts.insert(path.clone(), text.into());
            rest = after;
        }
        Ok(texts)
    }

    /// Does what [`Git::read`] does.
    pub(crate) fn files(&self, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        let wanted: BTreeSet<_> = paths.iter().map(String::as_str).filter(|path| !path.is_empty()).collect();
        let (mut files, mut found) = (Vec::new(), Files::new());
        for paths in Vec::from_iter(wanted).chunks(MAX_PATHS) {
            for entry in self.entries("-t", commit, paths)?.into_iter().filter(|it| paths.contains(&&*it.path)) {
                if entry.is_file() {
                    files.push(entry);
                } else if entry.mode == "040000" {
                    let below = self.entries("-t", &entry.id, &[])?;
                    found.insert(entry.path, below.iter().flat_map(|it| [&it.path, "\n"]).collect());
                } else {
                    return Err(GitError::Refused(format!(
                        "{} is a symbolic link or a submodule, which Konfidence does not follow; replace it with the \
                         actual files",
                        entry.path
                    )));
                }
            }
        }
        found.extend(self.texts(&files)?);
        Ok(found)
    }
}

/// Splits the first object off the output of `git cat-file --batch`, in which a line with its size precedes each.
fn next_object(output: &[u8]) -> Option<(&[u8], &[u8])> {
    let (size, rest) = output.split_at(output.iter().position(|byte| *byte == b'\n')? + 1);
    let (content, rest) = rest.split_at_checked(str::from_utf8(size).ok()?.trim_end().parse().ok()?)?;
    Some((content, rest.get(1..)?))
}

#[konfidence_sdk::async_trait]
impl Git for LocalGit {
    async fn head(&self, remote: &Remote, _: Duration) -> Result<String, GitError> {
        let pushed = format!("refs/remotes/origin/{}", remote.branch);
        self.resolve(self.revisions.get(&remote.branch).unwrap_or(&pushed))
    }

    async fn read(&self, _: &Remote, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        self.files(commit, paths)
    }

    async fn list(&self, _: &Remote, commit: &str, folder: &str) -> Result<BTreeMap<String, bool>, GitError> {
        let entries = self.entries("-r", commit, Some(folder).filter(|folder| !folder.is_empty()).as_slice())?;
        Ok(entries.into_iter().map(|entry| (entry.path.clone(), !entry.is_file())).collect())
    }

    async fn history(&self, _: &Remote, request: &HistoryRequest) -> Result<Option<FileHistory>, GitError> {
        // Only the controllers continue a history.
        if request.since.is_some() || request.paths.is_empty() {
            return Ok(None);
        }
        let limit = format!("--max-count={MAX_REVISIONS}");
        let mut arguments = vec!["rev-list", "--first-parent", &limit, "--end-of-options", &request.head, "--"];
        arguments.extend(request.paths.iter().map(String::as_str));
        let mut history = FileHistory::default();
        for commit in self.text(&arguments)?.lines().rev() {
            history.revisions.push((commit.into(), self.files(commit, &request.paths)?));
        }
        let is_shallow = self.text(&["rev-parse", "--is-shallow-repository"])?.trim_end() == "true";
        if !is_shallow && history.revisions.len() < MAX_REVISIONS {
            history.start = HistoryStart::Root;
        }
        Ok(Some(history))
    }

    async fn push(&self, _: &Remote, _: &Commit) -> Result<Option<String>, GitError> {
        read_only()
    }

    async fn pull_request(&self, _: &Remote, _: &str, _: Option<u64>) -> Result<Option<PullRequest>, GitError> {
        read_only()
    }

    async fn open(&self, _: &Remote, _: &str, _: &str) -> Result<PullRequest, GitError> {
        read_only()
    }

    async fn close(&self, _: &Remote, _: u64) -> Result<(), GitError> {
        read_only()
    }

    async fn show_gates(&self, _: &Remote, _: &str, _: bool) -> Result<(), GitError> {
        read_only()
    }
}
