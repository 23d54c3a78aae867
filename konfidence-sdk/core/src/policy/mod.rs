//! Stage policies: the gates before a Stage, and the rollout in it. `docs/spec/policy.md` has the statements.
//!
//! ```text
//!   StagePolicy ─► mark on the Stage
//!   gates, GateRecords ─► clearance on one promotion ─► promotion writes the vector
//!   steps, checks ─► allowance or abort on the Stage ─► delivery moves the traffic
//! ```
//!
//! This domain judges and the other two act. They share nothing but these annotations, and without one they wait.
//! A decision is made on the caches, and again on live reads before it opens anything.

mod active;
mod affected;
mod checks;
mod decide;
mod domain;
mod explain;
mod gates;
mod load;
mod mistakes;
mod operations;
mod overview;
mod progress;
mod readings;
mod records;
mod snapshot;
mod steps;
mod verification;

use std::fmt;
use std::sync::Arc;

pub use checks::{Checks, Reading};
#[doc(hidden)]
pub use checks::{Memory, Probe};
pub use domain::{PolicyStore, Unit};
pub use gates::{GateKind, GateState, Overridden, Votes};
use konfidence_types::Stage;
#[doc(hidden)]
pub use load::{Live, Snapshot};
pub use operations::{
    CheckReport, MAX_OVERRIDE, OverrideFor, Refusal, freeze_environment, is_emergency_stop, replaced_freeze,
};
pub use overview::{PromotionGates, RolloutState, StageGates};
#[doc(hidden)]
pub use readings::{ReadingSnapshot, ReadingStore, Readings};
pub use steps::Action;
#[doc(hidden)]
pub use verification::VerificationSnapshot;
pub use verification::{VerificationStore, Verifications};

pub use crate::marks::{has_gone_back, is_active};

/// What `Project` needs for a set-up, and the steps of its approvals. It is not promised to other programs.
#[doc(hidden)]
pub mod internal {
    pub use super::operations::{accept_adoption, accept_findings, cast_vote, require_approver};

    /// Returns the mistake for which the controller would close the Stages that have `check`.
    pub fn mistake_in_check(check: &konfidence_types::policy::Check) -> Option<String> {
        super::checks::mistake(check)
    }
}

use crate::clock::SystemClock;
use crate::event::NoEvents;
use crate::kernel::{Background, Reconciler};
use crate::marks::{ABORTED, MARK, Marked, RECALLED, is_unproven};

/// A Stage as its project names it. Formats as `LANDSCAPE/NAME`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[non_exhaustive]
pub struct StageName {
    /// The namespace of the project.
    pub project: String,
    /// Name of the Landscape.
    pub landscape: String,
    /// Name of the Stage.
    pub name: String,
}

impl StageName {
    /// Names the Stage `name` of a Landscape in the namespace `project`.
    pub fn new(project: impl Into<String>, landscape: impl Into<String>, name: impl Into<String>) -> Self {
        Self { project: project.into(), landscape: landscape.into(), name: name.into() }
    }

    /// Names the target of a promotion.
    pub fn target_of(promotion: &konfidence_types::VectorPromotion) -> Self {
        let target = &promotion.spec.target;
        Self::new(promotion.metadata.namespace.clone().unwrap_or_default(), &target.landscape, &target.name)
    }

    /// Returns another Stage of the project. An empty name stands for this one's (V29).
    fn other(&self, landscape: &str, name: &str) -> Self {
        Self::new(&self.project, landscape, if name.is_empty() { &self.name } else { name })
    }
}

impl fmt::Display for StageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.landscape, self.name)
    }
}

/// Returns whether a Stage has policies, or an abort. Otherwise this domain has nothing to say about it.
pub fn is_marked(stage: &Stage) -> bool {
    stage.has(&MARK) || stage.has(&ABORTED)
}

/// Returns whether the vectors of a Stage go through steps.
pub fn has_rollout(stage: &Stage) -> bool {
    stage.value(&MARK).is_some_and(|mark| mark.rollout)
}

/// Returns why `vector` has failed its watch in `stage`, until the Stage has gone back from it.
pub fn failed_watch(stage: &Stage, vector: &str) -> Option<String> {
    stage
        .value(&RECALLED)
        .filter(|recall| recall.vector == vector && !is_proven(stage, vector))
        .map(|recall| recall.reason)
}

/// Returns whether `vector` has passed its watch in `stage`, or has none. Until then it is not promoted onward.
pub fn is_proven(stage: &Stage, vector: &str) -> bool {
    !is_unproven(stage, vector)
}

/// The domain of stage policies.
#[derive(Clone, Debug, Default)]
pub struct Policies {
    checks: Checks,
    background: Background<Unit>,
}

impl Policies {
    /// Returns the domain, which runs the checks of rollouts with `checks`.
    pub fn new(checks: Checks) -> Self {
        Self { checks, background: Background::default() }
    }

    /// Returns the reconciler and the operations of this domain over `store`, with the system clock, and without events or
    /// servers for checks.
    pub fn over(store: impl PolicyStore + 'static) -> Reconciler<Self> {
        Reconciler::new(Self::default(), Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}
