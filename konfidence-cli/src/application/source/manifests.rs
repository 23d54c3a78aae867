//! Plain manifests, read as `kubectl apply -f` reads them (D2).

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use konfidence_sdk::application::config::{FILE, Paths, SETUP_FILE, Stage};
use konfidence_sdk::application::format::MAX_BYTES;
use konfidence_sdk::application::{Object, RenderedStage};

use super::{below, check_link, has_kustomization, kustomize, too_large};
use crate::application::config::ConfigFile;
use crate::manifest;

/// What has been read for one stage.
#[derive(Default)]
struct Manifests {
    objects: Vec<Object>,
    /// The files that have no object of Kubernetes.
    left_out: Vec<String>,
    size: u64,
}

pub(super) fn render(file: &ConfigFile, name: &str, stage: &Stage) -> Result<RenderedStage, String> {
    let roots: Vec<_> = file.config.manifests.iter().flat_map(Paths::all).map(|path| file.locate(path)).collect();
    let paths = match &stage.path {
        Some(paths) => paths.all().iter().map(|path| locate_below(file, &roots, path)).collect(),
        None => roots.clone(),
    };
    let mut read = Manifests::default();
    for path in &paths {
        if has_kustomization(path) {
            let root = roots.iter().find(|root| path.starts_with(root)).unwrap_or(path);
            read.objects.extend(kustomize::build(path, root)?);
        } else {
            read.add(path)?;
        }
    }
    if let Some(path) = paths.first().filter(|_| read.objects.is_empty()) {
        let remedy = match &unread_folders(path)[..] {
            [] => "name the folder with the YAML files, the kustomization or the Chart.yaml".to_owned(),
            below => format!("folders below it are not read, so name those that you apply: {}", below.join(" ")),
        };
        return Err(format!("{} has no manifests: {remedy}", path.display()));
    }
    let mut rendered = RenderedStage::of_manifests(&file.config, name, read.objects)?;
    for origin in read.left_out {
        rendered.warn(format!("{origin} has no object of Kubernetes, and is left out"));
    }
    Ok(rendered)
}

/// Returns where the path of a stage is: below one of the `roots`, or else beside `konfidence.yaml`.
fn locate_below(file: &ConfigFile, roots: &[PathBuf], path: &str) -> PathBuf {
    let mut candidates = roots.iter().map(|root| root.join(path.replace('\\', "/")));
    candidates.find(|candidate| candidate.exists()).unwrap_or_else(|| file.locate(path))
}

impl Manifests {
    /// Reads a file, or the files directly in a folder.
    fn add(&mut self, path: &Path) -> Result<(), String> {
        for file in files(path)? {
            self.size += fs::metadata(&file).map_or(0, |metadata| metadata.len());
            if self.size > MAX_BYTES as u64 {
                return Err(too_large(path.display()));
            }
            let origin = file.strip_prefix(".").unwrap_or(&file).display().to_string();
            let objects = Object::parse_all(&manifest::read_text(&file).map_err(|why| why.to_string())?, &origin)?;
            let is_named = file == path;
            if is_named || objects.iter().any(Object::is_manifest) {
                self.objects.extend(objects);
            } else {
                self.left_out.push(origin);
            }
        }
        Ok(())
    }
}

fn is_manifest(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let extension = path.extension().unwrap_or_default();
    let has_extension = ["yaml", "yml", "json"].iter().any(|known| extension.eq_ignore_ascii_case(known));
    let is_ours = name == FILE || (name == SETUP_FILE && path.with_file_name(FILE).exists());
    has_extension && !name.starts_with('.') && !is_ours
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

/// Returns some folders below `folder` that have manifests.
pub(in crate::application) fn unread_folders(folder: &Path) -> Vec<String> {
    let files = below(folder, 3).filter(|entry| entry.depth() > 1 && is_manifest(entry.path()));
    let folders: BTreeSet<_> = files.filter_map(|file| Some(file.path().parent()?.display().to_string())).collect();
    folders.into_iter().take(10).collect()
}
