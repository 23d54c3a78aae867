//! Checks of clean-up (P43 to P46): what it may delete, and what it must have deleted at rest.

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::promotion::{Phase, conditions_of, controller_uid, gate_is_open, needs_approval};
use konfidence_sdk_core::store::Key;
use konfidence_types::{VectorPromotion, annotation, condition, condition_type};
use kube::core::ResourceExt;

use super::{PromotionChecker, Violation, violates};
use crate::promotion::invariants::{self, FlowAtRest, config_key};

const HOUR: SignedDuration = SignedDuration::from_hours(1);
/// Number of corrections from which the next waits an hour; they then count slightly longer than that (P51).
const SLOWEST: u32 = 7;

impl PromotionChecker {
    /// Checks that cap or TTL justify a controller's deletion, and that the audit trail stays (P43, P44).
    pub(super) fn check_deletion(&self, promotion: &VectorPromotion) -> Result<(), Violation> {
        invariants::check_promotion_deletion(self, promotion)?;
        let (key, config) = (Key::of(promotion), config_key(promotion));
        let latest = self.now.saturating_add(self.ahead).unwrap_or(self.now);
        let is_expired = expiry(promotion).is_some_and(|expiry| expiry <= latest);
        // A controller that has not yet seen the re-created config knows neither cap nor trail.
        if self.interrupted.contains(&config) {
            return Ok(());
        }
        let Some(cap) = self.caps.get(&config) else {
            return if is_expired { Ok(()) } else { violates("P44", format!("{key} is cleaned up before its TTL")) };
        };
        let place = |it: &VectorPromotion| (it.spec.sequence, it.uid());
        let own = self.promotions.values().filter(|it| config_key(it) == config);
        let passed_over = own.clone().filter(|it| place(it) > place(promotion) && is_passed_over(it)).count();
        let ended = own.map(|it| (place(it), Phase::of_promotion(it))).filter(|(_, phase)| phase.is_terminal());
        let above: Vec<_> = ended.clone().filter(|(at, _)| *at > place(promotion)).map(|(_, phase)| phase).collect();
        let below = ended.filter(|(at, _)| *at < place(promotion)).map(|(_, phase)| phase);
        let succeeded = Phase::of_promotion(promotion) == Phase::Succeeded;
        // The newest that succeeded is counted, however low it is.
        let trail_is_below = !succeeded
            && !above.contains(&Phase::Succeeded)
            && below.into_iter().any(|phase| phase == Phase::Succeeded);
        let uncounted = if is_passed_over(promotion) { 0 } else { passed_over };
        let counted = above.len() - uncounted + usize::from(trail_is_below);
        let over_cap = u32::try_from(counted).is_ok_and(|counted| counted >= *cap);
        if !is_expired && !over_cap {
            let what = format!("{key} is cleaned up with {counted} finished ones before it and a cap of {cap}");
            return violates("P43", what);
        }
        let is_newest = above.is_empty() || succeeded && !above.contains(&Phase::Succeeded);
        // A promotion without an owner may be cleaned up by a controller that has not yet seen its config.
        if *cap > 0 && is_newest && controller_uid(promotion).is_some() {
            return violates("P43", format!("{key} is cleaned up, and it is the newest that ended, or succeeded"));
        }
        Ok(())
    }
}

impl FlowAtRest<'_> {
    /// Checks that only what cap, TTL, audit trail or a later decision require is left (P43, P44).
    pub(super) fn check_clean_up(&self, now: Timestamp) -> Result<(), Violation> {
        let needed = self.needed(now);
        let trail = self.audit_trail();
        let ended = self.members.iter().enumerate().filter(|(_, (_, phase))| phase.is_terminal());
        let (mut counted, mut late) = (Vec::new(), None);
        for (at, (promotion, _)) in ended.filter(|(at, _)| !needed.contains(at)) {
            counted.push((at, promotion));
            if !trail.contains(&at) && expiry(promotion).is_some_and(|expiry| expiry <= now) {
                late = Some(promotion.name_any());
            }
        }
        if let Some(late) = late {
            return violates("P44", format!("{late} still exists after its TTL"));
        }
        let Some(config) = &self.config else { return Ok(()) };
        let cap = usize::try_from(config.spec.keep_last_promotions).unwrap_or(0);
        for (at, promotion) in counted.iter().filter(|(at, _)| !trail.contains(at)) {
            let before = counted.iter().filter(|(other, _)| other > at || trail.contains(other));
            if before.filter(|(_, other)| is_passed_over(promotion) || !is_passed_over(other)).count() >= cap {
                return violates("P43", format!("{} keeps {} beyond a cap of {cap}", self.key, promotion.name_any()));
            }
        }
        Ok(())
    }

    /// Returns the newest terminal and the newest succeeded member; none with a cap of 0, or without a config.
    fn audit_trail(&self) -> BTreeSet<usize> {
        if self.config.as_ref().is_none_or(|config| config.spec.keep_last_promotions == 0) {
            return BTreeSet::new();
        }
        let newest = |test: fn(Phase) -> bool| self.members.iter().rposition(|(_, phase)| test(*phase));
        newest(Phase::is_terminal).into_iter().chain(newest(|phase| phase == Phase::Succeeded)).collect()
    }

    /// Returns the members that later decisions read: the last result for the target (P18, P38, P51) and a hold (P52).
    fn needed(&self, now: Timestamp) -> BTreeSet<usize> {
        let Some(config) = &self.config else { return BTreeSet::new() };
        let here = |promotion: &VectorPromotion| promotion.spec.target == config.spec.target;
        let last = self.members.iter().rposition(|(promotion, phase)| here(promotion) && *phase != Phase::Superseded);
        let last = last.filter(|at| {
            self.members.get(*at).is_some_and(|(promotion, phase)| match phase {
                Phase::Rejected | Phase::TimedOut | Phase::Refused => true,
                Phase::Succeeded => correction_counts(promotion, now),
                _ => false,
            })
        });
        last.into_iter().chain(self.holds().map(|(at, _)| at)).collect()
    }
}

/// Returns whether the promotion was superseded without the approval that it needed (P43).
fn is_passed_over(promotion: &VectorPromotion) -> bool {
    Phase::of_promotion(promotion) == Phase::Superseded
        && !gate_is_open(conditions_of(promotion), needs_approval(promotion))
}

/// Returns whether the promotion is a correction that still counts: for an hour after its success (P51).
fn correction_counts(promotion: &Arc<VectorPromotion>, now: Timestamp) -> bool {
    let text = promotion.annotations().get(annotation::CORRECTIONS);
    let corrections: u32 = text.and_then(|text| text.parse().ok()).unwrap_or(0);
    let longer = if corrections >= SLOWEST { SignedDuration::from_mins(5) } else { SignedDuration::ZERO };
    let until = ended_at(promotion).and_then(|ended| ended.saturating_add(HOUR + longer).ok());
    corrections > 0 && until.is_some_and(|until| now <= until)
}

fn ended_at(promotion: &VectorPromotion) -> Option<Timestamp> {
    condition(conditions_of(promotion), condition_type::SUCCEEDED).map(|succeeded| succeeded.last_transition_time.0)
}

/// Returns when the TTL expires.
fn expiry(promotion: &VectorPromotion) -> Option<Timestamp> {
    let ttl = promotion.spec.ttl_after_finished?;
    ended_at(promotion)?.saturating_add(ttl.as_signed_duration()).ok()
}
