//! Bounded history of writes.

use std::collections::VecDeque;
use std::sync::Arc;

use super::{Document, EngineError};

/// What a write did to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeType {
    /// The object was created.
    Added,
    /// The object was changed.
    Modified,
    /// The object was removed.
    Deleted,
}

/// One write.
#[derive(Clone, Debug, PartialEq)]
pub struct HistoryEntry {
    /// The revision that the write made.
    pub revision: u64,
    /// What it did.
    pub change: ChangeType,
    /// The object afterwards; of a deleted object its last state, with the deletion's resourceVersion.
    pub object: Arc<Document>,
    /// The object before the write, if it existed. A filtered watch needs it to detect objects that enter or leave its
    /// selection.
    pub previous: Option<Arc<Document>>,
}

/// The events of one resource, oldest first.
#[derive(Debug, Default)]
pub(super) struct History {
    events: VecDeque<Arc<HistoryEntry>>,
    /// Revision of the newest event that was dropped.
    dropped: u64,
}

impl History {
    pub(super) fn push(&mut self, event: Arc<HistoryEntry>) {
        self.events.push_back(event);
    }

    /// Starts the history after `revision`.
    #[cfg(any(test, feature = "engine"))]
    pub(super) fn begin(&mut self, revision: u64) {
        self.dropped = revision;
    }

    /// Returns the revision of the oldest event held.
    pub(super) fn oldest(&self) -> Option<u64> {
        self.events.front().map(|event| event.revision)
    }

    /// Returns the revision of the event that is `back` events before the newest, or of the oldest one.
    pub(super) fn before(&self, back: usize) -> Option<u64> {
        let newest = self.events.len().checked_sub(1)?;
        self.events.get(newest.saturating_sub(back)).map(|event| event.revision)
    }

    /// Drops the oldest event.
    pub(super) fn drop_oldest(&mut self) -> Option<Arc<HistoryEntry>> {
        let event = self.events.pop_front()?;
        self.dropped = event.revision;
        Some(event)
    }

    /// Returns the events that readers have yet to see: those after the `published` revision, oldest first.
    pub(super) fn unseen(&self, published: u64) -> impl Iterator<Item = &Arc<HistoryEntry>> {
        let first = self.events.partition_point(|event| event.revision <= published);
        self.events.range(first..)
    }

    /// Returns the events after `revision`, oldest first.
    ///
    /// # Errors
    /// [`EngineError::Expired`] when some of them are gone.
    pub(super) fn after(&self, revision: u64) -> Result<impl Iterator<Item = &Arc<HistoryEntry>>, EngineError> {
        if revision < self.dropped {
            return Err(EngineError::Expired { asked: revision, oldest: self.dropped });
        }
        let first = self.events.partition_point(|event| event.revision <= revision);
        Ok(self.events.range(first..))
    }
}
