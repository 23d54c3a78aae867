//! A bare, shallow clone of one branch. It has only the blobs that were read, if the host can send those later.

mod ancestry;
mod changes;
mod history;
mod listing;
mod pushing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt;
use std::time::{Duration, Instant};

use konfidence_registry::Scratch;
use konfidence_sdk::git::{Files, GitError, LoggedCommit, Remote};

use super::command;

/// After so many commits the clone is made anew, which is cheaper than collecting its garbage.
const MAX_COMMITS: usize = 500;
/// The same once it has so many bytes of files that have changed since.
const MAX_GARBAGE: usize = 4 << 20;
/// Maximum number of commits in a history.
const MAX_LOG: usize = 50;
/// The pause after a host has refused a fetch for its rate limit. Git does not pass `Retry-After` on.
const RATE_LIMIT_PAUSE: Duration = Duration::from_mins(1);
const FETCH: [&str; 6] = ["fetch", "--quiet", "--depth=1", "--no-tags", "--filter=blob:none", "origin"];

/// The mode and the object id of each path.
type Entries = BTreeMap<String, (String, String)>;

/// The mode and the object id of a path in one commit, if that has it.
type Lookup = Result<Option<(String, String)>, GitError>;

/// Maximum number of paths in one command line.
const MAX_PATHS: usize = 500;

fn is_link(mode: &str) -> bool {
    ["120000", "160000"].contains(&mode)
}

/// Returns the folders above `path`, and that itself.
fn ancestry(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(end, _)| &path[..end]).chain([path])
}

pub(super) struct Mirror {
    pub(super) remote: Remote,
    /// It is taken out while git runs. So a run that is cancelled takes the clone with it, and leaves no lock file behind.
    folder: Option<Scratch>,
    /// The head, and when the request that showed it began.
    head: Option<(Instant, String)>,
    /// When the host was last asked where `HEAD` points, and the branch that it has named.
    default_branch: Option<(Instant, Option<String>)>,
    commits: BTreeSet<String>,
    own: BTreeMap<String, pushing::OwnCommit>,
    /// Those whose history has been fetched. A shallow fetch cuts that off again.
    deepened: BTreeSet<String>,
    /// The last failure to fetch the head, and when it or its pause ended. The callers that have waited for it share it.
    outage: Option<(Instant, GitError)>,
    /// What each path is in the commits in which it was looked up last, newest first.
    lookups: BTreeMap<String, Vec<(String, Lookup)>>,
    /// The commit in which a path had to be looked up last.
    last_lookup: String,
    /// The last history that was read, with its two ends. One commit of a bot can make every app ask for it.
    last_log: Option<([String; 2], Vec<LoggedCommit>)>,
    listings: listing::Listings,
    /// The object ids and the texts of each path that were read last, newest first. A release reads two versions.
    texts: BTreeMap<String, Vec<(String, String)>>,
    /// The size of the texts that were read and are no longer kept. The clone still has them.
    garbage: usize,
    index: history::Index,
    graph: ancestry::Graph,
}

fn scratch_failure(why: &io::Error) -> GitError {
    if matches!(why.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
        return command::full_disk();
    }
    GitError::Unavailable(format!("the temporary folder for git is not usable: {why}"))
}

fn require_id(commit: &str) -> Result<(), GitError> {
    if commit.len() < 40 || !commit.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(GitError::Refused(format!("{commit:?} is not the id of a commit")));
    }
    Ok(())
}

impl Mirror {
    pub(super) fn new(remote: &Remote) -> Self {
        Self {
            remote: remote.clone(),
            folder: None,
            head: None,
            default_branch: None,
            commits: BTreeSet::new(),
            own: BTreeMap::new(),
            deepened: BTreeSet::new(),
            outage: None,
            lookups: BTreeMap::new(),
            last_lookup: String::new(),
            last_log: None,
            listings: listing::Listings::default(),
            texts: BTreeMap::new(),
            garbage: 0,
            index: history::Index::default(),
            graph: ancestry::Graph::default(),
        }
    }

