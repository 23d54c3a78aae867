//! Finds a misspelt stage or app in the paths of a test's files, which the set-up would leave out or take for another app.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_git::project::internal::Apps;
use konfidence_sdk_git::{Credentials, Git};

/// Refuses `files` if an app lacks a stage, and one of them looks as if it was meant for that.
pub(super) async fn check(apps: &Apps, git: &dyn Git, files: &[(&str, &str)]) -> Result<(), String> {
    let trees = apps.read(git, &Credentials::default()).await?;
    let found = apps.expand(&trees)?.stages;
    let known: Vec<_> = apps.environments.iter().map(|stage| &*stage.name).collect();
    let mut stages_of = BTreeMap::<_, BTreeSet<_>>::new();
    for stage in &found {
        stages_of.entry(&*stage.app).or_default().insert(&*stage.environment.name);
    }
    stages_of.retain(|_, stages| stages.len() < known.len());

    let read: BTreeSet<_> = found.iter().flat_map(|stage| &stage.target.fields).map(|field| &*field.file).collect();
    for stage in found.iter().filter(|stage| stages_of.contains_key(&*stage.app)) {
        let own = &*stage.environment.name;
        for (start, end) in stage.target.fields.iter().filter_map(|field| field.file.rsplit_once(own)) {
            for (path, _) in files.iter().filter(|(path, _)| !read.contains(path)) {
                let name = path.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
                if let Some(name) = name.filter(|name| !name.contains('/') && !known.contains(name)) {
                    return Err(format!(
                        "{path} names the stage {name}, which konfidence.yaml does not have; name one of {}, or commit the \
                         file later through `TestProject::git`",
                        known.join(", ")
                    ));
                }
            }
        }
    }
    for (app, stages) in &stages_of {
        if let Some((other, _)) = stages_of.iter().find(|(_, others)| stages.is_disjoint(others)) {
            let places: Vec<_> = found.iter().map(ToString::to_string).collect();
            return Err(format!(
                "the apps {app} and {other} share no stage, so one of the names may be misspelt; the files have {}: correct \
                 the name, or give the apps a stage in common",
                places.join(", ")
            ));
        }
    }
    Ok(())
}
