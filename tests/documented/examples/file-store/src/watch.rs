//! Watches: changes by all processes, read from the directory.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::{StreamExt, stream};
use konfidence_sdk::store::{
    Key, Object, ObjectRef, ObjectStore, ObjectWatch, Query, StoreError, WatchEvent, WatchStream,
};
use serde_json::Value;

use crate::FileStore;
use crate::disk::{Change, Disk};
use crate::store::{kind, parse, unavailable};

/// Interval of polling the directory. There is no notification of changes that works on every platform.
const POLL: Duration = Duration::from_millis(20);

#[async_trait]
impl<K: Object> ObjectWatch<K> for FileStore {
    async fn watch(&self, query: &Query<K>, from: Option<&str>) -> Result<WatchStream<K>, StoreError> {
        let all = ObjectRef::named(&Key::<K>::new(query.namespace.clone().unwrap_or_default(), ""));
        let mut ready = VecDeque::new();
        let version = match from {
            None | Some("" | "0") => {
                let listed = ObjectStore::<K>::list(self, query).await?;
                ready.extend(listed.items.into_iter().map(WatchEvent::Added));
                ready.extend(listed.unreadable.into_iter().map(WatchEvent::Unreadable));
                listed.resource_version
            }
            Some(version) => version.to_owned(),
        };
        // A version that is not a number is not of this store.
        let seen = version.parse().map_err(|_| StoreError::Expired { object: all.clone() })?;
        let watching = Watching { disk: self.disk.clone(), kind: kind::<K>(), query: query.clone(), all, ready, seen };
        Ok(stream::unfold(Some(watching), async |watching| {
            let mut watching = watching?;
            let item = watching.next().await;
            let rest = item.is_ok().then_some(watching);
            Some((item, rest))
        })
        .boxed())
    }
}

struct Watching<K> {
    disk: Arc<Disk>,
    kind: String,
    query: Query<K>,
    all: ObjectRef,
    ready: VecDeque<WatchEvent<K>>,
    /// The last revision of which the event was returned or is in `ready`.
    seen: u64,
}

impl<K: Object> Watching<K> {
    async fn next(&mut self) -> Result<WatchEvent<K>, StoreError> {
        loop {
            if let Some(event) = self.ready.pop_front() {
                return Ok(event);
            }
            if !self.poll()? {
                tokio::time::sleep(POLL).await;
            }
        }
    }

    /// Reads new changes; returns whether there are any.
    fn poll(&mut self) -> Result<bool, StoreError> {
        let failed = |error| unavailable(&self.all, error);
        // Read without the lock: a change that is missed is read the next time.
        if self.disk.revision().map_err(failed)? == self.seen {
            return Ok(false);
        }
        let disk = self.disk.lock().map_err(failed)?;
        let changes = disk.changes_after(self.seen).map_err(failed)?;
        let changes = changes.ok_or_else(|| StoreError::Expired { object: self.all.clone() })?;
        self.seen = disk.revision();
        let events: Vec<_> = changes.iter().filter_map(|change| self.event(change)).collect();
        self.ready.extend(events);
        Ok(true)
    }

    /// Returns the event that a change is for the selection, if any.
    fn event(&self, change: &Change) -> Option<WatchEvent<K>> {
        let place = &change.place;
        if place.kind != self.kind {
            return None;
        }
        let within =
            |side: &Option<Value>| side.as_ref().is_some_and(|object| self.query.selects(&place.namespace, object));
        match (within(&change.before), within(&change.after)) {
            (false, false) => None,
            (false, true) => readable_event(change.after.as_ref()?, WatchEvent::Added),
            (true, true) => readable_event(change.after.as_ref()?, WatchEvent::Modified),
            (true, false) => readable_event(change.after.as_ref().or(change.before.as_ref())?, WatchEvent::Deleted),
        }
    }
}

fn readable_event<K: Object>(object: &Value, readable: fn(Arc<K>) -> WatchEvent<K>) -> Option<WatchEvent<K>> {
    match parse(object) {
        Ok(object) => Some(readable(object)),
        Err(StoreError::Unreadable(unreadable)) => Some(WatchEvent::Unreadable(*unreadable)),
        Err(_) => None,
    }
}