    #[cfg(test)]
    pub(super) fn folder(&self) -> Option<&std::path::Path> {
        self.folder.as_ref().map(Scratch::path)
    }

    pub(super) async fn prepare(&mut self) -> Result<(), GitError> {
        if self.folder.is_some() && self.commits.len() < MAX_COMMITS && self.garbage < MAX_GARBAGE {
            return Ok(());
        }
        let folder = Scratch::new("git").map_err(|why| scratch_failure(&why))?;
        for (name, text) in [("ca.crt", &self.remote.credentials.ca), ("key", &self.remote.credentials.signing_key)] {
            let file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(folder.path().join(name));
            file.and_then(|mut file| writeln!(file, "{text}")).map_err(|why| scratch_failure(&why))?;
        }
        let init = ["init", "--quiet", "--bare", "--template="];
        command::run(&self.remote, folder.path(), &init, "", command::MAX_OUTPUT).await??;
        *self = Self { folder: Some(folder), outage: self.outage.take(), ..Self::new(&self.remote) };
        Ok(())
    }

    async fn git(&mut self, arguments: &[&str], input: &str) -> Result<String, GitError> {
        command::text(self.git_up_to(command::MAX_OUTPUT, arguments, input).await?)
    }

    /// Returns the first `limit` bytes of the output.
    async fn git_up_to(&mut self, limit: usize, arguments: &[&str], input: &str) -> Result<Vec<u8>, GitError> {
        let folder = self.folder.take().ok_or_else(|| scratch_failure(&io::Error::other("git was interrupted")))?;
        let output = command::run(&self.remote, folder.path(), arguments, input, limit).await?;
        self.folder = Some(folder);
        output
    }

    fn known_head(&self, not_before: Instant) -> Option<String> {
        self.head.clone().filter(|(at, _)| *at >= not_before).map(|(_, head)| head)
    }

    async fn has_branch(&mut self, reference: &str) -> Result<bool, GitError> {
        Ok(!self.git(&["ls-remote", "--heads", "origin", reference], "").await?.is_empty())
    }

    /// Returns the branch to which the repository's `HEAD` points. During an outage, the fetch of the head reports that.
    pub(super) async fn default_branch(&mut self, not_before: Instant) -> Option<String> {
        if self.outage.is_none() && self.default_branch.as_ref().is_none_or(|(at, _)| *at < not_before) {
            let listed = self.git(&["ls-remote", "--symref", "origin", "HEAD"], "").await.unwrap_or_default();
            let branch = listed.lines().find_map(|line| line.strip_prefix("ref: refs/heads/")?.strip_suffix("\tHEAD"));
            self.default_branch = Some((Instant::now(), branch.map(str::to_owned)));
        }
        self.default_branch.clone()?.1
    }

    /// Returns the head. A fetch asks for its one reference, where `ls-remote` would download all branches.
    pub(super) async fn head(&mut self, not_before: Instant) -> Result<String, GitError> {
        if let Some(head) = self.known_head(not_before) {
            return Ok(head);
        }
        if let Some((_, error)) = self.outage.as_ref().filter(|(at, _)| *at >= not_before) {
            return Err(error.clone());
        }
        let began = Instant::now();
        let branch = format!("+refs/heads/{}:refs/fetched", self.remote.branch);
        self.deepened.clear();
        let depth = format!("--depth={}", if self.index.is_used() { history::POLL_DEPTH } else { 1 });
        let fetched = self.git(&[&FETCH[..], &[&depth, &branch]].concat(), "").await;
        self.outage = fetched.clone().err().map(|error| {
            let pause = if error == command::rate_limit(&self.remote) { RATE_LIMIT_PAUSE } else { Duration::ZERO };
            (Instant::now() + pause, error)
        });
        fetched?;
        let head = self.git(&["rev-parse", "refs/fetched"], "").await?.trim().to_owned();
        self.commits.insert(head.clone());
        if self.head.replace((began, head.clone())).is_none_or(|(_, last)| last != head) {
            // All stages are about to read their files there, and each would fetch its new ones by itself.
            _ = self.prefetch(&head, &Vec::from_iter(self.texts.keys().cloned())).await;
        }
        Ok(head)
    }

