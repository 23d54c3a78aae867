//! The objects of Argo CD and Flux in one cluster, and the files of our branch that each of them reads.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::git::GitTarget;
use serde_json::Value;

use super::folders::Folders;
use crate::access::identity;
use crate::glob::{self, resolve};
use crate::observe::kinds::Body;
use crate::observe::{Kind, argocd, flux, items, text};

/// An Application, a Kustomization or a HelmRelease.
pub(super) struct Applier {
    pub(super) kind: Kind,
    pub(super) body: Body,
}

/// What the search sees of one cluster.
pub(super) struct Cluster {
    /// By `KIND/NAMESPACE/NAME`.
    pub(super) appliers: BTreeMap<String, Applier>,
    /// Flux's `GitRepository` objects, or why they cannot be listed.
    pub(super) repositories: Result<Vec<Value>, String>,
}

/// For each file, the appliers that read it. Each has `true` if it names our branch, and `false` if it follows `HEAD`.
pub(super) type Readers<'a> = BTreeMap<String, BTreeMap<&'a str, bool>>;

impl Applier {
    /// Returns the kind, the namespace and the name of each object that it has applied.
    pub(super) fn applied(&self) -> Vec<[&str; 3]> {
        if self.kind == Kind::Application {
            let resources = argocd::resources(&self.body);
            return resources.map(|resource| ["kind", "namespace", "name"].map(|key| text(&resource[key]))).collect();
        }
        flux::applied(&self.body).map(|[_, kind, namespace, name]| [kind, namespace, name]).collect()
    }
}

impl Cluster {
    /// Keeps the appliers in the granted `namespaces`, and each HelmRelease that those have applied.
    pub(super) fn new(all: Vec<(Kind, Body)>, namespaces: &BTreeSet<String>) -> Self {
        let named = all
            .into_iter()
            .filter(|(_, body)| body.metadata.deletion_timestamp.is_none())
            .map(|(kind, body)| (format!("{kind:?}/{}/{}", body.namespace(), body.name()), Applier { kind, body }));
        let (mut appliers, mut others): (BTreeMap<_, _>, BTreeMap<_, _>) =
            named.partition(|(_, applier)| namespaces.contains("*") || namespaces.contains(applier.body.namespace()));
        let releases = appliers.values().flat_map(Applier::applied).filter(|[kind, ..]| *kind == "HelmRelease");
        let releases: Vec<_> = releases.filter_map(|release| others.remove_entry(&release.join("/"))).collect();
        appliers.extend(releases);
        Self { appliers, repositories: Ok(Vec::new()) }
    }

    pub(super) fn has_flux(&self) -> bool {
        self.appliers.values().any(|applier| applier.kind != Kind::Application)
    }

    /// Returns who reads each file in the branch of `target`.
    pub(super) fn readers(&self, target: &GitTarget, folders: &Folders) -> Readers<'_> {
        let mut readers = Readers::new();
        for (name, Applier { kind, body }) in &self.appliers {
            let files = match kind {
                Kind::Application => read_by_application(body, target, folders),
                _ => self
                    .read_by_flux(*kind, body, target, folders)
                    .into_iter()
                    .flatten()
                    .map(|file| (file, true))
                    .collect(),
            };
            for (file, names_branch) in files {
                readers.entry(file).or_default().insert(name, names_branch);
            }
        }
        readers
    }

    fn read_by_flux(&self, kind: Kind, body: &Body, target: &GitTarget, folders: &Folders) -> Option<Vec<String>> {
        let spec = if kind == Kind::HelmRelease { &body.spec["chart"]["spec"] } else { &body.spec };
        let source = &spec["sourceRef"];
        let namespace = source["namespace"].as_str().unwrap_or(body.namespace());
        let mut repositories = self.repositories.iter().flatten();
        let repository = repositories
            .find(|found| found["metadata"]["namespace"] == namespace && found["metadata"]["name"] == source["name"])?;
        if source["kind"] != "GitRepository" || !follows_branch(&repository["spec"], target) {
            return None;
        }
        if kind == Kind::Kustomization {
            let folder = resolve("", text(&spec["path"]))?;
            let components = items(&spec["components"]).iter();
            let components = components.filter_map(|path| folders.kustomized(&resolve(&folder, text(path))?));
            return Some(components.flatten().chain(folders.applied_by_flux(&folder)).collect());
        }
        let chart = resolve("", text(&spec["chart"]))?;
        let mut files = folders.chart(&chart)?;
        let values = items(&spec["valuesFiles"]);
        // These take the place of the chart's own values.
        let default = resolve(&chart, "values.yaml")?;
        files.retain(|file| values.is_empty() || *file != default);
        files.extend(values.iter().filter_map(|file| resolve("", text(file))));
        Some(files)
    }
}

