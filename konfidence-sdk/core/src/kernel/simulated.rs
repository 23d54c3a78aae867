//! The private parts of the store and of the kernel that the simulator needs.

use std::sync::Arc;

use konfidence_types::catalogue::Kind;
use serde_json::Value;

pub use crate::kernel::background::Jobs;
use crate::store::engine::{Collection, Document, HistoryEntry};
use crate::store::{MemoryStore, Object, Unreadable, memory};

/// Returns the retained writes of all kinds after `revision`, oldest first.
pub fn events_after(store: &MemoryStore, revision: u64) -> Vec<Arc<HistoryEntry>> {
    store.engine().events_after(revision)
}

/// Returns the objects of a kind of the catalogue as JSON.
pub fn collection_of(store: &MemoryStore, kind: &Kind) -> Collection {
    store.collection_of(kind)
}

/// Repeats a write of another server as it is, and returns its event.
pub fn replay(collection: &Collection, object: &Value, is_deleted: bool) -> Option<Arc<HistoryEntry>> {
    collection.replay(object, is_deleted)
}

/// Parses a stored object as the store in memory does.
pub fn parse<K: Object>(object: &Document) -> Result<Arc<K>, Unreadable> {
    memory::parse(object)
}
