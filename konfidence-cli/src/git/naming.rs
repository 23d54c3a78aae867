//! `APP --to STAGE`: how every command names the Stage, the config or a version of an app.

use clap::Args;
use konfidence_sdk_git::project::internal::flow_of;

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
