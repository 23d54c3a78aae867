//! The trait through which the rules read and write Kubernetes objects, and a store in memory.
//!
//! [`ObjectStore<K>`] is typed by kind. Reads may be served from a cache; `get_live` and `list_live` are linearizable.
//! Every write but a create is conditional on the version that the caller read.
//!
//! A cached read of a kind has to show a state that the server had at some moment. A store that caches must therefore
//! wait until the watch delivers its own writes, and never overlay them on the cache.
//!
//! [`MemoryStore`] behaves as a server without lag. The feature `test-util` adds wrappers that inject errors, lag and
//! record requests, and `conformance`, the suite that every store has to pass.

#[cfg(feature = "mock")]
pub use konfidence_sdk_core::store::MockObjectStore;
#[cfg(feature = "test-util")]
pub use konfidence_sdk_core::store::{Fault, FaultyStore, RecordingStore, StaleStore, Verb};
pub use konfidence_sdk_core::store::{
    FieldError, Index, Key, Listed, MemoryStore, Namespace, Object, ObjectRef, ObjectStore, ObjectWatch, Patch,
    Precondition, Query, Source, StoreError, StoreExt, Strict, Unreadable, Version, WatchEvent, WatchStream, narrowed,
};

#[cfg(feature = "test-util")]
pub mod conformance {
    //! The conformance suite for implementations of a store.
    //!
    //! The rules rely on its laws and on nothing else. The laws use probe kinds of their own, and an API server needs their
    //! [`definitions`]. The [`Subject`] provides empty namespaces, the passing of time and the compaction of history.
    //!
    //! ```
    //! use konfidence_sdk::store::conformance::{self, Site, Subject};
    //! use konfidence_sdk::store::{MemoryStore, StoreError};
    //!
    //! struct InMemory;
    //!
    //! #[konfidence_sdk::async_trait]
    //! impl Subject for InMemory {
    //!     type Store = MemoryStore;
    //!     async fn site(&self) -> Result<Site<MemoryStore>, StoreError> {
    //!         Ok(Site { store: MemoryStore::new(), namespace: "bakery".into(), elsewhere: "annex".into() })
    //!     }
    //! }
    //!
    //! let report = futures::executor::block_on(conformance::run(&InMemory));
    //! assert!(report.passed(), "{report}");
    //! ```

    pub use konfidence_sdk_core::store::conformance::{ConformanceReport, Site, Subject, definitions, run};
}

#[cfg(feature = "engine")]
pub mod engine {
    //! The untyped storage below `MemoryStore`: JSON objects with the semantics of a Kubernetes API server.
    //!
    //! It keeps its objects only in memory, unless you give a [`Journal`] to [`Engine::restore`].
    //!
    //! ```
    //! use std::sync::Arc;
    //! use konfidence_sdk::store::engine::{Engine, Options, ResourceType, Scope};
    //! use konfidence_sdk::clock::SystemClock;
    //! use konfidence_sdk::json;
    //!
    //! let engine = Engine::new(Options::new(Arc::new(SystemClock)));
    //! let menus = engine.collection(ResourceType {
    //!     group: "bakery.example".into(),
    //!     version: "v1".into(),
    //!     kind: "Menu".into(),
    //!     plural: "menus".into(),
    //!     namespaced: true,
    //!     status_subresource: true,
    //!     counts_generations: true,
    //! });
    //! let menu = json!({"metadata": {"namespace": "bakery", "name": "winter"}, "spec": {"pages": 2}});
    //! let made = menus.create(menu, Scope::Main).unwrap().object;
    //! let changed = menus
    //!     .update("bakery", "winter", &konfidence_sdk::store::Precondition::NONE, Scope::Main, |menu| {
    //!         let mut menu = menu.json().clone();
    //!         menu["spec"]["pages"] = 3.into();
    //!         Ok::<_, konfidence_sdk::store::engine::EngineError>(menu)
    //!     })
    //!     .unwrap()
    //!     .object;
    //! assert_eq!(changed.json()["metadata"]["generation"], 2);
    //! assert_eq!(menus.list_at(made.revision(), None).unwrap().items, [made]);
    //! ```

    pub use konfidence_sdk_core::store::engine::{
        ChangeType, Collection, Document, Engine, EngineError, HistoryEntry, Journal, JournalEntry, Options,
        ResourceType, RestoreError, Saved, Scope,
    };
}
