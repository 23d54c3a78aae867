//! What is stored for a Stage, in the status of its DeploymentTarget.
//!
//! ```text
//!            ┌─► Pushing ───► Fencing ─┐
//!   decide ──┤                         ├─► git has the values ─► committed ─► has run
//!      ▲     └─► Proposing ─► Closing ─┤
//!      └───────────────────────────────┘ it has not
//! ```

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use konfidence_types::delivery::DeploymentTarget;
use serde::{Deserialize, Serialize};

use crate::fields::Values;
use crate::versions::Versions;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Record {
    /// Counts the changes of `pending` and `committed`. A read of git from before the last one is not decided on.
    pub(crate) serial: u64,
    /// The versions of the wanted and of the active vector, so that a revert needs no registry.
    pub(crate) versions: BTreeMap<String, Versions>,
    /// The release that git was last seen to have.
    pub(crate) committed: Option<Release>,
    pub(crate) pending: Option<Pending>,
    pub(crate) edit: Option<Edit>,
}

impl Record {
    /// Returns the record, or an empty one. Nothing is overwritten then either, because git is compared with the active vector.
    pub(crate) fn of(holder: &DeploymentTarget) -> Self {
        holder.status.as_ref().and_then(|status| serde_json::from_str(status.git.as_ref()?).ok()).unwrap_or_default()
    }
}

/// One change of a stage's fields.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Release {
    /// The name of its VectorDeployment.
    pub(crate) id: String,
    pub(crate) vector: String,
    pub(crate) values: Values,
    /// The components whose new versions have to be seen in the cluster.
    pub(crate) changed: BTreeSet<String>,
    /// A commit that has the values.
    pub(crate) commit: String,
    /// The page of its commit or pull request. Empty if git had the values already.
    pub(crate) link: String,
    /// The state of each observed object before the commit.
    pub(crate) before: BTreeMap<String, Before>,
    /// The observed objects that have fetched a revision with the values.
    pub(crate) fetched_by: BTreeSet<String>,
    pub(crate) working_since: Option<Timestamp>,
    pub(crate) degraded_since: Option<Timestamp>,
    /// When Argo CD was last asked to end a sync.
    pub(crate) nudged: Option<Timestamp>,
    /// Whether it has been seen to run.
    pub(crate) has_run: bool,
    pub(crate) aborted: Option<Aborted>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Aborted {
    ByPerson,
    Automatically,
}

/// What an object showed before a commit, and what is therefore not that commit's fault (V14).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Before {
    /// The start of Argo CD's last operation, or the generation of any other object.
    pub(crate) attempt: String,
    pub(crate) was_degraded: bool,
    /// The resources that Argo CD could not bring in sync.
    pub(crate) drifting: BTreeSet<String>,
}

/// A release that may or may not have reached the branch.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Pending {
    pub(crate) phase: Phase,
    pub(crate) release: Release,
    /// The head on which it was decided.
    pub(crate) parent: String,
    /// The values at that head.
    pub(crate) replaced: Values,
    pub(crate) message: String,
    /// The branch of its pull request, which no other attempt uses.
    pub(crate) branch: String,
    pub(crate) number: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Phase {
    Pushing,
    /// It is no longer wanted, so the head is moved in order that a late push fails (V7).
    Fencing,
    Proposing,
    Closing,
}

/// Values in git that another writer has set (V8).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Edit {
    pub(crate) values: Values,
    /// The Stage's last `resume` when they were first seen. Only a later one overwrites them.
    pub(crate) resumed: Option<String>,
}
