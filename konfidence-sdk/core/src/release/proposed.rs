//! What the domain `git` asks about a change that a person proposes to a Stage in a pull request, and what the policies answer (V53).
//!
//! Such a change has no promotion that could carry a clearance, and it may come from anybody, so it is not stored in an object.

use std::sync::Arc;

use async_trait::async_trait;
use konfidence_types::Stage;

use crate::store::StoreError;

/// A Stage, as its project names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StageAddress {
    pub project: String,
    pub landscape: String,
    pub name: String,
}

/// What a pull request does to one Stage.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProposedChange {
    /// It changes the Stage's own files, and no version. Only windows and freezes apply.
    Files,
    /// It leaves a version that cannot be read, so no gate that asks about a version is open.
    UnknownVersions,
    Versions {
        vector: String,
        /// Other vectors that have all the changed versions. Their soaks and reports count too, and their votes do not.
        containing: Vec<String>,
        /// Whether the Stage has had these versions before, and has not gone back from them.
        goes_back: bool,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClosedGate {
    pub name: String,
    pub message: String,
    /// Whether votes would open it.
    pub counts_votes: bool,
    /// Whether a promotion of the vector exists, on which people can vote.
    pub has_promotion: bool,
}

/// The reads of the policies.
#[async_trait]
pub trait GateReader: Send + Sync + 'static {
    async fn read_stage(&self, stage: &StageAddress) -> Result<Option<Arc<Stage>>, StoreError>;

    /// Returns the gates that are closed for `change`. `None`: the Stage does not exist.
    async fn closed_gates(
        &self,
        stage: &StageAddress,
        change: &ProposedChange,
    ) -> Result<Option<Vec<ClosedGate>>, StoreError>;
}
