//! Plain manifests, read as `kubectl apply -f` reads them, and folders that Kustomize builds (D2).

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use konfidence_sdk::registry::application::MAX_BYTES;
use serde_json::Value;
use walkdir::WalkDir;

use super::program::{self, Fault};
use super::{Rendered, check_link, parse, too_large};
use crate::application::config::{Config, FILE, Paths, SETUP, Stage};
use crate::application::objects::{Object, text};
use crate::manifest;

/// The groups of files that look like manifests, and configure a tool.
const TOOLS: [&str; 4] = ["skaffold", "kustomize.config.k8s.io", "kind.x-k8s.io", "backstage.io"];

pub(in crate::application) fn has_kustomization(folder: &Path) -> bool {
    ["kustomization.yaml", "kustomization.yml", "Kustomization"].iter().any(|name| folder.join(name).is_file())
}

pub(super) fn render(config: &Config, stage: &Stage, rendered: &mut Rendered) -> Result<(), String> {
    let roots: Vec<_> = config.manifests.iter().flat_map(Paths::all).map(|path| config.locate(path)).collect();
    let below_root = |path: &String| {
        let mut below = roots.iter().map(|root| root.join(path.replace('\\', "/")));
        below.find(|path| path.exists()).unwrap_or_else(|| config.locate(path))
    };
    let paths = stage.path.as_ref().map_or_else(|| roots.clone(), |paths| paths.all().iter().map(below_root).collect());
    let mut size = 0;
    for path in &paths {
        let root = roots.iter().find(|root| path.starts_with(root)).unwrap_or(path);
        if has_kustomization(path) {
            rendered.objects.extend(build(path, root)?);
            continue;
        }
        for file in files(path)? {
            size += fs::metadata(&file).map_or(0, |it| it.len());
            if size > MAX_BYTES as u64 {
                return Err(too_large(&path.display()));
            }
            let origin = file.strip_prefix(".").unwrap_or(&file).display().to_string();
            let objects = parse(&manifest::read_text(&file).map_err(|it| it.to_string())?, &origin)?;
            let is_foreign = |it: &Object| {
                it.json.get("apiVersion").or(it.json.get("kind")).is_none() || TOOLS.contains(&it.group())
            };
            if file != *path && objects.iter().all(is_foreign) {
                rendered.warnings.push(format!("{origin} has no object of Kubernetes, and is left out"));
            } else {
                rendered.objects.extend(objects);
            }
        }
    }
    if let (true, [path, ..]) = (rendered.objects.is_empty(), &paths[..]) {
        let remedy = match &unread_folders(path)[..] {
            [] => "name the folder with the YAML files, the kustomization or the Chart.yaml".to_owned(),
            below => format!("folders below it are not read, so name those that you apply: {}", below.join(" ")),
        };
        return Err(format!("{} has no manifests: {remedy}", path.display()));
    }
    rendered.move_to_namespace()
}

fn is_manifest(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let has_extension =
        path.extension().is_some_and(|it| ["yaml", "yml", "json"].iter().any(|known| it.eq_ignore_ascii_case(known)));
    has_extension && !name.starts_with('.') && name != FILE && !(name == SETUP && path.with_file_name(FILE).exists())
}

/// Returns the path if it is a file, and otherwise the manifests directly in the folder.
fn files(path: &Path) -> Result<Vec<PathBuf>, String> {
    let failed = |error: std::io::Error| format!("cannot read {}: {error}; correct the path", path.display());
    if fs::metadata(path).map_err(failed)?.is_file() {
        return Ok(vec![path.to_owned()]);
    }
    if path.join("Chart.yaml").exists() {
        return Err(format!("{} is a chart: name it alone, as `chart`", path.display()));
    }
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(path).map_err(failed)? {
        let file = entry.map_err(failed)?.path();
        if is_manifest(&file) {
            check_link(&file, path)?;
            files.extend(file.is_file().then_some(file));
        }
    }
    Ok(files.into_iter().collect())
}

/// Returns the entries below `folder`, without hidden ones.
fn below(folder: &Path, depth: usize) -> impl Iterator<Item = walkdir::DirEntry> {
    let is_visible = |it: &walkdir::DirEntry| it.depth() == 0 || !it.file_name().as_encoded_bytes().starts_with(b".");
    WalkDir::new(folder).max_depth(depth).sort_by_file_name().into_iter().filter_entry(is_visible).flatten()
}

/// Returns some folders below `folder` that have manifests.
pub(in crate::application) fn unread_folders(folder: &Path) -> Vec<String> {
    let files = below(folder, 3).filter(|entry| entry.depth() > 1 && is_manifest(entry.path()));
    let folders: BTreeSet<_> = files.filter_map(|file| Some(file.path().parent()?.display().to_string())).collect();
    folders.into_iter().take(10).collect()
}

fn build(folder: &Path, root: &Path) -> Result<Vec<Object>, String> {
    // Kustomize itself refuses a link to a file outside, but follows one to a folder.
    for entry in below(root, 8).filter(|it| it.depth() > 0 && it.path_is_symlink() && has_kustomization(it.path())) {
        check_link(entry.path(), root)?;
    }
    let folder_argument = Path::new(".").join(folder);
    let built = match program::run(Command::new("kustomize").arg("build").arg(&folder_argument), "") {
        Err(Fault::Missing) => program::run(Command::new("kubectl").arg("kustomize").arg(&folder_argument), ""),
        built => built,
    };
    let origin = folder.display().to_string();
    match built {
        Ok(output) => parse(&output, &origin),
        Err(Fault::Missing) => {
            Err(format!("{origin} needs kustomize or kubectl, and neither is in $PATH: install one"))
        }
        Err(Fault::Failed(why)) => {
            Err(format!("Kustomize cannot build {origin}: {why}; correct that, until `kustomize build {origin}` works"))
        }
    }
}

impl Rendered {
    /// D4: manifests that name one namespace run in that of the stage.
    fn move_to_namespace(&mut self) -> Result<(), String> {
        let mut named = self.objects.iter().filter_map(|object| Some((object.namespace()?, object)));
        let Some((from, first)) = named.next() else { return Ok(()) };
        if let Some((other, second)) = named.find(|(namespace, _)| *namespace != from) {
            return Err(format!(
                "{} of {} is in the namespace {from}, and {} of {} in {other}, but a stage has one namespace: release \
                 them as two applications",
                first.title(),
                first.origin,
                second.title(),
                second.origin
            ));
        }
        let (from, to) = (from.to_owned(), self.plan.namespace.clone());
        if from == to {
            return Ok(());
        }
        for object in &mut self.objects {
            let moved = |holder: &mut Value| {
                if text(&holder["namespace"]) == from {
                    holder["namespace"] = to.as_str().into();
                }
            };
            object.json.get_mut("metadata").into_iter().for_each(moved);
            object.json.get_mut("subjects").and_then(Value::as_array_mut).into_iter().flatten().for_each(moved);
            if object.json.to_string().contains(&format!(".{from}.svc")) {
                self.warnings.push(format!(
                    "{} is moved to the namespace {to}, but still calls a Service in {from}: drop the namespace from that name",
                    object.title()
                ));
            }
        }
        self.moved_from = Some(from);
        Ok(())
    }
}
