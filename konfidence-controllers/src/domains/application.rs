//! The domain `application`: the deployer's built-in way. It is an entry of its own, so that an installation with templates
//! alone gets none of its watches and rights.

use konfidence_kube::process::Controller;
use konfidence_sdk::application::{Applications, Settings};

use super::deployer::vectors;
use super::{Assemble, Context, Entry, Parts};
use crate::arguments::namespace_name;

pub(super) const ENTRY: Entry = Entry::new::<Flags>("application", "Releases pushed applications with Flux");

#[derive(clap::Args, Debug, Default)]
struct Flags {
    /// Application: namespace of the records [default: that of the controllers, else konfidence-system]
    #[arg(long, env = "KONFIDENCE_APPLICATION_NAMESPACE", value_name = "NAME", value_parser = namespace_name)]
    application_namespace: Option<String>,
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let mut settings = Settings::default();
        if let Some(namespace) = self.application_namespace.as_ref().or(context.namespace.as_ref()) {
            settings.namespace.clone_from(namespace);
        }
        let applications = vectors(context).into_iter().fold(Applications::new(settings), Applications::with_vectors);
        parts.run(context.tethered(Controller::new(applications.clone())));
        parts.explain_keys(applications);
    }
}
