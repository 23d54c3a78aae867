//! What files have been along the first parents of a commit.
//!
//! All stages on a branch ask about the same commits, so git lists each commit once, and the answers come from that list.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk::git::{FileHistory, Files, GitError, HistoryRequest, HistoryStart};

use super::ancestry::{Merge, Way};
use super::{FETCH, Mirror};

/// How far back a history goes.
struct Limits {
    commits: usize,
    /// The commits among those that change one of the files.
    revisions: usize,
}

const USUAL: Limits = Limits { commits: 1000, revisions: 128 };
const DEEP: Limits = Limits { commits: 5000, revisions: 1024 };
/// Number of commits that a poll fetches at most, so that the new commits usually reach down to the known ones.
pub(super) const POLL_DEPTH: usize = 16;
/// Number of older commits that one request fetches.
const STEP: usize = 250;
/// A clone of this size gets no older commits.
pub(super) const MAX_CLONE: u64 = 128 << 20;
/// Maximum size of a list of commits, and of the texts in one history.
pub(super) const MAX_BYTES: usize = 32 << 20;
/// Maximum number of blobs that are fetched for stages that have not asked yet.
const MAX_AHEAD: usize = 10_000;

/// A commit, and how it differs from its first parent.
#[derive(Default)]
struct Change {
    /// The repository's first commit has none.
    parent: Option<String>,
    /// The blob that each changed path had in the parent, if it was a file there.
    before: BTreeMap<String, Option<String>>,
}

/// The commits that have been listed.
#[derive(Default)]
pub(super) struct Index {
    commits: BTreeMap<String, Change>,
    /// The head that was listed last.
    newest: Option<String>,
    /// The blobs of older commits that the clone has.
    fetched: BTreeSet<String>,
    /// The commits that change too many files to be listed. A history ends at them.
    too_large: BTreeSet<String>,
}

impl Index {
    pub(super) fn is_used(&self) -> bool {
        !self.commits.is_empty()
    }

    /// Adds a commit of our own, with the blobs that it has replaced.
    pub(super) fn add_own(&mut self, id: &str, parent: &str, before: BTreeMap<String, Option<String>>) {
        self.commits.insert(id.into(), Change { parent: Some(parent.into()), before });
    }

    /// Adds the output of `git log --raw -z`. Returns the commit without a parent, which the edge of a shallow clone also is.
    fn add(&mut self, log: &[u8]) -> Option<String> {
        let text = String::from_utf8_lossy(log);
        let mut words = text.split('\0');
        let mut listed: Vec<(&str, Change)> = Vec::new();
        while let Some(word) = words.next() {
            match word.trim_start_matches('\n').split_whitespace().collect::<Vec<_>>()[..] {
                ["commit", id, ref parents @ ..] => {
                    listed.push((id, Change { parent: parents.first().map(|&id| id.into()), ..Change::default() }));
                }
                [mode, _, blob, _, _] => {
                    let blob = mode.starts_with(":100").then(|| blob.to_owned());
                    if let (Some((_, change)), Some(path)) = (listed.last_mut(), words.next()) {
                        change.before.insert(path.into(), blob);
                    }
                }
                _ => {}
            }
        }
        if log.len() >= MAX_BYTES {
            // The last commit may lack some of its files.
            let cut = listed.pop().filter(|_| listed.is_empty());
            self.too_large.extend(cut.map(|(id, _)| id.to_owned()));
        }
        let last = listed.pop_if(|(_, change)| change.parent.is_none()).map(|(id, _)| id.to_owned());
        self.commits.extend(listed.into_iter().map(|(id, change)| (id.to_owned(), change)));
        last
    }
}

/// The blob of each file in one commit.
type Blobs = BTreeMap<String, String>;

/// A way along the parents of a commit.
#[derive(Default)]
struct Walk {
    /// The revisions of the files, and all commits on the way, both newest first.
    revisions: Vec<(String, Blobs)>,
    walked: Vec<String>,
    /// Where it has ended, and what the files are there.
    start: HistoryStart,
    blobs: Blobs,
}

