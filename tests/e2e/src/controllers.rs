//! The controllers under test.

use std::sync::Arc;

use konfidence_controllers::metrics::Metrics;
use konfidence_kube::health::Health;
use konfidence_kube::process::Process;
use konfidence_sdk_sim::kratix::{self, Behaviour, Kratix};
use kube::Client;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{ShiftedClock, Wire};

/// A process on a runtime of its own, so that it can be killed as a whole.
pub struct Controllers {
    /// Its liveness and readiness checks.
    pub health: Health,
    /// Its metrics.
    pub metrics: Metrics,
    stop: CancellationToken,
    task: JoinHandle<()>,
    runtime: Option<Runtime>,
}

impl Controllers {
    /// Starts the process to which `configure` adds domains. Its requests pass `wire` and then `client`.
    pub fn start(
        wire: &Arc<Wire>,
        client: &Client,
        clock: &ShiftedClock,
        configure: impl FnOnce(Process, &Metrics) -> Process,
    ) -> Self {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let within = runtime.enter();
        let metrics = Metrics::default();
        let process = configure(Process::new(wire.client(client)), &metrics)
            .with_clock(Arc::new(clock.clone()))
            .with_telemetry(Arc::new(metrics.clone()));
        drop(within);
        let (health, stop) = (process.health().clone(), CancellationToken::new());
        let task = runtime.spawn({
            let stop = stop.clone();
            async move { process.run(&stop).await }
        });
        Self { health, metrics, stop, task, runtime: Some(runtime) }
    }

    /// Defines the kinds of Kratix, and starts a simulated one whose workflows succeed at once.
    pub async fn start_kratix(admin: &Client) -> Self {
        crate::define(admin, &kratix::definitions()).await;
        let quick = Kratix::new(Behaviour::default().with_attempts("0s").unwrap().with_health("none").unwrap());
        Self::start(&Arc::default(), admin, &ShiftedClock::default(), |process, _| process.with(quick))
    }

    /// Stops it gracefully, as SIGTERM does.
    pub async fn stop(mut self) {
        self.stop.cancel();
        (&mut self.task).await.unwrap();
    }

    /// Stops it at once, as SIGKILL does.
    pub fn kill(self) {
        drop(self);
    }
}

impl Drop for Controllers {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
