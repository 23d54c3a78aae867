//! `konfidence publish`: a new vector for a template.

use clap::Args;
use konfidence_sdk::store::Key;

use crate::failure::Failure;
use crate::format::warn;
use crate::name;
use crate::outcome::ResultArgs;

/// Set the latest vector of a template, so that the template's flows promote that vector
#[derive(Args)]
pub(crate) struct Publish {
    /// The template
    #[arg(value_parser = name::template)]
    template: String,

    /// The vector, `<host>/<path>:<version>` or `<repository>//<component>:<version>`, or a version alone
    /// of the template's upload target
    #[arg(value_parser = name::vector_or_version)]
    vector: String,

    #[command(flatten)]
    result: ResultArgs,
}

impl Publish {
    /// Runs the command.
    pub(crate) async fn run(self) -> Result<(), Failure> {
        let cluster = self.result.cluster.connect().await?;
        let done = cluster.project().publish(&self.template, &self.vector).await?;
        let vector = done.object.status.as_ref().and_then(|status| status.latest_vector.as_deref()).unwrap_or_default();
        warn(&done.warnings);
        let change = if done.changed { "has vector" } else { "already had vector" };
        self.result.report(&*done.object, format!("template {} {change} {vector}", Key::of(&*done.object)))
    }
}
