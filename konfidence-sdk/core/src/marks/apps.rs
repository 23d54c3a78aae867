//! The annotations through which git, promotion and policy agree about one app of a repository (V30 to V34).
//!
//! ```text
//!   git: Stage `in-git` with a request ─► promotion: a promotion with `adoption` ─► Stage: vector and `adoption` ─► git
//! ```

use jiff::Timestamp;
use konfidence_types::extension::Extension;
use kube::Resource;
use serde::{Deserialize, Serialize};

use super::Marked;

/// Config: it promotes an app, so it waits until its target has adopted what git has.
pub const APP: Extension<bool> = Extension::new("konfidence.cloud/git-app");
/// Stage: what the domain `git` knows about it.
pub const IN_GIT: Extension<InGit> = Extension::new("konfidence.cloud/in-git");
/// Promotion, and the Stage that it has written: git has this vector already, so it is never committed.
pub const ADOPTED: Extension<Adoption> = Extension::new("konfidence.cloud/adoption");

/// Maximum number of vectors that a Stage remembers.
const MAX_ENTRIES: usize = 64;
/// Maximum size of their names together, in bytes.
const MAX_BYTES: usize = 32 << 10;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct InGit {
    /// The vectors that git has had, newest first and each once.
    #[serde(rename = "trail")]
    pub vectors: Vec<Entry>,
    /// The vector that the source had when this Stage was set up (V34).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source_at_set_up: Option<String>,
    /// The commit that the Stage's config is asked to adopt. It stays until the domain `git` has recorded the answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<Adoption>,
    /// Why git cannot be read, while there is no vector on which to report that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<String>,
    /// The open pull request, if a person has added something to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub amended: Option<String>,
    /// Whether one of its clusters is not that of the controllers.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_remote: bool,
    /// Whether another updater writes its versions, so that Konfidence never commits to it (V56).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_read_only: bool,
    /// Since when all its clusters answer. `None`: one does not.
    pub observed_since: Option<Timestamp>,
}

/// One vector that git has had.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Entry {
    pub vector: String,
    /// Whether another writer has committed it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_adopted: bool,
    /// Whether it was adopted in a stage after the first, here or before it came here.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_skipped_gates: bool,
    /// Only 0.1.8 has written this. It is read until the Stage has a version history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub withdrawal: Option<LegacyWithdrawal>,
}

/// What has become of a vector from which git has gone back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LegacyWithdrawal {
    Withdrawn,
    CommittedAgain,
}

/// Versions that another writer has committed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Adoption {
    pub vector: String,
    pub commit: String,
    /// The name in that commit, which nothing has verified. Empty: it is not known.
    pub author: String,
    /// The account on the git host that has merged the commit's pull request, if the host has named one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub merged_by: Option<String>,
}

impl std::fmt::Display for Adoption {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &*self.author {
            "" => write!(f, "adopted from git, which had it at commit {:.7}", self.commit),
            author => write!(f, "adopted from commit {:.7} by {author} (unverified)", self.commit),
        }?;
        self.merged_by.iter().try_for_each(|account| write!(f, ", merged by {account}"))
    }
}

impl InGit {
    /// Returns that of `stage`. It is empty for a Stage that is no app.
    pub fn of(stage: &impl Resource) -> Self {
        stage.value(&IN_GIT).unwrap_or_default()
    }

    /// Returns the vector that git has.
    pub fn present(&self) -> Option<&str> {
        self.vectors.first().map(|entry| &*entry.vector)
    }

    pub fn entry(&self, vector: &str) -> Option<&Entry> {
        self.vectors.iter().find(|entry| entry.vector == vector)
    }

    /// Returns the vector that git had at the set-up, unless that is forgotten.
    pub fn first_vector(&self) -> Option<&str> {
        self.vectors.last().filter(|_| self.vectors.len() < MAX_ENTRIES).map(|entry| &*entry.vector)
    }

    /// Returns whether going back to `vector` would undo a commit of another writer (V31).
    pub fn is_behind_adoption(&self, vector: &str) -> bool {
        let mut later = self.vectors.iter().take_while(|entry| entry.vector != vector);
        later.any(|entry| entry.is_adopted)
    }

    /// Notes that git has got a vector.
    pub fn enter(&mut self, mut entry: Entry) {
        if let Some(position) = self.vectors.iter().position(|known| known.vector == entry.vector) {
            entry.has_skipped_gates = self.vectors.remove(position).has_skipped_gates;
        }
        self.vectors.insert(0, entry);
        self.vectors.truncate(MAX_ENTRIES);
        while self.vectors.iter().map(|entry| entry.vector.len()).sum::<usize>() > MAX_BYTES {
            self.vectors.pop();
        }
    }
}
