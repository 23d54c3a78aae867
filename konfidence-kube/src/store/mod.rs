//! The store over the Kubernetes API.
//!
//! ```text
//!   reads   get, list ------> Cache (one per kind and scope) <-- feed: one watch, with a back-off of its own
//!                               ^ waits for what is expected
//!   writes  patch, create ------+----------> API server        live reads: get_live, list_live, watch
//! ```
//!
//! **A cached read is a prefix of its kind's history.** A cache changes by what its watch delivers and by nothing else;
//! a full list replaces it in one step. After a write of ours, reads that the write concerns wait until the watch has
//! delivered it (`expectation.rs`); they do not see it earlier, and not without what happened before it. During the
//! first list this holds for the namespaces that it has passed, and reads of the others wait (`coverage.rs`). While
//! its watch is failing, reads of a cache fail (P66).
//!
//! **A write is sent once.** The client must not repeat a write whose response is missing (see
//! [`client`](crate::client)): the repetition would conflict with the first, as if another writer had come between.
//!
//! **Only `typed.rs` and `kind.rs` know the Rust type of an object.** All else is compiled once for all kinds.

mod answer;
mod cache;
mod caches;
mod change;
mod confinement;
mod coverage;
mod decode;
mod entry;
mod expectation;
mod feed;
mod key_set;
pub(crate) mod kind;
mod live;
mod objects;
pub(crate) mod own_writes;
mod packed;
mod requests;
mod restart;
mod shelf;
mod state;
pub(crate) mod typed;
mod watch;
mod watch_request;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use kube::Client;
use tokio::sync::watch as signal;

use cache::Cache;
pub(crate) use caches::CacheRequest;
use caches::{Caches, Parts};
pub(crate) use change::AnyChange;
pub use change::Change;
pub(crate) use coverage::Coverage;
use kind::Kind;
pub(crate) use live::WRITE_TIMEOUT;
pub(crate) use state::Listener;
pub use typed::Content;
pub(crate) use watch_request::WATCH_SECONDS;

/// A callback for every write request, called before it is sent.
type WriteObserver = dyn Fn(&str, &'static str) + Send + Sync;

/// Objects of every kind behind a [`Client`]. Clones share caches.
#[derive(Clone)]
pub struct KubeStore {
    client: Client,
    /// The field manager of all writes.
    manager: Arc<str>,
    /// `None`: every read is live.
    caches: Option<Arc<Caches>>,
    observer: Option<Arc<WriteObserver>>,
    /// Whether cached reads wait for writes of one's own.
    waits: bool,
    write_timeout: Duration,
}

impl KubeStore {
    /// Returns a store that caches the kinds for which [`start_cache`](Self::start_cache) or [`filled`](Self::filled)
    /// is called. Any other kind is read live: reading one object must not start a watch of all. The watches end with
    /// the last clone. Requires a tokio runtime.
    pub fn cached(client: Client) -> Self {
        Self { caches: Some(Arc::default()), ..Self::direct(client) }
    }

    /// Returns a store whose reads are all live, for short-lived tools.
    pub fn direct(client: Client) -> Self {
        Self {
            client,
            manager: "konfidence".into(),
            caches: None,
            observer: None,
            waits: true,
            write_timeout: WRITE_TIMEOUT,
        }
    }

    /// Sets the field manager of all writes; the default is `konfidence`.
    #[must_use]
    pub fn with_field_manager(mut self, manager: &str) -> Self {
        self.manager = manager.into();
        self
    }

    /// Sets the timeout for one write; the default is ten seconds (P61).
    #[must_use]
    pub fn with_write_timeout(self, write_timeout: Duration) -> Self {
        Self { write_timeout, ..self }
    }

    /// Calls `observer` with the kind and the verb (`create`, `patch`, `patch_status`, `delete`) of every write
    /// request.
    #[must_use]
    pub(crate) fn with_write_observer(mut self, observer: Arc<WriteObserver>) -> Self {
        self.observer = Some(observer);
        self
    }

    /// Returns a store on the same caches whose reads wait neither for own writes nor for further pages of the first
    /// list. It is for mapping changes to keys, where missing data arrives as a later change, and not for decisions
    /// (R1).
    #[must_use]
    pub fn without_write_barrier(&self) -> Self {
        Self { waits: false, ..self.clone() }
    }

    /// Returns the underlying client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns a store that caches nothing yet, and shares watches with this one where their scopes are equal.
    pub(crate) fn fork(&self) -> Self {
        Self { caches: self.caches.as_ref().map(|caches| Arc::new(caches.fork())), ..self.clone() }
    }

    /// Starts the cache that `request` asks for. The first scope given for a kind stays.
    pub(crate) fn start(&self, request: &CacheRequest) {
        let Some(caches) = &self.caches else { return };
        if request.is_unconfined {
            caches.unconfine(request.kind);
        }
        for cache in caches.start(&self.client, request).iter() {
            request.indexes.iter().for_each(|index| cache.keep(&**index));
            if request.is_packed {
                cache.pack();
            }
        }
    }

    /// Adds `listener` to the kind's cache, if it has one.
    pub(crate) fn listen(&self, kind: Kind, listener: &Listener) {
        self.parts(kind).iter().for_each(|cache| cache.listen(listener.clone()));
    }

    /// Adds `listener` to the kind's cache, and starts one of everything if it has none. Returns `false` for a direct store.
    pub(crate) fn follow(&self, kind: Kind, listener: &Listener) -> bool {
        self.start(&CacheRequest::everything(kind));
        self.listen(kind, listener);
        self.caches.is_some()
    }

    pub(crate) fn recoveries_of(&self, kind: Kind) -> Option<signal::Receiver<()>> {
        Some(self.parts(kind).first()?.recoveries())
    }

    /// Waits as [`filled`](Self::filled) does, and calls `report` whenever the readable part changes.
    pub(crate) fn filling<'a>(&'a self, kind: Kind, report: &'a (dyn Fn(Coverage) + Sync)) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            self.start(&CacheRequest::everything(kind));
            for cache in self.parts(kind).iter() {
                let mut coverage = cache.coverage_after(&Coverage::Nothing).await;
                while coverage != Coverage::All {
                    if cache.namespace().is_none() {
                        report(coverage.clone());
                    }
                    coverage = cache.coverage_after(&coverage).await;
                }
            }
            report(Coverage::All);
        })
    }

    pub(crate) fn watch_error_of(&self, kind: Kind) -> Option<String> {
        self.parts(kind).iter().find_map(|cache| cache.watch_error())
    }

    /// Returns whether the task of the kind's watch is running; it ends only by a panic.
    pub(crate) fn is_watching(&self, kind: Kind) -> bool {
        self.caches.as_ref().is_some_and(|caches| caches.is_watching(kind))
    }

    /// Lists the kind of the CRD named `definition` again, and makes its cached reads fail until then (P57).
    pub(crate) fn require_list(&self, definition: &str) {
        if let Some(caches) = &self.caches {
            caches.require_list(definition);
        }
    }

    /// Returns the caches of the kind, which may be none.
    fn parts(&self, kind: Kind) -> Parts {
        self.caches.as_ref().and_then(|caches| caches.of(kind)).unwrap_or_default()
    }

    /// Returns the cache of the kind if it watches `namespace`; `None` stands for all namespaces.
    fn cache_in(&self, kind: Kind, namespace: Option<&str>) -> Option<Arc<Cache>> {
        self.parts(kind)
            .iter()
            .find(|cache| cache.namespace().is_none_or(|own| Some(own) == namespace && !cache.is_unserved()))
            .cloned()
    }
}
