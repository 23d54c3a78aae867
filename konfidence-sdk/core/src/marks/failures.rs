//! What a stage has learnt against single versions. A [`Ledger`](super::ledger::Ledger) keeps it longer than their vectors.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::release::named::is_same_version;
use crate::release::versions::{Change, Versions, tag};

/// A version that has failed in a stage, or that the stage has rolled back, and that has not run well there since (V98).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FailedVersion {
    /// The Landscape in which it has failed.
    pub stage: String,
    pub component: String,
    pub version: String,
    /// The vector in which it has failed.
    pub vector: String,
    pub since: Timestamp,
    /// `None`: no failure was seen, but the stage has gone back from it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// Whether the stage has had another version since. One moment of health then does not clear it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_left: bool,
}

impl FailedVersion {
    pub fn is_in(&self, versions: &Versions) -> bool {
        versions.get(&self.component).is_some_and(|version| is_same_version(version, &self.version))
    }

    /// Returns whether one of `changes` leads to this version.
    pub fn is_brought_by(&self, changes: &[Change]) -> bool {
        let mut own = changes.iter().filter(|change| change.component == self.component);
        own.any(|change| change.to.as_ref().is_some_and(|to| is_same_version(to, &self.version)))
    }
}

impl fmt::Display for FailedVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { stage, component, version, cause, .. } = self;
        match cause {
            Some(cause) => write!(f, "{component} {} has failed in {stage}: {cause}", tag(version)),
            None => write!(f, "{stage} has reverted {component} {}", tag(version)),
        }
    }
}

/// A PVC or a StatefulSet that a stage's applier has dropped with a version (V101).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct DroppedStore {
    /// As `KIND NAMESPACE/NAME`.
    pub resource: String,
    pub component: String,
    pub version: String,
    pub since: Timestamp,
}
