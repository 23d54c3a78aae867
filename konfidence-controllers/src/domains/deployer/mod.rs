//! The domain `deployer`.

mod metrics;

use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_sdk_deployer::{Deployer, Settings, VectorSource};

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

/// Returns where vectors may be read, if anywhere.
pub(super) fn vectors(context: &Context) -> Option<VectorSource> {
    let (prefixes, context) = (Some(context.prefixes()).filter(|it| !it.is_empty())?, context.clone());
    let source = VectorSource::new(context.registry(), prefixes).with_hosts(context.hosts());
    Some(source.with_credentials(move |namespace| context.keyring(namespace)))
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let mut settings = Settings::default();
        if let Some(namespace) = self.template_namespace.as_ref().or(context.namespace.as_ref()) {
            settings.namespace.clone_from(namespace);
        }
        let deployer = vectors(context).into_iter().fold(Deployer::new(settings), Deployer::with_vectors);
        let metrics = Arc::new(context.metrics.registry.add(DeployerMetrics::register));
        let controller = context.tethered(Controller::new(deployer.clone())).observed_by(metrics.clone());
        parts.run(controller.on_change(move |change| metrics.count_deployments(change)));
        parts.explain_keys(deployer);
    }
}
