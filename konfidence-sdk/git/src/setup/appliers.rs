//! The Applications and objects of Flux that a repository declares, from which `init` takes what to observe.

use std::collections::BTreeSet;

use konfidence_sdk_base::located::{self, Node};

use crate::Files;
use crate::observe::{Kind, Name};

struct Applier {
    kind: Kind,
    name: String,
    namespace: Option<String>,
    /// The file that declares it.
    file: String,
    /// The folders and files that it applies, each with a final slash. The root is empty.
    folders: BTreeSet<String>,
    values_files: Vec<String>,
}

/// The appliers in a checkout.
pub struct Appliers<'a> {
    files: &'a Files,
    all: Vec<Applier>,
}

fn at<'a>(node: &'a Node, path: &str) -> Option<&'a Node> {
    path.split('.').try_fold(node, |node, key| node.get(key))
}

fn text_at<'a>(node: &'a Node, path: &str) -> Option<&'a str> {
    at(node, path)?.text()
}

/// Returns the path of `relative` in `folder`. One that begins with a slash or `$values/` is from the root.
fn resolve(folder: &str, relative: &str) -> String {
    let from_root = relative.split_once('/').filter(|(first, _)| first.is_empty() || first.starts_with('$'));
    let (folder, relative) = from_root.map_or((folder, relative), |(_, rest)| ("", rest));
    let mut parts = Vec::new();
    for part in folder.split('/').chain(relative.split('/')) {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

/// Returns the namespace that the nearest kustomization above `file` sets.
fn namespace_above(files: &Files, file: &str) -> Option<String> {
    file.rmatch_indices('/')
        .find_map(|(end, _)| text_at(&kustomization_in(files, &file[..end])?, "namespace").map(str::to_owned))
}

/// Adds `folder`, and the folders and files that its kustomization includes.
fn reach(files: &Files, folder: &str, reached: &mut BTreeSet<String>) {
    if !reached.insert(if folder.is_empty() { String::new() } else { format!("{folder}/") }) {
        return;
    }
    let Some(kustomization) = kustomization_in(files, folder) else { return };
    let lists = ["resources", "bases", "components"].into_iter().filter_map(|list| kustomization.get(list));
    for included in lists.flat_map(Node::items).filter_map(Node::text) {
        reach(files, &resolve(folder, included), reached);
    }
}

fn kustomization_in(files: &Files, folder: &str) -> Option<Node> {
    let text =
        ["yaml", "yml"].iter().find_map(|ending| files.get(&resolve(folder, &format!("kustomization.{ending}"))))?;
    located::parse(text).ok()?.into_iter().next()
}

impl Applier {
    fn of(files: &Files, file: &str, document: &Node) -> Option<Self> {
        let kind = match (text_at(document, "apiVersion")?.split('/').next()?, text_at(document, "kind")?) {
            ("argoproj.io", "Application") => Kind::Application,
            ("helm.toolkit.fluxcd.io", "HelmRelease") => Kind::HelmRelease,
            ("kustomize.toolkit.fluxcd.io", "Kustomization") => Kind::Kustomization,
            _ => return None,
        };
        let mut applier = Self {
            kind,
            name: text_at(document, "metadata.name")?.into(),
            namespace: namespace_above(files, file).or(text_at(document, "metadata.namespace").map(str::to_owned)),
            file: file.into(),
            folders: BTreeSet::new(),
            values_files: Vec::new(),
        };
        let spec = document.get("spec")?;
        for source in spec.get("sources").map_or(&[][..], Node::items).iter().chain(spec.get("source")).chain([spec]) {
            let folder = text_at(source, "path");
            let values = at(source, "helm.valueFiles").map_or(&[][..], Node::items).iter().filter_map(Node::text);
            applier.values_files.extend(values.map(|values| resolve(folder.unwrap_or_default(), values)));
            if let Some(folder) = folder {
                reach(files, &resolve(folder, ""), &mut applier.folders);
            }
        }
        // The root of an OCI artifact or a bucket is not the root of this repository.
        if text_at(spec, "sourceRef.kind").is_some_and(|kind| kind != "GitRepository") {
            applier.folders.remove("");
        }
        Some(applier)
    }

    /// Returns how directly it applies `file`, if it does.
    fn nearness(&self, app: &str, file: &str) -> Option<usize> {
        if self.file == file || self.values_files.iter().any(|values| values == file) {
            return Some(usize::MAX);
        }
        // Its values come through a ConfigMap, or a patch.
        if self.kind == Kind::HelmRelease && (self.name == app || resolve(&self.file, "..") == resolve(file, "..")) {
            return Some(10_000 + self.file.bytes().zip(file.bytes()).take_while(|(one, other)| one == other).count());
        }
        let path = format!("{file}/");
        let folders = self.folders.iter().filter(|folder| path.starts_with(*folder) && self.values_files.is_empty());
        folders.map(String::len).max()
    }
}

impl<'f> Appliers<'f> {
    /// Finds them in the files of a whole checkout.
    pub fn of(files: &'f Files) -> Self {
        let mut all = Vec::new();
        for (file, text) in
            files.iter().filter(|(_, text)| text.contains("argoproj.io/v") || text.contains("toolkit.fluxcd.io/v"))
        {
            let documents = located::parse(text).unwrap_or_default();
            all.extend(documents.iter().filter_map(|document| Applier::of(files, file, document)));
        }
        Self { files, all }
    }

    /// Returns what applies `files`: Applications as `NAMESPACE/NAME`, and others with their kind in front.
    pub fn applying<'a>(&self, app: &str, files: impl Iterator<Item = &'a String>) -> Vec<String> {
        let mut names = BTreeSet::new();
        for file in files {
            let best = self.all.iter().filter_map(|applier| applier.nearness(app, file)).max();
            let nearest = self.all.iter().filter(|applier| best.is_some() && applier.nearness(app, file) == best);
            names.extend(nearest.filter_map(|applier| self.name_of(applier, file)));
        }
        names.into_iter().collect()
    }

    fn name_of(&self, applier: &Applier, file: &str) -> Option<String> {
        let Applier { kind, name, .. } = applier;
        // An overlay may set the namespace, and a patch leaves it to its base.
        let mut namesakes = self.all.iter().filter(|other| other.kind == *kind && other.name == *name);
        let of_overlay = namespace_above(self.files, file).filter(|_| *kind == Kind::HelmRelease);
        let own = of_overlay
            .as_deref()
            .or(applier.namespace.as_deref())
            .or_else(|| namesakes.find_map(|other| other.namespace.as_deref()));
        let usual = if *kind == Kind::Application { "argocd" } else { "flux-system" };
        let whole = format!("{kind:?}/{}/{name}", own.unwrap_or(usual));
        Name::parse(&whole).ok().map(|_| whole.trim_start_matches("Application/").into())
    }
}
