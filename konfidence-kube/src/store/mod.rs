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
mod live;
mod objects;
pub(crate) mod own_writes;
mod packed;
mod restart;
mod shelf;
mod state;
mod watch;
mod watch_request;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use konfidence_sdk::kernel::{CacheScope, Domain, KindUse};
use konfidence_sdk::store::{
    Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError, Unreadable,
};
use kube::Client;
use kube::api::{DeleteParams, GetParams, Patch as Merge, PatchParams, PostParams, Preconditions, Request};
use serde_json::{Map, Value, json};
use tokio::sync::{mpsc, watch as signal};
use tokio::time::Instant;

use cache::{CONFLICT_WAIT, Cache};
use caches::{Caches, Parts};
pub use change::Change;
pub(crate) use coverage::Coverage;
pub use entry::Content;
use entry::Entry;
use expectation::Expectation;
pub(crate) use live::WRITE_TIMEOUT;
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

    /// Starts the cache that a row of `domain`'s table asks for, if any. The first scope given for a kind stays.
    pub fn start_cache<K: Object, D: Domain>(&self, domain: &D, usage: &KindUse<K, D>) {
        if let Some(caches) = self.caches.as_ref().filter(|_| usage.scope.is_some() && usage.only_in.is_some()) {
            caches.unconfine::<K>();
        }
        if let (Some(caches), Some(scope)) = (&self.caches, usage.scope)
            && let Some(parts) = caches.start(&self.client, &scope(domain), usage.optional, usage.trim)
        {
            for cache in parts.iter() {
                usage.indexes.iter().for_each(|index| cache.keep(*index));
                if usage.is_packed {
                    cache.pack();
                }
            }
        }
    }

    /// Returns all changes of the kind from now on, in order, after an addition for each existing object. Starts a cache
    /// of everything if the kind has none. `None` for a direct store.
    pub fn changes<K: Object>(&self) -> Option<mpsc::UnboundedReceiver<Change<K>>> {
        let (sender, receiver) = mpsc::unbounded_channel();
        self.followed::<K>()?.iter().for_each(|cache| cache.subscribe(sender.clone()));
        Some(receiver)
    }

    /// Returns a signal that fires when the kind's watch recovers from an error. `None` if there is no watch.
    pub fn recoveries<K: Object>(&self) -> Option<signal::Receiver<()>> {
        Some(self.parts::<K>()?.first()?.recoveries())
    }

    /// Calls `observer` with every change of the kind's cache, if it has one, before a read can see the change.
    pub(crate) fn observe<K: Object>(&self, observer: impl Fn(&Change<K>) + Send + Sync + 'static) {
        let observer = Arc::new(observer);
        for cache in self.parts::<K>().unwrap_or_default().iter() {
            let observer = observer.clone();
            cache.observe(Box::new(move |change| observer(change)));
        }
    }

    /// Waits until the first list of the kind is complete. Starts a cache of everything if the kind has none.
    pub async fn filled<K: Object>(&self) {
        self.filling::<K>(|_| ()).await;
    }

    /// Waits as [`filled`](Self::filled) does, and calls `report` whenever the readable part changes.
    pub(crate) async fn filling<K: Object>(&self, report: impl Fn(Coverage)) {
        for cache in self.followed::<K>().unwrap_or_default().iter() {
            let mut coverage = cache.coverage_after(&Coverage::Nothing).await;
            while coverage != Coverage::All {
                if cache.namespace().is_none() {
                    report(coverage.clone());
                }
                coverage = cache.coverage_after(&coverage).await;
            }
        }
        report(Coverage::All);
    }

    /// Returns the current error of the kind's watch, if any.
    pub fn watch_error<K: Object>(&self) -> Option<String> {
        self.parts::<K>()?.iter().find_map(|cache| cache.watch_error())
    }

    /// Returns whether the task of the kind's watch is running; it ends only by a panic.
    pub(crate) fn is_watching<K: Object>(&self) -> bool {
        self.caches.as_ref().is_some_and(|caches| caches.is_watching::<K>())
    }

    /// Lists the kind of the CRD named `definition` again, and makes its cached reads fail until then (P57).
    pub(crate) fn require_list(&self, definition: &str) {
        if let Some(caches) = &self.caches {
            caches.require_list(definition);
        }
    }

    /// Returns the caches of the kind, if there are any.
    fn parts<K: Object>(&self) -> Option<Parts<K>> {
        self.caches.as_ref()?.of()
    }

    /// Returns the cache of the kind if it watches `namespace`; `None` stands for all namespaces.
    fn cache_in<K: Object>(&self, namespace: Option<&str>) -> Option<Arc<Cache<K>>> {
        self.parts::<K>()?
            .iter()
            .find(|cache| cache.namespace().is_none_or(|own| Some(own) == namespace && !cache.is_unserved()))
            .cloned()
    }

    /// Returns the cache of the kind, starting one of everything if it has none.
    fn followed<K: Object>(&self) -> Option<Parts<K>> {
        self.caches.as_ref()?.start(&self.client, &CacheScope::Everything, false, None)
    }

    async fn send<K: Object, T>(
        &self,
        key: &Key<K>,
        within: Duration,
        request: live::Built,
        decode: fn(&str) -> serde_json::Result<T>,
    ) -> Result<T, StoreError> {
        let answered = live::send(&self.client, || ObjectRef::named(key), within, request, decode).await;
        answered.map_err(|error| self.allow_for_restart(error))
    }

    async fn write<K: Object>(
        &self,
        key: &Key<K>,
        verb: &'static str,
        request: live::Built,
    ) -> Result<Entry<K>, StoreError> {
        self.check_scope(key)?;
        self.report_write::<K>(verb);
        let entry = self.send(key, self.write_timeout, request, decode::item).await?;
        let written = Entry::new(entry.key.clone(), entry.content.clone());
        if let Some(cache) = self.cache_in::<K>(Some(key.namespace()))
            && cache.expect_written(entry)
        {
            own_writes::note(cache, key);
        }
        Ok(written)
    }

    fn report_write<K: Object>(&self, verb: &'static str) {
        if let Some(observer) = &self.observer {
            observer(&K::kind(&()), verb);
        }
    }

    async fn conditional_patch<K: Object>(
        &self,
        key: &Key<K>,
        patch: &Patch<K>,
        subresource: Option<&'static str>,
    ) -> Result<Arc<K>, StoreError> {
        live::check(key)?;
        let body = Merge::Merge(with_precondition(key, patch)?);
        let params = PatchParams { field_manager: Some(self.manager.to_string()), ..PatchParams::default() };
        let url = live::path::<K>(Some(key.namespace()));
        let written = match subresource {
            None => self.write(key, "patch", url.patch(key.name(), &params, &body)).await,
            Some(part) => {
                self.write(key, "patch_status", url.patch_subresource(part, key.name(), &params, &body)).await
            }
        };
        match written {
            Ok(entry) => parsed(&entry),
            Err(error) => {
                self.note_conflict(key, &error, &patch.expected.uid, || Expectation::MovedPast {
                    version: patch.expected.clone(),
                    until: Instant::now() + CONFLICT_WAIT,
                });
                Err(error)
            }
        }
    }

    /// Makes the next read of the object wait for the watch: a conflict shows that the cache is behind.
    fn note_conflict<K: Object>(
        &self,
        key: &Key<K>,
        error: &StoreError,
        uid: &str,
        conflict: impl FnOnce() -> Expectation,
    ) {
        let expectation = match error {
            StoreError::Conflict { .. } => conflict(),
            StoreError::NotFound { .. } => {
                Expectation::Gone { uid: uid.to_owned(), until: Instant::now() + CONFLICT_WAIT }
            }
            _ => return,
        };
        if let Some(cache) = self.cache_in::<K>(Some(key.namespace())) {
            cache.expect(key, None, expectation);
        }
    }
}

