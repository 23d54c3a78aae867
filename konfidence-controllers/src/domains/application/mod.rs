//! The domain `application`: the deployer's built-in way. It is an entry of its own, so that an installation with templates
//! alone gets none of its watches and rights.

mod impersonation;

use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_sdk::application::{Applications, Settings};

use self::impersonation::Impersonation;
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
        let own = Arc::new(Impersonation::default());
        let controller = Controller::new(applications.clone().with_live_objects(own.clone()));
        let controller = controller.beside(async move |store, _| _ = own.client.set(store.client().clone()));
        parts.run(context.tethered(controller));
        parts.explain_keys(applications);
    }
}
