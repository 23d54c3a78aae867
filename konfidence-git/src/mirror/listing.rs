//! The names of the files in a commit. A small repository is listed once for all stages, and a large one folder by folder.

use std::collections::BTreeMap;

use konfidence_sdk::git::GitError;

use super::{Entries, FETCH, Mirror, command, is_link, require_id};

/// Maximum size of one list of files, which is about a million of them.
const MAX_BYTES: usize = 128 << 20;
/// Maximum number of files in a folder of a large repository whose list is kept.
const MAX_KEPT: usize = 10_000;

/// By path, whether that is a link or a submodule.
type Listing = BTreeMap<String, bool>;

/// What has been listed in the commit that was asked for last. Each app whose version waits asks for its folder there.
#[derive(Default)]
pub(super) struct Listings {
    commit: String,
    /// The name of the root is empty.
    by_folder: BTreeMap<String, Listing>,
    /// Whether the list of all files has proved too long to keep.
    is_large: bool,
}

fn listing(entries: Entries) -> Listing {
    entries.into_iter().map(|(path, (mode, _))| (path, is_link(&mode))).collect()
}

impl Mirror {
    /// Returns what `ls-tree` prints. `None`: that has `limit` bytes or more.
    async fn tree(&mut self, arguments: [&str; 2], paths: &[&str], limit: usize) -> Result<Option<Entries>, GitError> {
        let [options, commit] = arguments;
        require_id(commit)?;
        if !self.commits.contains(commit) {
            self.deepened.clear();
            self.git(&[&FETCH[..], &[commit]].concat(), "").await?;
            self.commits.insert(commit.into());
        }
        let listed = self.git_up_to(limit, &[&["ls-tree", options, commit, "--"], paths].concat(), "").await?;
        // No pattern names a file whose name is not UTF-8, so that must not stop the others.
        let entries = listed.split(|byte| *byte == 0).filter_map(|entry| {
            let words: Vec<_> = str::from_utf8(entry).ok()?.splitn(4, [' ', '\t']).collect();
            let [mode, _, id, path] = words[..] else { return None };
            Some((path.into(), (mode.into(), id.into())))
        });
        Ok((listed.len() < limit).then(|| entries.collect()))
    }

    pub(super) async fn whole_tree(
        &mut self,
        options: &str,
        commit: &str,
        paths: &[&str],
    ) -> Result<Entries, GitError> {
        self.tree([options, commit], paths, MAX_BYTES).await?.ok_or_else(|| {
            let why = "has too many files: their list exceeds 128 MiB; give the versions a repository of their own";
            GitError::Refused(format!("{} {why}", self.remote.url))
        })
    }

    pub(crate) async fn list(&mut self, commit: &str, folder: &str) -> Result<Listing, GitError> {
        let (commit, folder) = (self.base_of(commit), folder.trim_end_matches('/'));
        if self.listings.commit != commit {
            self.listings = Listings { commit: commit.clone(), by_folder: BTreeMap::new(), ..self.listings };
        }
        if !self.listings.is_large && self.listings.by_folder.is_empty() {
            let all = self.tree(["-zr", &commit], &[], command::MAX_OUTPUT).await?;
            self.listings.is_large = all.is_none();
            self.listings.by_folder.extend(all.map(|all| (String::new(), listing(all))));
        }
        let Some(files) = ["", folder].into_iter().find_map(|folder| self.listings.by_folder.get(folder)) else {
            let paths = Vec::from_iter(Some(folder).filter(|folder| !folder.is_empty()));
            let files = listing(self.whole_tree("-zr", &commit, &paths).await?);
            self.listings.by_folder.extend((files.len() <= MAX_KEPT).then(|| (folder.into(), files.clone())));
            return Ok(files);
        };
        let near = files.range(folder.to_owned()..).take_while(|(path, _)| path.starts_with(folder));
        let below = near
            .filter(|(path, _)| folder.is_empty() || matches!(path[folder.len()..].chars().next(), None | Some('/')));
        Ok(below.map(|(path, is_link)| (path.clone(), *is_link)).collect())
    }
}
