//! The configuration that an app's source has changed with its newer versions, and that the next stage lacks (V70 to V73).
//!
//! It is a part of that stage's ledger. A reader of the Stage may not be allowed to read the repository, so it has no values.

use std::fmt;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::naming::fnv;
use crate::release::versions::Versions;

/// How the source stage has changed a key or a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum KeyChange {
    /// It is new.
    Added,
    /// It has another value.
    Changed,
    /// It was deleted.
    Removed,
}

impl fmt::Display for KeyChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Added => "added",
            Self::Changed => "changed",
            Self::Removed => "removed",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StoredKey {
    /// The source's file, and the one that corresponds to it in the next stage.
    pub files: (String, String),
    /// Empty: the whole file.
    pub key: String,
    pub change: KeyChange,
    /// Whether the two stages had different values before this change.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_differed: bool,
    /// Whether its values may be shown to a reader of the repository.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_public: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Comparison {
    /// The source's Landscape.
    pub source: String,
    /// The [`id`] of the versions that the stage had.
    pub replaces: String,
    /// The [`id`] of each of the source's newest versions, which this covers.
    pub covers: Vec<String>,
    /// The first of the keys.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keys: Vec<StoredKey>,
    /// The number of all keys.
    pub total: usize,
    /// A hash of all keys and their kinds of change.
    pub digest: String,
    /// Why keys may be missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gap: Option<String>,
    /// The versions that the source runs from another repository than before, and that the stage would take from its old one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<Move>,
    /// The commits that have the source's old values, its new ones, and the stage's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commits: Option<[String; 3]>,
    /// Since when the Stage has shown all of these keys. `None`: it does not show them yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Timestamp>,
}

/// A version whose image or chart the source takes from a new repository (V80).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Move {
    pub component: String,
    pub version: String,
    /// The repositories in the source and in the next stage. One is empty if its file names none.
    pub in_source: String,
    pub in_stage: String,
}

/// Returns a short name for some versions.
pub fn id(versions: &Versions) -> String {
    fnv(&serde_json::json!(versions).to_string(), 8)
}

impl Comparison {
    /// Returns what an approver has to know, unless the stage is known to lack nothing.
    pub fn warning(&self, stage: &str) -> Option<String> {
        let source = &self.source;
        match self.total {
            0 => self
                .gap
                .as_ref()
                .map(|gap| format!("the configuration of {source} could not be compared in full: {gap}")),
            1 => Some(format!("{source} changed 1 configuration key with it that {stage} does not have")),
            total => Some(format!("{source} changed {total} configuration keys with it that {stage} does not have")),
        }
    }

    /// Takes over the time of the `shown` list, if an approver of that has seen all of this one.
    #[must_use]
    pub fn after(mut self, shown: Option<&Self>) -> Self {
        let has_all = |shown: &&Self| {
            let is_part = self.total == self.keys.len() && self.keys.iter().all(|key| shown.keys.contains(key));
            shown.source == self.source
                && (is_part || shown.digest == self.digest)
                && (self.gap.is_none() || shown.gap.is_some())
        };
        self.since = shown.filter(has_all).and_then(|shown| shown.since);
        self
    }
}