#[async_trait]
impl<K: Object> ObjectStore<K> for KubeStore {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        let Some(cache) = self.cache_in::<K>(Some(key.namespace())) else { return self.get_live(key).await };
        match cache.get(key, self.waits).await? {
            // It may exist without the labels.
            None if cache.labels().is_some() => self.get_live(key).await,
            found => Ok(found),
        }
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        if let Some(queries) = self.split(query) {
            return confinement::union(queries.iter().map(|query| self.list(query)).collect()).await;
        }
        match self.cache_in(query.namespace.as_deref()) {
            Some(cache) => cache.list(query, self.waits).await,
            // The objects of a forbidden namespace arrive as changes once it is allowed.
            None if !self.waits && self.is_forbidden::<K>(query.namespace.as_deref()) => Ok(Listed::default()),
            None => self.list_live(query).await,
        }
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        // No object has such a name. A user may have written it into a status, and an error would keep that status from
        // being corrected.
        if live::check(key).is_err() {
            return Ok(None);
        }
        let unknown = || StoreError::Unreadable(Box::new(Unreadable::out_of_scope(ObjectRef::named(key))));
        self.check_scope(key).map_err(|_| unknown())?;
        let get = if K::metadata_api() { Request::get_metadata } else { Request::get };
        let request = get(&live::path::<K>(Some(key.namespace())), key.name(), &GetParams::default());
        match self.send(key, live::READ, request, decode::object).await {
            Ok(entry) => parsed(&entry).map(Some),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(StoreError::Forbidden { .. }) if self.is_forbidden::<K>(Some(key.namespace())) => Err(unknown()),
            Err(error) => Err(error),
        }
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        if let Some(queries) = self.split(query) {
            return confinement::union(queries.iter().map(|query| self.list_live(query)).collect()).await;
        }
        if let Err(error) = self.check_scope(&Key::<K>::new(query.namespace.clone().unwrap_or_default(), "")) {
            // An agent watches the kinds of its own cluster in all namespaces, and most changes concern no Stage.
            return if self.waits { Err(error) } else { Ok(Listed::default()) };
        }
        let (received, version) =
            live::list(&self.client, query, None).await.map_err(|error| self.allow_for_restart(error))?;
        Ok(live::select(received, version, query))
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        let key = Key::of(object);
        live::check(&key)?;
        let params = PostParams { field_manager: Some(self.manager.to_string()), ..PostParams::default() };
        let body = serde_json::to_vec(object).map_err(|error| StoreError::Invalid {
            object: ObjectRef::named(&key),
            message: error.to_string(),
            fields: vec![],
        })?;
        let request = live::path::<K>(Some(key.namespace())).create(&params, body);
        match self.write(&key, "create", request).await {
            Ok(entry) => parsed(&entry),
            Err(error) => {
                if let (StoreError::AlreadyExists { .. }, Some(cache)) =
                    (&error, self.cache_in::<K>(Some(key.namespace())))
                {
                    let expectation = Expectation::Exists { until: Instant::now() + CONFLICT_WAIT };
                    cache.expect(&key, Some(Entry::of(object.clone())), expectation);
                }
                Err(error)
            }
        }
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.conditional_patch(key, patch, None).await
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.conditional_patch(key, patch, Some("status")).await
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        live::check(key)?;
        let params = DeleteParams::background().preconditions(Preconditions {
            uid: precondition.uid.clone(),
            resource_version: precondition.resource_version.clone(),
        });
        self.check_scope(key)?;
        self.report_write::<K>("delete");
        let request = live::path::<K>(Some(key.namespace())).delete(key.name(), &params);
        // Either the object, which stays while it has finalizers, or a Status that names its uid.
        let answered: Result<Value, _> =
            self.send(key, self.write_timeout, request, |text| serde_json::from_str(text)).await;
        let expected = precondition.uid.clone().unwrap_or_default();
        match answered {
            Ok(answer) => {
                let returned = ["/metadata/uid", "/details/uid"].iter().find_map(|at| answer.pointer(at)?.as_str());
                let uid = returned.map_or(expected, str::to_owned);
                if let Some(cache) = self.cache_in::<K>(Some(key.namespace())) {
                    cache.expect(key, None, Expectation::Deleted { uid });
                    own_writes::note(cache, key);
                }
                Ok(())
            }
            Err(error) => {
                self.note_conflict(key, &error, &expected, || Expectation::MovedPast {
                    version: konfidence_sdk::store::Version {
                        uid: expected.clone(),
                        resource_version: precondition.resource_version.clone().unwrap_or_default(),
                    },
                    until: Instant::now() + CONFLICT_WAIT,
                });
                Err(error)
            }
        }
    }
}

