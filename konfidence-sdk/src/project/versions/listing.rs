//! The store of a report about a whole project. It lists each kind once in each namespace, and answers all reads from that (V44).

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use futures::lock::Mutex;
use serde_json::json;

use crate::project::ReleaseStore;
use crate::store::{Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError};

/// The [`Objects`] of each kind, by their namespace or by the name of an object that has none.
type Copies = HashMap<(TypeId, String), Box<dyn Any + Send>>;

/// A read-only, caching wrapper around a store, for building a report about a whole project.
///
/// The wrapper lists each resource kind once in each namespace, and answers later reads from that list. All writes
/// fail.
#[derive(Clone)]
pub(super) struct Listing {
    store: Arc<dyn ReleaseStore>,
    copies: Arc<Mutex<Copies>>,
}

struct Objects<K> {
    /// `None`: they cannot all be listed, so each read goes to the store and gets its own error.
    items: Option<Vec<Arc<K>>>,
    indexes: HashMap<&'static str, HashMap<String, Vec<Arc<K>>>>,
}

impl<K: Object> Objects<K> {
    fn get(&self, name: &str) -> Option<Vec<Arc<K>>> {
        let items = self.items.as_ref()?;
        let position = items.binary_search_by_key(&Some(name), |item| item.meta().name.as_deref());
        Some(position.iter().map(|position| items[*position].clone()).collect())
    }

    fn select(&mut self, query: &Query<K>) -> Option<Vec<Arc<K>>> {
        let items = self.items.as_ref()?;
        let Some((index, wanted)) = &query.index else { return Some(items.clone()) };
        let by_value = self.indexes.entry(index.name).or_insert_with(|| {
            let mut by_value = HashMap::<_, Vec<_>>::new();
            for item in items {
                let values = index.typed.map_or_else(|| (index.values)(&json!(**item)), |values| values(item));
                for value in std::collections::BTreeSet::from_iter(values) {
                    by_value.entry(value).or_default().push(item.clone());
                }
            }
            by_value
        });
        Some(by_value.get(wanted).cloned().unwrap_or_default())
    }
}

impl Listing {
    /// Wraps `store`, starting with an empty cache.
    pub(super) fn over(store: impl ReleaseStore + 'static) -> Self {
        Self { store: Arc::new(store), copies: Arc::default() }
    }

    /// Calls `answer` with the copy that has the object of `key`.
    async fn read<K: Object>(&self, key: &Key<K>, answer: &Answer<'_, K>) -> Result<Option<Vec<Arc<K>>>, StoreError>
    where
        dyn ReleaseStore: ObjectStore<K>,
    {
        let is_global = key.namespace().is_empty();
        let place = (TypeId::of::<K>(), if is_global { key.name() } else { key.namespace() }.to_owned());
        let mut copies = self.copies.lock().await;
        if !copies.contains_key(&place) {
            let items = if is_global {
                Some(Vec::from_iter(self.store.get(key).await?))
            } else {
                match self.store.list(&Query::<K>::within(key.namespace())).await {
                    Ok(listed) => Some(listed.items).filter(|_| listed.unreadable.is_empty()),
                    Err(outage @ StoreError::Unavailable { .. }) => return Err(outage),
                    Err(_) => None,
                }
            };
            copies.insert(place.clone(), Box::new(Objects { items, indexes: HashMap::new() }));
        }
        Ok(copies.get_mut(&place).and_then(|copy| copy.downcast_mut()).and_then(answer))
    }
}

fn refusal<K: Object>(key: &Key<K>) -> StoreError {
    StoreError::Forbidden {
        object: ObjectRef::named(key),
        message: "this store is a read-only cache for reports, and cannot write".into(),
    }
}

#[async_trait]
impl<K: Object> ObjectStore<K> for Listing
where
    dyn ReleaseStore: ObjectStore<K>,
{
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        match self.read(key, &|copy| copy.get(key.name())).await? {
            Some(mut found) => Ok(found.pop()),
            None => self.store.get(key).await,
        }
    }

    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        if let Some(namespace) = query.namespace.as_deref().filter(|namespace| !namespace.is_empty())
            && let Some(items) = self.read(&Key::new(namespace, ""), &|copy| copy.select(query)).await?
        {
            return Ok(Listed { items, ..Listed::default() });
        }
        self.store.list(query).await
    }

    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
        self.get(key).await
    }

    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
        self.list(query).await
    }

    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
        Err(refusal(&Key::of(object)))
    }

    async fn patch(&self, key: &Key<K>, _: &Patch<K>) -> Result<Arc<K>, StoreError> {
        Err(refusal(key))
    }

    async fn patch_status(&self, key: &Key<K>, _: &Patch<K>) -> Result<Arc<K>, StoreError> {
        Err(refusal(key))
    }

    async fn delete(&self, key: &Key<K>, _: &Precondition) -> Result<(), StoreError> {
        Err(refusal(key))
    }
}

/// Takes the answer to a read from a copy, if that has it.
type Answer<'a, K> = dyn Fn(&mut Objects<K>) -> Option<Vec<Arc<K>>> + Sync + 'a;
