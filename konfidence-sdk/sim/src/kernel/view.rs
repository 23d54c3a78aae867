//! The store as one reconcile or operation sees it: each request waits for its turn.
//!
//! There is no executor. The world polls a [`Task`] once per request, and a task that is dropped between two turns is a
//! process that crashed between two requests.

use std::any::{Any, TypeId};
use std::borrow::Cow;
use std::fmt;
use std::future::poll_fn;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use async_trait::async_trait;
use futures::future::BoxFuture;
use konfidence_sdk_core::store::{
    Fault, Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StaleStore, StoreError, Verb,
};
use serde_json::{Value, json};

use super::meter::Part;
use super::{Cluster, InjectedFault};

/// A request that waits for its turn.
#[derive(Clone)]
pub(super) struct Pending {
    pub(super) verb: Verb,
    /// The index of the kind, if it is watched.
    pub(super) watched: Option<usize>,
    pub(super) kind: Cow<'static, str>,
    name: Arc<str>,
    /// The version that a conditional write expects.
    pub(super) expected: Option<Arc<str>>,
}

/// Leaves out the version, which never recurs.
impl Hash for Pending {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.verb, &self.kind, &self.name).hash(hasher);
    }
}

impl fmt::Display for Pending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self.verb {
            Verb::GetLive => "gets live",
            Verb::ListLive => "lists live",
            Verb::Create => "creates",
            Verb::Patch => "patches",
            Verb::PatchStatus => "patches the status of",
            Verb::Delete => "deletes",
            _ => "reads",
        };
        write!(f, "{verb} {} {}", self.kind, self.name)?;
        self.expected.as_ref().map_or(Ok(()), |expected| write!(f, " @{expected}"))
    }
}

/// The state that the world and one task share.
#[derive(Default)]
struct Gate {
    pending: Option<Pending>,
    is_open: bool,
    fault: Option<InjectedFault>,
    /// The error of the last request.
    error: Option<String>,
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A reconcile or an operation in flight.
pub(super) struct Task<T> {
    future: BoxFuture<'static, T>,
    gate: Arc<Mutex<Gate>>,
    cache: Arc<Cache>,
}

impl<T> Task<T> {
    pub(super) fn new(cache: &Arc<Cache>, start: impl FnOnce(SimStore) -> BoxFuture<'static, T>) -> Self {
        let gate = Arc::default();
        let future = start(SimStore { cache: Arc::clone(cache), gate: Some(Arc::clone(&gate)) });
        Self { future, gate, cache: Arc::clone(cache) }
    }

    pub(super) fn pending(&self) -> Option<Pending> {
        lock(&self.gate).pending.clone()
    }

    /// Runs up to the next request.
    pub(super) fn poll(&mut self) -> Poll<T> {
        let _spending = self.cache.cluster.meter.spend(Part::Reconciles);
        self.future.as_mut().poll(&mut Context::from_waker(Waker::noop()))
    }

    /// Performs the pending request and runs up to the next one. Returns the request's error too.
    pub(super) fn turn(&mut self, fault: Option<InjectedFault>) -> (Poll<T>, Option<String>) {
        *lock(&self.gate) = Gate { is_open: true, fault, ..Gate::default() };
        (self.poll(), lock(&self.gate).error.take())
    }
}

/// The caches of one process.
pub(super) struct Cache {
    pub(super) cluster: Arc<Cluster>,
    pub(super) views: StaleStore,
    /// The watched kinds. `None` for a user, who has no table of kinds.
    watched: Option<Vec<TypeId>>,
    /// The results of own writes, kept only for [`ServerBug::overlays_own_writes`](super::ServerBug).
    overlay: Option<Mutex<Vec<Arc<dyn Any + Send + Sync>>>>,
}

impl Cache {
    pub(super) fn new(cluster: &Arc<Cluster>, watched: Option<Vec<TypeId>>) -> Arc<Self> {
        let overlay = cluster.bug.as_ref().filter(|bug| bug.overlays_own_writes()).map(|_| Mutex::default());
        let views = StaleStore::new(cluster.store().clone());
        Arc::new(Self { cluster: Arc::clone(cluster), views, watched, overlay })
    }

    /// Returns a store whose requests do not wait.
    pub(super) fn ungated(self: &Arc<Self>) -> SimStore {
        SimStore { cache: Arc::clone(self), gate: None }
    }

    fn live<K: Object>(&self) -> &dyn ObjectStore<K> {
        let is_stale = self.cluster.bug.as_ref().is_some_and(|bug| bug.serves_live_reads_from_cache());
        if is_stale { &self.views } else { self.cluster.store() }
    }

    fn remember<K: Object>(&self, written: &Arc<K>) {
        if let Some(overlay) = &self.overlay {
            lock(overlay).push(Arc::clone(written) as _);
        }
    }

