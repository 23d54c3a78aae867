//! What the merge of a commit would bring to the branch. Anybody may have made that commit, so all of it is bounded.

use konfidence_sdk::git::{Changes, Files, GitError};

use super::history::MAX_CLONE;
use super::{FETCH, Mirror, command, require_id};

/// How many commits are fetched of both sides to find one that they share: at first, and if that is not enough.
const DEPTHS: [usize; 2] = [50, 2000];
/// Maximum number of files that a commit may change.
const MAX_FILES: usize = 10_000;
/// Maximum size of the texts that are read of each side.
const MAX_BYTES: usize = 16 << 20;

impl Mirror {
    pub(crate) async fn changes(&mut self, commit: &str, paths: &[String]) -> Result<Changes, GitError> {
        require_id(commit)?;
        let found = self.compare(commit, paths).await;
        if self.size() > MAX_CLONE {
            self.folder = None;
        }
        found
    }

    async fn compare(&mut self, commit: &str, paths: &[String]) -> Result<Changes, GitError> {
        let mut changes = Changes::default();
        changes.base = self.merge_base(commit).await?;
        self.commits.extend([changes.base.clone(), commit.into()]);
        let arguments = ["diff-tree", "-r", "-z", "--name-only", "--no-renames", &changes.base, commit];
        let listed = self.git_up_to(command::MAX_OUTPUT, &arguments, "").await?;
        let names = listed.split(|byte| *byte == 0).filter(|name| !name.is_empty()).take(MAX_FILES + 1);
        changes.files = names.map(|name| String::from_utf8_lossy(name).into_owned()).collect();
        if listed.len() == command::MAX_OUTPUT || changes.files.len() > MAX_FILES {
            return Err(GitError::Rejected("it changes more than 10,000 files; split it".into()));
        }
        let wanted: Vec<_> = paths.iter().filter(|path| changes.files.contains(path)).cloned().collect();
        changes.before = self.texts_or_nothing(&changes.base.clone(), &wanted).await?;
        changes.after = self.texts_or_nothing(commit, &wanted).await?;
        Ok(changes)
    }

    async fn merge_base(&mut self, commit: &str) -> Result<String, GitError> {
        let mut branch = format!("+refs/heads/{}:refs/fetched", self.remote.branch);
        for depth in DEPTHS {
            self.git(&[&FETCH[..], &[&format!("--depth={depth}"), &branch, commit]].concat(), "").await?;
            // Beside another commit, git does not deepen a reference that is up to date, so the next fetch names its id.
            branch = self.git(&["rev-parse", "refs/fetched"], "").await?.trim().into();
            // It fails if it finds none.
            let bases = self.git(&["merge-base", "--all", "refs/fetched", commit], "").await.unwrap_or_default();
            let bases: Vec<_> = bases.lines().collect();
            if bases.is_empty() || !self.has_all_after(&bases, commit).await? {
                continue;
            }
            match bases[..] {
                [base] => return Ok(base.into()),
                // One of them may be an ancestor of another, beyond the edge of the clone.
                _ if depth < DEPTHS[DEPTHS.len() - 1] => {}
                _ => return Err(GitError::Rejected("it has several merge bases; rebase it".into())),
            }
        }
        Err(GitError::Rejected("its merge base cannot be found within the last 2,000 commits; rebase it".into()))
    }

    /// Returns whether the clone has all commits of both sides that the `bases` lack.
    ///
    /// Otherwise it may have missed a later base, and have found an older one through a branch that was merged lately.
    async fn has_all_after(&mut self, bases: &[&str], commit: &str) -> Result<bool, GitError> {
        let arguments = [&["rev-list", "--max-parents=0", "refs/fetched", commit, "--not"], bases].concat();
        for edge in self.git(&arguments, "").await?.lines() {
            if !self.is_first_commit(edge).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns an empty text for a link, a folder, and a file that is too large or is no text.
    async fn texts_or_nothing(&mut self, commit: &str, paths: &[String]) -> Result<Files, GitError> {
        self.prefetch(commit, paths).await?;
        let (mut files, mut size) = (Files::new(), 0);
        for path in paths {
            let text = match self.lookup(commit, path).cloned() {
                None | Some(Ok(None)) => continue,
                Some(Ok(Some((mode, id)))) if mode.starts_with("100") => {
                    let bytes = self.git_up_to(command::MAX_OUTPUT, &["cat-file", "blob", &id], "").await?;
                    size += bytes.len();
                    command::text(bytes).unwrap_or_default()
                }
                Some(_) => String::new(),
            };
            if size > MAX_BYTES {
                return Err(GitError::Rejected("it changes more than 16 MiB of files with versions; split it".into()));
            }
            files.insert(path.clone(), text);
        }
        Ok(files)
    }
}
