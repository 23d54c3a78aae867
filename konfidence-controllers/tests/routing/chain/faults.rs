//! Faults beside a step of the user. Most of a step is waiting, so a moment is a random number of writes, not a time.

use std::sync::Arc;
use std::time::Duration;

use fastrand::Rng;
use konfidence_sdk::types::delivery::VectorActivation;
use kube::api::{DeleteParams, ListParams};
use kube::{Api, Client, ResourceExt};
use serde_json::json;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use super::history::History;
use crate::routing::world::World;

/// The controllers outlive the restart of a server, so that they have to recover from it by themselves.
#[derive(Clone, Copy)]
pub(super) enum Fault {
    /// SIGKILL for the controllers, again and again.
    Kills,
    /// An outage of the registry, while the image is pushed, the vector is assembled, or the deployer reads it.
    Registry,
    /// SIGKILL for kube-apiserver, and a new start.
    ApiServer,
}

impl Fault {
    /// Runs `step` with this fault, and returns how often the fault was caused.
    pub(super) async fn during(
        self,
        world: &Arc<World>,
        history: &History,
        mut dice: Rng,
        step: impl Future<Output = ()>,
    ) -> usize {
        let (world, history, done) = (world.clone(), history.clone(), CancellationToken::new());
        let guard = done.clone().drop_guard();
        let cause = async move {
            let mut count = 0;
            loop {
                let writes = match self {
                    Self::Kills => dice.usize(1..=15),
                    Self::Registry => dice.usize(0..=12),
                    Self::ApiServer => dice.usize(1..=40),
                };
                if done.run_until_cancelled(history.after_writes(writes)).await.is_none() {
                    return count;
                }
                count += 1;
                match self {
                    Self::Kills => {
                        eprintln!("fault: the controllers are killed after {writes} writes");
                        world.kill_controllers().await;
                        world.start_controllers().await;
                    }
                    Self::Registry => {
                        let outage = Duration::from_millis(dice.u64(500..3000));
                        eprintln!("fault: the registry is away for {outage:?} after {writes} writes");
                        world.registry.restart(outage).unwrap();
                        return count;
                    }
                    Self::ApiServer => {
                        eprintln!("fault: the API server restarts after {writes} writes");
                        world.cluster.server().restart().unwrap();
                        return count;
                    }
                }
            }
        };
        // Both sides block while they run programs.
        let faults = tokio::task::spawn_blocking(move || Handle::current().block_on(cause));
        Box::pin(step).await;
        drop(guard);
        let count = faults.await.unwrap();
        assert!(count > 0, "the step had fewer writes than the fault waited for");
        count
    }
}

/// After a restart of the API server, Traefik's watches return one by one, up to a minute apart. If it knows a route but
/// not its Service for 30 s, the activation fails (R47). The guide's remedy is to delete that, and so does this task.
pub(super) async fn retry_rejected_activations(admin: Client) {
    let activations = Api::<VectorActivation>::namespaced(admin, "bakery-lab");
    loop {
        tokio::time::sleep(Duration::from_secs(2)).await;
        for activation in activations.list(&ListParams::default()).await.into_iter().flatten() {
            let conditions = json!(activation)["status"]["conditions"].take();
            let phase = conditions.as_array().and_then(|all| all.iter().find(|it| it["type"] == "Failed"));
            if phase.is_some_and(|it| it["reason"] == "RouteRejected") {
                let deleted = activations.delete(&activation.name_any(), &DeleteParams::default()).await;
                eprintln!("a rejected activation is deleted: {:?}; it had {conditions}", deleted.map(drop));
            }
        }
    }
}