fn parsed<K: Object>(entry: &Entry<K>) -> Result<Arc<K>, StoreError> {
    entry.content.clone().map_err(|unreadable| StoreError::Unreadable(Box::new((*unreadable).clone())))
}

/// Adds the expected version to the merge patch.
fn with_precondition<'a, K: Object>(
    key: &Key<K>,
    patch: &'a Patch<K>,
) -> Result<BTreeMap<&'a str, Cow<'a, Value>>, StoreError> {
    let invalid = || StoreError::Invalid {
        object: ObjectRef::named(key),
        message: "a patch of an object, and of its metadata, must be a JSON object".into(),
        fields: vec![],
    };
    if patch.expected.resource_version.is_empty() {
        let message = "the patch names no resourceVersion: every patch is conditional on the version it was decided on";
        return Err(StoreError::Invalid { object: ObjectRef::named(key), message: message.into(), fields: vec![] });
    }
    let fields = patch.merge.as_object().ok_or_else(invalid)?;
    let mut merge: BTreeMap<_, _> = fields.iter().map(|(name, value)| (name.as_str(), Cow::Borrowed(value))).collect();
    let metadata = merge.entry("metadata").or_insert_with(|| Cow::Owned(Map::new().into()));
    let metadata = metadata.to_mut().as_object_mut().ok_or_else(invalid)?;
    metadata.insert("resourceVersion".into(), json!(patch.expected.resource_version));
    if !patch.expected.uid.is_empty() {
        metadata.insert("uid".into(), json!(patch.expected.uid));
    }
    Ok(merge)
}
