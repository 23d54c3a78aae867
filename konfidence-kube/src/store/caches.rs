//! The caches of a process: one per kind and scope, shared by the domains that ask for the same.
//!
//! Different scopes of one kind are not merged. A wider watch would need permissions that no domain declared, and what a
//! domain lists would depend on which others run beside it.
//!
//! The API watches one namespace or all, so a process that is confined to namespaces has a cache for each (P62).

use std::any::{Any, TypeId};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use foldhash::HashMap;
use konfidence_sdk::kernel::CacheScope;
use konfidence_sdk::store::Object;
use kube::Client;
use kube::core::ClusterResourceScope;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::cache::Cache;
use super::feed::feed;

/// The caches of one kind and scope: one, or one per namespace.
pub(super) type Parts<K> = Arc<Vec<Arc<Cache<K>>>>;

/// The [`Parts`] of any kind.
trait AnyParts: Any + Send + Sync {
    fn are_interrupted(&self, namespace: &str) -> bool;
    fn require_list(&self, definition: &str);
}

impl<K: Object> AnyParts for Vec<Arc<Cache<K>>> {
    fn are_interrupted(&self, namespace: &str) -> bool {
        let mut watching = self.iter().filter(|it| it.namespace().is_none_or(|own| own == namespace));
        watching.any(|it| it.watch_error().is_some() && !it.is_unserved())
    }

    fn require_list(&self, definition: &str) {
        if definition.split_once('.') == Some((&K::plural(&()), &K::group(&()))) {
            for cache in self {
                cache.require_list();
            }
        }
    }
}

/// The caches of a kind, and the tasks that feed them.
struct Running {
    parts: Arc<dyn AnyParts>,
    feeds: Vec<AbortHandle>,
}

impl Running {
    fn parts<K: Object>(&self) -> Option<Parts<K>> {
        Arc::<dyn Any + Send + Sync>::downcast(self.parts.clone()).ok()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.feeds.iter().for_each(AbortHandle::abort);
    }
}

/// The cache that a store reads each kind from, chosen from a shared pool.
#[derive(Default)]
pub(super) struct Caches {
    /// `None`: all.
    namespaces: Option<BTreeSet<String>>,
    /// The only group whose kinds are confined to them. `None`: all are.
    group: Option<&'static str>,
    /// The kinds that the domain uses in one namespace of its settings, which need not be among `namespaces`.
    unconfined: Mutex<BTreeSet<TypeId>>,
    pool: Arc<Mutex<Vec<Arc<Running>>>>,
    chosen: Mutex<HashMap<TypeId, Arc<Running>>>,
}

impl Caches {
    pub(super) fn within(namespaces: Option<BTreeSet<String>>, group: Option<&'static str>) -> Self {
        Self { namespaces, group, ..Self::default() }
    }

    /// Returns the namespaces that requests for `K` are confined to, if they are.
    pub(super) fn namespaces<K: Object>(&self) -> Option<&BTreeSet<String>> {
        let namespaces = self.namespaces.as_ref().filter(|_| self.group.is_none_or(|it| K::group(&()) == it))?;
        let is_unconfined = self.unconfined.lock().unwrap_or_else(PoisonError::into_inner).contains(&TypeId::of::<K>());
        (!is_unconfined && TypeId::of::<K::Scope>() != TypeId::of::<ClusterResourceScope>()).then_some(namespaces)
    }

    /// Exempts `K` from the confinement. Call it before its cache starts.
    pub(super) fn unconfine<K: Object>(&self) {
        self.unconfined.lock().unwrap_or_else(PoisonError::into_inner).insert(TypeId::of::<K>());
    }

    /// Returns an empty choice from the same pool.
    pub(super) fn fork(&self) -> Self {
        Self { pool: self.pool.clone(), ..Self::within(self.namespaces.clone(), self.group) }
    }

    pub(super) fn of<K: Object>(&self) -> Option<Parts<K>> {
        self.running::<K>()?.parts()
    }

    pub(super) fn is_watching<K: Object>(&self) -> bool {
        self.running::<K>().is_some_and(|running| !running.feeds.iter().any(AbortHandle::is_finished))
    }

    /// Returns whether the watch of any kind is failing for `namespace`.
    pub(super) fn are_interrupted(&self, namespace: &str) -> bool {
        let chosen = self.chosen.lock().unwrap_or_else(PoisonError::into_inner);
        chosen.values().any(|running| running.parts.are_interrupted(namespace))
    }

    pub(super) fn require_list(&self, definition: &str) {
        let chosen = self.chosen.lock().unwrap_or_else(PoisonError::into_inner);
        chosen.values().for_each(|running| running.parts.require_list(definition));
    }

    fn running<K: Object>(&self) -> Option<Arc<Running>> {
        self.chosen.lock().unwrap_or_else(PoisonError::into_inner).get(&TypeId::of::<K>()).cloned()
    }

    /// Returns the cache of `K`. The first call chooses it, and starts a watch unless the pool has an equal one.
    pub(super) fn start<K: Object>(
        &self,
        client: &Client,
        scope: &CacheScope,
        optional: bool,
        trim: Option<fn(&mut K)>,
    ) -> Option<Parts<K>> {
        let mut chosen = self.chosen.lock().unwrap_or_else(PoisonError::into_inner);
        let running = chosen.entry(TypeId::of::<K>()).or_insert_with(|| {
            let mut pool = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
            // What one domain trims, another may read.
            let is_equal = |parts: Parts<K>| {
                parts
                    .first()
                    .is_some_and(|it| it.scope == *scope && it.optional == optional && it.trim.or(trim).is_none())
            };
            if let Some(running) = pool.iter().find(|running| running.parts().is_some_and(is_equal)) {
                return running.clone();
            }
            let recovered = watch::Sender::new(());
            let cache = |part: Option<&String>| {
                let mut cache = Cache::new(scope.clone(), optional);
                (cache.part, cache.trim, cache.recovered) = (part.cloned(), trim, recovered.clone());
                Arc::new(cache)
            };
            let parts: Vec<_> = match self.namespaces::<K>() {
                Some(all) => {
                    all.iter().map(Some).map(cache).filter(|it| it.namespace() == it.part.as_deref()).collect()
                }
                None => vec![cache(None)],
            };
            let feeds = parts.iter().map(|it| tokio::spawn(feed(client.clone(), it.clone())).abort_handle()).collect();
            let running = Arc::new(Running { parts: Arc::new(parts), feeds });
            pool.push(running.clone());
            running
        });
        running.parts()
    }
}
