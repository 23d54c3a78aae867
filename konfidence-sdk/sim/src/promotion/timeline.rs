//! The timeline of a script, in the terms of users: actions, results, and what promotions wait for.

use std::fmt;

use jiff::Timestamp;

/// An action, a result, or the beginning of a wait.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineEntry {
    /// The time of the world.
    pub at: Timestamp,
    /// A user, the name of a config that waits, or `konfidence`.
    pub who: String,
    /// The description: a sentence without its subject.
    pub what: String,
}

/// Entries, oldest first. [`Display`](fmt::Display) prints a line for each, the instant (UTC) where it changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Timeline {
    entries: Vec<TimelineEntry>,
}

impl Timeline {
    /// Returns the entries, oldest first.
    pub fn entries(&self) -> &[TimelineEntry] {
        &self.entries
    }

    pub(super) fn note(&mut self, at: Timestamp, who: impl Into<String>, what: impl Into<String>) {
        self.entries.push(TimelineEntry { at, who: who.into(), what: what.into() });
    }
}

impl fmt::Display for Timeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.entries.iter().map(|entry| entry.who.chars().count()).max().unwrap_or_default();
        let mut last = String::new();
        for TimelineEntry { at, who, what } in &self.entries {
            let at = at.strftime("%a %Y-%m-%d %H:%M:%S").to_string();
            let shown = if at == last { "" } else { at.as_str() };
            writeln!(f, "{shown:23}  {who:width$}  {what}")?;
            last = at;
        }
        Ok(())
    }
}
