//! Manual approval: the only operation that opens the approval gate, and it opens no other (P15, P16, P20).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::{Approval, ApprovedReason, EventReason, Time, VectorPromotion, condition, condition_type};
use serde_json::{Value, json};

use super::Asked;
use super::refusal::{Refusal, undecided, user_name};
use crate::condition::{Moves, merge, to_the_second, with};
use crate::kernel::Reconciler;
use crate::promotion::Promotions;
use crate::promotion::objects::state::{Phase, conditions_of, gate_is_open, needs_approval};
use crate::release::eligibility::consent::{self, COMMENTED};
use crate::store::{Key, ObjectRef};

impl Reconciler<Promotions> {
    /// Approves a promotion and returns the updated object. One conditional status write sets the condition
    /// `Approved=True/ManuallyApproved`, the approver, the time and `status.state`. Then a `PromotionApproved` event is
    /// emitted.
    ///
    /// The approval applies to the promotion's vector, source and target, which are immutable. An approved promotion
    /// must still pass its other gates, wait for its turn and find its target Stage, and a newer promotion can still
    /// supersede it. If two users approve at the same time, exactly one of them succeeds.
    ///
    /// Unlike `project::Project::approve`, this method does not vote in a policy gate that counts approvals, and does
    /// not check whether the promotion would undo a hotfix.
    ///
    /// The [module documentation](crate::promotion#example) has an example.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if the user is blank, or if the promotion does not exist, has ended, is being deleted,
    /// needs no approval, is already approved, or has another vector than the reviewed one.
    /// If a [`Refusal::Store`] leaves it unclear whether the write was
    /// stored, call the method again: it returns [`Refusal::AlreadyApproved`] if the first call worked.
    pub async fn approve(
        &self,
        key: &Key<VectorPromotion>,
        asked: impl Into<Asked<'_>>,
    ) -> Result<Arc<VectorPromotion>, Refusal> {
        let Asked { by: approver, comment, reviewed, .. } = asked.into();
        let comment = comment.unwrap_or_default();
        let (approver, now) = (user_name(approver, key)?, self.clock().now());
        let promotion = self.patch_promotion(key, |it| approval(it, reviewed, approver, comment, now)).await?;
        let note = message(&promotion, approver, comment);
        self.emit_operation(ObjectRef::of(&*promotion), EventReason::PromotionApproved, "Approve", note);
        Ok(promotion)
    }
}

/// Returns the status patch that approves `promotion`.
fn approval(
    promotion: &VectorPromotion,
    reviewed: Option<&str>,
    approver: &str,
    comment: &str,
    now: Timestamp,
) -> Result<Value, Refusal> {
    if reviewed.is_some_and(|reviewed| reviewed != promotion.spec.vector) {
        return Err(Refusal::OtherVector { promotion: Key::of(promotion), vector: promotion.spec.vector.clone() });
    }
    undecided(promotion)?;
    if !needs_approval(promotion) {
        return Err(Refusal::ApprovalNotRequired { promotion: Key::of(promotion) });
    }
    let before = conditions_of(promotion);
    if gate_is_open(before, true) {
        let approval = promotion.status.as_ref().and_then(|status| status.approval.clone());
        return Err(Refusal::AlreadyApproved { promotion: Key::of(promotion), approval });
    }
    let opened = merge(
        condition(before, condition_type::APPROVED),
        condition_type::APPROVED,
        ("True", ApprovedReason::ManuallyApproved.as_str()),
        message(promotion, approver, comment),
        promotion.metadata.generation,
        Moves::OnReason,
        now,
    );
    let mut conditions = with(before, opened.clone());
    if !comment.is_empty() {
        conditions = with(
            &conditions,
            konfidence_types::Condition { type_: COMMENTED.into(), message: comment.into(), ..opened },
        );
    }
    let approval = Approval { approved_by: approver.to_owned(), approved_at: Time(to_the_second(now)) };
    let state = Phase::with_conditions(promotion, &conditions).state().as_str();
    Ok(json!({"status": {"conditions": conditions, "approval": approval, "state": state}}))
}

/// Returns the comment with which a promotion was approved.
pub fn approval_comment(promotion: &VectorPromotion) -> Option<&str> {
    consent::comment_of(promotion)
}

fn message(promotion: &VectorPromotion, approver: &str, comment: &str) -> String {
    let separator = if comment.is_empty() { "" } else { ": " };
    format!("vector {} is approved by {approver}{separator}{comment}", promotion.spec.vector)
}
