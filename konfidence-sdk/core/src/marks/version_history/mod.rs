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
use crate::release::named::is_same_version;
use crate::release::versions::Versions;

/// Stage: written by the domain `git`.
pub const VERSION_HISTORY: Extension<VersionHistory> = Extension::new("konfidence.cloud/version-history");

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
    pub fn is_withdrawn(&self) -> bool {
        self.departure == Some(Departure::Withdrawn)
    }

    /// Counts one more departure. A withdrawn version stays withdrawn.
    pub fn depart(&mut self, departure: Departure) {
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

    pub fn entries(&self, component: &str) -> &[Entry] {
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

#[cfg(test)]
mod tests;
