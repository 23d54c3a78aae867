//! The files beside an application that no stage reads (D2).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use konfidence_sdk_application::config::Paths;

use super::{below, chart, has_kustomization, manifests};
use crate::application::config::ConfigFile;
use crate::input::overlays::References;

/// Maximum number of paths that the warning names.
const MAX_NAMED: usize = 10;
/// Maximum depth below the application's folder.
const DEPTH: usize = 4;

/// Returns a warning about the overlays, manifests and files of values that no stage uses.
pub(in crate::full::application) fn unread(file: &ConfigFile) -> Option<String> {
    let (paths, remedy) = match &file.config.chart {
        Some(_) => (values(file), "name any that you need in a stage's `values` (`init --values STAGE=FILE`)"),
        None => (
            overlays(file),
            "name any that you apply in a stage's `path` (`init --overlay STAGE=PATH`) or a kustomization",
        ),
    };
    let shown = paths.iter().take(MAX_NAMED).map(|path| path.strip_prefix(".").unwrap_or(path).display().to_string());
    let more =
        Some(paths.len().saturating_sub(MAX_NAMED)).filter(|more| *more > 0).map(|more| format!("and {more} more"));
    let named = shown.chain(more).collect::<Vec<_>>().join(", ");
    (!paths.is_empty()).then(|| format!("no stage reads {named}: {remedy}"))
}

fn values(file: &ConfigFile) -> BTreeSet<PathBuf> {
    let named = file.config.stages.iter().flat_map(|(_, stage)| &stage.values).flat_map(Paths::all);
    let named: Vec<_> = named.map(|path| chart::locate_values(file, path)).collect();
    let read: BTreeSet<_> = named.iter().filter_map(|path| path.canonicalize().ok()).collect();
    let own = file.config.chart.iter().map(|chart| file.locate(&chart.path));
    let folders = own.chain(named.iter().filter_map(|path| Some(Path::new(".").join(path.parent()?))));
    let is_of_stage = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_yaml = path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml");
        is_yaml && name.starts_with("values") && name != "values.yaml" && !name.contains("schema")
    };
    let all = folders.flat_map(|folder| below(&folder, 1).map(walkdir::DirEntry::into_path).collect::<Vec<_>>());
    let mut seen = read;
    all.filter(is_of_stage).filter(|path| path.canonicalize().is_ok_and(|path| seen.insert(path))).collect()
}

/// Returns each folder of which nothing is read, and the unread files of the others.
fn overlays(file: &ConfigFile) -> BTreeSet<PathBuf> {
    let mut read = BTreeSet::new();
    for path in file.config.stages.iter().flat_map(|(_, stage)| manifests::paths_of(file, stage)) {
        if has_kustomization(&path) {
            read.extend(References::of(&path).paths);
        } else {
            // Each stage itself names what it leaves out of such a folder.
            read.extend(
                below(&path, 1).filter(|entry| entry.path().is_file()).filter_map(|it| it.path().canonicalize().ok()),
            );
        }
    }
    let has_read =
        |folder: &Path| folder.canonicalize().is_ok_and(|own| read.iter().any(|path| path.starts_with(&own)));
    let is_read = |path: &Path| path.canonicalize().is_ok_and(|own| own.ancestors().any(|above| read.contains(above)));
    let mut unread = BTreeSet::new();
    for root in manifests::roots(file) {
        for entry in
            below(&root, DEPTH).filter(|entry| !is_read(entry.path()) && manifests::looks_like_manifest(entry.path()))
        {
            let untouched = entry.path().ancestors().take_while(|above| *above != root && !has_read(above)).last();
            unread.insert(untouched.unwrap_or(entry.path()).to_owned());
        }
    }
    unread
}
