//! The list and watch of one kind, mapped to the keys that its changes affect.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use async_trait::async_trait;
use futures::StreamExt;

use crate::kernel::{CacheScope, Changed, Domain, Keys, KindUse, KindVisitor, Reader, Reconciler};
use crate::store::{Key, Object, ObjectStore, ObjectWatch, Query, StoreError, Version, WatchEvent, WatchStream};

/// A [`KindFeed`] of any kind.
#[async_trait]
pub(super) trait Feed<D: Domain>: Send {
    /// Polls the watch, and returns whether [`next`](Self::next) has something to do.
    fn has_work(&mut self, context: &mut Context<'_>) -> bool;

    /// Returns the keys that the next change affects; `None` if no change is ready.
    async fn next(&mut self, reconciler: &Reconciler<D>) -> Result<Option<Keys<D>>, StoreError>;
}

/// Returns a feed for each watched row of the domain's table.
pub(super) fn all<D: Domain>(domain: &D, watches: &[Box<dyn Any>]) -> Vec<Box<dyn Feed<D>>> {
    let mut rows = Rows { domain, watches, feeds: Vec::new() };
    D::kinds(&mut rows);
    rows.feeds
}

struct Rows<'a, D: Domain> {
    domain: &'a D,
    watches: &'a [Box<dyn Any>],
    feeds: Vec<Box<dyn Feed<D>>>,
}

impl<D: Domain> KindVisitor<D> for Rows<'_, D> {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        let port = self.watches.iter().find_map(|port| port.downcast_ref::<Arc<dyn ObjectWatch<K>>>()).cloned();
        let (Some(port), Some(scope)) = (port, usage.scope) else { return };
        let query = match scope(self.domain) {
            CacheScope::Namespace(namespace) => Query::within(namespace),
            _ => Query::all(),
        };
        let (known, pending) = (BTreeMap::new(), VecDeque::new());
        self.feeds.push(Box::new(KindFeed { usage, port, query, watch: Watch::Closed(None), known, pending }));
    }
}

struct KindFeed<K: Object, D: Domain> {
    usage: KindUse<K, D>,
    port: Arc<dyn ObjectWatch<K>>,
    query: Query<K>,
    watch: Watch<K>,
    /// The last delivered state of each object: a change also affects the keys of the state that it replaces.
    known: BTreeMap<Key<K>, Changed<K>>,
    /// Changes that are not delivered yet, each with whether it is a deletion.
    pending: VecDeque<(Changed<K>, bool)>,
}

enum Watch<K> {
    /// The kind has to be listed, after the error that ended the watch is reported.
    Closed(Option<StoreError>),
    Open(WatchStream<K>),
    /// The kind is optional and not served; it is listed again before each pass.
    NotServed,
}

impl<K: Object, D: Domain<Store: ObjectStore<K>>> KindFeed<K, D> {
    async fn relist(&mut self, store: &D::Store) -> Result<Watch<K>, StoreError> {
        let listed = match store.list(&self.query).await {
            Err(StoreError::NotServed { .. }) if self.usage.optional => return Ok(Watch::NotServed),
            listed => listed?,
        };
        let stream = self.port.watch(&self.query, Some(&listed.resource_version)).await?;
        let unreadable = listed.unreadable.into_iter().map(|object| Changed::unreadable(Arc::new(object)));
        let mut deleted = self.known.clone();
        for object in listed.items.into_iter().map(Changed::of).chain(unreadable) {
            if deleted.remove(&object.key).is_none_or(|known| version(&known) != version(&object)) {
                self.pending.push_back((object, false));
            }
        }
        self.pending.extend(deleted.into_values().map(|object| (object, true)));
        Ok(Watch::Open(stream))
    }
}

#[async_trait]
impl<K: Object, D: Domain<Store: ObjectStore<K>>> Feed<D> for KindFeed<K, D> {
    fn has_work(&mut self, context: &mut Context<'_>) -> bool {
        while let Watch::Open(stream) = &mut self.watch
            && self.pending.is_empty()
            && let Poll::Ready(event) = stream.poll_next_unpin(context)
        {
            match event {
                Some(Ok(WatchEvent::Added(object) | WatchEvent::Modified(object))) => {
                    self.pending.push_back((Changed::of(object), false));
                }
                Some(Ok(WatchEvent::Deleted(object))) => self.pending.push_back((Changed::of(object), true)),
                Some(Ok(WatchEvent::Unreadable(object))) => {
                    self.pending.push_back((Changed::unreadable(Arc::new(object)), false));
                }
                Some(Ok(WatchEvent::Bookmark { .. })) => {}
                Some(Err(StoreError::Expired { .. })) | None => self.watch = Watch::Closed(None),
                Some(Err(error)) => self.watch = Watch::Closed(Some(error)),
            }
        }
        !self.pending.is_empty() || matches!(self.watch, Watch::Closed(_))
    }

    async fn next(&mut self, reconciler: &Reconciler<D>) -> Result<Option<Keys<D>>, StoreError> {
        let store = reconciler.store();
        self.has_work(&mut Context::from_waker(Waker::noop()));
        if let Watch::Closed(error) = &mut self.watch {
            error.take().map_or(Ok(()), Err)?;
        }
        if !matches!(self.watch, Watch::Open(_)) {
            self.watch = self.relist(store).await?;
        }
        let Some((change, is_deleted)) = self.pending.front().cloned() else { return Ok(None) };
        let read = Reader::cached(store);
        let mut keys = (self.usage.affects)(&read, &change).await?;
        if let Some(before) = self.known.get(&change.key) {
            keys.extend((self.usage.affects)(&read, before).await?);
        }
        // Nothing can fail from here on, so the change is delivered exactly once.
        self.pending.pop_front();
        if let Some(sees) = self.usage.sees {
            sees(reconciler.domain(), &change, is_deleted);
        }
        if is_deleted {
            self.known.remove(&change.key);
        } else {
            self.known.insert(change.key.clone(), change);
        }
        Ok(Some(keys))
    }
}

fn version<K: Object>(change: &Changed<K>) -> Version {
    change.object.as_ref().map_or_else(|unreadable| Version::of_json(&unreadable.raw), |object| Version::of(&**object))
}
