//! The trace of a world: one line for each request to the server, write and action.

use std::fmt;

use konfidence_sdk_core::clock::{Clock, ManualClock};
use konfidence_sdk_core::store::engine::{ChangeType, Document, HistoryEntry};

/// The log of a world, empty until [`World::record_trace`](super::World::record_trace) is called.
#[derive(Clone, Debug, Default)]
pub struct Trace {
    lines: Vec<String>,
    /// The clock of the world, while the trace is recorded.
    clock: Option<ManualClock>,
}

impl Trace {
    pub(super) fn start(&mut self, clock: ManualClock) {
        self.clock = Some(clock);
    }

    pub(super) fn line(&mut self, line: impl FnOnce() -> String) {
        if let Some(clock) = &self.clock {
            self.lines.push(format!("{} {}", clock.now().strftime("%H:%M:%S"), line()));
        }
    }

    /// Adds the result of a write below the line of its author.
    pub(super) fn effect(&mut self, kind: &str, event: &HistoryEntry, describe: fn(&str, &Document) -> String) {
        if self.clock.is_none() {
            return;
        }
        let HistoryEntry { object, revision, .. } = event;
        let change = match event.change {
            ChangeType::Added => "created",
            ChangeType::Modified if object.json()["metadata"]["deletionTimestamp"].is_null() => "changed",
            ChangeType::Modified => "being deleted",
            ChangeType::Deleted => "deleted",
        };
        let line = format!("             {kind} {} @{revision} {change}: {}", object.name(), describe(kind, object));
        self.lines.push(line.trim_end_matches(": ").to_owned());
    }

    /// Returns the lines, oldest first.
    pub fn lines(&self) -> &[String] {
        &self.lines
    }
}

impl fmt::Display for Trace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}
