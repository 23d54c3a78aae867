//! Watches of the memory store.

use std::sync::Arc;

use async_trait::async_trait;
use futures::{StreamExt, future, stream};

use super::{MemoryStore, parse, refusal};
use crate::store::engine::{ChangeType, Document, HistoryEntry};
use crate::store::{Key, Object, ObjectWatch, Query, StoreError, WatchEvent, WatchStream};

#[async_trait]
impl<K: Object> ObjectWatch<K> for MemoryStore {
    async fn watch(&self, query: &Query<K>, from: Option<&str>) -> Result<WatchStream<K>, StoreError> {
        let selection = query.clone();
        let collection = self.collection::<K>();
        let namespace = query.namespace.clone();
        let all = Key::<K>::new(namespace.clone().unwrap_or_default(), "");
        let (present, from) = match from {
            None | Some("" | "0") => {
                let listing = self.select(query);
                (listing.items, listing.revision)
            }
            // A version that is no number comes from another kind of server: its history was never held here.
            Some(version) => match version.parse() {
                Ok(revision) => (Vec::new(), revision),
                Err(_) => return Err(StoreError::Expired { object: crate::store::ObjectRef::named(&all) }),
            },
        };
        let changes = collection.watch(namespace.as_deref(), from).map_err(|error| refusal(&all, &error))?;
        let present = present.into_iter().map(|object| Ok(typed_event(&object, WatchEvent::Added)));
        let changes = changes.filter_map(move |change| {
            future::ready(match change {
                Ok(event) => shown(&selection, &event).map(Ok),
                Err(error) => Some(Err(refusal(&all, &error))),
            })
        });
        Ok(stream::iter(present).chain(changes).boxed())
    }
}

/// Converts a change to the event that a watch of `selection` gets, if any.
fn shown<K: Object>(selection: &Query<K>, event: &HistoryEntry) -> Option<WatchEvent<K>> {
    let contains = |object: &Document| selection.selects(object.namespace(), object.json());
    let was = event.previous.as_ref().is_some_and(|object| contains(object));
    let is = event.change != ChangeType::Deleted && contains(&event.object);
    match (was, is) {
        (false, false) => None,
        (false, true) => Some(typed_event(&event.object, WatchEvent::Added)),
        (true, true) => Some(typed_event(&event.object, WatchEvent::Modified)),
        (true, false) => Some(typed_event(&event.object, WatchEvent::Deleted)),
    }
}

fn typed_event<K: Object>(object: &Document, readable: fn(Arc<K>) -> WatchEvent<K>) -> WatchEvent<K> {
    parse(object).map_or_else(WatchEvent::Unreadable, readable)
}
