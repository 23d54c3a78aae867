//! The versions that git has had for one stage, and those from which it has gone back (V32, V45).
//!
//! The domain `git` reads them from the branch's first-parent log, and copies them to the Stage for the other domains.

use std::collections::BTreeMap;

use konfidence_types::extension::Extension;
use kube::Resource;
use serde::{Deserialize, Serialize};

use super::Marked;
use super::apps::{IN_GIT, InGit, LegacyWithdrawal};
use super::configuration::id;
use crate::internal::eligibility::tags::is_higher;
use crate::internal::named::is_same_version;
use crate::internal::versions::{Versions, tag};

/// Stage: written by the domain `git`.
pub const VERSION_HISTORY: Extension<VersionHistory> = Extension::new("konfidence.cloud/version-history");

/// Maximum number of versions of one component.
const MAX_VERSIONS: usize = 128;
/// Maximum number of whole vectors.
const MAX_VECTORS: usize = 64;
/// Maximum size of all versions of a stage together, in bytes.
const MAX_BYTES: usize = 16 << 10;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VersionHistory {
    /// A commit that has the present versions. Only later ones have yet to be read. Empty: the log has not been read.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub commit: String,
    /// The versions of each component, each once, beginning with the present one.
    pub components: BTreeMap<String, Vec<Entry>>,
    /// The same for all components together, each by the [`id`] of its versions. It is empty if there is only one component.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub vectors: Vec<Entry>,
    /// Whether some of these versions are only behind the second parent of a merge, so that the first-parent log lacks them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_merge: bool,
    /// Whether git has had older versions than these, or may have.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_cut: bool,
    /// Whether the log has been read as far back as the limits allow.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_deep: bool,
    /// What the stages before this one say against its newest versions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub upstream: Vec<Withdrawal>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Entry {
    /// As [`Versions`] has it.
    pub version: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub departure: Option<Departure>,
    /// How often that has happened. An approval covers no later time.
    #[serde(skip_serializing_if = "is_zero")]
    pub departures: u32,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(count: &u32) -> bool {
    *count == 0
}

/// How a stage has left a version, other than by going on to a new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Departure {
    /// The stage has returned to a version that it had before this one.
    Withdrawn,
    /// The stage has withdrawn it and taken it again, or has left it for a version that it had withdrawn.
    WithdrawnBefore,
    /// Some of the commits after it could not be read, or the log lacks it for an unknown reason.
    Unknown,
}

/// What is known about the commit of a recorded history, when the log is read anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ancestry {
    /// It is an ancestor of the head, so nothing was removed.
    Kept,
    /// It is none, so there has been a force-push.
    Rewritten,
    Unknown,
}

/// The departure of an earlier stage from one version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Withdrawal {
    pub stage: String,
    pub component: String,
    pub version: String,
    pub departure: Departure,
    pub count: u32,
}

impl Withdrawal {
    /// Returns what identifies it among the things that an approver was shown.
    pub fn key(&self) -> String {
        format!("{}/{}={}#{}", self.stage, self.component, self.version, self.count)
    }
}

impl Entry {
    fn is_withdrawn(&self) -> bool {
        self.departure == Some(Departure::Withdrawn)
    }

    /// Counts one more departure. A withdrawn version stays withdrawn.
    fn depart(&mut self, departure: Departure) {
        self.departure = Some(if self.is_withdrawn() { Departure::Withdrawn } else { departure });
        self.departures = self.departures.saturating_add(1);
    }
}

/// Returns whether the Stage of an app has gone back from one of the versions of `vector`.
pub fn is_withdrawn(stage: &impl Resource, vector: &str) -> bool {
    let Some(versions) = Versions::in_name(vector).filter(|_| stage.has(&IN_GIT)) else { return false };
    VersionHistory::of(stage).has_withdrawn_one_of(&versions)
}

impl VersionHistory {
    /// Returns that of `stage`. A Stage from an earlier release has only the vectors that its controllers have seen.
    pub fn of(stage: &impl Resource) -> Self {
        stage.value(&VERSION_HISTORY).unwrap_or_else(|| Self::from_vectors(&InGit::of(stage)))
    }

    fn from_vectors(in_git: &InGit) -> Self {
        let mut history = Self { is_cut: !in_git.vectors.is_empty(), ..Self::default() };
        // A version is withdrawn only if no other vector with it has stayed.
        let (withdrawn, kept): (Vec<_>, Vec<_>) =
            in_git.vectors.iter().partition(|known| known.withdrawal == Some(LegacyWithdrawal::Withdrawn));
        for known in kept.into_iter().chain(withdrawn) {
            let departure = known.withdrawal.map(|withdrawal| match withdrawal {
                LegacyWithdrawal::Withdrawn => Departure::Withdrawn,
                LegacyWithdrawal::CommittedAgain => Departure::WithdrawnBefore,
            });
            for (component, version) in Versions::in_name(&known.vector).unwrap_or_default().iter() {
                let entries = history.components.entry(component.into()).or_default();
                if entries.iter().all(|entry| entry.version != version) {
                    entries.push(Entry { version: version.into(), departure, departures: departure.is_some().into() });
                }
            }
        }
        history
    }

    fn entries(&self, component: &str) -> &[Entry] {
        self.components.get(component).map_or(&[], Vec::as_slice)
    }

