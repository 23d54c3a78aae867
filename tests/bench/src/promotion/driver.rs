//! The user of the benchmark: it changes sources and times what follows, whichever side does the work.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::{Instant, sleep};
use tokio::try_join;

use super::WORKERS;
use super::api::{CONFIGS, EVENTS, Flow, STAGES, Watch};
use crate::BenchResult;
use crate::client::Connection;
use crate::target::Address;

/// Pause before a timed change, in which the last watch events of the one before arrive.
pub(crate) const PAUSE: Duration = Duration::from_millis(3);

/// Returns a vector that no earlier one contains.
pub(crate) fn new_vector() -> String {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    format!("registry.example/bakery//menu:1.{}.0", COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Open connections and watches, so that no measurement includes a handshake.
pub(crate) struct Driver {
    connections: Vec<Connection>,
    stages: Watch,
    configs: Watch,
    events: Watch,
}

impl Driver {
    pub(crate) async fn open(address: &Address) -> BenchResult<Self> {
        let watch = |kind| Watch::open(address, kind);
        let connections = try_join_all((0..WORKERS).map(|_| Connection::open(address)));
        let (connections, stages, configs, events) =
            try_join!(connections, watch(STAGES), watch(CONFIGS), watch(EVENTS))?;
        Ok(Self { connections, stages, configs, events })
    }

    /// Promotes all flows at once, and waits for all their writes. Returns the time until the last Stage.
    pub(crate) async fn at_once(&mut self, flows: &[Flow]) -> BenchResult<Duration> {
        let (vector, begin) = (&new_vector(), Instant::now());
        let published = self.connections.iter_mut().enumerate().map(|(first, connection)| async move {
            for flow in flows.iter().skip(first).step_by(WORKERS) {
                connection.publish(flow, vector).await?;
            }
            Ok(())
        });
        let success = format!("carries vector {vector}");
        let (written, ..) = try_join!(
            async { self.stages.expect(flows.len(), vector).await.map(|()| begin.elapsed()) },
            self.configs.expect(flows.len(), &success),
            self.events.expect(flows.len(), &success),
            try_join_all(published),
        )?;
        Ok(written)
    }

    /// Promotes one flow after the other. Returns the milliseconds from each change until its Stage was written.
    pub(crate) async fn in_turn(&mut self, flows: &[Flow]) -> BenchResult<Vec<f64>> {
        let mut times = Vec::new();
        for flow in flows.chunks(1) {
            sleep(PAUSE).await;
            times.push(self.at_once(flow).await?.as_secs_f64() * 1e3);
        }
        Ok(times)
    }
}
