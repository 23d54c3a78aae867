//! The state of a promotion: a pure function of its conditions and its gates (specification, section 5).
//!
//! | `Succeeded` | phase | state shown | terminal |
//! |---|---|---|---|
//! | absent, all gates open | `Ready` | `Ready` | no |
//! | absent, a gate closed | `Waiting` | `Waiting` | no |
//! | `True` | `Succeeded` | `Succeeded` | yes |
//! | `False/PromotionRunning` | `InProgress` | `InProgress` | no |
//! | `False/PromotionTargetUnresolved` | `Blocked` | `Blocked` | no |
//! | `False/PromotionSuperseded` | `Superseded` | `Superseded` | yes |
//! | `False/PromotionTimedOut` | `TimedOut` | `Failed` | yes |
//! | `False/PromotionFailed` | `Refused` | `Failed` | yes |
//! | `False/PromotionRejected` | `Rejected` | `Failed` | yes |
//! | `False/` any other reason | `FailedOtherwise` | `Failed` | yes |
//! | `Unknown` | `Unknown` | `Failed` | no |
//!
//! A reason written by a newer version is thus shown as a failure and never acted on.

use konfidence_types::{
    Condition, PromotionState, SucceededReason, VectorPromotion, annotation, condition, condition_type,
};
use kube::core::ResourceExt;

use super::source_gate::awaits_source;
use crate::marks::holds::REJECTED;
use crate::marks::{CLEARANCE, GATED, Marked};

/// The phase of a promotion. It is more detailed than the [`PromotionState`] in `status.state`: for example, it
/// distinguishes the kinds of failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Phase {
    /// The promotion waits for an approval or for another gate.
    Waiting,
    /// The promotion has passed every gate, but has not started yet. A flow runs only one promotion at a time.
    Ready,
    /// The promotion has passed every gate, but its target Stage cannot be found or read.
    Blocked,
    /// The promotion's `Succeeded` condition has the status `Unknown`. Such a promotion is never executed, does not
    /// block other promotions, and can be superseded.
    Unknown,
    /// The promotion has started, and the controller is writing its vector to the Stage.
    InProgress,
    /// The promotion's vector was written to the target Stage.
    Succeeded,
    /// The promotion will never run, usually because a newer promotion replaced it.
    Superseded,
    /// The promotion failed because the Stage was not written within five minutes of the start.
    TimedOut,
    /// The promotion failed with the reason `PromotionFailed`, usually because the API server permanently refused the
    /// write to the Stage.
    Refused,
    /// A user rejected the promotion.
    Rejected,
    /// The promotion failed with a reason that this release of Konfidence does not know.
    FailedOtherwise,
}

impl Phase {
    /// Derives the phase from a promotion's conditions alone. The conditions do not show whether the promotion waits
    /// for its source Stage or for a policy; use [`of_promotion`](Self::of_promotion) to take those into account.
    pub fn of(conditions: &[Condition], require_approval: bool) -> Self {
        let Some(succeeded) = condition(conditions, condition_type::SUCCEEDED) else {
            return if gate_is_open(conditions, require_approval) { Self::Ready } else { Self::Waiting };
        };
        match (succeeded.status.as_str(), succeeded.reason.parse::<SucceededReason>()) {
            ("True", _) => Self::Succeeded,
            ("False", Ok(SucceededReason::PromotionRunning)) => Self::InProgress,
            ("False", Ok(SucceededReason::PromotionTargetUnresolved)) => Self::Blocked,
            ("False", Ok(SucceededReason::PromotionSuperseded)) => Self::Superseded,
            ("False", Ok(SucceededReason::PromotionTimedOut)) => Self::TimedOut,
            ("False", Ok(SucceededReason::PromotionFailed)) => Self::Refused,
            ("False", Ok(SucceededReason::PromotionRejected)) => Self::Rejected,
            ("False", _) => Self::FailedOtherwise,
            _ => Self::Unknown,
        }
    }

    /// Returns the phase of `promotion`, based on its conditions and on all gates that it has to pass.
    pub fn of_promotion(promotion: &VectorPromotion) -> Self {
        Self::with_conditions(promotion, conditions_of(promotion))
    }

    /// Returns the phase that `promotion` has once `conditions` are written.
    pub(crate) fn with_conditions(promotion: &VectorPromotion, conditions: &[Condition]) -> Self {
        match Self::of(conditions, needs_approval(promotion)) {
            _ if conditions.is_empty() && promotion.has(&REJECTED) => Self::Rejected,
            Self::Ready if awaits_source(promotion) || awaits_clearance(promotion) => Self::Waiting,
            phase => phase,
        }
    }

    /// Returns the value that a promotion in this phase has in `status.state`.
    pub fn state(self) -> PromotionState {
        match self {
            Self::Waiting => PromotionState::Waiting,
            Self::Ready => PromotionState::Ready,
            Self::Blocked => PromotionState::Blocked,
            Self::InProgress => PromotionState::InProgress,
            Self::Succeeded => PromotionState::Succeeded,
            Self::Superseded => PromotionState::Superseded,
            Self::Unknown | Self::TimedOut | Self::Refused | Self::Rejected | Self::FailedOtherwise => {
                PromotionState::Failed
            }
        }
    }

    /// Returns whether the promotion has ended. The controller never updates an ended promotion, but may delete it.
    pub fn is_terminal(self) -> bool {
        !matches!(self, Self::Waiting | Self::Ready | Self::Blocked | Self::Unknown | Self::InProgress)
    }

    /// Returns whether the promotion is in progress or can still start.
    pub fn may_yet_run(self) -> bool {
        !self.is_terminal() && self != Self::Unknown
    }

    /// Returns whether the promotion started and then failed or timed out. After such a failure, the controller waits
    /// before it promotes the same vector again. A rejection does not count as such a failure.
    pub fn is_execution_failure(self) -> bool {
        matches!(self, Self::TimedOut | Self::Refused)
    }

    /// Returns whether the promotion was ever started, whatever the result.
    pub fn was_started(self) -> bool {
        matches!(self, Self::InProgress | Self::Succeeded | Self::TimedOut | Self::Refused)
    }
}

/// Returns whether `promotion` still waits for the policies of its target Stage to allow it. Such a promotion is
/// `Waiting`, even if it is approved.
pub fn awaits_clearance(promotion: &VectorPromotion) -> bool {
    promotion.has(&GATED) && !promotion.has(&CLEARANCE)
}

/// Returns the `status.conditions` of a promotion, or an empty slice if it has no status yet.
pub fn conditions_of(promotion: &VectorPromotion) -> &[Condition] {
    promotion.status.as_ref().map_or(&[], |status| &status.conditions)
}

/// Returns whether the promotion needs approval, according to `spec.requireApproval` or the annotation
/// `konfidence.cloud/requires-approval`. The annotation is a safeguard in case an outdated CRD drops the field.
pub fn needs_approval(promotion: &VectorPromotion) -> bool {
    promotion.spec.require_approval || promotion.annotations().contains_key(annotation::REQUIRES_APPROVAL)
}

/// Returns whether a promotion with these conditions is approved or needs no approval.
///
/// If there is an `Approved` condition, its status must be `True`, whatever `require_approval` is. Without that
/// condition, the result is `true` only if `require_approval` is `false`. The field `status.approval` has no effect: it
/// only records who approved.
pub fn gate_is_open(conditions: &[Condition], require_approval: bool) -> bool {
    condition(conditions, condition_type::APPROVED).map_or(!require_approval, |approved| approved.status == "True")
}
