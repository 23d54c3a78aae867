//! The program Kustomize, and the overlays below a folder.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use konfidence_sdk_impact::forecast::has_objects;
use konfidence_sdk_impact::forecast::internal::{Input, read_leniently};
use tokio::process::Command;

use super::Fault;
use super::command::output_of;
use crate::failure::Failure;
use crate::input::overlays::{KUSTOMIZATIONS, References, kustomization_in, options};

/// Returns `kustomize`, or else `kubectl`, with its verb.
pub(super) fn program() -> Result<(&'static str, &'static str), Failure> {
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let exists = |(name, _): &(&str, &str)| std::env::split_paths(&paths).any(|programs| programs.join(name).is_file());
    let found = [("kustomize", "build"), ("kubectl", "kustomize")].into_iter().find(exists);
    found.ok_or_else(|| {
        Failure::Other("neither kustomize nor kubectl was found: install one, or add its folder to $PATH".into())
    })
}

/// Builds the overlay that a user knows as `name`. It may read what is in its own repository, or below `home`.
pub(super) async fn build(folder: &Path, home: &Path, name: &str) -> Result<String, Fault> {
    let (program, verb) = program()?;
    let options = options(folder, folder).or_else(|_| options(folder, home)).map_err(Failure::Other)?;
    let mut command = Command::new(program);
    command.arg(verb).args(options).arg(Path::new(".").join(folder)).stdin(Stdio::null());
    output_of(command, &format!("`{program} {verb} {name}`")).await
}

/// Returns the first fault in an overlay's own files, by their names and texts. Its output has no line that a user could open.
pub(super) fn cause(files: impl Iterator<Item = (String, String)>) -> Option<Fault> {
    let manifests = files.filter(|(name, text)| {
        if is_kustomization(Path::new(name)) {
            konfidence_sdk_base::yaml::parse_leniently(text).is_err()
        } else {
            has_objects(text) && !text.contains("op: ")
        }
    });
    let mut flaws = manifests.flat_map(|(name, text)| read_leniently(&text, &name, None).1);
    flaws.find(|flaw| !flaw.is_template).map(|flaw| flaw.error.into())
}

fn is_kustomization(file: &Path) -> bool {
    KUSTOMIZATIONS.iter().any(|name| file.ends_with(name))
}

/// Returns the files that an overlay reads, as unchanged ones. Its kustomization comes first.
pub(super) fn inputs(folder: &Path) -> Vec<Input> {
    let here = Path::new(".").canonicalize().unwrap_or_default();
    let read = kustomization_in(folder).into_iter().chain(References::of(folder).paths).filter_map(|file| {
        let text = std::fs::read_to_string(&file).ok()?;
        Some(Input {
            path: file.strip_prefix(&here).unwrap_or(&file).display().to_string(),
            before: text.clone(),
            after: text,
        })
    });
    read.collect()
}

/// Returns the outermost overlays among `files`, and takes out all that belongs to a kustomization.
pub(super) fn take_overlays(files: &mut Vec<PathBuf>) -> Vec<PathBuf> {
    let canonical = |file: &Path| file.canonicalize().unwrap_or_default();
    let document =
        |file: &Path| konfidence_sdk_base::yaml::parse_leniently(&std::fs::read_to_string(file).ok()?).ok()?.pop();
    let mut overlays = Vec::new();
    let mut included = BTreeSet::new();
    let mut folders = BTreeSet::new();
    for file in files.iter().filter(|file| is_kustomization(file)) {
        let document = document(file).unwrap_or_default();
        let is_of_flux = document["apiVersion"].as_str().is_some_and(|version| version.contains("fluxcd.io"));
        let Some(folder) = file.parent().filter(|_| !is_of_flux) else { continue };
        included.extend(References::of(folder).paths.into_iter().filter(|read| *read != canonical(file)));
        folders.insert(folder.to_owned());
        overlays.extend((document["kind"] != "Component").then(|| (canonical(file), folder.to_owned())));
    }
    // A file that an overlay drops from its `resources` often stays in its folder.
    files.retain(|file| {
        folders.is_empty()
            || !(included.contains(&canonical(file)) || file.ancestors().any(|above| folders.contains(above)))
    });
    overlays.into_iter().filter(|(file, _)| !included.contains(file)).map(|(_, folder)| folder).collect()
}
