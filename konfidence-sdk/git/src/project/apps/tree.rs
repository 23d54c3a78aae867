//! The files of a branch that a project's patterns match.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Apps;
use super::config::AppsEntry;
use crate::{Credentials, Files, Git, GitError, Remote, glob};

/// Maximum number of Stages in one project.
const MAX_STAGES: usize = 2000;

/// Files of one branch.
#[derive(Clone, Default)]
pub struct Tree {
    /// The text of each file.
    pub files: Files,
    /// Why each of the others cannot be read.
    pub unreadable: BTreeMap<String, String>,
}

/// Trees by their branches.
pub type Trees = BTreeMap<String, Tree>;

impl Tree {
    /// Notes a path that is never followed.
    pub fn add_link(&mut self, path: &str) {
        self.unreadable.insert(
            path.into(),
            format!("{path} is a symbolic link or a submodule; replace it by the files themselves"),
        );
    }
}

impl Apps {
    /// Returns whether a pattern of any stage matches `path`, also for an app of `except`.
    pub fn matches(&self, path: &str) -> bool {
        self.stages_of(path).next().is_some()
    }

    /// Returns each entry, app and stage whose pattern matches `path`.
    pub(super) fn stages_of<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a AppsEntry, &'a str, &'a str)> {
        let fields = self.entries.iter().flat_map(|entry| entry.fields.iter().map(move |field| (entry, field)));
        fields.flat_map(move |(entry, field)| {
            self.environments.iter().filter_map(move |stage| {
                let app = glob::find(&entry.files_of(field, &stage.name), path)?.app.or(entry.name.as_deref())?;
                Some((entry, app, &*stage.name))
            })
        })
    }

    /// Refuses too many Stages by the names of the files, before any is read.
    pub(super) fn require_few<'a>(&self, paths: impl Iterator<Item = &'a String>) -> Result<(), String> {
        let mut stages = BTreeSet::new();
        for path in paths {
            stages.extend(
                self.stages_of(path).filter(|(entry, app, _)| !entry.excludes(app)).map(|(_, app, stage)| (app, stage)),
            );
        }
        if stages.len() <= MAX_STAGES {
            return Ok(());
        }
        Err(format!(
            "the patterns give {} Stages, and a project may have 2,000; narrow them, or make several projects",
            stages.len()
        ))
    }

    /// Reads the head of each branch.
    pub async fn read(&self, git: &dyn Git, credentials: &Credentials) -> Result<Trees, String> {
        let mut trees = Trees::new();
        for target in self.environments.iter().map(|stage| &stage.target) {
            if !trees.contains_key(&target.branch) {
                let remote = Remote { credentials: credentials.clone(), ..Remote::new(&target.url, &target.branch) };
                trees.insert(
                    target.branch.clone(),
                    self.read_branch(git, &remote).await.map_err(|error| error.to_string())?,
                );
            }
        }
        Ok(trees)
    }

    async fn read_branch(&self, git: &dyn Git, remote: &Remote) -> Result<Tree, GitError> {
        let head = git.head(remote, Duration::ZERO).await?;
        let patterns =
            self.entries.iter().flat_map(|entry| &entry.fields).map(|field| field.file.trim_start_matches("./"));
        let tops = patterns.map(|pattern| {
            pattern.split('/').next().filter(|top| !top.contains(['*', '{']) && *top != "..").unwrap_or_default()
        });
        let mut listed = BTreeMap::new();
        for folder in tops.collect::<BTreeSet<_>>() {
            listed.extend(git.list(remote, &head, folder).await?);
        }
        self.require_few(listed.keys()).map_err(GitError::Refused)?;
        let mut tree = Tree::default();
        let mut paths = Vec::new();
        for (path, is_link) in listed {
            if is_link {
                tree.add_link(&path);
            } else if self.matches(&path) {
                let chart = path
                    .strip_suffix("Chart.yaml")
                    .map(|folder| ["Chart.lock", "charts"].map(|name| format!("{folder}{name}")));
                paths.extend(chart.into_iter().flatten().chain([path]));
            }
        }
        if let Ok(files) = git.read(remote, &head, &paths).await {
            return Ok(Tree { files, ..tree });
        }
        // One file that is too large or no text holds up only its own app.
        git.head(remote, Duration::ZERO).await?;
        for path in paths {
            match git.read(remote, &head, std::slice::from_ref(&path)).await {
                Ok(file) => tree.files.extend(file),
                Err(why) => _ = tree.unreadable.insert(path, why.to_string()),
            }
        }
        Ok(tree)
    }
}
