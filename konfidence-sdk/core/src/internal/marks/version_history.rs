//! The versions that git has had for one stage, and those from which it has gone back (V32, V45).
//!
//! The domain `git` reads them from the branch's first-parent log, and copies them to the Stage for the other domains.

use std::collections::BTreeMap;

use konfidence_types::extension::Extension;
use kube::Resource;
use serde::{Deserialize, Serialize};

use super::Marked;
use super::apps::{IN_GIT, InGit, LegacyWithdrawal};
use crate::internal::named::is_same_version;
use crate::internal::versions::Versions;

/// Stage: written by the domain `git`.
pub const VERSION_HISTORY: Extension<VersionHistory> = Extension::new("konfidence.cloud/version-history");

/// Maximum number of versions of one component.
const MAX_VERSIONS: usize = 128;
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
    /// Some of the commits after it could not be read.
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
    let history = VersionHistory::of(stage);
    let mut entries = versions.iter().filter_map(|(component, version)| history.entry(component, version));
    entries.any(Entry::is_withdrawn)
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

    /// Notes that `commit` has `versions`. A return to an earlier version withdraws those in between.
    pub fn record(&mut self, commit: &str, versions: &Versions) {
        if !self.is_at(versions) || self.commit.is_empty() {
            self.commit = commit.into();
        }
        for (component, version) in versions.iter() {
            let entries = self.components.entry(component.into()).or_default();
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
    }

    /// Adds what was `recorded` earlier to a history that was read anew, so that a force-push erases nothing.
    pub fn keep(&mut self, recorded: &Self) {
        for (component, entries) in &mut self.components {
            let earlier = recorded.entries(component);
            let is_read = |known: &Entry| entries.iter().any(|entry| entry.version == known.version);
            // What git no longer has, after a version that it still has, was removed by a force-push.
            let last_read = earlier.iter().rposition(is_read).unwrap_or(0);
            let present = entries.first().map(|entry| entry.version.clone());
            let returned_to =
                earlier.iter().position(|it| Some(&it.version) == present.as_ref() && it.departure.is_none());
            let has_gap = self.is_cut && !earlier.first().is_some_and(is_read);
            for (position, known) in earlier.iter().enumerate() {
                let read = entries.iter().position(|entry| entry.version == known.version);
                let mut kept = known.clone();
                let is_removed = position < returned_to.unwrap_or(0) || (read.is_none() && position < last_read);
                if !kept.is_withdrawn() && (is_removed || (read.is_none() && has_gap)) {
                    kept.depart(if is_removed { Departure::Withdrawn } else { Departure::Unknown });
                }
                if read == Some(0) && kept.is_withdrawn() {
                    kept.departure = Some(Departure::WithdrawnBefore);
                }
                match read {
                    Some(read) if entries[read].departures < kept.departures => entries[read] = kept,
                    Some(_) => {}
                    None => entries.push(kept),
                }
            }
        }
    }

    /// Forgets the components that `present` lacks, and the oldest versions beyond the limits.
    pub fn trim(&mut self, present: &Versions) {
        self.components.retain(|component, _| present.get(component).is_some());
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the history of a log in which each letter is a version.
    fn of_log(log: &str) -> VersionHistory {
        let mut history = VersionHistory::default();
        log.chars().for_each(|version| history.record("c", &Versions::from_iter([("web", version)])));
        history
    }

    /// Marks a withdrawn version with `-`, one that was withdrawn before with `~`, and an unknown fate with `?`.
    fn shown(history: &VersionHistory) -> String {
        let entries = history.entries("web").iter().map(|entry| {
            let mark = match entry.departure {
                None => "",
                Some(Departure::Withdrawn) => "-",
                Some(Departure::WithdrawnBefore) => "~",
                Some(Departure::Unknown) => "?",
            };
            entry.version.clone() + &mark.repeat(entry.departures as usize)
        });
        entries.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn v32_a_return_withdraws_the_versions_in_between() {
        for (log, expected) in [
            ("abbc", "c b a"),
            ("aba", "a b-"),
            ("abcad", "d a c- b-"),
            ("abcb", "b c- a"),
            ("abab", "b~ a~"),
            ("ababa", "a~ b--"),
            ("abacb", "b~ c~ a~"),
            ("abcba", "a b- c--"),
        ] {
            assert_eq!(shown(&of_log(log)), expected, "{log}");
        }
    }

    #[test]
    fn v45_a_force_push_erases_nothing() {
        // What was recorded, the log that git has now, whether that log is cut, and the result.
        for (recorded, log, is_cut, expected) in [
            ("abc", "ab", false, "b a c-"),
            ("abc", "abd", false, "d b a c-"),
            ("abc", "c", false, "c b a"),
            ("aba", "a", false, "a b-"),
            ("aba", "ab", false, "b~ a"),
            ("aba", "aba", false, "a b-"),
            ("bc", "abca", false, "a c- b-"),
            ("abc", "cb", true, "b c- a"),
            ("abc", "de", true, "e d c? b? a?"),
        ] {
            let mut history = VersionHistory { is_cut, ..of_log(log) };
            history.keep(&of_log(recorded));
            assert_eq!(shown(&history), expected, "{recorded}, then {log}");
        }
    }
}
