//! The files that Kustomize, Helm, Argo CD and Flux read when they are pointed at a folder of a branch.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use konfidence_sdk_base::located::{self, Node};

use crate::glob::{MAX_WILDCARDS, resolve};
use crate::{Files, Git, GitError, Remote};

/// The paths of one branch, and what its kustomization files refer to.
#[derive(Default)]
pub(super) struct Folders {
    paths: BTreeSet<String>,
    /// By folder. That of the root is empty.
    kustomizations: BTreeMap<String, Kustomization>,
    /// The texts of the kustomization files.
    texts: Files,
    /// For a file, the name of the ConfigMap or Secret that Kustomize generates from it.
    pub(super) generated: BTreeMap<String, String>,
}

struct Kustomization {
    /// Its own file, and all that it names.
    files: Vec<String>,
    included: Vec<String>,
}

pub(super) fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// Returns a test of paths against a pattern of Argo CD or Flux. An invalid pattern fits none.
pub(super) fn matcher(pattern: &str) -> impl Fn(&str) -> bool + use<> {
    let pattern = ::glob::Pattern::new(pattern).ok().filter(|_| pattern.matches('*').count() <= MAX_WILDCARDS);
    let options = ::glob::MatchOptions { require_literal_separator: true, ..::glob::MatchOptions::new() };
    move |path| pattern.as_ref().is_some_and(|pattern| pattern.matches_with(path, options))
}

fn is_kustomization(path: &str) -> bool {
    ["kustomization.yaml", "kustomization.yml", "Kustomization"].contains(&split(path).1)
}

/// Returns each scalar below `node` as a path. A generator may write a file as `KEY=FILE`.
fn paths_in(folder: &str, node: &Node) -> Vec<String> {
    let own = node.text().and_then(|text| resolve(folder, text.rsplit('=').next()?));
    let children = node.items().iter().chain(node.entries().iter().map(|[_, value]| value));
    own.into_iter().chain(children.flat_map(|child| paths_in(folder, child))).collect()
}

impl Folders {
    pub(super) async fn read(git: &dyn Git, remote: &Remote) -> Result<Self, GitError> {
        // The apps were read a moment ago, from the same head.
        let head = git.head(remote, Duration::from_secs(10)).await?;
        let listed = git.list(remote, &head, "").await?;
        let paths: BTreeSet<_> = listed.into_iter().filter(|(_, is_link)| !is_link).map(|(path, _)| path).collect();
        let wanted: Vec<_> = paths.iter().filter(|path| is_kustomization(path)).cloned().collect();
        Ok(Self::new(paths, &git.read(remote, &head, &wanted).await?))
    }

    pub(super) fn new(paths: BTreeSet<String>, texts: &Files) -> Self {
        let mut folders = Self { paths, texts: texts.clone(), ..Self::default() };
        for (file, text) in texts.iter().filter(|(file, _)| is_kustomization(file)) {
            let folder = split(file).0;
            let documents = located::parse(text).unwrap_or_default();
            let Some(document) = documents.first() else { continue };
            let items = |key| document.get(key).map_or(&[][..], Node::items);
            for generator in ["configMapGenerator", "secretGenerator"].into_iter().flat_map(items) {
                let name = generator.get("name").and_then(Node::text).unwrap_or_default();
                folders.generated.extend(paths_in(folder, generator).into_iter().map(|file| (file, name.into())));
            }
            let mut files = paths_in(folder, document);
            files.retain(|file| folders.paths.contains(file));
            files.push(file.clone());
            let included = ["resources", "bases", "components"].into_iter().flat_map(items);
            let included = included.flat_map(|item| paths_in(folder, item)).collect();
            folders.kustomizations.insert(folder.into(), Kustomization { files, included });
        }
        folders
    }

    /// Returns the folders of an artifact that has these files, each with its path there and its path in the branch.
    pub(super) fn of_copies(&self, copies: &[(String, String)]) -> Self {
        let texts = copies.iter().filter_map(|(copy, file)| Some((copy.clone(), self.texts.get(file)?.clone())));
        Self::new(copies.iter().map(|(copy, _)| copy.clone()).collect(), &texts.collect())
    }

    /// Returns the files that fit a pattern with `*`, `**`, `?` or `[a-z]`.
    pub(super) fn matching(&self, pattern: &str) -> Vec<String> {
        let Some(start) = pattern.find(['*', '?', '[']) else { return vec![pattern.into()] };
        let below = self.below(split(&pattern[..start]).0).map(|(path, _)| path);
        let fits = matcher(pattern);
        below.filter(|path| fits(path)).cloned().collect()
    }

    /// Returns each file below `folder`, with its path from there.
    pub(super) fn below(&self, folder: &str) -> impl Iterator<Item = (&String, &str)> + use<'_> {
        let prefix = if folder.is_empty() { String::new() } else { format!("{folder}/") };
        self.paths.range(prefix.clone()..).map_while(move |path| Some((path, path.strip_prefix(&prefix)?)))
    }

    /// Returns what Helm reads of the chart in `folder` without being told to. `None`: that is no chart.
    pub(super) fn chart(&self, folder: &str) -> Option<Vec<String>> {
        self.paths.get(&resolve(folder, "Chart.yaml")?)?;
        let own = self.below(folder).filter(|(_, name)| {
            matches!(name.split('/').next(), Some("Chart.yaml" | "values.yaml" | "templates" | "charts"))
        });
        Some(own.map(|(path, _)| path.clone()).collect())
    }

    /// Returns what `kustomize build` reads. `None`: the folder has no kustomization file.
    pub(super) fn kustomized(&self, folder: &str) -> Option<Vec<String>> {
        let mut next = vec![self.kustomizations.get(folder)?];
        let mut visited = BTreeSet::from([folder]);
        let mut files = Vec::new();
        while let Some(kustomization) = next.pop() {
            files.extend_from_slice(&kustomization.files);
            let new = kustomization.included.iter().filter(|included| visited.insert(included));
            next.extend(new.filter_map(|included| self.kustomizations.get(included)));
        }
        Some(files)
    }

    /// Returns what Flux reads. Without a kustomization file it takes every file, and builds each subfolder that has one.
    pub(super) fn applied_by_flux(&self, folder: &str) -> Vec<String> {
        if let Some(files) = self.kustomized(folder) {
            return files;
        }
        let mut files = Vec::new();
        let mut built = BTreeSet::new();
        for (path, _) in self.below(folder) {
            let mut above = path.match_indices('/').map(|(end, _)| &path[..end]);
            match above.find(|above| above.len() > folder.len() && self.kustomizations.contains_key(*above)) {
                Some(subfolder) if built.insert(subfolder) => {
                    files.extend(self.kustomized(subfolder).unwrap_or_default());
                }
                Some(_) => {}
                None => files.push(path.clone()),
            }
        }
        files
    }
}