/// Returns whether the spec of a `GitRepository` follows the branch of `target`.
fn follows_branch(spec: &Value, target: &GitTarget) -> bool {
    let reference = &spec["ref"];
    let branch = match reference["name"].as_str() {
        _ if reference["commit"].is_string() => None,
        Some(name) => name.strip_prefix("refs/heads/"),
        None if reference["semver"].is_string() || reference["tag"].is_string() => None,
        None => reference["branch"].as_str().or(Some("master")),
    };
    identity(text(&spec["url"])) == identity(&target.url) && branch == Some(&target.branch)
}

/// Returns whether a source of Argo CD names our branch, and not just `HEAD`. `None`: it reads something else.
fn names_branch(source: &Value, target: &GitTarget) -> Option<bool> {
    let revision = text(&source["targetRevision"]).trim_start_matches("refs/heads/");
    let is_ours = argocd::is_in_repository(source, target) && ["", "HEAD", &target.branch].contains(&revision);
    is_ours.then(|| revision == target.branch)
}

fn read_by_application(application: &Body, target: &GitTarget, folders: &Folders) -> Vec<(String, bool)> {
    let sources = argocd::sources(&application.spec);
    let mut files = Vec::new();
    for source in sources {
        let folder = source["path"].as_str().and_then(|path| resolve("", path));
        if let (Some(folder), Some(names_branch)) = (&folder, names_branch(source, target)) {
            files.extend(rendered(source, folder, folders).into_iter().map(|file| (file, names_branch)));
        }
        for file in items(&source["helm"]["valueFiles"]).iter().map(text) {
            let (origin, path) = match file.strip_prefix('$').and_then(|rest| rest.split_once('/')) {
                Some((name, path)) => (sources.iter().find(|other| other["ref"] == name), resolve("", path)),
                None => (Some(source), folder.as_ref().and_then(|folder| resolve(folder, file))),
            };
            files.extend(path.zip(origin.and_then(|origin| names_branch(origin, target))));
        }
    }
    files
}

/// Returns the files that Argo CD renders for a source with this folder.
fn rendered(source: &Value, folder: &str, folders: &Folders) -> Vec<String> {
    let directory = &source["directory"];
    let is_recursive = directory["recurse"] == true;
    if !is_recursive && let Some(files) = folders.kustomized(folder).or_else(|| folders.chart(folder)) {
        return files;
    }
    let fits = |key: &str, name: &str| {
        let patterns = directory[key].as_str().filter(|patterns| !patterns.is_empty())?;
        let mut patterns = patterns.trim_matches(['{', '}']).split(',');
        Some(patterns.any(|pattern| pattern.matches('*').count() <= glob::MAX_WILDCARDS && glob::fits(pattern, name)))
    };
    let included = folders.below(folder).filter(|(_, name)| {
        (is_recursive || !name.contains('/'))
            && fits("include", name) != Some(false)
            && fits("exclude", name) != Some(true)
    });
    included.map(|(path, _)| path.clone()).collect()
}
