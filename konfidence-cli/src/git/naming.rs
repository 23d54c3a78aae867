//! `APP --to STAGE`: how every command names the Stage, the config or a version of an app.

use std::collections::BTreeSet;

use clap::Args;
use konfidence_sdk::git::project::internal::flow_of;
use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::project::versions::internal::vectors_with;

use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::kind::Kind;
use crate::name;
use crate::policy::Subject;

// No doc comment: clap would take it for the description of the command.
#[derive(Args, Default)]
pub(crate) struct AppArgs {
    /// For promotion through git: the stage of the app. The first argument is then the name of the app, as in `cart
    /// --to prod`
    #[arg(long, value_name = "STAGE", value_parser = name::object)]
    pub(crate) to: Option<String>,
}

impl AppArgs {
    /// Makes `subject` the Stage of the app that it names, if `--to` is given.
    pub(crate) fn locate(&self, subject: &mut Subject) -> Result<(), Failure> {
        let Some(stage) = &self.to else { return Ok(()) };
        if subject.landscape.is_some() || ![Kind::Stages, Kind::Promotions, Kind::Configs].contains(&subject.kind) {
            return Err(Failure::Usage(format!(
                "with --to, the first argument must be just the app's name, as in `cart --to {stage}`"
            )));
        }
        subject.kind = Kind::Stages;
        subject.landscape = Some(stage.clone());
        Ok(())
    }

    /// Returns the config that promotes the app `name`, or without `--to` that name itself.
    pub(crate) fn config(&self, name: &str) -> String {
        self.to.as_ref().map_or(name.into(), |stage| flow_of(name, stage))
    }
}

/// Returns the vector in which `app` has had `version`, in `stage` or else in any. An app with one component takes any version.
pub(crate) async fn vector_of(
    cluster: &Cluster,
    app: &str,
    stage: Option<&str>,
    version: &str,
) -> Result<String, Failure> {
    let stages = cluster.policies().stages(&cluster.namespace).await?;
    let own = stages.iter().filter(|(name, _)| name.name == app && stage.is_none_or(|stage| stage == name.landscape));
    let mut vectors: BTreeSet<_> = own.flat_map(|(_, stage)| vectors_with(stage, version)).collect();
    if vectors.len() > 1 {
        let choices = Vec::from_iter(vectors).join(" or ");
        return Err(Failure::Usage(format!(
            "version {version} of app {app} is ambiguous, because it was combined with different versions of the app's \
             other components: name the whole vector, which is {choices}"
        )));
    }
    if let Some(vector) = vectors.pop_first() {
        return Ok(vector);
    }
    let present =
        stages.iter().filter(|(name, _)| name.name == app).find_map(|(_, stage)| Versions::in_name(&stage.spec.vector));
    let present = present.ok_or_else(|| {
        Failure::NotFound(format!(
            "project {} has no app named {app}: `konfidence status` lists its apps",
            cluster.namespace
        ))
    })?;
    match present.iter().collect::<Vec<_>>()[..] {
        _ if version.contains('=') || version.starts_with("git-0") => Ok(version.into()),
        [(component, _)] => Ok(format!("git//versions:{component}={version}")),
        _ => Err(Failure::Usage(format!(
            "version {version} is not in the history of app {app}, and the app has several components: give the \
             version of each component, as in git//versions:NAME=TAG,NAME=TAG"
        ))),
    }
}
