//! Reads of a domain, and their results.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::write::Target;
use crate::store::{Key, Listed, Object, ObjectStore, Query, StoreError, Unreadable};

/// Result of reading one object.
#[derive(Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub enum Seen<K> {
    /// The object does not exist.
    #[default]
    Absent,
    /// The object exists.
    Found(Arc<K>),
    /// The object exists and does not parse.
    Unreadable(Box<Unreadable>),
    /// The server does not know the kind. Only a [`Reader::optional`] read gives this.
    NotServed,
}

impl<K: Object> Seen<K> {
    /// Converts the result of a read; [`StoreError::Unreadable`] becomes [`Seen::Unreadable`].
    ///
    /// # Errors
    /// Any other error of the store.
    pub fn from_read(read: Result<Option<Arc<K>>, StoreError>) -> Result<Self, StoreError> {
        match read {
            Ok(Some(object)) => Ok(Self::Found(object)),
            Ok(None) => Ok(Self::Absent),
            Err(StoreError::Unreadable(unreadable)) => Ok(Self::Unreadable(unreadable)),
            Err(error) => Err(error),
        }
    }

    /// Returns the object, being deleted or not.
    pub fn found(&self) -> Option<&Arc<K>> {
        match self {
            Self::Found(object) => Some(object),
            Self::Absent | Self::Unreadable(_) | Self::NotServed => None,
        }
    }

    /// Returns the object unless it is being deleted.
    pub fn present(&self) -> Option<&Arc<K>> {
        self.found().filter(|object| object.meta().deletion_timestamp.is_none())
    }

    /// Returns whether there is certainly no such object.
    pub fn is_absent(&self) -> bool {
        matches!(self, Self::Absent)
    }
}

/// All reads of a domain. It knows what has to be read live: everything, or the objects on which a write of this pass
/// met a conflict (K-e).
pub struct Reader<'a, S: ?Sized> {
    store: &'a S,
    live: bool,
    optional: bool,
    dry_run: bool,
    contested: Option<&'a BTreeSet<Target>>,
}

impl<S: ?Sized> Clone for Reader<'_, S> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<S: ?Sized> Copy for Reader<'_, S> {}

impl<'a, S: ?Sized> Reader<'a, S> {
    /// Creates a reader that uses the store's cache, if it has one.
    pub fn cached(store: &'a S) -> Self {
        Self { store, live: false, optional: false, dry_run: false, contested: None }
    }

    /// Reads `contested` objects live, whatever else is cached.
    pub(super) fn with_contested(self, contested: &'a BTreeSet<Target>) -> Self {
        Self { contested: Some(contested).filter(|contested| !contested.is_empty()), ..self }
    }

    /// Returns a reader that bypasses the caches.
    #[must_use]
    pub fn live(&self) -> Self {
        Self { live: true, ..*self }
    }

    /// Returns a reader that uses the caches again.
    #[must_use]
    pub(crate) fn not_live(&self) -> Self {
        Self { live: false, ..*self }
    }

    /// Returns a reader for which a kind that is not served is [`Seen::NotServed`] or an empty list, not an error.
    #[must_use]
    pub fn optional(&self) -> Self {
        Self { optional: true, ..*self }
    }

    /// Returns a reader for a user who asks what the controllers would do, and who may have fewer rights than they have.
    #[must_use]
    pub fn for_dry_run(self) -> Self {
        Self { dry_run: true, ..self }
    }

    /// Returns whether the snapshot is loaded only to be explained. Its events are then not emitted, so `load` must not
    /// consume anything that the domain reports once.
    pub fn is_dry_run(&self) -> bool {
        self.dry_run
    }

    /// Returns whether every read bypasses the caches.
    pub fn is_live(&self) -> bool {
        self.live
    }

    /// Reads one object.
    ///
    /// # Errors
    /// Any error of the store but [`StoreError::Unreadable`], which is [`Seen::Unreadable`].
    pub async fn get<K: Object>(&self, key: &Key<K>) -> Result<Seen<K>, StoreError>
    where
        S: ObjectStore<K>,
    {
        let is_contested = || self.contested.is_some_and(|contested| contested.contains(&Target::of(key)));
        let read = if self.live || is_contested() { self.store.get_live(key).await } else { self.store.get(key).await };
        match Seen::from_read(read) {
            Err(StoreError::NotServed { .. }) if self.optional => Ok(Seen::NotServed),
            read => read,
        }
    }

    /// Reads all objects that `query` selects.
    ///
    /// # Errors
    /// Any error of the store. A failed list is never an empty one.
    pub async fn list<K: Object>(&self, query: &Query<K>) -> Result<Listed<K>, StoreError>
    where
        S: ObjectStore<K>,
    {
        let read = if self.live { self.store.list_live(query).await } else { self.store.list(query).await };
        match read {
            Err(StoreError::NotServed { .. }) if self.optional => Ok(Listed::default()),
            read => read,
        }
    }
}
