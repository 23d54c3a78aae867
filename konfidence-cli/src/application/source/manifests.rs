//! Plain manifests, read as `kubectl apply -f` reads them (D2).

use std::collections::BTreeSet;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use konfidence_sdk_application::config::{FILE, Paths, SETUP_FILE, Stage};
use konfidence_sdk_application::format::MAX_BYTES;
use konfidence_sdk_application::{Object, RenderedStage, setup};

use super::{below, check_link, has_kustomization, kustomize, too_large};
use crate::application::config::ConfigFile;
use crate::manifest;

/// Number of bytes of a file that show what it is.
const BEGINNING: u64 = 16 << 10;

/// What has been read for one stage.
#[derive(Default)]
struct Manifests {
    objects: Vec<Object>,
    /// The files that have no object of Kubernetes.
    left_out: Vec<String>,
    /// The files that look like manifests, and have another extension.
    of_other_tools: Vec<String>,
    size: u64,
}

pub(super) fn roots(file: &ConfigFile) -> Vec<PathBuf> {
    file.config.manifests.iter().flat_map(Paths::all).map(|path| file.locate(path)).collect()
}

/// Returns the files and folders that a stage applies.
pub(super) fn paths_of(file: &ConfigFile, stage: &Stage) -> Vec<PathBuf> {
    let roots = roots(file);
    match &stage.path {
        Some(paths) => paths.all().iter().map(|path| locate_below(file, &roots, path)).collect(),
        None => roots,
    }
}

pub(super) fn render(file: &ConfigFile, name: &str, stage: &Stage) -> Result<RenderedStage, String> {
    let roots = roots(file);
    let paths = paths_of(file, stage);
    let mut read = Manifests::default();
    for path in &paths {
        if has_kustomization(path) {
            let root = roots.iter().find(|root| path.starts_with(root)).unwrap_or(path);
            read.objects.extend(kustomize::build(path, root, &file.folder)?);
        } else {
            read.add(path)?;
        }
    }
    if let Some(path) = paths.first().filter(|_| read.objects.is_empty()) {
        let remedy = match &unread_folders(path)[..] {
            [] => "name the folder with the YAML files, the kustomization or the Chart.yaml".to_owned(),
            below => format!(
                "folders below it are not read, so name those that you apply, or that of each stage with `--overlay {name}=PATH`: {}",
                below.join(" ")
            ),
        };
        return Err(format!("{} has no manifests: {remedy}", path.display()));
    }
    let mut rendered = RenderedStage::of_manifests(&file.config, name, read.objects)?;
    for origin in read.left_out {
        rendered.warn(format!("{origin} has no object of Kubernetes, and is left out"));
    }
    if !read.of_other_tools.is_empty() {
        rendered.warn(format!(
            "only YAML and JSON files are read, and so not {}: fill in and rename any that you apply, or name it in `manifests`",
            read.of_other_tools.join(", ")
        ));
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
        let others = below(path, 1).filter(|entry| entry.depth() == 1 && !has_extension(entry.path()));
        self.of_other_tools
            .extend(others.filter(|it| looks_like_manifest(it.path())).map(|it| it.path().display().to_string()));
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

fn has_extension(path: &Path) -> bool {
    ["yaml", "yml", "json"].iter().any(|known| path.extension().unwrap_or_default().eq_ignore_ascii_case(known))
}

/// Returns the beginning of a file, as far as it is text.
fn beginning(path: &Path) -> String {
    let mut bytes = Vec::new();
    if path.is_file() {
        _ = fs::File::open(path).and_then(|file| file.take(BEGINNING).read_to_end(&mut bytes));
    }
    konfidence_sdk_core::text::decode_lossy(&bytes).into_owned()
}

fn is_ours(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let is_setup = name.starts_with("setup.") && setup::is_own_file(&beginning(path));
    name == FILE || is_setup || (name == SETUP_FILE && path.with_file_name(FILE).exists())
}

fn is_manifest(path: &Path) -> bool {
    has_extension(path) && !path.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b".") && !is_ours(path)
}

/// Returns whether a file is a kustomization or has an object, whatever its extension, unless it is a text for people.
pub(super) fn looks_like_manifest(path: &Path) -> bool {
    let is_prose =
        ["adoc", "md", "rst", "sh", "txt"].iter().any(|known| path.extension().unwrap_or_default() == *known);
    let text = if is_prose || is_ours(path) { String::new() } else { beginning(path) };
    let has_field = |name: &str| text.lines().any(|line| line.starts_with(name));
    let is_json = has_extension(path) && text.contains("\"apiVersion\"") && text.contains("\"kind\"");
    (has_field("apiVersion:") && has_field("kind:"))
        || has_field("{apiVersion:")
        || is_json
        || path.ends_with("kustomization.yaml")
}

/// Returns whether `path` is a manifest, or a folder with one directly in it.
pub(in crate::full::application) fn has_manifests(path: &Path) -> bool {
    below(path, 1).any(|entry| is_manifest(entry.path()) && looks_like_manifest(entry.path()))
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
pub(in crate::full::application) fn unread_folders(folder: &Path) -> Vec<String> {
    let files = below(folder, 3).filter(|entry| entry.depth() > 1 && is_manifest(entry.path()));
    let folders: BTreeSet<_> = files.filter_map(|file| Some(file.path().parent()?.display().to_string())).collect();
    folders.into_iter().take(10).collect()
}