    fn lay_over<K: Object>(&self, query: &Query<K>, mut listed: Listed<K>) -> Listed<K> {
        let version = |object: &K| object.meta().resource_version.as_ref().and_then(|text| text.parse::<u64>().ok());
        let own = self.overlay.iter().flat_map(|overlay| lock(overlay).clone());
        for object in own.filter_map(|object| object.downcast::<K>().ok()) {
            let key = Key::of(&*object);
            match listed.items.binary_search_by_key(&key, |item| Key::of(&**item)) {
                Ok(at) if version(&listed.items[at]) < version(&object) => listed.items[at] = object,
                Err(at) if query.selects(key.namespace(), &json!(*object)) => listed.items.insert(at, object),
                _ => {}
            }
        }
        listed
    }
}

/// The store that a domain runs on in the simulator: caches lag, and each request is a step that can fail.
#[derive(Clone)]
pub struct SimStore {
    cache: Arc<Cache>,
    gate: Option<Arc<Mutex<Gate>>>,
}

impl SimStore {
    /// Waits for the turn of a request, then performs it unless an injected fault prevents that.
    async fn request<K: Object, T>(
        &self,
        verb: Verb,
        key: &Key<K>,
        expected: Option<&str>,
        perform: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let Cache { cluster, watched: kinds, .. } = &*self.cache;
        let watched = kinds.iter().flatten().position(|kind| *kind == TypeId::of::<K>());
        if kinds.is_some() && watched.is_none() && !verb.is_live() {
            cluster.unwatched.get_or_init(|| K::kind(&()).into_owned());
        }
        let Some(gate) = &self.gate else { return perform.await };
        let turn = poll_fn(|_| {
            let mut gate = lock(gate);
            if std::mem::take(&mut gate.is_open) {
                return Poll::Ready(gate.fault);
            }
            let name = if key.name().is_empty() { key.namespace() } else { key.name() }.into();
            let expected = expected.map(Arc::from);
            gate.pending.get_or_insert(Pending { verb, watched, kind: K::kind(&()), name, expected });
            Poll::Pending
        });
        let fault = turn.await;
        let is_cut = verb.is_live() && cluster.is_cut() && K::group(&()) == konfidence_types::GROUP;
        let fault = if is_cut { Some(InjectedFault { fault: Fault::Unavailable, applied: false }) } else { fault };
        let _spending = cluster.meter.spend(Part::Engine);
        let answer = match fault {
            None => perform.await,
            Some(InjectedFault { fault, applied }) => {
                if applied {
                    _ = perform.await;
                }
                Err(fault.error(ObjectRef::named(key)))
            }
        };
        lock(gate).error = answer.as_ref().err().map(ToString::to_string);
        answer
    }

    async fn merge<K: Object>(&self, verb: Verb, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        let cluster = &self.cache.cluster;
        let perform = async {
            cluster.admit(key)?;
            let altered = cluster.alter(verb, key, || patch.merge.clone());
            let altered = altered.map(|(merge, stored)| Patch::new(stored.unwrap_or(patch.expected.clone()), merge));
            let (store, patch) = (cluster.store(), altered.as_ref().unwrap_or(patch));
            let written = if verb == Verb::Patch { store.patch(key, patch) } else { store.patch_status(key, patch) };
            written.await.inspect(|written| self.cache.remember(written))
        };
        self.request(verb, key, Some(&patch.expected.resource_version), perform).await
    }
}

fn scope_of<K>(query: &Query<K>) -> Key<K> {
    Key::new(query.namespace.clone().unwrap_or_default(), "")
}

#[async_trait]
impl<K: Object> ObjectStore<K> for SimStore {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        if self.cache.cluster.uncached.contains(&TypeId::of::<K>()) {
            return self.get_live(key).await;
        }
        self.request(Verb::Get, key, None, self.cache.views.get(key)).await
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        if self.cache.cluster.uncached.contains(&TypeId::of::<K>()) {
            return self.list_live(query).await;
        }
        let listed = self.request(Verb::List, &scope_of(query), None, self.cache.views.list(query)).await?;
        Ok(self.cache.lay_over(query, listed))
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.request(Verb::GetLive, key, None, self.cache.live().get(key)).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.request(Verb::ListLive, &scope_of(query), None, self.cache.live().list(query)).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        let (cluster, key) = (&self.cache.cluster, Key::of(object));
        let perform = async {
            cluster.admit(&key)?;
            let altered = cluster.alter(Verb::Create, &key, || json!(object));
            let altered = altered.and_then(|(body, _)| K::deserialize(body).ok());
            let written = cluster.store().create(altered.as_ref().unwrap_or(object)).await;
            written.inspect(|written| self.cache.remember(written))
        };
        self.request(Verb::Create, &key, None, perform).await
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.merge(Verb::Patch, key, patch).await
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.merge(Verb::PatchStatus, key, patch).await
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        let cluster = &self.cache.cluster;
        let perform = async {
            cluster.admit(key)?;
            let stored = cluster.alter(Verb::Delete, key, || Value::Null).and_then(|(_, stored)| stored);
            cluster.store().delete(key, &stored.map_or_else(|| precondition.clone(), Precondition::from)).await
        };
        self.request(Verb::Delete, key, precondition.resource_version.as_deref(), perform).await
    }
}
