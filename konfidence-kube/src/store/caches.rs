//! The caches of a process: one per kind and scope, shared by the domains that ask for the same.
//!
//! Different scopes of one kind are not merged. A wider watch would need permissions that no domain declared, and what a
//! domain lists would depend on which others run beside it.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use konfidence_sdk::kernel::CacheScope;
use konfidence_sdk::store::Object;
use kube::Client;
use tokio::task::AbortHandle;

use super::cache::Cache;
use super::feed::feed;

/// A `Cache<K>` of any kind, and the task that feeds it.
struct Running {
    cache: Arc<dyn Any + Send + Sync>,
    feed: AbortHandle,
}

impl Running {
    fn cache<K: Object>(&self) -> Option<Arc<Cache<K>>> {
        self.cache.clone().downcast().ok()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.feed.abort();
    }
}

/// The cache that a store reads each kind from, chosen from a shared pool.
#[derive(Default)]
pub(super) struct Caches {
    pool: Arc<Mutex<Vec<Arc<Running>>>>,
    chosen: Mutex<HashMap<TypeId, Arc<Running>>>,
}

impl Caches {
    /// Returns an empty choice from the same pool.
    pub(super) fn fork(&self) -> Self {
        Self { pool: self.pool.clone(), chosen: Mutex::default() }
    }

    pub(super) fn of<K: Object>(&self) -> Option<Arc<Cache<K>>> {
        self.running::<K>()?.cache()
    }

    pub(super) fn is_watching<K: Object>(&self) -> bool {
        self.running::<K>().is_some_and(|running| !running.feed.is_finished())
    }

    fn running<K: Object>(&self) -> Option<Arc<Running>> {
        self.chosen.lock().unwrap_or_else(PoisonError::into_inner).get(&TypeId::of::<K>()).cloned()
    }

    /// Returns the cache of `K`. The first call chooses it, and starts a watch unless the pool has an equal one.
    pub(super) fn start<K: Object>(
        &self,
        client: &Client,
        scope: CacheScope,
        optional: bool,
        trim: Option<fn(&mut K)>,
    ) -> Option<Arc<Cache<K>>> {
        let mut chosen = self.chosen.lock().unwrap_or_else(PoisonError::into_inner);
        let running = chosen.entry(TypeId::of::<K>()).or_insert_with(|| {
            let mut pool = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
            // What one domain trims, another may read.
            let is_equal = |cache: Arc<Cache<K>>| {
                cache.scope == scope && cache.optional == optional && cache.trim.or(trim).is_none()
            };
            if let Some(running) = pool.iter().find(|running| running.cache().is_some_and(is_equal)) {
                return running.clone();
            }
            let mut cache = Cache::new(scope, optional);
            cache.trim = trim;
            let cache = Arc::new(cache);
            let feed = tokio::spawn(feed(client.clone(), cache.clone())).abort_handle();
            let running = Arc::new(Running { cache, feed });
            pool.push(running.clone());
            running
        });
        running.cache()
    }
}
