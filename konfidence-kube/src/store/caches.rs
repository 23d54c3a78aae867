//! The caches of a process: one per kind and scope, shared by the domains that ask for the same.
//!
//! Different scopes of one kind are not merged. A wider watch would need permissions that no domain declared, and what a
//! domain lists would depend on which others run beside it.
//!
//! The API watches one namespace or all, so a process that is confined to namespaces has a cache for each (P62).

use std::any::TypeId;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use foldhash::HashMap;
use konfidence_sdk::kernel::CacheScope;
use kube::Client;
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::cache::Cache;
use super::feed::feed;
use super::kind::{AnyIndex, Kind, Trim};

/// The caches of one kind and scope: one, or one per namespace.
pub(super) type Parts = Arc<[Arc<Cache>]>;

/// The cache that a domain asks for. [`KindUse`](konfidence_sdk::kernel::KindUse) describes the fields.
pub(crate) struct CacheRequest {
    pub(crate) kind: Kind,
    pub(super) scope: CacheScope,
    pub(super) optional: bool,
    /// Whether the domain uses the kind in one namespace of its settings.
    pub(super) is_unconfined: bool,
    pub(super) is_packed: bool,
    pub(super) trim: Option<Trim>,
    pub(super) indexes: Vec<Box<dyn AnyIndex>>,
}

impl CacheRequest {
    pub(super) fn everything(kind: Kind) -> Self {
        let scope = CacheScope::Everything;
        Self { kind, scope, optional: false, is_unconfined: false, is_packed: false, trim: None, indexes: Vec::new() }
    }

    /// Returns whether another domain's `cache` serves this request too.
    fn is_met_by(&self, cache: &Cache) -> bool {
        // What one domain trims, another may read.
        let is_whole = cache.trim.is_none() && self.trim.is_none();
        cache.kind.id() == self.kind.id() && cache.scope == self.scope && cache.optional == self.optional && is_whole
    }
}

/// The caches of a kind, and the tasks that feed them.
struct Running {
    parts: Parts,
    feeds: Vec<AbortHandle>,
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

    /// Returns the namespaces that requests for `kind` are confined to, if they are.
    pub(super) fn namespaces(&self, kind: Kind) -> Option<&BTreeSet<String>> {
        let namespaces = self.namespaces.as_ref().filter(|_| self.group.is_none_or(|it| kind.group() == it))?;
        let is_unconfined = self.unconfined.lock().unwrap_or_else(PoisonError::into_inner).contains(&kind.id());
        (!is_unconfined && !kind.is_cluster_scoped()).then_some(namespaces)
    }

    /// Exempts `kind` from the confinement. Call it before its cache starts.
    pub(super) fn unconfine(&self, kind: Kind) {
        self.unconfined.lock().unwrap_or_else(PoisonError::into_inner).insert(kind.id());
    }

    /// Returns an empty choice from the same pool.
    pub(super) fn fork(&self) -> Self {
        Self { pool: self.pool.clone(), ..Self::within(self.namespaces.clone(), self.group) }
    }

    pub(super) fn of(&self, kind: Kind) -> Option<Parts> {
        Some(self.chosen().get(&kind.id())?.parts.clone())
    }

    pub(super) fn is_watching(&self, kind: Kind) -> bool {
        self.chosen().get(&kind.id()).is_some_and(|running| !running.feeds.iter().any(AbortHandle::is_finished))
    }

    /// Returns whether the watch of any kind is failing for `namespace`.
    pub(super) fn are_interrupted(&self, namespace: &str) -> bool {
        let chosen = self.chosen();
        let all = chosen.values().flat_map(|running| running.parts.iter());
        let mut watching = all.filter(|cache| cache.namespace().is_none_or(|own| own == namespace));
        watching.any(|cache| cache.watch_error().is_some() && !cache.is_unserved())
    }

    pub(super) fn require_list(&self, definition: &str) {
        for cache in self.chosen().values().flat_map(|running| running.parts.iter()) {
            if definition.split_once('.') == Some((&cache.kind.plural(), &cache.kind.group())) {
                cache.require_list();
            }
        }
    }

    fn chosen(&self) -> MutexGuard<'_, HashMap<TypeId, Arc<Running>>> {
        self.chosen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the cache of a kind. The first call chooses it, and starts a watch unless the pool has an equal one.
    pub(super) fn start(&self, client: &Client, request: &CacheRequest) -> Parts {
        let mut chosen = self.chosen();
        let running = chosen.entry(request.kind.id()).or_insert_with(|| {
            let mut pool = self.pool.lock().unwrap_or_else(PoisonError::into_inner);
            let is_equal = |running: &&Arc<Running>| running.parts.first().is_some_and(|it| request.is_met_by(it));
            if let Some(running) = pool.iter().find(is_equal) {
                return running.clone();
            }
            let recovered = watch::Sender::new(());
            let cache = |part: Option<&String>| {
                let mut cache = Cache::new(request.kind, request.scope.clone(), request.optional);
                (cache.part, cache.trim, cache.recovered) = (part.cloned(), request.trim.clone(), recovered.clone());
                Arc::new(cache)
            };
            let parts: Parts = match self.namespaces(request.kind) {
                Some(all) => {
                    all.iter().map(Some).map(cache).filter(|it| it.namespace() == it.part.as_deref()).collect()
                }
                None => [cache(None)].into(),
            };
            let feeds = parts.iter().map(|it| tokio::spawn(feed(client.clone(), it.clone())).abort_handle()).collect();
            let running = Arc::new(Running { parts, feeds });
            pool.push(running.clone());
            running
        });
        running.parts.clone()
    }
}
