//! The port for watches.

use std::sync::Arc;

use futures::stream::BoxStream;

use super::{Object, Query, StoreError, Unreadable};

/// One change of one object, in the order of the kind's history.
#[derive(Clone, Debug, PartialEq)]
pub enum WatchEvent<K> {
    /// The object was created, or changed so that the query now selects it.
    Added(Arc<K>),
    /// The object changed.
    Modified(Arc<K>),
    /// The object is gone, or changed so that the query no longer selects it; its last known state.
    Deleted(Arc<K>),
    /// An object changed and does not parse; the watch goes on.
    Unreadable(Unreadable),
    /// Nothing changed up to this version.
    Bookmark {
        /// From here a later watch may start.
        resource_version: String,
    },
}

/// Stream of changes. It ends after an error; after [`StoreError::Expired`] the client has to list again.
pub type WatchStream<K> = BoxStream<'static, Result<WatchEvent<K>, StoreError>>;

/// A store that reports changes.
#[async_trait::async_trait]
pub trait ObjectWatch<K: Object>: Send + Sync {
    /// Watches the objects that `query` selects, after `from` (a resourceVersion from a list or a watch). With `None`,
    /// an empty version or `0`, the stream starts with an `Added` for each existing object.
    ///
    /// # Errors
    /// [`StoreError::Expired`] when the history after `from` is no longer held.
    async fn watch(&self, query: &Query<K>, from: Option<&str>) -> Result<WatchStream<K>, StoreError>;
}

#[async_trait::async_trait]
impl<K: Object, S: ObjectWatch<K> + ?Sized> ObjectWatch<K> for Arc<S> {
    async fn watch(&self, query: &Query<K>, from: Option<&str>) -> Result<WatchStream<K>, StoreError> {
        (**self).watch(query, from).await
    }
}
