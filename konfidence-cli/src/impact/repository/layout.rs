//! Which kustomizations and plain manifests one side of a repository has, and which files each reads.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use konfidence_sdk_base::yaml;
use serde_json::Value;

use super::checkout::{Checkout, Side};
use crate::impact::files::is_manifest;
use crate::input::overlays::{KUSTOMIZATIONS, has_charts, named_by};

/// The documents of each text that was parsed. Most are the same on both sides.
pub(super) type Parsed = BTreeMap<String, Vec<Value>>;

#[derive(Default)]
pub(super) struct Kustomization {
    /// Its own file comes first.
    pub(super) files: Vec<PathBuf>,
    bases: Vec<PathBuf>,
    is_component: bool,
    /// Whether it needs more than the repository: a URL, a chart or a plugin.
    pub(super) needs_more: bool,
}

pub(super) struct Layout<'a> {
    pub(super) checkout: &'a Checkout,
    pub(super) side: Side,
    /// By their folders.
    pub(super) kustomizations: BTreeMap<PathBuf, Kustomization>,
    /// The folders from which a kustomization reads a file.
    read_folders: BTreeSet<PathBuf>,
}

pub(super) fn folder_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}

impl<'a> Layout<'a> {
    pub(super) fn of(checkout: &'a Checkout, side: Side, parsed: &mut Parsed) -> Self {
        let mut layout = Self { checkout, side, kustomizations: BTreeMap::new(), read_folders: BTreeSet::new() };
        for file in checkout.files.iter().filter(|file| KUSTOMIZATIONS.iter().any(|name| file.ends_with(name))) {
            let Some(documents) = layout.documents(file, parsed) else { continue };
            let document = documents.into_iter().next().unwrap_or_default();
            // Flux has a kind of the same name, which is an ordinary object.
            if document["apiVersion"].as_str().is_none_or(|version| !version.contains("fluxcd.io")) {
                let kustomization = layout.read(file, &document, parsed);
                layout.read_folders.extend(kustomization.files.iter().map(|file| folder_of(file).to_owned()));
                layout.kustomizations.insert(folder_of(file).into(), kustomization);
            }
        }
        layout
    }

    /// A mistake is left to Kustomize.
    fn documents(&self, file: &Path, parsed: &mut Parsed) -> Option<Vec<Value>> {
        let text = self.checkout.text(self.side, file)?;
        Some(parsed.entry(text).or_insert_with_key(|text| yaml::parse_leniently(text).unwrap_or_default()).clone())
    }

    fn read(&self, file: &Path, document: &Value, parsed: &mut Parsed) -> Kustomization {
        let folder = folder_of(file);
        let mut own = Kustomization {
            is_component: document["kind"] == "Component",
            needs_more: has_charts(document),
            ..Kustomization::default()
        };
        self.add(&mut own, file);
        let plugins = ["generators", "transformers"].iter().filter_map(|field| document[field].as_array()).flatten();
        let plugins: Vec<_> =
            plugins.filter_map(|name| self.documents(&folder.join(name.as_str()?), parsed)).flatten().collect();
        own.needs_more |= plugins.iter().any(|plugin| plugin["apiVersion"] != "builtin");
        for name in [document].into_iter().chain(&plugins).flat_map(named_by).filter(|name| !name.contains('\n')) {
            own.needs_more |=
                name.contains("://") || ["git@", "github.com/"].iter().any(|start| name.starts_with(start));
            self.add(&mut own, &folder.join(name));
        }
        own
    }

    fn add(&self, own: &mut Kustomization, path: &Path) {
        let mut links = Vec::new();
        let Some(path) = self.checkout.resolve(self.side, path, &mut links) else { return };
        own.files.extend(links);
        if self.checkout.files.contains(&path) {
            own.files.push(path);
        } else if KUSTOMIZATIONS.iter().any(|name| self.checkout.has(self.side, &path.join(name))) {
            own.bases.push(path);
        } else {
            // It is the folder of a chart, a file that git ignores, or missing.
            own.files.extend(self.checkout.below(&path).cloned());
            own.files.push(path);
        }
    }

    /// Returns the kustomization of `folder`, and all that it includes. There is none for a folder of plain manifests.
    pub(super) fn included(&self, folder: &Path) -> Vec<&Kustomization> {
        let mut seen = BTreeSet::new();
        let mut open = vec![folder];
        let mut all = Vec::new();
        while let Some(next) = open.pop() {
            let Some(kustomization) = self.kustomizations.get(next).filter(|_| seen.insert(next)) else { continue };
            open.extend(kustomization.bases.iter().map(PathBuf::as_path));
            all.push(kustomization);
        }
        all
    }

    /// Returns those that `counts` accepts, and that no other such one includes.
    pub(super) fn outermost(&self, counts: impl Fn(&Path) -> bool) -> Vec<&PathBuf> {
        let all: Vec<_> = self.kustomizations.iter().filter(|(folder, _)| counts(folder)).collect();
        let included: BTreeSet<_> = all.iter().flat_map(|(_, own)| &own.bases).collect();
        all.into_iter()
            .filter(|(folder, own)| !own.is_component && !included.contains(folder))
            .map(|(folder, _)| folder)
            .collect()
    }

    /// Returns whether no kustomization reads anything in `folder`. Beside its files, another one is a patch or is not applied.
    pub(super) fn is_plain(&self, folder: &Path) -> bool {
        !self.read_folders.contains(folder)
    }

    /// Returns the files that the objects of `folder` come from.
    pub(super) fn inputs<'b>(&'b self, folder: &'b Path) -> Vec<&'b PathBuf> {
        if self.is_plain(folder) {
            let own = self.checkout.below(folder).filter(|file| folder_of(file) == folder && is_manifest(file));
            return own.filter(|file| self.checkout.has(self.side, file)).collect();
        }
        self.included(folder).into_iter().flat_map(|kustomization| &kustomization.files).collect()
    }
}
