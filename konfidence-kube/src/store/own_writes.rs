//! The writes of one pass that the watches have not delivered yet.
//!
//! A watch reports a controller's own writes like any other change, and so queues their key again. If the pass waits for
//! these reports before its next decision, that decision answers them, and no further pass is needed.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

use super::cache::Cache;
use super::kind::AnyKey;

/// Maximum wait. It only saves work: a read that depends on a write waits for it in any case.
const PATIENCE: Duration = Duration::from_millis(250);

tokio::task_local! {
    static UNDELIVERED: RefCell<Vec<BoxFuture<'static, ()>>>;
}

/// Runs `pass`, and keeps track of its writes for [`delivered`].
pub(crate) fn tracked<F: Future>(pass: F) -> impl Future<Output = F::Output> {
    UNDELIVERED.scope(RefCell::default(), pass)
}

/// Records that `cache` expects a write of `key`. Does nothing outside of [`tracked`].
pub(super) fn note(cache: Arc<Cache>, key: &AnyKey) {
    let key = key.clone();
    _ = UNDELIVERED.try_with(|writes| writes.borrow_mut().push(Box::pin(async move { cache.caught_up(&key).await })));
}

/// Waits a short time until the caches show the writes since the last call.
pub(crate) async fn delivered() {
    let writes = UNDELIVERED.try_with(RefCell::take).unwrap_or_default();
    // The last write usually arrives last, so waiting for it first saves wake-ups.
    let all = async {
        for write in writes.into_iter().rev() {
            write.await;
        }
    };
    _ = tokio::time::timeout(PATIENCE, all).await;
}