/// Returns the whole blobs in the output of `git cat-file --batch`, which may have been cut off.
pub(super) fn blobs_in(mut output: &[u8]) -> BTreeMap<String, &[u8]> {
    let mut next = || {
        let (header, rest) = output.split_at_checked(output.iter().position(|byte| *byte == b'\n')? + 1)?;
        let header = String::from_utf8_lossy(header);
        let [id, "blob", size] = header.split_whitespace().collect::<Vec<_>>()[..] else { return None };
        let (text, rest) = rest.split_at_checked(size.parse().ok()?)?;
        output = rest.get(1..)?;
        Some((id.to_owned(), text))
    };
    std::iter::from_fn(&mut next).collect()
}

impl Mirror {
    pub(crate) async fn history(&mut self, request: &HistoryRequest) -> Result<FileHistory, GitError> {
        let mut history = FileHistory::default();
        let mut walk = self.walk(request).await?;
        if let Some(since) = request.since.as_ref().filter(|_| walk.start != HistoryStart::Since) {
            let depth = if request.is_deep { DEEP.commits } else { USUAL.commits };
            match self.way_to(&request.head, since, depth).await? {
                Way::Through(merges) => walk = self.walk_through(request, &merges).await?.unwrap_or(walk),
                Way::None => history.is_rewritten = true,
                Way::Unknown => {}
            }
        }
        let Walk { revisions, walked, start, .. } = walk;
        let texts = self.texts_of(&revisions, &walked).await?;
        history.start = start;
        let mut size = 0;
        for (commit, blobs) in revisions {
            let files = blobs.into_iter().map(|(path, id)| Some((path, texts.get(&id)?.clone())));
            let Some(files) = files.collect::<Option<Files>>().filter(|_| size < MAX_BYTES) else {
                history.start = HistoryStart::Cut;
                break;
            };
            size += files.values().map(String::len).sum::<usize>();
            history.revisions.push((commit, files));
        }
        history.revisions.reverse();
        Ok(history)
    }

    /// Walks to the commit `since` of `request`, and follows another parent at each of the `merges`. `None`: that is too far.
    async fn walk_through(&mut self, request: &HistoryRequest, merges: &[Merge]) -> Result<Option<Walk>, GitError> {
        let mut whole = Walk { start: HistoryStart::BehindMerge, ..Walk::default() };
        let mut part = request.clone();
        for merge in merges.iter().map(Some).chain([None]) {
            part.since = merge.map(|merge| merge.commit.clone()).or(request.since.clone());
            let walk = self.walk(&part).await?;
            whole.revisions.extend(walk.revisions);
            whole.walked.extend(walk.walked);
            if merges.is_empty() || walk.start != HistoryStart::Since || whole.revisions.len() > DEEP.revisions {
                return Ok(None);
            }
            if let Some(Merge { commit, parent }) = merge {
                whole.revisions.push((commit.clone(), walk.blobs));
                part.head.clone_from(parent);
            }
        }
        Ok(Some(whole))
    }

    /// Follows the first parents.
    async fn walk(&mut self, request: &HistoryRequest) -> Result<Walk, GitError> {
        let limits = if request.is_deep { DEEP } else { USUAL };
        let entries = self.entries(&request.head, &request.paths).await?.into_iter();
        let mut blobs: Blobs =
            entries.filter(|(_, (mode, _))| mode.starts_with("100")).map(|(path, (_, id))| (path, id)).collect();
        let (mut revisions, mut walked) = (Vec::new(), Vec::new());
        let mut commit = request.head.clone();
        while request.since.as_ref() != Some(&commit) {
            let is_within = walked.len() < limits.commits && revisions.len() < limits.revisions;
            if is_within && !self.index.commits.contains_key(&commit) && !self.index.too_large.contains(&commit) {
                self.list_from(&commit, walked.is_empty()).await?;
            }
            let Some(change) = self.index.commits.get(&commit).filter(|_| is_within) else {
                revisions.push((commit, blobs.clone()));
                return Ok(Walk { revisions, walked, start: HistoryStart::Cut, blobs });
            };
            let changed: Vec<_> = request.paths.iter().filter_map(|path| change.before.get_key_value(path)).collect();
            if !changed.is_empty() || (change.parent.is_none() && !blobs.is_empty()) {
                revisions.push((commit.clone(), blobs.clone()));
            }
            for (path, blob) in changed {
                blobs.remove(path);
                blobs.extend(blob.clone().map(|blob| (path.clone(), blob)));
            }
            let Some(parent) = change.parent.clone() else {
                return Ok(Walk { revisions, walked, start: HistoryStart::Root, blobs });
            };
            walked.push(std::mem::replace(&mut commit, parent));
        }
        Ok(Walk { revisions, walked, start: HistoryStart::Since, blobs })
    }

