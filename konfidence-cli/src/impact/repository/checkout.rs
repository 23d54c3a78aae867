//! The work tree of a checkout and its merge base. Nothing is written outside of a temporary folder.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::failure::Failure;
use crate::input::decode;
use crate::input::git::{git, git_with_index};

/// Maximum number of paths on one command line of git.
const MAX_ARGUMENTS: usize = 500;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Before,
    After,
}

pub(super) const SIDES: [Side; 2] = [Side::Before, Side::After];

/// All paths are from its root.
pub(super) struct Checkout {
    pub(super) root: PathBuf,
    /// The files of either side.
    pub(super) files: BTreeSet<PathBuf>,
    pub(super) changed: BTreeSet<PathBuf>,
    links: Vec<PathBuf>,
    /// Its folder `base` has the earlier versions of the changed files.
    scratch: TempDir,
}

impl Checkout {
    pub(super) fn since(base: &str) -> Result<Self, Failure> {
        let root = git(Path::new("."), &["rev-parse", "--show-toplevel"]).map_err(|why| {
            Failure::Usage(format!("--base needs a git checkout, and --from compares any files: {why}"))
        })?;
        let root = Path::new(&root).canonicalize().map_err(Failure::other)?;
        let commit =
            git(&root, &["merge-base", "--end-of-options", base, "HEAD"]).map_err(|_| without_base(&root, base))?;
        let listed = git(&root, &["ls-files", "-z", "-t", "--cached", "--others", "--exclude-standard"])?;
        let listed = || listed.split_terminator('\0').filter_map(|entry| entry.split_once(' '));
        // By default, `git diff` writes the index.
        let statuses = git(&root, &["diff-index", "-z", "--name-status", "--no-renames", &commit, "--"])?;
        let statuses: Vec<_> = statuses.split_terminator('\0').collect();
        let statuses = statuses.as_chunks().0;

        let scratch = TempDir::with_prefix("konfidence-impact-").map_err(Failure::other)?;
        let earlier: Vec<_> = statuses.iter().filter(|[status, _]| *status != "A").map(|[_, path]| *path).collect();
        write_earlier(&root, &commit, &earlier, scratch.path())?;
        let untracked = listed().filter(|(tag, _)| *tag == "?").map(|(_, path)| path);
        let mut changed: BTreeSet<_> =
            statuses.iter().map(|[_, path]| *path).chain(untracked).map(PathBuf::from).collect();
        let content = |file: PathBuf| fs::read_link(&file).map_err(|_| fs::read(&file).ok());
        changed.retain(|path| {
            root.join(path).join(".git").exists()
                || content(root.join(path)) != content(scratch.path().join("base").join(path))
        });
        let files = listed().map(|(_, path)| path.into()).chain(changed.iter().cloned()).collect();
        let mut checkout = Self { root, files, changed, links: Vec::new(), scratch };
        let is_link = |path: &&PathBuf| {
            checkout.root.join(path).is_symlink()
                || (checkout.changed.contains(*path) && checkout.place(Side::Before, path).is_symlink())
        };
        checkout.links = checkout.files.iter().filter(is_link).cloned().collect();
        Ok(checkout)
    }

    fn place(&self, side: Side, path: &Path) -> PathBuf {
        if side == Side::Before && self.changed.contains(path) {
            self.scratch.path().join("base").join(path)
        } else {
            self.root.join(path)
        }
    }

    /// Returns `path` without `..` and without links, and adds those to `links`. `None`: it leaves the repository.
    pub(super) fn resolve(&self, side: Side, path: &Path, links: &mut Vec<PathBuf>) -> Option<PathBuf> {
        let mut resolved = PathBuf::new();
        for part in path.components() {
            match part {
                std::path::Component::Normal(name) => resolved.push(name),
                std::path::Component::CurDir => {}
                std::path::Component::ParentDir if resolved.pop() => {}
                _ => return None,
            }
            if self.links.binary_search(&resolved).is_ok()
                && let Ok(target) = fs::read_link(self.place(side, &resolved))
            {
                links.push(resolved.clone());
                // Linux gives up at the same number.
                resolved = self.resolve(side, &resolved.parent().filter(|_| links.len() < 40)?.join(target), links)?;
            }
        }
        Some(resolved)
    }

