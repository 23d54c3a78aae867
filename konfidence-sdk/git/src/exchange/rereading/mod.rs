//! How a stage's version history is brought together with a log that was read again, and kept within its limits (V32, V45).

use konfidence_sdk_core::marks::version_history::{Departure, Entry, VersionHistory};
use konfidence_sdk_core::release::eligibility::tags::is_higher;
use konfidence_sdk_core::release::versions::{Versions, tag};

/// Maximum number of versions of one component.
const MAX_VERSIONS: usize = 128;
/// Maximum number of whole vectors.
const MAX_VECTORS: usize = 64;
/// Maximum size of all versions of a stage together, in bytes.
const MAX_BYTES: usize = 16 << 10;

/// What is known about the commit of a recorded history, when the log is read anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ancestry {
    /// It is an ancestor of the head, so nothing was removed.
    Kept,
    /// It is none, so there has been a force-push.
    Rewritten,
    Unknown,
}

/// Lets the next record of `versions` count as a return, as far as they are what later stages had at their set-up.
///
/// The stage's own log may begin after those, as it does when its files were created later (V32).
pub(crate) fn expect_return(history: &mut VersionHistory, versions: &Versions, of_later_stages: &[Versions]) {
    ablate!(OnlyTheLogShowsReturns => return);
    for (component, version) in versions.iter() {
        let is_older = of_later_stages.iter().any(|later| later.get(component) == Some(version));
        if is_older
            && history.entry(component, version).is_none()
            && let Some(entries) = history.components.get_mut(component)
        {
            let lower = entries.iter().position(|entry| is_higher(tag(&entry.version), tag(version)));
            entries.insert(lower.unwrap_or(entries.len()), Entry { version: version.into(), ..Entry::default() });
        }
    }
}

/// Adds what was `recorded` earlier to a history that was read anew, so that a force-push erases nothing.
pub(crate) fn keep(history: &mut VersionHistory, recorded: &VersionHistory, ancestry: Ancestry) {
    let keeping = Keeping { ancestry, is_cut: history.is_cut, has_merge: recorded.has_merge };
    for (component, entries) in &mut history.components {
        keeping.add(entries, recorded.entries(component));
    }
    keeping.add(&mut history.vectors, &recorded.vectors);
    history.has_merge = recorded.has_merge;
}

/// Forgets the components that `present` lacks, and the oldest versions beyond the limits.
pub(crate) fn trim(history: &mut VersionHistory, present: &Versions) {
    history.components.retain(|component, _| present.get(component).is_some());
    history.vectors.truncate(MAX_VECTORS);
    let share = MAX_BYTES / history.components.len().max(1);
    for entries in history.components.values_mut() {
        let mut size = 0;
        let fitting = entries.iter().take(MAX_VERSIONS).take_while(|entry| {
            size += entry.version.len() + 16;
            size <= share
        });
        let count = fitting.count().max(2);
        if count < entries.len() {
            entries.truncate(count);
            (history.is_cut, history.is_deep) = (true, true);
        }
    }
}

/// What explains why a log that was read anew lacks recorded versions.
struct Keeping {
    ancestry: Ancestry,
    is_cut: bool,
    has_merge: bool,
}

impl Keeping {
    fn add(&self, entries: &mut Vec<Entry>, earlier: &[Entry]) {
        let find = |entries: &[Entry], known: &Entry| entries.iter().position(|entry| entry.version == known.version);
        let is_read = |known: &Entry| find(entries, known).is_some();
        // What git no longer has, after a version that it still has, is missing. Behind a merge, only the newest versions can be.
        let end_of_missing =
            if self.has_merge { earlier.iter().position(is_read) } else { earlier.iter().rposition(is_read) };
        let has_gap = self.is_cut && !earlier.first().is_some_and(is_read);
        let returned_to = earlier.iter().position(|it| find(entries, it) == Some(0) && it.departure.is_none());
        for (position, known) in earlier.iter().enumerate() {
            let read = find(entries, known);
            let is_missing = read.is_none() && Some(position) < end_of_missing;
            let departure = match self.ancestry {
                _ if Some(position) < returned_to => Some(Departure::Withdrawn),
                Ancestry::Kept => None,
                Ancestry::Rewritten if is_missing => Some(Departure::Withdrawn),
                _ => (is_missing || (read.is_none() && has_gap)).then_some(Departure::Unknown),
            };
            let mut kept = known.clone();
            if let Some(departure) = departure.filter(|_| !kept.is_withdrawn()) {
                kept.depart(departure);
            }
            if read == Some(0) && kept.is_withdrawn() {
                kept.departure = Some(Departure::WithdrawnBefore);
            }
            // A version that may still be promoted keeps its place before the older ones.
            let older = earlier[position..].iter().find_map(|older| find(entries, older));
            match (read, older.filter(|_| !kept.is_withdrawn())) {
                (Some(read), _) if entries[read].departures < kept.departures => entries[read] = kept,
                (Some(_), _) => {}
                (None, Some(older)) => entries.insert(older.max(1), kept),
                (None, None) => entries.push(kept),
            }
        }
    }
}

#[cfg(test)]
mod tests;
