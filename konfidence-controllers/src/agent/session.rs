//! The domains of an agent, for the time of one unbroken contact with the hub.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use konfidence_kube::health::Health;
use konfidence_kube::process::Process;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::ResourceExt;
use konfidence_sdk::store::{Key, ObjectStore, Query, StoreError};
use konfidence_sdk::types::Stage;
use konfidence_sdk_delivery::remote::is_under_way;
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
/// Timeout for the read of a Stage that shows whether the agent still has its rights.
const TRIAL: Duration = Duration::from_secs(2);

pub(super) struct Session {
    stop: CancellationToken,
    task: AbortOnDropHandle<()>,
    health: Health,
    agent: Agent,
    started: Instant,
    /// The namespaces in which the hub has refused the last trial.
    refused: Vec<String>,
}

impl Session {
    pub(super) fn start(setup: &Setup, hub: Client, shown: &Shown) -> Self {
        let metrics = Metrics::default();
        let session = Self::over(setup, hub, &setup.hub.namespaces, false, metrics.clone());
        shown.show(session.health.clone(), metrics);
        session
    }

    /// Starts the domains for the Stages that `hub` has in `namespaces`.
    pub(super) fn over(setup: &Setup, hub: Client, namespaces: &[String], stands_in: bool, metrics: Metrics) -> Self {
        let agent = Agent { cluster: setup.hub.cluster.clone(), stands_in, ..Agent::default() };
        let context = Context { metrics: metrics.clone(), agent: Some(agent.clone()), ..setup.context.clone() };
        let process = Process::new(setup.own.clone())
            .with_hub(hub)
            .with_namespaces(namespaces)
            .with_clock(context.clock.clone())
            .with_tuning(setup.tuning)
            .with_telemetry(Arc::new(metrics));
        let process = setup.flags.assemble(setup.domains.clone(), &context).join(process);
        let (health, stop) = (process.health().clone(), CancellationToken::new());
        let stopped = stop.clone();
        let task = AbortOnDropHandle::new(tokio::spawn(async move { process.run(&stopped).await }));
        Self { stop, task, health, agent, started: Instant::now(), refused: Vec::new() }
    }

    /// Ends `session`, if there is one.
    pub(super) async fn end(session: &mut Option<Self>, shown: &Shown) {
        let Some(session) = session.take() else { return };
        session.stop().await;
        shown.current.send_replace((shown.idle.clone(), Metrics::default()));
    }

    /// Afterwards no domain writes any more.
    pub(super) async fn stop(self) {
        self.stop.cancel();
        _ = timeout(DRAIN, self.task).await;
    }

    /// Returns whether its caches may still be empty for no fault.
    pub(super) fn is_starting(&self) -> bool {
        self.started.elapsed() < START
    }

    /// Returns the namespaces that the agent may not read on the hub.
    pub(super) fn forbidden(&self) -> Vec<String> {
        let unwatched = self.agent.store.get().map(KubeStore::forbidden_namespaces::<Stage>);
        let all: BTreeSet<_> = unwatched.into_iter().flatten().chain(self.refused.iter().cloned()).collect();
        all.into_iter().collect()
    }

    /// Reads each Stage that is under way, because a watch outlasts the right to it by minutes. Returns the namespaces in which the
    /// hub has refused that or failed (L28).
    pub(super) async fn try_stages(&mut self) -> Vec<String> {
        let Some(store) = self.agent.store.get() else { return Vec::new() };
        let cached = timeout(TRIAL, store.list(&Query::<Stage>::all())).await.ok().and_then(Result::ok);
        let mut stages = BTreeMap::new();
        for stage in cached.iter().flat_map(|listed| &listed.items).filter(|stage| is_under_way(stage)) {
            stages.insert(stage.namespace().unwrap_or_default(), Key::of(&**stage));
        }
        let reads = stages.iter().map(async |(namespace, key)| (namespace, timeout(TRIAL, store.get_live(key)).await));
        let (mut refused, mut failed) = (Vec::new(), Vec::new());
        for (namespace, read) in join_all(reads).await {
            if matches!(read, Ok(Err(StoreError::Forbidden { .. }))) {
                refused.push(namespace.clone());
            }
            if matches!(read, Ok(Err(_))) {
                failed.push(namespace.clone());
            }
        }
        self.refused = refused;
        failed
    }

    /// Returns why a domain does not run. A watch that fails in one namespace keeps none from running.
    pub(super) fn problem(&self) -> Option<String> {
        let (name, why) = self
            .health
            .failing()
            .into_iter()
            .find(|(name, _)| !self.is_starting() && matches!(name.split('/').nth(1), Some("crds" | "cache")))?;
        let remedy = if name.ends_with("/crds") { "if that CRD is the hub's, upgrade the hub" } else { "see its log" };
        Some(format!("{name}: {why}; {remedy}"))
    }
}
