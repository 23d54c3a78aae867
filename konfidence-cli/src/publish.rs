//! `konfidence publish`: a new vector for a template.

use clap::Args;
use konfidence_sdk::promotion::split_vector;
use konfidence_sdk::store::Key;

use crate::failure::Failure;
use crate::format::complain;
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
        let key = Key::new(&cluster.namespace, &self.template);
        let done = cluster.promotions().publish(&key, &self.vector).await?;
        let vector = done.object.status.as_ref().and_then(|status| status.latest_vector.as_deref()).unwrap_or_default();
        let target = &done.object.spec.upload_target;
        if split_vector(vector).is_none_or(|(component, _)| component != target) {
            complain(format!(
                "warning: vector {vector} is not in the template's upload target {target}: check its spelling"
            ));
        }
        let change = if done.changed { "has vector" } else { "already had vector" };
        self.result.report(&*done.object, format!("template {key} {change} {vector}"))
    }
}
