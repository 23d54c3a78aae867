//! The git checkout in which a command runs.

use std::path::{Path, PathBuf};

use konfidence_sdk::git::Remote;
use konfidence_sdk::git::project::internal::Tree;

use crate::failure::Failure;
use crate::format::complain;
pub(crate) use crate::input::git::git;

/// Maximum size of a file with a field, in bytes.
const MAX_FILE: u64 = 4 << 20;

pub(crate) struct Checkout {
    pub(crate) root: PathBuf,
}

impl Checkout {
    pub(crate) fn here() -> Result<Self, Failure> {
        let root = git(Path::new("."), &["rev-parse", "--show-toplevel"]);
        let root = root.map_err(|why| {
            Failure::Usage(format!("run this in a git checkout of the repository that is deployed: {why}"))
        })?;
        Ok(Self { root: root.into() })
    }

    /// Returns the remote origin, with the present branch if that is pushed, and otherwise with its default one.
    pub(crate) fn remote(&self) -> Result<Remote, Failure> {
        let ask = |arguments: &[&str]| git(&self.root, arguments).ok();
        let url = ask(&["config", "remote.origin.url"]).ok_or_else(|| {
            Failure::Usage("run this in a git checkout whose remote origin is the repository that is deployed".into())
        })?;
        let present = ask(&["symbolic-ref", "--short", "HEAD"]);
        let default =
            ask(&["symbolic-ref", "refs/remotes/origin/HEAD"]).map(|name| name.replace("refs/remotes/origin/", ""));
        let mut names = present.iter().chain(&default).map(String::as_str).chain(["main", "master"]);
        let branch = names.find(|name| self.has_pushed(name)).or(present.as_deref()).unwrap_or("main");
        if let Some(present) = present.as_ref().filter(|present| !self.has_pushed(present)) {
            complain(format!("note: origin has no branch {present}; check that Argo CD or Flux follows {branch}"));
        } else if let Some(default) = default.as_ref().filter(|default| *default != branch) {
            complain(format!("note: check that Argo CD or Flux follows the branch {branch}, and not {default}"));
        }
        Ok(Remote::new(if url.starts_with('/') { format!("file://{url}") } else { url }, branch))
    }

    pub(crate) fn has_pushed(&self, branch: &str) -> bool {
        git(&self.root, &["show-ref", "--verify", &format!("refs/remotes/origin/{branch}")]).is_ok()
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
            } else if is_wanted(name) || name.ends_with("Chart.lock") {
                match read(&self.root.join(name)) {
                    Ok(text) => tree.files.insert(name.into(), text),
                    Err(why) => tree
                        .unreadable
                        .insert(name.into(), format!("{name} cannot be read ({why}); save it as UTF-8 below 4 MiB")),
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

/// Returns whether a file's name allows it to be YAML, or a template of that.
pub(crate) fn may_be_yaml(name: &str) -> bool {
    Path::new(name).extension().is_none_or(|end| ["yaml", "yml", "gotmpl"].iter().any(|known| end == *known))
}