    fn lookup(&self, commit: &str, path: &str) -> Option<&Lookup> {
        self.lookups.get(path)?.iter().find(|(known, _)| known == commit).map(|(_, lookup)| lookup)
    }

    /// Looks up those of `paths` that are not known for `commit` yet.
    async fn look_up(&mut self, commit: &str, paths: &[String]) -> Result<(), GitError> {
        let is_unknown = |path: &&String| self.lookup(commit, path).is_none();
        let mut unknown: BTreeSet<_> = paths.iter().filter(is_unknown).cloned().collect();
        if unknown.is_empty() {
            return Ok(());
        }
        // A commit that two callers ask for in a row is a new head, which all stages are about to read.
        if self.last_lookup == commit {
            unknown.extend(self.lookups.keys().filter(is_unknown).cloned());
        }
        self.last_lookup = commit.into();
        for paths in Vec::from_iter(unknown).chunks(MAX_PATHS) {
            let wanted: BTreeSet<_> = paths.iter().flat_map(|path| ancestry(path)).collect();
            let entries = self.whole_tree("-zt", commit, &Vec::from_iter(wanted)).await?;
            for path in paths {
                let lookup = match ancestry(path).find(|part| entries.get(*part).is_some_and(|(mode, _)| is_link(mode)))
                {
                    Some(link) => Err(GitError::Refused(format!(
                        "{link} is a symbolic link or a submodule; name the file itself"
                    ))),
                    None => Ok(entries.get(path).cloned()),
                };
                let kept = self.lookups.entry(path.clone()).or_default();
                kept.truncate(2);
                kept.insert(0, (commit.into(), lookup));
            }
        }
        Ok(())
    }

