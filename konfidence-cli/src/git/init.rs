//! `konfidence init --git`: a `konfidence.yaml` from the checkout in the working folder.

use std::path::Path;
use std::process::Command;

use konfidence_sdk::application::config::FILE;
use konfidence_sdk::git::project::{StageFiles, propose};
use konfidence_sdk::git::{Files, Remote};

use crate::failure::Failure;
use crate::format::{complain, data};

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}

/// Returns the tracked files below `path`. Only those in YAML have their text.
fn files(root: &Path, path: &str) -> Result<Files, Failure> {
    let names = git(&["ls-files", "-z", "--full-name", "--", path]).filter(|names| !names.is_empty());
    let names = names
        .ok_or_else(|| Failure::NotFound(format!("git tracks no file at {path}: commit it, or correct the path")))?;
    let text = |file: &Path| {
        let is_yaml = file.extension().is_none_or(|end| end == "yaml" || end == "yml") && !file.is_symlink();
        is_yaml.then(|| std::fs::read_to_string(file).ok()).flatten().unwrap_or_default()
    };
    Ok(names.split_terminator('\0').map(|name| (name.to_owned(), text(&root.join(name)))).collect())
}

pub(crate) fn run(
    paths: &[(String, String)],
    observe: &[(String, String)],
    project: Option<&str>,
    registry: &str,
) -> Result<(), Failure> {
    let no_checkout =
        || Failure::Usage("run this in a git checkout whose remote origin is the repository that is deployed".into());
    let root = git(&["rev-parse", "--show-toplevel"]).ok_or_else(no_checkout)?;
    let url = git(&["config", "remote.origin.url"]).ok_or_else(no_checkout)?;
    let branch = git(&["symbolic-ref", "--short", "HEAD"]).unwrap_or("main".into());
    let remote = Remote::new(if url.starts_with('/') { format!("file://{url}") } else { url }, branch);
    let project = project.or(registry.trim_end_matches('/').rsplit('/').next()).unwrap_or_default();
    if let Some((name, _)) = observe.iter().find(|(name, _)| paths.iter().all(|(stage, _)| stage != name)) {
        return Err(Failure::Usage(format!("--observe names the stage {name}: add --git {name}=PATH")));
    }
    let mut stages = Vec::<StageFiles>::new();
    for (name, path) in paths {
        let files = files(Path::new(&root), path)?;
        if let Some(stage) = stages.iter_mut().find(|stage| stage.name == *name) {
            stage.files.extend(files);
            continue;
        }
        let mut observe: Vec<_> =
            observe.iter().filter(|(stage, _)| stage == name).map(|(_, object)| object.clone()).collect();
        observe.extend(observe.is_empty().then(|| format!("argocd/{project}-{name}")));
        let mut stage = StageFiles::default();
        stage.name.clone_from(name);
        stage.files = files;
        stage.observe = observe;
        stages.push(stage);
    }
    let (text, remarks) = propose(project, registry, &remote, &stages).map_err(Failure::Refused)?;
    std::fs::write(FILE, &text).map_err(|why| Failure::Other(format!("cannot write {FILE}: {why}")))?;
    data(text.trim_end())?;
    remarks.iter().map(|remark| format!("note: {remark}")).for_each(complain);
    super::project_in(Path::new(FILE))?;
    complain(format!("wrote {FILE}: check its fields and what it observes, and then run `konfidence setup`"));
    Ok(())
}
