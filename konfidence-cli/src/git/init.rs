//! `konfidence init --git`: a `konfidence.yaml` from the checkout in the working folder.

use std::path::Path;

use konfidence_sdk::git::Files;
use konfidence_sdk_application::config::FILE;
use konfidence_sdk_git::project::internal::{Appliers, Tree};
use konfidence_sdk_git::project::{StageFiles, propose};

use super::checkout::{Checkout, git, may_be_yaml};
use crate::failure::Failure;
use crate::format::{complain, data};

/// Returns the tracked files below `path`. Only those in YAML have their text.
fn files(tree: &Tree, path: &str) -> Result<Files, Failure> {
    let names =
        git(Path::new("."), &["ls-files", "-z", "--full-name", "--", path]).ok().filter(|names| !names.is_empty());
    let names = names.ok_or_else(|| {
        Failure::NotFound(format!("git tracks no file at {path}: commit the files there, or correct the path"))
    })?;
    let names = names.split_terminator('\0');
    names.clone().filter_map(|name| tree.unreadable.get(name)).for_each(|why| complain(format!("note: {why}")));
    Ok(names.map(|name| (name.to_owned(), tree.files.get(name).cloned().unwrap_or_default())).collect())
}

pub(crate) fn run(
    paths: &[(String, String)],
    observe: &[(String, String)],
    project: Option<&str>,
    registry: &str,
) -> Result<(), Failure> {
    let checkout = Checkout::here()?;
    let remote = checkout.remote()?;
    let tree = checkout.tree(may_be_yaml)?;
    let project = project.or(registry.trim_end_matches('/').rsplit('/').next()).unwrap_or_default();
    if let Some((name, _)) = observe.iter().find(|(name, _)| paths.iter().all(|(stage, _)| stage != name)) {
        return Err(Failure::Usage(format!(
            "--observe refers to stage {name}, but no --git option defines that stage: add --git {name}=PATH"
        )));
    }
    let mut stages = Vec::<StageFiles>::new();
    for (name, path) in paths {
        let files = files(&tree, path)?;
        if let Some(stage) = stages.iter_mut().find(|stage| stage.name == *name) {
            stage.files.extend(files);
            continue;
        }
        let observe: Vec<_> =
            observe.iter().filter(|(stage, _)| stage == name).map(|(_, object)| object.clone()).collect();

        let mut stage = StageFiles::default();
        stage.name.clone_from(name);
        stage.files = files;
        stage.observe = observe;
        stages.push(stage);
    }
    let appliers = Appliers::of(&tree.files);
    let found: Vec<_> = stages.iter().map(|stage| appliers.applying(project, stage.files.keys())).collect();
    for (stage, names) in stages.iter_mut().zip(&found).filter(|(stage, _)| stage.observe.is_empty()) {
        // This form sees one cluster, in which an object confirms only one stage.
        stage.observe.extend(
            names
                .iter()
                .filter(|name| found.iter().filter(|other| other.contains(name)).count() == 1)
                .take(32)
                .cloned(),
        );
        if stage.observe.is_empty() {
            stage.observe.push(format!("argocd/{project}-{}", stage.name));
        }
    }
    let (text, remarks) = propose(project, registry, &remote, &stages).map_err(Failure::Refused)?;
    std::fs::write(FILE, &text).map_err(|why| Failure::Other(format!("cannot write {FILE}: {why}")))?;
    data(text.trim_end())?;
    remarks.iter().map(|remark| format!("note: {remark}")).for_each(complain);
    super::project_in(Path::new(FILE))?;
    complain(format!(
        "wrote {FILE}: check that each stage lists the right version fields and the right Argo CD or Flux objects, \
         and then run `konfidence setup`"
    ));
    Ok(())
}
