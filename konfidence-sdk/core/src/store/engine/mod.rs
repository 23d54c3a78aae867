//! The engine: JSON objects with the semantics of a Kubernetes API server, in memory.
//!
//! ```text
//!   MemoryStore (typed)     API server (HTTP)
//!            \                 /
//!          Collection: get, list, create, update, delete, watch     one per resource
//!                     |
//!      State, one lock: objects by resource | history | who owns whom     one revision over all
//! ```
//!
//! **One revision** counts every write of every resource; `metadata.resourceVersion` is the revision of the write that
//! made that state. The history of the last writes is held, so that any state of a collection can be had as it stood at
//! any held revision, and a watch from there misses nothing.
//!
//! **Nothing is persisted** unless the engine has a `Journal`: see `Engine::restore`. Only the feature `engine` builds
//! these, so the SDK starts no thread without it.
//!
//! **The server's part** is done here for every kind: uid, creationTimestamp, resourceVersion, generation, what is
//! immutable, the status apart from the rest, finalizers, and the collection of objects whose owners are gone. What
//! depends on a kind's schema (defaults, validation, field ownership) is the caller's: [`Collection::update`] runs the
//! caller's change on the present state under the lock.

mod collection;
mod document;
mod entropy;
mod error;
mod garbage;
mod history;
mod index;
#[cfg(any(test, feature = "engine"))]
mod journal;
mod metadata;
#[cfg(not(any(test, feature = "engine")))]
mod no_journal;
mod resource;
mod state;
mod watch;
mod write;

#[cfg(test)]
mod tests;

pub use collection::{Collection, Listing};
pub use document::{Document, MAX_DEPTH, nesting};
pub use entropy::{Entropy, seeded};
pub use error::EngineError;
pub use history::{ChangeType, HistoryEntry};
#[cfg(any(test, feature = "engine"))]
pub use journal::{Journal, JournalEntry, RestoreError, Saved, Whole};
pub use resource::{Collector, Propagation, ResourceType, Scope};
pub use watch::Watch;
pub use write::{WriteEffect, WriteResult};

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use jiff::Timestamp;

#[cfg(any(test, feature = "engine"))]
use self::journal::JournalThread;
use self::state::State;
use crate::clock::Clock;

/// Settings of an engine.
pub struct Options {
    /// Source of creation and deletion times.
    pub clock: Arc<dyn Clock>,
    /// Source of uids and generated names.
    pub entropy: Entropy,
    /// Maximum number of writes in the history, which is also limited to about 64 MiB.
    pub history: usize,
    /// When objects without owners are collected.
    pub collector: Collector,
}

impl Options {
    /// Returns the defaults: uids from seed 0, a history of 10,000 writes, immediate garbage collection.
    pub fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, entropy: seeded(0), history: 10_000, collector: Collector::Immediate }
    }
}

/// JSON objects of any kinds under one revision. Clones are the same engine.
#[derive(Clone)]
pub struct Engine(Arc<Shared>);

struct Shared {
    clock: Arc<dyn Clock>,
    collector: Collector,
    state: Arc<Mutex<State>>,
    #[cfg(any(test, feature = "engine"))]
    journal: Option<JournalThread>,
}

impl Engine {
    /// Creates an empty engine.
    pub fn new(options: Options) -> Self {
        let Options { clock, entropy, history, collector } = options;
        let state = State::new(entropy, history);
        let state = Arc::new(Mutex::new(state));
        Self(Arc::new(Shared {
            clock,
            collector,
            state,
            #[cfg(any(test, feature = "engine"))]
            journal: None,
        }))
    }

    /// Returns the objects of a resource, which is identified by group and plural. `resource` replaces an earlier
    /// description of it.
    pub fn collection(&self, resource: ResourceType) -> Collection {
        let number = self.write(|state, _| state.register(resource));
        Collection { engine: self.clone(), number }
    }

    /// Returns the revision of the last write.
    pub fn revision(&self) -> u64 {
        self.read(|state| state.revision)
    }

    /// Returns the retained writes of all resources after `revision`, oldest first.
    #[cfg(feature = "sim")]
    pub(crate) fn events_after(&self, revision: u64) -> Vec<Arc<HistoryEntry>> {
        let mut events: Vec<_> =
            self.read(|state| state.contents.iter().flat_map(|it| it.history.unseen(revision)).cloned().collect());
        events.sort_by_key(|event| event.revision);
        events
    }

    /// Returns the newest revision that readers see: that of the last write, or with a journal of the last committed
    /// one.
    pub fn published(&self) -> u64 {
        self.read(|state| state.published)
    }

    /// Generates a name that begins with `base`, for a server that needs the name before it creates the object.
    pub fn generate_name(&self, base: &str) -> String {
        self.with_state(|state| entropy::name(base, &mut state.entropy))
    }

    /// Generates an unused uid, for dry runs.
    pub fn generate_uid(&self) -> String {
        self.with_state(|state| entropy::uid(&mut state.entropy))
    }

    /// Forgets the history up to `revision`: watches and lists from before it fail with [`EngineError::Expired`].
    pub fn compact(&self, revision: u64) {
        self.with_state(|state| state.compact(revision));
    }

    /// Collects all objects without an existing owner, and returns the number of writes. Needed with
    /// [`Collector::OnRequest`] only.
    pub fn collect_garbage(&self) -> u64 {
        let now = self.0.clock.now();
        self.waking(|state| state.collect(now))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A caller's change may panic under the lock, but never while the state is half written.
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.lock())
    }

    fn with_state<T>(&self, with: impl FnOnce(&mut State) -> T) -> T {
        with(&mut self.lock())
    }

    /// Runs a write, collects what it left behind, and wakes the watches once the lock is released.
    fn write<T>(&self, write: impl FnOnce(&mut State, Timestamp) -> T) -> T {
        let now = self.0.clock.now();
        self.waking(|state| {
            let written = write(state, now);
            if self.0.collector == Collector::Immediate {
                state.collect(now);
            }
            written
        })
    }

    fn waking<T>(&self, write: impl FnOnce(&mut State) -> T) -> T {
        let (written, woken) = self.with_state(|state| (write(state), std::mem::take(&mut state.woken)));
        #[cfg(any(test, feature = "engine"))]
        if let Some(journal) = &self.0.journal {
            journal.notify();
        }
        woken.into_iter().for_each(std::task::Waker::wake);
        written
    }
}
