//! The summary of a flow: one state and its candidates, cheap enough for a list of thousands (W8, W9).

use std::sync::Arc;

use konfidence_types::{VectorPromotion, condition, condition_type};
use kube::core::ResourceExt;

use crate::promotion::decide::active_holds;
use crate::promotion::decide::member::Member;
use crate::promotion::objects::overrule::Overrule;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::Snapshot;

/// The overall state of a flow. If several variants apply, the flow has the one that is listed first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum FlowState {
    /// The config reports `Ready=False`, or its source, its target or one of its promotions cannot be read.
    NotReady,
    /// A promotion cannot start because its target Stage cannot be found or read.
    Blocked,
    /// A promotion is in progress.
    InProgress,
    /// The config is suspended.
    Suspended,
    /// The newest promotion failed for a reason other than a rejection, and the target does not have the source's
    /// vector.
    Failed,
    /// A promotion is waiting for an approval or for another gate.
    Waiting,
    /// The flow is on hold: a manual promotion or a rollback chose a vector other than the source's, so the source's
    /// current vector is not promoted.
    Held,
    /// A promotion has passed all gates and can start.
    Ready,
    /// The source has no vector.
    Idle,
    /// The target has the source's vector.
    InSync,
    /// The source and the target have different vectors, and no promotion is under way.
    Differs,
}

/// A short summary of a config and its promotions, meant for one row in a list of flows.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct FlowSummary {
    /// The overall state of the flow.
    pub state: FlowState,
    /// The source's current vector. `None` if the source cannot be found or read, or has no vector.
    pub source_vector: Option<String>,
    /// The target Stage's `spec.vector`. `None` if the Stage cannot be found or read, or has no vector.
    pub target_vector: Option<String>,
    /// The promotions that have neither started nor ended, highest sequence number first. When one of them starts, it
    /// supersedes all that come after it in this list.
    pub candidates: Vec<Arc<VectorPromotion>>,
    /// The number of candidates that wait for approval.
    pub waiting: usize,
    /// If the flow is on hold, the name of the promotion that created the hold, and which source vector is held back by
    /// whom.
    pub hold: Option<(String, Overrule)>,
}

impl FlowSummary {
    /// Summarizes the flow in a snapshot that [`load`](crate::promotion::load) has read. Returns `None` if the config
    /// is missing or unreadable.
    pub fn of(snapshot: &Snapshot) -> Option<Self> {
        let config = snapshot.config.found()?;
        let mut members: Vec<_> = snapshot.members().map(Member::new).collect();
        members.sort_by(|a, b| b.order().cmp(&a.order()));
        let candidates = || members.iter().filter(|member| member.is_pending() && member.phase.may_yet_run());

        let source = snapshot.source(&config.spec.source).map(|source| source.vector);
        let target = snapshot.target_stage(&config.spec.target).map(|stage| stage.spec.vector.clone());
        let ready = config.status.as_ref().and_then(|status| condition(&status.conditions, condition_type::READY));
        let is_ready = source.is_ok()
            && target.is_ok()
            && snapshot.unreadable.is_empty()
            && ready.is_none_or(|ready| ready.status != "False");
        let [source_vector, target_vector] = [source, target].map(|it| it.ok().filter(|vector| !vector.is_empty()));
        let differ = source_vector != target_vector;

        let holds = active_holds(snapshot).0.into_iter();
        let hold = holds.map(|it| (it.name, it.overrules)).find(|it| source_vector.as_ref() == Some(&it.1.vector));
        let any = |phase| members.iter().any(|member| member.phase == phase);
        let has_failed = |it: &Member| it.phase.is_execution_failure() || it.phase == Phase::FailedOtherwise;
        let states = [
            (!is_ready, FlowState::NotReady),
            (any(Phase::Blocked), FlowState::Blocked),
            (any(Phase::InProgress), FlowState::InProgress),
            (config.spec.suspend == Some(true), FlowState::Suspended),
            (differ && members.first().is_some_and(has_failed), FlowState::Failed),
            (candidates().any(|it| it.phase == Phase::Waiting), FlowState::Waiting),
            (hold.is_some(), FlowState::Held),
            (candidates().any(Member::may_start), FlowState::Ready),
            (source_vector.is_none(), FlowState::Idle),
            (!differ, FlowState::InSync),
        ];
        Some(Self {
            state: states.into_iter().find_map(|(fits, state)| fits.then_some(state)).unwrap_or(FlowState::Differs),
            source_vector,
            target_vector,
            candidates: candidates().map(|member| member.stored.clone()).collect(),
            waiting: candidates().filter(|member| !member.approval_is_open()).count(),
            hold,
        })
    }

    /// Returns the names of the promotions that would be superseded if `candidates[index]` started.
    pub fn would_supersede(&self, index: usize) -> Vec<String> {
        self.candidates.iter().skip(index + 1).map(|lower| lower.name_any()).collect()
    }
}