    /// Returns the links whose targets have changed.
    pub(super) fn links_to_changes(&self) -> impl Iterator<Item = &PathBuf> {
        self.links.iter().filter(|link| {
            self.resolve(Side::After, link, &mut Vec::new()).is_some_and(|target| self.changed.contains(&target))
        })
    }

    pub(super) fn has(&self, side: Side, path: &Path) -> bool {
        self.files.contains(path) && (!self.changed.contains(path) || self.place(side, path).symlink_metadata().is_ok())
    }

    /// Returns the text of a file. `None`: this side lacks it, or it is no text.
    pub(super) fn text(&self, side: Side, path: &Path) -> Option<String> {
        let file = self.place(side, &self.resolve(side, path, &mut Vec::new())?);
        decode(&crate::impact::files::bytes_of(&file).ok()?).ok()
    }

    /// Returns the files of either side that are `path`, or below it.
    pub(super) fn below<'a>(&'a self, path: &'a Path) -> impl Iterator<Item = &'a PathBuf> {
        self.files.range(path.to_owned()..).take_while(move |file| file.starts_with(path))
    }

    /// Copies some files of one side. Kustomize gets a copy of the work tree too, because it stores the charts that it pulls.
    pub(super) fn copy(&self, side: Side, paths: &BTreeSet<PathBuf>) -> std::io::Result<TempDir> {
        let copy = TempDir::new_in(&self.scratch)?;
        for path in paths {
            let from = self.place(side, path);
            let to = copy.path().join(path);
            let Ok(metadata) = from.symlink_metadata() else { continue };
            to.parent().map_or(Ok(()), fs::create_dir_all)?;
            if metadata.is_symlink() {
                std::os::unix::fs::symlink(fs::read_link(from)?, to)?;
            } else if metadata.is_file() {
                fs::copy(from, to)?;
            }
        }
        Ok(copy)
    }
}

/// Writes files of `commit` as a checkout would, with its line endings and its filters.
fn write_earlier(root: &Path, commit: &str, paths: &[&str], scratch: &Path) -> Result<(), Failure> {
    let index = scratch.join("index");
    git_with_index(root, Some(&index), &["-c", "core.splitIndex=false", "read-tree", commit])?;
    let prefix = format!("--prefix={}/base/", scratch.display());
    for some in paths.chunks(MAX_ARGUMENTS) {
        git_with_index(root, Some(&index), &[&["checkout-index", &prefix, "--"], some].concat())?;
    }
    Ok(())
}

/// Returns why there is no merge base, with the `git fetch` that gets it.
fn without_base(root: &Path, base: &str) -> Failure {
    if base.ends_with('/') {
        return Failure::Usage(format!(
            "{base} names no branch: check that your variable is set, which it may be only for a pull request"
        ));
    }
    let ask = |arguments: &[&str]| git(root, arguments).unwrap_or_default();
    let is_shallow = ask(&["rev-parse", "--is-shallow-repository"]) == "true";
    if !is_shallow && !ask(&["rev-parse", "--verify", "--end-of-options", &format!("{base}^{{commit}}")]).is_empty() {
        return Failure::NotFound(format!(
            "{base} and HEAD have no commit in common: name the branch into which this is merged"
        ));
    }
    let remotes = ask(&["remote"]);
    let source = match base.split_once('/').filter(|(remote, _)| remotes.lines().any(|known| known == *remote)) {
        _ if base.starts_with('-')
            || !base.chars().all(|letter| letter.is_alphanumeric() || "-._/".contains(letter)) =>
        {
            "origin".into()
        }
        Some((remote, branch)) => format!("{remote} +{branch}:refs/remotes/{base}"),
        None if base.len() >= 40 => format!("origin {base}"),
        None => format!("origin {base}:{base}"),
    };
    Failure::NotFound(if is_shallow {
        format!("this shallow clone lacks the merge base with {base}: run `git fetch --unshallow {source}`")
    } else {
        format!("this clone has no {base}: correct that name, or run `git fetch {source}`")
    })
}
