//! The event handler of one kind: from its changes to queued keys.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use konfidence_sdk::store::StoreError;
use tokio::sync::mpsc;
use tracing::warn;

use super::key::QueueKey;
use super::queue::Queue;
use crate::store::kind::{AnyContent, Kind};
use crate::store::{AnyChange, KubeStore, Listener};

/// Delay before a failed look-up of affected keys is repeated.
const RETRY: Duration = Duration::from_secs(1);

/// Looks up the keys that a changed object affects.
pub(crate) type Affects =
    Box<dyn Fn(&AnyContent) -> BoxFuture<'static, Result<Vec<QueueKey>, StoreError>> + Send + Sync>;

/// How a domain follows one kind. [`KindUse`](konfidence_sdk::kernel::KindUse) describes the fields.
pub(crate) struct Follower {
    pub(crate) kind: Kind,
    pub(crate) affects: Affects,
    pub(crate) unread: &'static [&'static str],
    pub(crate) metadata_prefixes: &'static [&'static str],
    pub(crate) skips_noise: bool,
    pub(crate) pace: Duration,
}

impl Follower {
    /// Queues the keys that changes affect, and retries failed keys when the watch recovers. Runs until dropped.
    pub(crate) async fn run(self, store: KubeStore, queue: Arc<Queue<QueueKey>>) {
        let (sender, mut changes) = mpsc::unbounded_channel::<AnyChange>();
        let listener: Listener = Arc::new(move |change| sender.send(change.clone()).is_ok());
        store.follow(self.kind, &listener);
        let Some(mut recoveries) = store.recoveries_of(self.kind) else { return };
        let recovering = async {
            while recoveries.changed().await.is_ok() {
                queue.retry_failed();
            }
        };
        let queueing = async {
            while let Some(change) = changes.recv().await {
                let is_noise = LazyCell::new(|| change.is_noise(self.unread, self.metadata_prefixes));
                if self.skips_noise && *is_noise {
                    continue;
                }
                let mut keys = BTreeSet::new();
                for side in change.before.iter().chain(&change.after) {
                    keys.extend(self.affected(side).await);
                }
                for key in &keys {
                    if queue.is_sensitive_to_noise(key) && *is_noise {
                        queue.add_noise(key, self.pace);
                    } else {
                        queue.add_paced(key, self.pace);
                    }
                }
            }
        };
        tokio::join!(recovering, queueing);
    }

    /// Looks up the affected keys until it succeeds: a dropped change would wait for the resync.
    async fn affected(&self, changed: &AnyContent) -> Vec<QueueKey> {
        loop {
            match (self.affects)(changed).await {
                Ok(keys) => return keys,
                Err(error) => warn!(%error, "cannot look up the keys that a change affects; it will be tried again"),
            }
            tokio::time::sleep(RETRY).await;
        }
    }
}
