//! The git checkout in which a command runs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use konfidence_sdk::git::Remote;
use konfidence_sdk_git::project::internal::{History, Tree};

use crate::failure::Failure;
use crate::format::complain;
pub(crate) use crate::input::git::git;

/// Maximum size of a file with a field, in bytes.
pub(super) const MAX_FILE: u64 = 4 << 20;

/// Maximum number of commits that `init` examines.
const MAX_COMMITS: usize = 1000;

/// Time after which `init` reads no further commits.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(5);

/// Prints the changed lines of commits, whatever the user's settings are. Large files count as binary.
const LOG: &str = "-c core.quotePath=false -c core.bigFileThreshold=256k -c log.diffMerges=first-parent log --first-parent -m \
                   --format=%h:%ct --patch --unified=0 --inter-hunk-context=0 --diff-filter=M --no-prefix --no-renames --no-color \
                   --no-ext-diff --no-textconv --no-show-signature";

pub(crate) struct Checkout {
    pub(crate) root: PathBuf,
}

impl Checkout {
    pub(crate) fn here() -> Result<Self, Failure> {
        Self::around(Path::new("."))
    }

    /// Returns the checkout that has `file`, and the path of that file from its root.
    pub(crate) fn of_file(file: &Path) -> Result<(Self, String), Failure> {
        let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let checkout = Self::around(folder)?;
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        Ok((checkout, git(folder, &["rev-parse", "--show-prefix"])? + &name))
    }

    fn around(folder: &Path) -> Result<Self, Failure> {
        let root = git(folder, &["rev-parse", "--show-toplevel"]);
        let root = root.map_err(|why| {
            Failure::Usage(format!(
                "run this command in a git checkout of the repository that Argo CD or Flux deploys: {why}"
            ))
        })?;
        Ok(Self { root: root.into() })
    }

    /// Returns the remote origin, with the present branch if that is pushed, and otherwise with its default one.
    pub(crate) fn remote(&self) -> Result<Remote, Failure> {
        let ask = |arguments: &[&str]| git(&self.root, arguments).ok();
        let url = ask(&["config", "remote.origin.url"]).ok_or_else(|| {
            Failure::Usage(
                "this checkout has no git remote named origin: add one that points to the repository that Argo CD \
                 or Flux deploys"
                    .into(),
            )
        })?;
        let present = ask(&["symbolic-ref", "--short", "HEAD"]);
        let default =
            ask(&["symbolic-ref", "refs/remotes/origin/HEAD"]).map(|name| name.replace("refs/remotes/origin/", ""));
        let mut names = present.iter().chain(&default).map(String::as_str).chain(["main", "master"]);
        let branch = names.find(|name| self.has_pushed(name)).or(present.as_deref()).unwrap_or("main");
        if let Some(present) = present.as_ref().filter(|present| !self.has_pushed(present)) {
            complain(format!(
                "note: your current branch {present} has not been pushed to origin; Konfidence will use the branch \
                 {branch}, so check that Argo CD or Flux deploys from that branch"
            ));
        } else if let Some(default) = default.as_ref().filter(|default| *default != branch) {
            complain(format!(
                "note: Konfidence will use the branch {branch}; check that Argo CD or Flux deploys from that branch, \
                 and not from the default branch {default}"
            ));
        }
        Ok(Remote::new(if url.starts_with('/') { format!("file://{url}") } else { url }, branch))
    }

    pub(crate) fn has_pushed(&self, branch: &str) -> bool {
        git(&self.root, &["show-ref", "--verify", &format!("refs/remotes/origin/{branch}")]).is_ok()
    }

    /// Returns the recent changes of versions, and why some could not be read. It never contacts the remote.
    pub(crate) fn history(&self) -> (History, Option<String>) {
        let ask = |line: &str| git(&self.root, &line.split(' ').collect::<Vec<_>>());
        if ask(r"config --get-regexp ^(remote\..*\.promisor|extensions\.partialclone)$").is_ok() {
            // Git would fetch each old file by itself.
            return (
                History::default(),
                Some("this checkout is a partial clone; clone the repository again without --filter".into()),
            );
        }
        let commits = ask(&format!("rev-list --first-parent -{} HEAD --", MAX_COMMITS + 1)).unwrap_or_default();
        let commits: Vec<_> = commits.lines().collect();
        let count = commits.len().saturating_sub(1);
        let is_cut =
            count < MAX_COMMITS && ask("rev-parse --is-shallow-repository").is_ok_and(|answer| answer == "true");
        let mut gap = is_cut.then(|| {
            format!("this checkout is a shallow clone of depth {}; run `git fetch --unshallow`", commits.len())
        });
        let started = tokio::time::Instant::now();
        let mut log = String::new();
        for done in (0..count).step_by(50) {
            if started.elapsed() > HISTORY_TIMEOUT {
                gap = Some(format!("reading the git log timed out after {done} commits"));
                break;
            }
            let Ok(part) = ask(&format!("{LOG} {}..{} --", commits[count.min(done + 50)], commits[done])) else {
                gap = Some(format!("`git log` failed after {done} commits; check the repository with `git fsck`"));
                break;
            };
            log.extend([&part, "\n"]);
        }
        (History::parse(&log), gap)
    }

    /// Returns the tracked files that are wanted as the work tree has them, and all links.
    pub(crate) fn tree(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Tree, Failure> {
        let mut tree = Tree::default();
        for entry in git(&self.root, &["ls-files", "-z", "--stage"])?.split_terminator('\0') {
            let Some((mode, name)) = entry.split_once('\t') else { continue };
            if !mode.starts_with("100") {
                tree.add_link(name);
            } else if let Some((chart, vendored)) = name
                .rsplit_once("/charts/")
                .filter(|(chart, _)| tree.files.contains_key(&format!("{chart}/Chart.yaml")))
                && !is_wanted(name)
            {
                tree.files.entry(format!("{chart}/charts")).or_default().extend([vendored, "\n"]);
            } else if is_wanted(name) || name.ends_with("Chart.lock") || name.ends_with("requirements.lock") {
                match read(&self.root.join(name)) {
                    Ok(text) => tree.files.insert(name.into(), text),
                    Err(why) => tree.unreadable.insert(
                        name.into(),
                        format!("cannot read the file {name} ({why}); it must be UTF-8 and smaller than 4 MiB"),
                    ),
                };
            }
        }
        Ok(tree)
    }
}

fn read(file: &Path) -> std::io::Result<String> {
    if file.metadata()?.len() >= MAX_FILE {
        return Err(std::io::ErrorKind::FileTooLarge.into());
    }
    std::fs::read_to_string(file)
}

/// Returns whether a file's name allows it to be YAML, or something from which YAML is generated.
pub(crate) fn may_be_yaml(name: &str) -> bool {
    let endings = ["yaml", "yml", "gotmpl", "tpl", "tmpl", "j2", "jsonnet", "libsonnet", "cue"];
    Path::new(name).extension().is_none_or(|end| endings.iter().any(|known| end == *known))
}
