//! The metrics of the deployer: a gauge from its cache, and a counter from its steps.

use konfidence_kube::store::Change;
use konfidence_sdk::deployer::{Action, Deployer, WorkloadKind};
use konfidence_sdk::kernel::{Observer, Report};
use konfidence_sdk::store::Key;
use konfidence_sdk::types::condition;
use konfidence_sdk::types::delivery::{VectorDeployment, condition_type};
use konfidence_sdk::types::deployer::DeployerReason;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

#[derive(Clone, Default)]
pub(super) struct DeployerMetrics {
    deployments: Family<[(&'static str, &'static str); 1], Gauge>,
    created: Family<[(&'static str, String); 1], Counter>,
}

impl DeployerMetrics {
    /// Creates every series: an absent gauge looks like a failed scrape, and `increase` misses a counter's first step.
    pub(super) fn register(registry: &mut Registry) -> Self {
        let all = Self::default();
        let help = "VectorDeployments, by the reason of VectorDeployed";
        registry.register("vector_deployments", help, all.deployments.clone());
        let help = "Objects of Flux and Argo CD that this process created";
        registry.register("deployer_objects_created", help, all.created.clone());
        for reason in DeployerReason::ALL {
            all.deployments.get_or_create_owned(&[("reason", reason.as_str())]);
        }
        for kind in WorkloadKind::ALL {
            all.created.get_or_create_owned(&[("kind", kind.to_string())]);
        }
        all
    }

    /// Moves a changed VectorDeployment from one series to another. The reasons of other deployers have none.
    pub(super) fn count_deployments(&self, change: &Change<VectorDeployment>) {
        for (side, sign) in [(&change.after, 1), (&change.before, -1)] {
            if let Some(Ok(deployment)) = side
                && let Some(status) = &deployment.status
                && let Some(deployed) = condition(&status.conditions, condition_type::VECTOR_DEPLOYED)
                && let Ok(reason) = deployed.reason.parse::<DeployerReason>()
            {
                self.deployments.get_or_create(&[("reason", reason.as_str())]).inc_by(sign);
            }
        }
    }
}

impl Observer<Deployer> for DeployerMetrics {
    fn step(&self, _: &Key<VectorDeployment>, report: &Report<Deployer>) {
        if let (Action::Create(kind), None) = (&report.step.action, report.failure()) {
            self.created.get_or_create(&[("kind", kind.to_string())]).inc();
        }
    }
}
