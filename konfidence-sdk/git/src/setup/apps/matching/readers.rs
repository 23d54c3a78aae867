//! The objects of Argo CD and Flux in one cluster, and the files of our branch that each of them reads.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::git::GitTarget;
use serde_json::Value;

use super::artifacts::Artifact;
use super::folders::{Folders, split};
use crate::glob::{self, resolve};
use crate::observe::kinds::Body;
use crate::observe::{Kind, argocd, flux, items, text};

/// Begins the name of a file in which Argo CD finds parameters for the Applications of its folder.
const OVERRIDES: &str = ".argocd-source";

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
    /// The same for its `ArtifactGenerator` objects.
    pub(super) generators: Result<Vec<Value>, String>,
}

/// For each file, the appliers that read it. Each has `true` if it names our branch, and `false` if it follows `HEAD`.
pub(super) type Readers<'a> = BTreeMap<String, BTreeMap<&'a str, bool>>;

impl Applier {
    /// Returns the source of a Kustomization, or that of a HelmRelease's chart.
    fn source(&self) -> &Value {
        let spec = &self.body.spec;
        spec.get("sourceRef").or(spec.get("chartRef")).unwrap_or(&spec["chart"]["spec"]["sourceRef"])
    }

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
        Self { appliers, repositories: Ok(Vec::new()), generators: Ok(Vec::new()) }
    }

    pub(super) fn has_flux(&self) -> bool {
        self.appliers.values().any(|applier| applier.kind != Kind::Application)
    }

    pub(super) fn has_external_artifacts(&self) -> bool {
        self.appliers.values().any(|applier| applier.source()["kind"] == "ExternalArtifact")
    }

    /// Returns who reads each file in the branch of `target`.
    pub(super) fn readers(&self, target: &GitTarget, folders: &Folders) -> Readers<'_> {
        let (mut readers, mut possible) = (Readers::new(), Readers::new());
        for (name, applier) in &self.appliers {
            let Applier { kind, body } = applier;
            let artifact = self.artifact(applier.source(), body.namespace(), target, folders).unwrap_or_default();
            let files = match kind {
                Kind::Application => read_by_application(body, target, folders),
                _ => read_by_flux(applier, &artifact, folders).into_iter().map(|file| (file, true)).collect(),
            };
            for (file, names_branch) in files {
                readers.entry(file).or_default().insert(name, names_branch);
            }
            // An overlay in another repository may build on any of the copies. That counts for a file that has no other reader.
            for (_, file) in
                artifact.copies.into_iter().filter(|_| artifact.has_other_files && *kind == Kind::Kustomization)
            {
                possible.entry(file).or_default().insert(name, true);
            }
        }
        possible.extend(readers);
        possible
    }
}

fn read_by_flux(applier: &Applier, artifact: &Artifact, folders: &Folders) -> Vec<String> {
    if artifact.copies.is_empty() {
        return artifact.is_branch.then(|| read_in_source(applier, folders)).flatten().unwrap_or_default();
    }
    let own = folders.below("").filter(|_| artifact.is_branch).map(|(file, _)| (file.clone(), file.clone()));
    let mut copies: Vec<_> = own.chain(artifact.copies.iter().cloned()).collect();
    if applier.body.spec["chartRef"].is_object() {
        // The artifact is one chart, of which our branch may have only the values.
        copies
            .retain(|(copy, _)| ["Chart.yaml", "values.yaml"].contains(&split(copy).1) || copy.contains("templates/"));
    } else {
        let read = BTreeSet::from_iter(read_in_source(applier, &folders.of_copies(&copies)).unwrap_or_default());
        copies.retain(|(copy, _)| read.contains(copy));
    }
    copies.into_iter().map(|(_, file)| file).collect()
}

