//! Checkers, which compare a history with a specification, and server bugs, which show that a checker can fail.

use std::fmt::Debug;

use jiff::Timestamp;
use konfidence_sdk_core::store::engine::HistoryEntry;
use konfidence_sdk_core::store::{MemoryStore, Verb};
use serde_json::Value;

/// The statements of a domain's specification, as checks of the linearizable history.
pub trait Checker: Send {
    /// Checks one write. It is called for every write of every author, in the order of the server.
    fn changed(&mut self, write: &Observed<'_>) -> Result<(), Violation>;

    /// Notes that a controller's write of the object that has this `resourceVersion` failed.
    fn failed(&mut self, _resource_version: &str) {}

    /// Checks the store after the faults have stopped and the world has come to rest.
    fn at_rest(&mut self, _store: &MemoryStore, _now: Timestamp) -> Result<(), Violation> {
        Ok(())
    }
}

/// A write that changed an object.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Observed<'a> {
    /// The origin of the write.
    pub author: Author,
    /// The reconcile that it belongs to, if the author is a controller.
    pub pass: Option<&'a Pass>,
    /// The kind of the object, such as `ConfigMap`.
    pub kind: &'a str,
    /// The object before and after the write.
    pub event: &'a HistoryEntry,
    /// The time of the world.
    pub now: Timestamp,
}

/// The origin of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Author {
    /// A controller of the domain.
    Controller,
    /// A user, through a public operation of the domain.
    Operation,
    /// A user, by editing the object.
    User,
    /// A simulated foreign controller ([`Plug::tick`](super::Plug::tick)).
    Foreign,
    /// The garbage collector.
    Collector,
}

/// One reconcile of a controller.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Pass {
    /// The index of its key in [`World::keys`](super::World::keys).
    pub key: usize,
    /// The revision of the store when it began. None of its live reads is older.
    pub since: u64,
    /// The last revision that all caches showed when it began. None of its cached reads is older.
    pub cached_since: u64,
    /// The number of its controller.
    pub controller: usize,
    /// When it sent the request, by the controller's clock. The request may arrive any time later.
    pub sent_at: Timestamp,
}

/// A statement of the specification that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{statement} is violated: {what}")]
pub struct Violation {
    /// The code of the statement.
    pub statement: &'static str,
    /// What is wrong, with names and versions.
    pub what: String,
}

/// Returns a [`Violation`] of `statement`.
pub fn violates<T>(statement: &'static str, what: impl Into<String>) -> Result<T, Violation> {
    Err(Violation { statement, what: what.into() })
}

/// A deliberate defect of the API server or of the caches, for the rules that no decision can break by itself.
pub trait ServerBug: Debug + Send + Sync {
    /// Alters a write of a controller or an operation before the server applies it.
    fn write(&self, _write: &mut IncomingWrite<'_>) {}

    /// Returns whether live reads are answered from the cache.
    fn serves_live_reads_from_cache(&self) -> bool {
        false
    }

    /// Returns whether cached lists show a controller's own writes before the watch has delivered them.
    fn overlays_own_writes(&self) -> bool {
        false
    }
}

/// A write as a [`ServerBug`] sees it.
#[derive(Debug)]
#[non_exhaustive]
pub struct IncomingWrite<'a> {
    /// The verb of the request.
    pub verb: Verb,
    /// The kind of the object.
    pub kind: &'a str,
    /// The stored object, if there is one.
    pub stored: Option<&'a Value>,
    /// The revision of the store.
    pub revision: u64,
    /// The object to create or the merge patch, which a bug may change; null for a delete.
    pub body: Value,
    /// Whether the expected version is enforced, which a bug may switch off.
    pub is_conditional: bool,
}
