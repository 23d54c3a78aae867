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
use crate::internal::marks::{CLEARANCE, GATED, Marked};

/// The phase of a promotion. It is finer than the [`PromotionState`] that the API shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Phase {
    /// A gate is closed.
    Waiting,
    /// Every gate has passed.
    Ready,
    /// Every gate has passed, but the target does not resolve.
    Blocked,
    /// `Succeeded=Unknown`. The promotion is never executed, blocks no other, and can be superseded.
    Unknown,
    /// The promotion is being executed.
    InProgress,
    /// The Stage was written.
    Succeeded,
    /// A newer promotion took its place.
    Superseded,
    /// The execution passed its deadline.
    TimedOut,
    /// The API server refused the Stage write permanently.
    Refused,
    /// A user rejected the promotion.
    Rejected,
    /// The promotion ended for a reason that this version does not know.
    FailedOtherwise,
}

impl Phase {
    /// Derives the phase from a promotion's conditions. They do not show the source gate, which
    /// [`of_promotion`](Self::of_promotion) includes.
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

    /// Returns the phase of a stored promotion.
    pub fn of_promotion(promotion: &VectorPromotion) -> Self {
        Self::with_conditions(promotion, conditions_of(promotion))
    }

    /// Returns the phase that `promotion` has once `conditions` are written.
    pub(crate) fn with_conditions(promotion: &VectorPromotion, conditions: &[Condition]) -> Self {
        match Self::of(conditions, needs_approval(promotion)) {
            Self::Ready if awaits_source(promotion) || awaits_clearance(promotion) => Self::Waiting,
            phase => phase,
        }
    }

    /// Returns the state that the API shows.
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

    /// Returns whether the promotion has ended. It is never written again, only deleted (P22).
    pub fn is_terminal(self) -> bool {
        !matches!(self, Self::Waiting | Self::Ready | Self::Blocked | Self::Unknown | Self::InProgress)
    }

    /// Returns whether the promotion is being executed or can still be.
    pub fn may_yet_run(self) -> bool {
        !self.is_terminal() && self != Self::Unknown
    }

    /// Returns whether an execution failed, which delays the next one (P38). A rejection is not such a failure (P18).
    pub fn is_execution_failure(self) -> bool {
        matches!(self, Self::TimedOut | Self::Refused)
    }

    /// Returns whether an execution began, whatever its result.
    pub fn was_started(self) -> bool {
        matches!(self, Self::InProgress | Self::Succeeded | Self::TimedOut | Self::Refused)
    }
}

/// Returns whether the Stage of `promotion` has policies that have not cleared it. It is then `Waiting`, approved or not.
pub fn awaits_clearance(promotion: &VectorPromotion) -> bool {
    promotion.has(&GATED) && !promotion.has(&CLEARANCE)
}

/// Returns the stored conditions of a promotion, which are empty before the first status write.
pub fn conditions_of(promotion: &VectorPromotion) -> &[Condition] {
    promotion.status.as_ref().map_or(&[], |status| &status.conditions)
}

/// Returns whether the promotion needs approval, by its field or by the annotation that survives if a schema drops the
/// field (P57).
pub fn needs_approval(promotion: &VectorPromotion) -> bool {
    promotion.spec.require_approval || promotion.annotations().contains_key(annotation::REQUIRES_APPROVAL)
}

/// Returns whether the approval gate is open. Only `Approved=True` opens it; `status.approval` merely records the
/// approver. A promotion that needs no approval has no such condition (P17), so one that has it waits until it is true,
/// whatever its field says.
pub fn gate_is_open(conditions: &[Condition], require_approval: bool) -> bool {
    condition(conditions, condition_type::APPROVED).map_or(!require_approval, |approved| approved.status == "True")
}