/// Returns what a Kustomization or a HelmRelease reads in a source with these folders.
fn read_in_source(Applier { kind, body }: &Applier, folders: &Folders) -> Option<Vec<String>> {
    if *kind == Kind::Kustomization {
        let folder = resolve("", text(&body.spec["path"]))?;
        return Some([components(&body.spec, &folder, folders), folders.applied_by_flux(&folder)].concat());
    }
    let spec = &body.spec["chart"]["spec"];
    let chart = resolve("", text(&spec["chart"]))?;
    let values = items(&spec["valuesFiles"]);
    let mut files = folders.chart(&chart).unwrap_or_default();
    // These take the place of the chart's own values.
    let default = resolve(&chart, "values.yaml")?;
    files.retain(|file| values.is_empty() || *file != default);
    files.extend(values.iter().filter_map(|file| resolve("", text(file))));
    Some(files)
}

/// Returns the files of the Kustomize components that `parent` adds to the build of `folder`.
fn components(parent: &Value, folder: &str, folders: &Folders) -> Vec<String> {
    let listed = items(&parent["components"]).iter();
    listed.filter_map(|path| folders.kustomized(&resolve(folder, text(path))?)).flatten().collect()
}

/// Returns whether a source of Argo CD names our branch, and not just `HEAD`. `None`: it reads something else.
fn names_branch(source: &Value, target: &GitTarget) -> Option<bool> {
    let revision = text(&source["targetRevision"]).trim_start_matches("refs/heads/");
    let is_ours = argocd::is_in_repository(source, target) && ["", "HEAD", &target.branch].contains(&revision);
    is_ours.then(|| revision == target.branch)
}

fn read_by_application(application: &Body, target: &GitTarget, folders: &Folders) -> Vec<(String, bool)> {
    let sources = argocd::sources(&application.spec);
    // Argo CD calls an Application outside of its own namespace by both.
    let mut names = vec![application.name().to_owned(), format!("{}_{}", application.namespace(), application.name())];
    if let Some(home) = application.status["controllerNamespace"].as_str() {
        names.remove(usize::from(home == application.namespace()));
    }
    let mut files = Vec::new();
    for source in sources {
        let folder = source["path"].as_str().and_then(|path| resolve("", path));
        if let (Some(folder), Some(names_branch)) = (&folder, names_branch(source, target)) {
            let overrides =
                names.iter().map(|name| format!("{OVERRIDES}-{name}.yaml")).chain([format!("{OVERRIDES}.yaml")]);
            let own = overrides.filter_map(|name| resolve(folder, &name));
            let own =
                own.chain(rendered(source, folder, folders)).chain(components(&source["kustomize"], folder, folders));
            files.extend(own.map(|file| (file, names_branch)));
        }
        for file in items(&source["helm"]["valueFiles"]).iter().map(text) {
            let file = &with_variables(file, application);
            let (origin, path) = match file.strip_prefix('$').and_then(|rest| rest.split_once('/')) {
                Some((name, path)) => (sources.iter().find(|other| other["ref"] == name), resolve("", path)),
                None => (Some(source), folder.as_ref().and_then(|folder| resolve(folder, file))),
            };
            if let Some((pattern, names_branch)) = path.zip(origin.and_then(|origin| names_branch(origin, target))) {
                files.extend(folders.matching(&pattern).into_iter().map(|file| (file, names_branch)));
            }
        }
    }
    files
}

/// Fills in the variables of Argo CD's build environment that tell Applications apart.
fn with_variables(path: &str, application: &Body) -> String {
    let namespace = text(&application.spec["destination"]["namespace"]);
    let values = [("ARGOCD_APP_NAMESPACE", namespace), ("ARGOCD_APP_NAME", application.name())];
    values.into_iter().fold(path.into(), |path: String, (name, value)| {
        path.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value)
    })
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
            && !split(name).1.starts_with(OVERRIDES)
            && fits("include", name) != Some(false)
            && fits("exclude", name) != Some(true)
    });
    included.map(|(path, _)| path.clone()).collect()
}
