//! The files of a branch that a project's patterns match.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::Apps;
use crate::settings::entry::{AppsEntry, FieldPattern};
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
            format!(
                "{path} is a symbolic link or a submodule, which Konfidence does not follow; \
                 replace it with the actual files"
            ),
        );
    }
}

/// A file in which a field's pattern looks for the versions of one app.
pub(super) struct Source<'a> {
    pub(super) app: String,
    /// The text that `{app}` stands for.
    pub(super) key: String,
    pub(super) path: &'a String,
    pub(super) text: &'a str,
}

/// Refuses more Stages than a project may have.
pub(super) fn require_at_most(stages: usize) -> Result<(), String> {
    if stages <= MAX_STAGES {
        return Ok(());
    }
    Err(format!(
        "the patterns would create {stages} Stages, but a project may have at most 2,000; \
         make the patterns more specific, or split the project"
    ))
}

impl Apps {
    /// Returns the files of one field in one stage, also for the apps of `except`.
    ///
    /// A broken file whose keys name the apps is an error, because they would all count as gone otherwise.
    pub(super) fn sources<'a>(
        &self,
        entry: &AppsEntry,
        field: &FieldPattern,
        stage: &str,
        tree: &'a Tree,
    ) -> Result<Vec<Source<'a>>, String> {
        if let Some(name) = field.file_in.keys().find(|name| self.environments.iter().all(|known| known.name != **name))
        {
            return Err(format!("the key {name} in `fileIn` is not one of the project's `stages`; fix or remove it"));
        }
        let pattern = entry.files_of(field, stage);
        // Prod's `{app}.yaml` also matches `cart-dev.yaml`.
        let is_of_other_stage = |path: &str| {
            let mut others = self.environments.iter().filter(|other| !field.file_in.contains_key(&other.name));
            field.file_in.contains_key(stage)
                && others.any(|other| glob::find(&entry.files_of(field, &other.name), path).is_some())
        };
        let mut sources = Vec::new();
        for (path, text) in &tree.files {
            if let Some(found) = glob::find(&pattern, path)
                && !is_of_other_stage(path)
            {
                let apps = entry.apps_in(field, stage, &found, (path, text))?;
                sources.extend(apps.into_iter().map(|(app, key)| Source { app, key, path, text }));
            }
        }
        Ok(sources)
    }

    /// Returns whether a pattern of any stage matches `path`, also for an app of `except`.
    pub fn matches(&self, path: &str) -> bool {
        self.stages_of(path).next().is_some()
    }

    /// Returns each entry, app and stage whose pattern matches `path`. The app is empty if the file's keys name it.
    pub(super) fn stages_of<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (&'a AppsEntry, String, &'a str)> {
        let fields = self.entries.iter().flat_map(|entry| {
            let by_files = entry.fields.chunk_by(|one, other| one.file == other.file && one.file_in == other.file_in);
            by_files.map(move |fields| (entry, &fields[0]))
        });
        fields.flat_map(move |(entry, field)| {
            self.environments.iter().filter_map(move |stage| {
                let found = glob::find(&entry.files_of(field, &stage.name), path)?;
                let app = field.app_name(&stage.name, &found).or(entry.name.clone()).unwrap_or_default();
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
        require_at_most(stages.len())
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
        let fields = self.entries.iter().flat_map(|entry| entry.fields.iter().map(move |field| (entry, field)));
        let patterns = fields
            .flat_map(|(entry, field)| self.environments.iter().map(move |stage| entry.files_of(field, &stage.name)));
        let patterns: Vec<_> = patterns.collect();
        let tops = patterns.iter().map(|pattern| {
            let top = pattern.trim_start_matches("./").split_once('/').map(|(top, _)| top);
            top.filter(|top| !top.contains(['*', '{']) && *top != "..").unwrap_or_default()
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
                paths.extend(crate::fields::chart_pins(&path).into_iter().flatten().chain([path]));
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
