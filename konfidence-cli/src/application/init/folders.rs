//! The files and folders that are named after a stage.

use std::path::{Path, PathBuf};

use konfidence_sdk_application::config::Stage;

use crate::application::source::{has_kustomization, has_manifests, unread_folders};
use crate::failure::Failure;

/// Names that mean the same stage.
const SYNONYMS: [&[&str]; 4] =
    [&["dev", "development"], &["test", "testing"], &["stage", "staging"], &["prod", "production"]];

fn spellings(stage: &str) -> impl Iterator<Item = &str> {
    let synonyms = SYNONYMS.into_iter().find(|names| names.contains(&stage)).unwrap_or_default();
    [stage].into_iter().chain(synonyms.iter().copied())
}

/// Returns `path` as it is spelt below `root`, such as `envs/Dev` for `envs/dev` (D259). An exact name comes first.
fn as_spelt(root: &Path, path: &str) -> Option<String> {
    let mut parts = Vec::new();
    let mut folder = Path::new(".").join(root);
    for part in path.split('/') {
        let names = std::fs::read_dir(&folder).ok()?.flatten().filter_map(|entry| entry.file_name().into_string().ok());
        let name =
            names.filter(|name| name.eq_ignore_ascii_case(part)).max_by_key(|name| (name == part, name.clone()))?;
        folder.push(&name);
        parts.push(name);
    }
    Some(parts.join("/"))
}

/// Returns a file such as `values-STAGE.yaml` in the working folder, beside the chart or in it.
pub(super) fn find_values(chart: &Path, stage: &str) -> Option<String> {
    let mut names = Vec::new();
    for spelling in spellings(stage) {
        for prefix in ["values-", "values.", "values_", "values/"] {
            names.extend(["yaml", "yml"].map(|extension| format!("{prefix}{spelling}.{extension}")));
        }
        names.extend(["-values.yaml", ".values.yaml"].map(|suffix| format!("{spelling}{suffix}")));
    }
    let folders = [Some(Path::new("")), chart.parent(), Some(chart)].into_iter().flatten();
    let existing = |folder: &Path| -> Vec<PathBuf> {
        names.iter().filter_map(|name| as_spelt(folder, name)).map(|name| folder.join(name)).collect()
    };
    let found = folders.flat_map(existing).find(|file| file.is_file())?;
    Some(found.display().to_string())
}

/// Returns what a stage applies below `root`: an overlay, or its plain folder or file after those that all stages share.
pub(super) fn find_paths(root: &Path, stage: &str) -> Vec<String> {
    let parents = ["overlays/", "overlay/", "environments/", "envs/", "env/", "stages/", ""];
    let paths: Vec<_> = spellings(stage).flat_map(|name| parents.map(|parent| format!("{parent}{name}"))).collect();
    let existing: Vec<_> = paths.iter().filter_map(|path| as_spelt(root, path)).collect();
    if let Some(overlay) = existing.iter().find(|path| has_kustomization(&root.join(path))) {
        return vec![overlay.clone()];
    }
    if has_kustomization(root) {
        return Vec::new();
    }
    let Some(folder) = existing.iter().find(|path| root.join(path).is_dir() && has_manifests(&root.join(path))) else {
        let files = paths.iter().flat_map(|path| ["yaml", "yml"].map(|extension| format!("{path}.{extension}")));
        return files
            .filter_map(|file| as_spelt(root, &file))
            .find(|file| has_manifests(&root.join(file)))
            .into_iter()
            .collect();
    };
    let shared = [".", "base", "common", "shared"].into_iter().filter(|shared| has_manifests(&root.join(shared)));
    shared.map(str::to_owned).chain([folder.clone()]).collect()
}

/// Refuses a folder that has an overlay for one stage, and none for another.
pub(super) fn require_overlays(root: &Path, stages: &[(String, Stage)]) -> Result<(), Failure> {
    let lacking = stages.iter().find(|(_, stage)| stage.path.is_none());
    let Some((lacking, _)) = lacking.filter(|_| stages.iter().any(|(_, stage)| stage.path.is_some())) else {
        return Ok(());
    };
    let remedy = format!("name it with --overlay {lacking}=PATH, or other stages with --stages");
    let folders =
        Some(unread_folders(root).join(" ")).filter(|all| !all.is_empty()).map(|all| format!("; it has {all}"));
    Err(Failure::Usage(format!(
        "{} has no overlay for stage {lacking}: {remedy}{}",
        root.display(),
        folders.unwrap_or_default()
    )))
}