    pub fn present(&self, component: &str) -> Option<&str> {
        self.entries(component).first().map(|entry| &*entry.version)
    }

    pub fn entry(&self, component: &str, version: &str) -> Option<&Entry> {
        self.entries(component).iter().find(|entry| is_same_version(&entry.version, version))
    }

    /// Returns whether the stage last had the version `older` before it last had `newer`.
    pub fn had_before(&self, component: &str, older: &str, newer: &str) -> bool {
        let mut since_newer = self.entries(component).iter().skip_while(|it| !is_same_version(&it.version, newer));
        since_newer.any(|entry| is_same_version(&entry.version, older))
    }

    /// Returns whether all of `versions` are the present ones.
    pub fn is_at(&self, versions: &Versions) -> bool {
        versions.iter().all(|(component, version)| self.present(component) == Some(version))
    }

    /// Returns whether the stage has gone back from all of `versions` together. One image that it has taken back does not count,
    /// unless nothing else is recorded about them.
    pub fn has_gone_back_from(&self, versions: &Versions) -> bool {
        ablate!(OneImageTakesBack => return self.has_withdrawn_one_of(versions));
        let id = id(versions);
        let whole = self.vectors.iter().find(|entry| entry.version == id);
        whole.map_or_else(|| self.has_withdrawn_one_of(versions), Entry::is_withdrawn)
    }

    /// Returns whether the stage has one of `versions` again after it had withdrawn that.
    pub fn has_taken_again(&self, versions: &Versions) -> bool {
        versions.iter().any(|(component, version)| {
            let [present, before, ..] = self.entries(component) else { return false };
            let is_disputed = |entry: &Entry| entry.departure == Some(Departure::WithdrawnBefore);
            present.version == version && is_disputed(present) && !before.is_withdrawn()
        })
    }

    fn has_withdrawn_one_of(&self, versions: &Versions) -> bool {
        versions.iter().filter_map(|(component, version)| self.entry(component, version)).any(Entry::is_withdrawn)
    }

    /// Notes that `commit` has `versions`. A return to an earlier version withdraws those in between.
    pub fn record(&mut self, commit: &str, versions: &Versions) {
        if !self.is_at(versions) || self.commit.is_empty() {
            self.commit = commit.into();
        }
        for (component, version) in versions.iter() {
            enter(self.components.entry(component.into()).or_default(), version);
        }
        if versions.iter().nth(1).is_some() {
            enter(&mut self.vectors, &id(versions));
        }
    }

    /// Lets the next record of `versions` count as a return, as far as they are what later stages had at their set-up.
    ///
    /// The stage's own log may begin after those, as it does when its files were created later (V32).
    pub fn expect_return(&mut self, versions: &Versions, of_later_stages: &[Versions]) {
        ablate!(OnlyTheLogShowsReturns => return);
        for (component, version) in versions.iter() {
            let is_older = of_later_stages.iter().any(|later| later.get(component) == Some(version));
            if is_older
                && self.entry(component, version).is_none()
                && let Some(entries) = self.components.get_mut(component)
            {
                let lower = entries.iter().position(|entry| is_higher(tag(&entry.version), tag(version)));
                entries.insert(lower.unwrap_or(entries.len()), Entry { version: version.into(), ..Entry::default() });
            }
        }
    }

    /// Adds what was `recorded` earlier to a history that was read anew, so that a force-push erases nothing.
    pub fn keep(&mut self, recorded: &Self, ancestry: Ancestry) {
        let keeping = Keeping { ancestry, is_cut: self.is_cut, has_merge: recorded.has_merge };
        for (component, entries) in &mut self.components {
            keeping.add(entries, recorded.entries(component));
        }
        keeping.add(&mut self.vectors, &recorded.vectors);
        self.has_merge = recorded.has_merge;
    }

    /// Forgets the components that `present` lacks, and the oldest versions beyond the limits.
    pub fn trim(&mut self, present: &Versions) {
        self.components.retain(|component, _| present.get(component).is_some());
        self.vectors.truncate(MAX_VECTORS);
        let share = MAX_BYTES / self.components.len().max(1);
        for entries in self.components.values_mut() {
            let mut size = 0;
            let fitting = entries.iter().take(MAX_VERSIONS).take_while(|entry| {
                size += entry.version.len() + 16;
                size <= share
            });
            let count = fitting.count().max(2);
            if count < entries.len() {
                entries.truncate(count);
                (self.is_cut, self.is_deep) = (true, true);
            }
        }
    }
}

/// Makes `version` the present one of `entries`.
fn enter(entries: &mut Vec<Entry>, version: &str) {
    let position = entries.iter().position(|entry| entry.version == version);
    let new = || Entry { version: version.into(), ..Entry::default() };
    let mut entry = position.map_or_else(new, |position| entries.remove(position));
    // After a revert has been reverted, the stage's own rollback still has to find the version before both.
    let is_taken_again = entry.is_withdrawn();
    let departure = if is_taken_again { Departure::WithdrawnBefore } else { Departure::Withdrawn };
    entries[..position.unwrap_or(0)].iter_mut().for_each(|between| between.depart(departure));
    if is_taken_again {
        entry.departure = Some(Departure::WithdrawnBefore);
    }
    entries.insert(0, entry);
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
