//! The port to the objects, and its implementations in memory.
//!
//! [`ObjectStore<K>`] is typed by kind, object-safe and small. Reads may be served from a cache and hand out what the
//! cache holds (`Arc<K>`); `get_live` and `list_live` are linearizable. Every write but a create is conditional on the
//! version that the caller read; a create is conditional on its name being free.
//!
//! A cached read of a kind is a **prefix of that kind's history**: a state that the server had at some moment. An
//! implementation that caches must therefore wait until the watch delivers its own writes (a barrier), and never
//! overlay them on the cache (promotion-protocol R1).
//!
//! [`MemoryStore`] behaves as a server without lag. The feature `test-util` adds decorators (`FaultyStore` injects
//! errors, `StaleStore` lags, `RecordingStore` records requests) and `conformance`, the suite that every implementation
//! has to pass. The feature `engine` exposes the untyped layer below the memory store, which the embedded API server
//! shares.
//!
//! Several kinds in one store: a plain type implements the trait once per kind, and `store.get(&key)` picks the right
//! one because keys, queries and patches carry the kind in their type.

#[cfg(any(test, feature = "test-util"))]
pub mod conformance;
#[cfg(any(test, feature = "engine"))]
pub mod engine;
#[cfg(not(any(test, feature = "engine")))]
#[allow(dead_code, unused_imports, unreachable_pub, reason = "the memory store needs only a part of it")]
mod engine;
mod error;
#[cfg(any(test, feature = "test-util"))]
mod faulty;
mod forward;
mod index;
mod key;
pub(crate) mod memory;
pub(crate) mod narrow;
#[cfg(any(test, feature = "mock"))]
mod overlay;
#[cfg(any(test, feature = "test-util"))]
mod recording;
#[cfg(any(test, feature = "test-util"))]
mod request;
#[cfg(any(test, feature = "test-util"))]
mod stale;
mod strict;
mod watch;
mod write;

#[cfg(test)]
mod tests;

pub use error::{FieldError, Source, StoreError};
#[cfg(any(test, feature = "test-util"))]
pub use faulty::{Fault, FaultyStore};
pub use forward::{Of, StoreExt};
pub use index::{Index, Query};
pub use key::{Key, Object, ObjectRef, Version};
pub use memory::MemoryStore;
#[doc(hidden)]
pub use narrow::is_always_parsed;
pub use narrow::{fields_with_read_owners, narrowed};
#[cfg(any(test, feature = "test-util"))]
pub use recording::RecordingStore;
#[cfg(any(test, feature = "test-util"))]
pub use request::{Request, Verb};
#[cfg(any(test, feature = "test-util"))]
pub use stale::StaleStore;
pub use strict::Strict;
pub use watch::{ObjectWatch, WatchEvent, WatchStream};
pub use write::{Patch, Precondition};

/// The one kind of Kubernetes' own that domains read and write.
pub use k8s_openapi::api::core::v1::Namespace;

use std::sync::Arc;

use async_trait::async_trait;

/// Objects of one kind, read and written with optimistic concurrency.
///
/// Methods that are added later have default implementations, so existing stores keep compiling.
///
/// ```
/// use konfidence_sdk::store::{Key, ObjectStore, StoreError};
/// use konfidence_sdk::types::Stage;
///
/// async fn vector_of(store: &dyn ObjectStore<Stage>, stage: &Key<Stage>) -> Result<Option<String>, StoreError> {
///     Ok(store.get(stage).await?.map(|stage| stage.spec.vector.clone()))
/// }
/// ```
#[cfg_attr(any(test, feature = "mock"), mockall::automock)]
#[async_trait]
pub trait ObjectStore<K: Object>: Send + Sync {
    /// Reads one object, possibly from a cache. `None`: there is none.
    ///
    /// # Errors
    /// [`StoreError::Unreadable`] when it is there and does not parse as `K`.
    async fn get(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError>;

    /// Reads all objects that `query` selects, possibly from a cache, ordered by namespace and name.
    async fn list(&self, query: &Query<K>) -> Result<Listed<K>, StoreError>;

    /// Reads one object as the server holds it now.
    async fn get_live(&self, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError>;

    /// Reads all objects that `query` selects as the server holds them now.
    async fn list_live(&self, query: &Query<K>) -> Result<Listed<K>, StoreError>;

    /// Creates an object. Its status is ignored: see [`patch_status`](Self::patch_status).
    ///
    /// # Errors
    /// [`StoreError::AlreadyExists`] when the object already exists, [`StoreError::Invalid`] when the server refuses
    /// it.
    async fn create(&self, object: &K) -> Result<Arc<K>, StoreError>;

    /// Changes the main object (not its status) if it still has the patch's version.
    ///
    /// # Errors
    /// [`StoreError::Conflict`] if the object has another version, [`StoreError::NotFound`] if it does not exist.
    async fn patch(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError>;

    /// Changes the status (nothing else) if the object still has the patch's version.
    async fn patch_status(&self, key: &Key<K>, patch: &Patch<K>) -> Result<Arc<K>, StoreError>;

    /// Deletes the object if it still meets `precondition`; dependants are collected in the background.
    ///
    /// # Errors
    /// [`StoreError::NotFound`] if it does not exist, [`StoreError::Conflict`] if the precondition does not hold.
    async fn delete(&self, key: &Key<K>, precondition: &Precondition) -> Result<(), StoreError>;
}

/// Result of a [`Query`]: readable and unreadable objects.
#[derive(Clone, Debug, PartialEq)]
pub struct Listed<K> {
    /// The objects, ordered by namespace and name.
    pub items: Vec<Arc<K>>,
    /// Selected objects that do not parse as `K`: written under a newer or a broken schema.
    pub unreadable: Vec<Unreadable>,
    /// The version of the whole kind that this answer shows: a watch that starts here misses nothing.
    pub resource_version: String,
}

impl<K> Default for Listed<K> {
    fn default() -> Self {
        Self { items: Vec::new(), unreadable: Vec::new(), resource_version: String::new() }
    }
}

/// An object that exists and does not parse, or one that is [out of scope](Self::out_of_scope).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unreadable {
    /// Reference to the object.
    pub object: ObjectRef,
    /// The error of the parser.
    pub message: String,
    /// The object as the server holds it, so that its version and conditions can still be read.
    pub raw: Arc<serde_json::Value>,
}

impl Unreadable {
    /// Describes an object outside of the namespaces that a store is confined to. It may exist, so no decision may take
    /// it for absent (P62).
    pub fn out_of_scope(object: ObjectRef) -> Self {
        Self { object, message: "its namespace is not among those of this process".into(), raw: Arc::default() }
    }

    pub(crate) fn is_out_of_scope(&self) -> bool {
        self.raw.is_null()
    }

    /// Returns the likely cause, to follow the message.
    fn cause(&self) -> &'static str {
        if self.is_out_of_scope() { "" } else { "; a newer version or a broken schema wrote it" }
    }
}