    /// Adds `commit` and commits before it to the index, unless the clone is too large to get them.
    async fn list_from(&mut self, commit: &str, is_head: bool) -> Result<(), GitError> {
        if is_head && let Some(known) = self.index.newest.replace(commit.into()) {
            self.list_commits(&[commit, "--not", &known]).await?;
        }
        if !self.index.commits.contains_key(commit) && self.size() < MAX_CLONE {
            self.deepened.clear();
            self.git(&[&FETCH[..], &[&format!("--depth={}", STEP + 1), commit]].concat(), "").await?;
            self.list_commits(&[commit]).await?;
        }
        Ok(())
    }

    async fn list_commits(&mut self, range: &[&str]) -> Result<(), GitError> {
        let log =
            "-c log.showRoot=false log --first-parent --diff-merges=first-parent --raw --no-abbrev --no-renames -z";
        let options = ["--format=commit %H %P", &format!("--max-count={}", STEP + 1)];
        let arguments = [&log.split(' ').collect::<Vec<_>>(), &options[..], range].concat();
        let log = self.git_up_to(MAX_BYTES, &arguments, "").await?;
        if let Some(last) = self.index.add(&log)
            && self.is_first_commit(&last).await?
        {
            self.index.commits.insert(last, Change::default());
        }
        Ok(())
    }

    /// Returns the size of the packs that were fetched.
    pub(super) fn size(&self) -> u64 {
        let packs =
            self.folder.iter().flat_map(|folder| std::fs::read_dir(folder.path().join("objects/pack"))).flatten();
        packs.filter_map(|pack| Some(pack.ok()?.metadata().ok()?.len())).sum()
    }

    /// Returns the texts of `revisions` by their blobs. If they are too large together, the oldest are missing.
    async fn texts_of(
        &mut self,
        revisions: &[(String, Blobs)],
        walked: &[String],
    ) -> Result<BTreeMap<String, String>, GitError> {
        let (mut texts, mut unread, mut seen) = (BTreeMap::new(), Vec::new(), BTreeSet::new());
        for (path, id) in revisions.iter().flat_map(|(_, blobs)| blobs).filter(|(_, id)| seen.insert(*id)) {
            match self.kept_text(path, id) {
                Some(text) => _ = texts.insert(id.clone(), text.clone()),
                None => unread.push(id.clone()),
            }
        }
        if unread.iter().any(|id| !self.index.fetched.contains(id)) {
            let mut wanted = self.blobs_of_other_stages(walked);
            wanted.extend(unread.iter().cloned());
            wanted.retain(|id| self.index.fetched.insert(id.clone()));
            self.fetch_blobs(wanted).await;
        }
        if !unread.is_empty() {
            let output = self.git_up_to(MAX_BYTES, &["cat-file", "--batch"], &(unread.join("\n") + "\n")).await?;
            texts.extend(blobs_in(&output).into_iter().map(|(id, blob)| (id, String::from_utf8_lossy(blob).into())));
        }
        Ok(texts)
    }

    /// Returns the older blobs of all files that have been read here, since their stages are about to ask for them.
    fn blobs_of_other_stages(&self, walked: &[String]) -> BTreeSet<String> {
        let mut counts = BTreeMap::<&str, usize>::new();
        let changes =
            walked.iter().filter_map(|commit| self.index.commits.get(commit)).flat_map(|change| &change.before);
        let wanted = changes.filter(|(path, _)| {
            let count = counts.entry(path).or_default();
            *count += 1;
            *count <= USUAL.revisions && self.lookups.contains_key(*path)
        });
        wanted.filter_map(|(_, blob)| blob.clone()).take(MAX_AHEAD).collect()
    }
}
