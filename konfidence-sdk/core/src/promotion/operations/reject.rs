//! Manual rejection of a promotion that has not started (P18).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::{EventReason, Rejection, SucceededReason, Time, VectorPromotion, condition, condition_type};
use serde_json::{Value, json};

use super::refusal::{Refusal, undecided, user_name};
use crate::condition::{Moves, merge, to_the_second, with};
use crate::kernel::Reconciler;
use crate::promotion::Promotions;
use crate::promotion::decide::deadline;
use crate::promotion::objects::clock_skew::trusted_time;
use crate::promotion::objects::state::{Phase, conditions_of, needs_approval};
use crate::store::{Key, ObjectRef};

impl Reconciler<Promotions> {
    /// Rejects a waiting, ready or blocked promotion and returns the updated object. One conditional status write sets
    /// `status.rejection`, the condition `Succeeded=False/PromotionRejected` and the state `Failed`. Then a
    /// `PromotionRejected` event is emitted. `reason` may be empty, and everyone who can read the promotion can read
    /// it.
    ///
    /// As long as the rejected promotion is its config's newest one for that target, the controller does not promote
    /// the same vector again. Use [`retry`](Self::retry) to promote it after all.
    ///
    /// The [module documentation](crate::promotion#example) has an example.
    ///
    /// # Errors
    /// Returns a [`Refusal`] if `rejecter` is blank, or if the promotion does not exist, is in progress, has ended or
    /// is being deleted.
    pub async fn reject(
        &self,
        key: &Key<VectorPromotion>,
        rejecter: &str,
        reason: &str,
    ) -> Result<Arc<VectorPromotion>, Refusal> {
        let (rejecter, now) = (user_name(rejecter, key)?, self.clock().now());
        let promotion = self.patch_promotion(key, |promotion| rejection(promotion, rejecter, reason, now)).await?;
        let note = message(&promotion, rejecter, reason);
        self.emit_operation(ObjectRef::of(&*promotion), EventReason::PromotionRejected, "Reject", note);
        Ok(promotion)
    }
}

/// Returns the status patch that rejects `promotion`.
fn rejection(promotion: &VectorPromotion, rejecter: &str, reason: &str, now: Timestamp) -> Result<Value, Refusal> {
    let before = conditions_of(promotion);
    let succeeded = condition(before, condition_type::SUCCEEDED);
    if undecided(promotion)? == Phase::InProgress {
        let since = succeeded.map_or(now, |running| trusted_time(running.last_transition_time.0, promotion, now));
        return Err(Refusal::InProgress { promotion: Key::of(promotion), deadline: deadline(since) });
    }
    let ended = merge(
        succeeded,
        condition_type::SUCCEEDED,
        ("False", SucceededReason::PromotionRejected.as_str()),
        message(promotion, rejecter, reason),
        promotion.metadata.generation,
        Moves::OnReason,
        now,
    );
    let conditions = with(before, ended);
    let state = Phase::of(&conditions, needs_approval(promotion)).state().as_str();
    let rejection = Rejection {
        rejected_by: rejecter.to_owned(),
        rejected_at: Time(to_the_second(now)),
        reason: reason.to_owned(),
    };
    Ok(json!({"status": {"conditions": conditions, "rejection": rejection, "state": state}}))
}

fn message(promotion: &VectorPromotion, rejecter: &str, reason: &str) -> String {
    let vector = &promotion.spec.vector;
    let why = if reason.is_empty() { String::new() } else { format!(": {reason}") };
    format!("vector {vector} is rejected by {rejecter}{why}")
}
