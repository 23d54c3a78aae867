//! The domains of an agent, for the time of one unbroken contact with the hub.

use std::sync::Arc;
use std::time::Duration;

use konfidence_kube::health::Health;
use konfidence_kube::process::Process;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::types::delivery::DeliveredStage;
use kube::Client;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::{Setup, Shown};
use crate::domains::Context;
use crate::domains::agent::Agent;
use crate::metrics::Metrics;

/// How long running passes may take to end. Any prefix of their plans is a legal state.
const DRAIN: Duration = Duration::from_secs(2);
/// How long the domains may take to start before the hub is told what keeps them.
const START: Duration = Duration::from_secs(5);

pub(super) struct Session {
    stop: CancellationToken,
    task: AbortOnDropHandle<()>,
    health: Health,
    agent: Agent,
    started: Instant,
}

impl Session {
    pub(super) fn start(setup: &Setup, hub: Client, shown: &Shown) -> Self {
        let (metrics, agent) = (Metrics::default(), Agent { cluster: setup.hub.cluster.clone(), ..Agent::default() });
        let context = Context { metrics: metrics.clone(), agent: Some(agent.clone()), ..setup.context.clone() };
        let process = Process::new(setup.own.clone())
            .with_hub(hub)
            .with_namespaces(&setup.hub.namespaces)
            .with_clock(context.clock.clone())
            .with_tuning(setup.tuning)
            .with_telemetry(Arc::new(metrics.clone()));
        let process = setup.flags.assemble(setup.domains.clone(), &context).join(process);
        let (health, stop) = (process.health().clone(), CancellationToken::new());
        shown.show(health.clone(), metrics);
        let stopped = stop.clone();
        let task = AbortOnDropHandle::new(tokio::spawn(async move { process.run(&stopped).await }));
        Self { stop, task, health, agent, started: Instant::now() }
    }

    /// Ends `session`, if there is one. Afterwards no domain writes any more.
    pub(super) async fn end(session: &mut Option<Self>, shown: &Shown) {
        let Some(Self { stop, task, .. }) = session.take() else { return };
        stop.cancel();
        _ = timeout(DRAIN, task).await;
        shown.current.send_replace((shown.idle.clone(), Metrics::default()));
    }

    /// Returns the namespaces that the agent may not read on the hub.
    pub(super) fn forbidden(&self) -> Vec<String> {
        self.agent.store.get().map(KubeStore::forbidden_namespaces::<DeliveredStage>).unwrap_or_default()
    }

    /// Returns why a domain does not run. A watch that fails in one namespace keeps none from running.
    pub(super) fn problem(&self) -> Option<String> {
        let (name, why) = self.health.failing().into_iter().find(|(name, _)| {
            self.started.elapsed() >= START && matches!(name.split('/').nth(1), Some("crds" | "cache"))
        })?;
        let remedy =
            if name.ends_with("/crds") { "if that definition is the hub's, upgrade the hub" } else { "see its log" };
        Some(format!("{name}: {why}; {remedy}"))
    }
}
