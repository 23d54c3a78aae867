//! Wrappers that forward to a store: `Arc`, and the view of one kind.

use std::marker::PhantomData;
use std::sync::Arc;

use async_trait::async_trait;

use super::{Key, Listed, Object, ObjectStore, Patch, Precondition, Query, StoreError};

/// Conveniences for every store. Blanket-implemented.
pub trait StoreExt {
    /// Returns the store narrowed to one kind, so that keys and queries need no type annotation.
    ///
    /// ```
    /// use konfidence_sdk::store::{MemoryStore, Namespace, ObjectStore, Query, StoreExt};
    ///
    /// # futures::executor::block_on(async {
    /// let store = MemoryStore::new();
    /// assert!(store.of::<Namespace>().list(&Query::all()).await.unwrap().items.is_empty());
    /// # });
    /// ```
    fn of<K: Object>(&self) -> Of<'_, K, Self>
    where
        Self: ObjectStore<K>,
    {
        Of(self, PhantomData)
    }
}

impl<S: ?Sized> StoreExt for S {}

/// A store narrowed to the kind `K` by [`StoreExt::of`].
pub struct Of<'a, K, S: ?Sized>(&'a S, PhantomData<fn() -> K>);

impl<K, S: ?Sized> AsRef<S> for Of<'_, K, S> {
    fn as_ref(&self) -> &S {
        self.0
    }
}

macro_rules! forward {
    ($wrapper:ty) => {
        #[async_trait]
        impl<K: Object, S: ObjectStore<K> + ?Sized> ObjectStore<K> for $wrapper {
            async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
                self.as_ref().get(key).await
            }
            async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
                self.as_ref().list(query).await
            }
            async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError> {
                self.as_ref().get_live(key).await
            }
            async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError> {
                self.as_ref().list_live(query).await
            }
            async fn create(&self, object: &K) -> Result<Arc<K>, StoreError> {
                self.as_ref().create(object).await
            }
            async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
                self.as_ref().patch(key, patch).await
            }
            async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError> {
                self.as_ref().patch_status(key, patch).await
            }
            async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError> {
                self.as_ref().delete(key, precondition).await
            }
        }
    };
}

forward!(Arc<S>);
forward!(Of<'_, K, S>);
