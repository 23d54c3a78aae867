//! The event handler of one kind: from its changes to queued keys.

use std::cell::LazyCell;
use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk::kernel::{Changed, Domain, Keys, KindUse, Reader};
use konfidence_sdk::store::Object;
use tracing::warn;

use super::queue::Queue;
use crate::store::KubeStore;

/// Delay before a failed look-up of affected keys is repeated.
const RETRY: Duration = Duration::from_secs(1);

/// Queues the keys that changes of `K` affect, and retries failed keys when its watch recovers. Runs until dropped.
pub(crate) async fn follow<K: Object, D: Domain>(
    store: KubeStore,
    lookups: Arc<D::Store>,
    usage: KindUse<K, D>,
    queue: Arc<Queue<D::Key>>,
) {
    let (Some(mut changes), Some(mut recoveries)) = (store.changes::<K>(), store.recoveries::<K>()) else { return };
    let recovering = async {
        while recoveries.changed().await.is_ok() {
            queue.retry_failed();
        }
    };
    let queueing = async {
        while let Some(change) = changes.recv().await {
            let is_noise = LazyCell::new(|| change.is_noise(usage.unread, usage.metadata_prefixes));
            if usage.skips_noise && *is_noise {
                continue;
            }
            let mut keys = Keys::<D>::new();
            for side in change.before.iter().chain(&change.after) {
                keys.extend(affected(&usage, &*lookups, &side.clone().into()).await);
            }
            for key in &keys {
                if queue.is_sensitive_to_noise(key) && *is_noise {
                    queue.add_noise(key, usage.pace);
                } else {
                    queue.add_paced(key, usage.pace);
                }
            }
        }
    };
    tokio::join!(recovering, queueing);
}

/// Looks up the affected keys until it succeeds: a dropped change would wait for the resync.
async fn affected<K: Object, D: Domain>(usage: &KindUse<K, D>, store: &D::Store, changed: &Changed<K>) -> Keys<D> {
    loop {
        match (usage.affects)(&Reader::cached(store), changed).await {
            Ok(keys) => return keys,
            Err(error) => warn!(%error, "cannot look up the keys that a change affects; it will be tried again"),
        }
        tokio::time::sleep(RETRY).await;
    }
}