    /// Returns what those of `paths` are that `commit` has. A folder has the id that it had before our own commits, which keep all names.
    async fn find<'a>(&mut self, commit: &str, paths: &'a [String]) -> Result<Vec<(&'a String, Lookup)>, GitError> {
        let base = self.base_of(commit);
        self.look_up(&base, paths).await?;
        let own: Vec<_> = self.own_commits(commit).collect();
        let find = |path: &String| {
            let changed = own.iter().find_map(|own| own.changed.get(path));
            changed.map(|entry| Ok(Some(entry.clone()))).or_else(|| self.lookup(&base, path).cloned())
        };
        Ok(paths.iter().filter_map(|path| Some((path, find(path)?))).collect())
    }

    async fn entries(&mut self, commit: &str, paths: &[String]) -> Result<Entries, GitError> {
        let found = self.find(commit, paths).await?.into_iter();
        let found = found.filter_map(|(path, lookup)| Some((path, lookup.transpose()?)));
        found.map(|(path, entry)| Ok((path.clone(), entry?))).collect()
    }

    /// Reads the blobs of `paths` with one request and one process, where each would need its own.
    pub(super) async fn prefetch(&mut self, commit: &str, paths: &[String]) -> Result<(), GitError> {
        let unread = self.find(commit, paths).await?.into_iter().filter_map(|(path, lookup)| {
            let (mode, id) = lookup.ok()??;
            (mode != "040000" && self.kept_text(path, &id).is_none()).then_some((path, id))
        });
        let unread: Vec<_> = unread.collect();
        let ids: BTreeSet<_> = unread.iter().map(|(_, id)| id.clone()).collect();
        if ids.len() > 1 {
            self.fetch_blobs(ids.clone()).await;
            // What is missing here is read by itself afterwards, and gets its own error then.
            let input = Vec::from_iter(ids).join("\n") + "\n";
            let output =
                self.git_up_to(command::MAX_OUTPUT, &["cat-file", "--batch"], &input).await.unwrap_or_default();
            let blobs = history::blobs_in(&output);
            for (path, id) in unread {
                if let Some(text) = blobs.get(&id).and_then(|blob| str::from_utf8(blob).ok()) {
                    self.keep_text(path, id, text.into());
                }
            }
        }
        Ok(())
    }

    async fn fetch_blobs(&mut self, ids: BTreeSet<String>) {
        if ids.len() > 1 {
            let fetch = "-c fetch.negotiationAlgorithm=noop fetch --quiet --no-tags --filter=blob:none --stdin origin";
            let input = Vec::from_iter(ids).join("\n") + "\n";
            // A host without filters has sent all blobs already, and refuses this.
            _ = self.git(&fetch.split(' ').collect::<Vec<_>>(), &input).await;
        }
    }

    fn kept_text(&self, path: &str, id: &str) -> Option<&String> {
        self.texts.get(path)?.iter().find(|(known, _)| known == id).map(|(_, text)| text)
    }

    pub(super) async fn read(&mut self, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        let mut files = Files::new();
        for (path, (mode, id)) in self.entries(commit, paths).await? {
            let text = self.text(&path, &mode, id).await?;
            files.insert(path, text);
        }
        Ok(files)
    }

    async fn text(&mut self, path: &str, mode: &str, id: String) -> Result<String, GitError> {
        if let Some(text) = self.kept_text(path, &id) {
            return Ok(text.clone());
        }
        let arguments = if mode == "040000" { ["ls-tree", "--name-only", &id] } else { ["cat-file", "blob", &id] };
        let text = self.git(&arguments, "").await.map_err(|why| match why {
            GitError::DiskFull(_) => why,
            _ => GitError::Unavailable(format!("{path}: {why}")),
        })?;
        self.keep_text(path, id, text.clone());
        Ok(text)
    }

    fn keep_text(&mut self, path: &str, id: String, text: String) {
        let kept = self.texts.entry(path.into()).or_default();
        kept.retain(|(known, _)| *known != id);
        kept.insert(0, (id, text));
        self.garbage += kept.split_off(kept.len().min(2)).iter().map(|(_, text)| text.len()).sum::<usize>();
    }

    pub(super) async fn log(&mut self, from: &str, to: &str) -> Result<Vec<LoggedCommit>, GitError> {
        [from, to].into_iter().try_for_each(require_id)?;
        if let Some((_, commits)) = self.last_log.as_ref().filter(|(ends, _)| *ends == [from, to]) {
            return Ok(commits.clone());
        }
        let depth = format!("--depth={}", MAX_LOG + 1);
        if !self.deepened.contains(from) || !self.deepened.contains(to) {
            self.git(&[&FETCH[..], &[&depth, from, to]].concat(), "").await?;
            self.deepened.extend([from, to].map(str::to_owned));
        }
        self.commits.extend([from, to].map(str::to_owned));
        // No message and no name of a file has a NUL, and only one between two commits is followed by another.
        let options = [
            "-c",
            "log.showRoot=false",
            "log",
            "--format=%x00%x00%H%n%an%n%B%x00",
            "-c",
            "--name-only",
            "--no-renames",
        ];
        let range = [&*format!("--max-count={MAX_LOG}"), to, "--not", from];
        let log = self.git(&[&options[..], &range].concat(), "").await?;
        let commits = log.split("\0\0").filter_map(|entry| {
            let (head, files) = entry.split_once('\0')?;
            let [id, author, message] = head.splitn(3, '\n').collect::<Vec<_>>()[..] else { return None };
            let mut commit = LoggedCommit::default();
            commit.id = id.into();
            commit.author = author.into();
            commit.message = message.into();
            commit.files = files.lines().filter(|file| !file.is_empty()).map(str::to_owned).collect();
            Some(commit)
        });
        let commits: Vec<_> = commits.collect();
        self.commits.extend(commits.iter().map(|commit| commit.id.clone()));
        self.last_log = Some(([from, to].map(str::to_owned), commits.clone()));
        Ok(commits)
    }
}
