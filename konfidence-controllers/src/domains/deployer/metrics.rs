//! The metrics of the deployer: a gauge from its cache, and a counter from its steps.

use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Observer, Report};
use konfidence_sdk::store::Key;
use konfidence_sdk::types::condition;
use konfidence_sdk::types::delivery::{VectorDeployment, condition_type};
use konfidence_sdk::types::deployer::DeployerReason;
use konfidence_sdk_deployer::{Action, Deployer, WorkloadKind};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::metrics::{By, metric};

#[derive(Clone)]
pub(super) struct DeployerMetrics {
    deployments: By<Gauge>,
    created: Family<[(&'static str, String); 1], Counter>,
}

impl DeployerMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let help = "VectorDeployments, by the reason of VectorDeployed";
        let deployments = By::new(registry, "vector_deployments", "reason", help).with(DeployerReason::ALL);
        let help = "Objects of Flux and Argo CD that this process created";
        let all = Self { deployments, created: metric(registry, "deployer_objects_created", help) };
        for kind in WorkloadKind::ALL {
            all.created.get_or_create_owned(&[("kind", kind.to_string())]);
        }
        all
    }

    /// Moves a changed VectorDeployment from one series to another. The reasons of other deployers have none.
    pub(super) fn count_deployments(&self, change: &Change<VectorDeployment>) {
        self.deployments.follow(change, |deployment| {
            let deployed = condition(&deployment.status.as_ref()?.conditions, condition_type::VECTOR_DEPLOYED)?;
            deployed.reason.parse::<DeployerReason>().ok()
        });
    }
}

impl Observer<Deployer> for DeployerMetrics {
    fn step(&self, _: &Key<VectorDeployment>, report: &Report<Deployer>) {
        if let (Action::Create(kind), None) = (&report.step.action, report.failure()) {
            self.created.get_or_create(&[("kind", kind.to_string())]).inc();
        }
    }
}
