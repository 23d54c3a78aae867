//! The typed shell of the store. Each function only converts its arguments and its result; see [`kind`](super::kind).

use std::sync::Arc;

use async_trait::async_trait;
use futures::StreamExt;
use konfidence_sdk::kernel::{CacheScope, Domain, KindUse};
use konfidence_sdk::store::{
    Key, Listed, Object, ObjectStore, ObjectWatch, Patch, Precondition, Query, StoreError, Unreadable, WatchEvent,
    WatchStream,
};
use tokio::sync::{mpsc, watch as signal};

use super::caches::CacheRequest;
use super::change::{AnyChange, Change};
use super::kind::{self, AnyContent, AnyIndex, AnyListed, AnyObject, AnyQuery, Parsed, typed};
use super::requests::Requests;
use super::watch::{self, AnyEvent};
use super::{KubeStore, Listener};

/// A received object, or why it does not parse.
pub type Content<K> = Result<Arc<K>, Arc<Unreadable>>;

impl KubeStore {
    /// Starts the cache that a row of `domain`'s table asks for, if any. The first scope given for a kind stays.
    pub fn start_cache<K: Object, D: Domain>(&self, domain: &D, usage: &KindUse<K, D>) {
        if let Some(request) = cache_request(domain, usage) {
            self.start(&request);
        }
    }

    /// Starts a cache of all objects of a row's kind, whatever scope the row has, so that no domain is needed.
    pub fn start_whole_cache<K: Object, D: Domain>(&self, usage: &KindUse<K, D>) {
        self.start(&scoped_request(CacheScope::Everything, usage));
    }

    /// Returns all changes of the kind from now on, in order, after an addition for each existing object. Starts a cache
    /// of everything if the kind has none. `None` for a direct store.
    pub fn changes<K: Object>(&self) -> Option<mpsc::UnboundedReceiver<Change<K>>> {
        let (sender, receiver) = mpsc::unbounded_channel();
        let listener: Listener = Arc::new(move |any| sender.send(change(any)).is_ok());
        self.follow(kind::of::<K>(), &listener).then_some(receiver)
    }

    /// Returns a signal that fires when the kind's watch recovers from an error. `None` if there is no watch.
    pub fn recoveries<K: Object>(&self) -> Option<signal::Receiver<()>> {
        self.recoveries_of(kind::of::<K>())
    }

    /// Waits until the first list of the kind is complete. Starts a cache of everything if the kind has none.
    pub async fn filled<K: Object>(&self) {
        self.filling(kind::of::<K>(), &|_| ()).await;
    }

    /// Returns the current error of the kind's watch, if any.
    pub fn watch_error<K: Object>(&self) -> Option<String> {
        self.watch_error_of(kind::of::<K>())
    }

    fn requests<K: Object>(&self) -> Requests<'_> {
        Requests { store: self, kind: kind::of::<K>() }
    }
}

/// Returns the cache that a row of `domain`'s table asks for, if any.
pub(crate) fn cache_request<K: Object, D: Domain>(domain: &D, usage: &KindUse<K, D>) -> Option<CacheRequest> {
    Some(scoped_request(usage.scope?(domain), usage))
}

fn scoped_request<K: Object, D: Domain>(scope: CacheScope, usage: &KindUse<K, D>) -> CacheRequest {
    CacheRequest {
        kind: kind::of::<K>(),
        scope,
        optional: usage.optional,
        is_unconfined: usage.only_in.is_some(),
        is_packed: usage.is_packed,
        trim: usage.trim.map(kind::trim),
        indexes: usage.indexes.iter().map(AnyIndex::boxed).collect(),
    }
}

pub(crate) fn content<K: Object>(content: &AnyContent) -> Content<K> {
    content.clone().map(typed)
}

pub(crate) fn change<K: Object>(change: &AnyChange) -> Change<K> {
    Change { before: change.before.as_ref().map(content), after: change.after.as_ref().map(content) }
}

pub(super) fn listed<K: Object>(listed: AnyListed) -> Listed<K> {
    let mut items = Vec::with_capacity(listed.items.len());
    for object in listed.items {
        items.push(typed(object));
    }
    Listed { items, unreadable: listed.unreadable, resource_version: listed.resource_version }
}

fn found<K: Object>(object: Option<Parsed>) -> Option<Arc<K>> {
    object.map(typed)
}

#[async_trait]
impl<K: Object> ObjectStore<K> for KubeStore {
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.requests::<K>().get(key.untyped()).await.map(found)
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.requests::<K>().list(AnyQuery::of(query)).await.map(listed)
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.requests::<K>().get_live(key.untyped()).await.map(found)
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.requests::<K>().list_live(AnyQuery::of(query)).await.map(listed)
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        self.requests::<K>().create(object as &dyn AnyObject).await.map(typed)
    }

    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.requests::<K>().patch(key.untyped(), &patch.expected, &patch.merge, None).await.map(typed)
    }

    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
        self.requests::<K>().patch(key.untyped(), &patch.expected, &patch.merge, Some("status")).await.map(typed)
    }

    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
        self.requests::<K>().delete(key.untyped(), precondition).await
    }
}

#[async_trait]
impl<K: Object> ObjectWatch<K> for KubeStore {
    async fn watch(&self, query: &Query<K>, from: Option<&str>) -> Result<WatchStream<K>, StoreError> {
        let events = watch::open(self.client(), kind::of::<K>(), AnyQuery::of(query), from).await?;
        Ok(events.map(|event| event.map(typed_event)).boxed())
    }
}

fn typed_event<K: Object>(event: AnyEvent) -> WatchEvent<K> {
    let (content, readable): (_, fn(_) -> _) = match event {
        AnyEvent::Added(content) => (content, WatchEvent::Added),
        AnyEvent::Modified(content) => (content, WatchEvent::Modified),
        AnyEvent::Deleted(content) => (content, WatchEvent::Deleted),
        AnyEvent::Bookmark(resource_version) => return WatchEvent::Bookmark { resource_version },
    };
    match content {
        Ok(object) => readable(typed(object)),
        Err(unreadable) => WatchEvent::Unreadable(Arc::unwrap_or_clone(unreadable)),
    }
}
