//! The store of a report. It lists each kind once in each namespace, and answers all reads from that (V44).
//!
//! For a report about one app, those lists leave out the Stages, targets, configs and promotions of the others (V176).

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::sync::Arc;

use async_trait::async_trait;
use futures::lock::Mutex;
use konfidence_sdk_core::indexes::{CONFIGS_BY_APP, PROMOTIONS_BY_APP};
use konfidence_types::Stage;
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::policy::GateRecord;
use serde_json::json;

use super::ReleaseStore;
use super::entry::Entry;
use crate::store::{Index, Key, Listed, Object, ObjectRef, ObjectStore, Patch, Precondition, Query, StoreError};

/// The [`Objects`] of each kind, by their namespace or by the name of an object that has none.
type Copies = HashMap<(TypeId, String), Box<dyn Any + Send>>;

impl<'a> Entry<'a> {
    /// Returns an entry that reads each kind once, and cannot write. With `app`, it sees only the Stages of that name.
    pub(super) fn listing(&self, app: Option<&str>) -> Entry<'a> {
        let listing = Listing { store: self.store.clone(), app: app.map(str::to_owned), copies: Mutex::default() };
        self.over(Arc::new(listing))
    }
}

/// Returns the index that finds the objects of one app, if each app has its own objects of this kind.
fn by_app<K: Object>() -> Option<Index<K>> {
    fn by_name<K: Object>() -> Index<K> {
        Index::<K>::new("name", |object| Vec::from_iter(object["metadata"]["name"].as_str().map(str::to_owned)))
            .typed(|object| Vec::from_iter(object.meta().name.clone()))
            .selectable("metadata.name")
    }
    let all: [&dyn Any; 4] = [&by_name::<Stage>(), &by_name::<DeploymentTarget>(), &CONFIGS_BY_APP, &PROMOTIONS_BY_APP];
    all.into_iter().find_map(|index| index.downcast_ref().copied())
}

/// A read-only, caching wrapper around a store, for building a report.
///
/// The wrapper lists each resource kind once in each namespace, and answers later reads from that list. All writes
/// fail.
struct Listing {
    store: Arc<dyn ReleaseStore>,
    app: Option<String>,
    copies: Mutex<Copies>,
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
    /// Returns the query for the copy of a namespace. `None`: no selector finds the app's objects, so there is no copy.
    fn query<K: Object>(&self, namespace: &str) -> Option<Query<K>> {
        let all = Query::within(namespace);
        let Some(app) = &self.app else { return Some(all) };
        match by_app() {
            Some(index) => Some(all.by(index, app)),
            None => (TypeId::of::<K>() != TypeId::of::<GateRecord>()).then_some(all),
        }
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
                let Some(query) = self.query::<K>(key.namespace()) else { return Ok(None) };
                match self.store.list(&query).await {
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
        // A gate may refer to the Stage of another app.
        let is_partial = self.app.as_ref().is_some_and(|app| app != key.name()) && by_app::<K>().is_some();
        match self.read(key, &|copy| copy.get(key.name())).await?.filter(|found| !is_partial || !found.is_empty()) {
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
