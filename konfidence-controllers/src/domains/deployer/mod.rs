//! The domain `deployer`.

mod metrics;

use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_sdk::deployer::{Deployer, Settings, VectorSource};

use self::metrics::DeployerMetrics;
use super::{Assemble, Context, Entry, Parts};
use crate::arguments::namespace_name;

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("deployer", "Deploys vectors with Flux or Argo CD, from templates").on_in_dev();

#[derive(clap::Args, Debug, Default)]
struct Flags {
    /// Deployer: namespace of the templates [default: that of the controllers, else konfidence-system]
    #[arg(long, env = "KONFIDENCE_TEMPLATE_NAMESPACE", value_name = "NAME", value_parser = namespace_name)]
    template_namespace: Option<String>,
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let mut settings = Settings::default();
        if let Some(namespace) = self.template_namespace.as_ref().or(context.namespace.as_ref()) {
            settings.namespace.clone_from(namespace);
        }
        let (mut deployer, prefixes) = (Deployer::new(settings), context.prefixes());
        if !prefixes.is_empty() {
            let (source, context) = (VectorSource::new(context.registry(), prefixes), context.clone());
            let source = source.with_hosts(context.hosts());
            deployer = deployer.with_vectors(source.with_credentials(move |namespace| context.keyring(namespace)));
        }
        let metrics = Arc::new(context.metrics.registry.add(DeployerMetrics::register));
        let controller = Controller::new(deployer.clone()).observed_by(metrics.clone());
        parts.run(controller.on_change(move |change| metrics.count_deployments(change)));
        parts.explain_keys(deployer);
    }
}
