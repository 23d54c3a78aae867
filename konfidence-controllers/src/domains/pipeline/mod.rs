//! The domain `pipeline`: three reconcilers that share a registry client and the Kitchen's keys.

mod explain;
mod helm;
mod metrics;
mod probe;

use std::path::PathBuf;
use std::sync::Arc;

use konfidence_kube::process::Controller;
use konfidence_sdk::pipeline::{Orders, PipelineSettings, Platform, Ports, Servings};

use self::helm::TenantHelm;
use self::metrics::PipelineMetrics;
use super::{Assemble, Context, Entry, Parts};
use crate::arguments::{namespace_name, path};

pub(super) const ENTRY: Entry =
    Entry::new::<Flags>("pipeline", "Renders Products for their stages, and deploys them through Argo CD")
        .accepting_namespaces()
        .on_in_dev();

#[derive(clap::Args, Debug)]
struct Flags {
    /// Pipeline: the namespace of the Kitchen, its key and the default Registry
    #[arg(long, env = "KONFIDENCE_PIPELINE_NAMESPACE", value_name = "NAME", value_parser = namespace_name)]
    #[arg(default_value_t = PipelineSettings::default().namespace)]
    pipeline_namespace: String,
    /// Pipeline: the namespace of Argo CD, in which the Applications are written
    #[arg(long, env = "KONFIDENCE_ARGOCD_NAMESPACE", value_name = "NAME", value_parser = namespace_name)]
    #[arg(default_value_t = PipelineSettings::default().argocd_namespace)]
    argocd_namespace: String,
    /// Pipeline: the program that renders charts [default: helm in $PATH, else /helm]
    #[arg(long, env = "KONFIDENCE_HELM", value_name = "PATH", value_parser = path)]
    helm: Option<PathBuf>,
}

impl Default for Flags {
    fn default() -> Self {
        let PipelineSettings { namespace, argocd_namespace, .. } = PipelineSettings::default();
        Self { pipeline_namespace: namespace, argocd_namespace, helm: None }
    }
}

impl Flags {
    fn settings(&self) -> PipelineSettings {
        let mut settings = PipelineSettings::default();
        settings.namespace.clone_from(&self.pipeline_namespace);
        settings.argocd_namespace.clone_from(&self.argocd_namespace);
        settings
    }
}

impl super::Flags {
    /// Returns the values of `--pipeline-namespace` and `--argocd-namespace`.
    pub fn pipeline_settings(&self) -> PipelineSettings {
        self.of::<Flags>().map(Flags::settings).unwrap_or_default()
    }
}

impl Assemble for Flags {
    fn assemble(&self, context: &Context, parts: &mut Parts) {
        let shared = Ports::new(self.settings(), context.registry(), context.cryptography())
            .with_hosts(context.hosts())
            .with_shared_login(context.shared_login());
        let metrics = Arc::new(context.metrics.registry.add(PipelineMetrics::register));
        let orders = Orders::new(shared.clone(), Arc::new(TenantHelm::new(self.helm.clone())));
        parts.run(Controller::new(orders).observed_by(metrics.clone()));
        let servings =
            Controller::new(Servings::new(shared.clone(), context.clock.clone())).observed_by(metrics.clone());
        parts.run(servings.on_change(move |change| metrics.count_stages(change)));
        parts.run(Platform::new(shared, Arc::new(probe::Readyz)));

        explain::add(parts);
    }
}
