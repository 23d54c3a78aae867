//! The source gate: opening it, superseding the promotions that wait for it in vain, and showing the wait (R70).
//!
//! ```text
//!   require-source-active copied      source serves the vector      the soak has passed      next decision
//!   Waiting (SourceNotActive) ------> Waiting (Soaking) ----------> source-active stored ---> Ready
//! ```
//!
//! The verdict depends on another kind and on the clock, so it is stored before any choice relies on it (R3).

use konfidence_types::{GoDuration, PromotionState, VectorPromotion, annotation};
use kube::core::ResourceExt;
use serde_json::json;

use super::clearance::follows_source;
use super::member::Member;
use super::queue::Successor;
use super::{Deciding, NeededChecks};
use crate::marks::holds::is_renewal;
use crate::marks::{GATED, Marked, REQUIRE_SOURCE_ROLLOUT};
use crate::promotion::objects::source_gate::{awaits_source, soak};
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::controller_uid;
use crate::promotion::snapshot::health::was_closed;
use crate::promotion::snapshot::serving::Serving;
use crate::promotion::snapshot::verify::Check;
use crate::promotion::steps::{Action, Write, step};
use crate::release::eligibility::Wait;
use crate::store::Key;

impl Deciding<'_> {
    /// Supersedes the members that wait for the source gate below the newest promotion of the source's vector. The
    /// source has moved on, so it will not serve theirs. A rollback by hand says nothing about the source.
    pub(super) fn supersede_unserved(&mut self) {
        let is_from_source = |member: &Member| {
            controller_uid(&member.stored).is_some()
                && !is_renewal(&member.stored)
                && !member.stored.annotations().contains_key(annotation::OVERRULES)
        };
        let Some(position) = self.members.iter().rposition(is_from_source) else { return };
        let Some(newest) = self.members.get(position).cloned() else { return };
        for index in 0..position {
            // For the same vector and target P7 decides, which keeps an approval.
            let is_unserved = self.members.get(index).is_some_and(|member| {
                member.waits_for_source()
                    && !self.is_counting(member)
                    && (member.vector() != newest.vector() || member.stored.spec.target != newest.stored.spec.target)
            });
            if is_unserved {
                self.supersede(index, &Successor::of(&newest));
            }
        }
    }

    /// Returns whether the default wait of `member` goes on although the source may have a newer vector (V96).
    pub(super) fn is_counting(&self, member: &Member) -> bool {
        member.waits_for_source()
            && self.snapshot.default_wait(&member.stored, self.now).is_some_and(Wait::is_counting)
            && self.snapshot.open_failure(&member.stored).is_none()
    }

    /// Closes the gate of each pending member whose vector has failed, or whose source has got a deployer since its creation (R110).
    ///
    /// The empty `source-active` remembers the failure after the source has replaced the vector.
    pub(super) fn close_source_gates(&mut self) {
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index).filter(|member| member.is_pending()) else { continue };
            let promotion = &*member.stored;
            let Some(source) = self.snapshot.deployed_source(promotion) else { continue };
            let has_failed = !was_closed(promotion) && self.snapshot.open_failure(promotion).is_some();
            let gates = [annotation::REQUIRE_SOURCE_ACTIVE, REQUIRE_SOURCE_ROLLOUT.name()];
            let lacks_gate = gates.iter().all(|gate| !promotion.annotations().contains_key(*gate));
            if has_failed || lacks_gate && follows_source(promotion) && source.spec.vector == member.vector() {
                let write = Write::edit(promotion, |promotion| {
                    promotion.put(&REQUIRE_SOURCE_ROLLOUT, Some(&true));
                    promotion
                        .annotations_mut()
                        .extend(has_failed.then(|| (annotation::SOURCE_ACTIVE.into(), String::new())));
                });
                self.push(step(Action::Stamp, member.reference(), write));
                self.members[index].is_closing = true;
            }
        }
    }

    /// Stores the verdict on each member whose source has served its vector for the soak.
    ///
    /// The member does not start in the same plan. Another controller whose view lacks the annotation could start a
    /// lower promotion that this view lacks, and two would be in progress (S1).
    pub(super) fn open_source_gates(&mut self) -> Result<(), NeededChecks> {
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index).filter(|member| member.waits_for_source()) else { continue };
            if let Some(end) = self.snapshot.source_gate(&member.stored, self.now).until() {
                self.plan.wake_at(end);
            } else if let Some(stamp) = self.proof_of_soak(&member.stored)?
                && self.annotate(index, Action::OpenSourceGate, annotation::SOURCE_ACTIVE, &stamp)
                && let Some(member) = self.members.get_mut(index)
            {
                member.is_opening = true;
            }
        }
        Ok(())
    }

    /// Returns the value of `source-active` for `promotion`, if it waits for the source gate and that may open now.
    pub(super) fn proof_of_soak(&self, promotion: &VectorPromotion) -> Result<Option<String>, NeededChecks> {
        if !awaits_source(promotion) || !self.snapshot.source_gate(promotion, self.now).is_open() {
            return Ok(None);
        }
        let Ok(Some(stage)) = self.snapshot.source_stage(&promotion.spec.source) else { return Ok(None) };
        if soak(promotion, &promotion.spec.source) == Ok(None) {
            return Ok(Some(format!("{}@rollout", stage.uid().unwrap_or_default())));
        }
        // A view of any age proves that the vector was served, but only a live read that it was served until now.
        let has_soak = soak(promotion, &promotion.spec.source) != Ok(Some(GoDuration::ZERO));
        if has_soak && !self.settled(Check::Serving(Key::of(stage)))? {
            return Ok(None);
        }
        let serving = Serving::of(stage).ok().filter(|serving| serving.vector == promotion.spec.vector);
        Ok(Some(serving.map_or_else(|| format!("{}@waited", stage.uid().unwrap_or_default()), |it| it.stamp)))
    }

    /// Writes `status.state` where it does not show whether a member waits for the source gate. No condition changes
    /// with this gate, so no other write would.
    pub(super) fn show_source_waits(&mut self) {
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index) else { continue };
            let shown = member.stored.status.as_ref().and_then(|status| status.state.as_deref());
            let shows_waiting = shown == Some(PromotionState::Waiting.as_str());
            let is_wrong = match member.phase {
                Phase::Waiting => !shows_waiting,
                Phase::Ready => shows_waiting,
                _ => false,
            };
            let gates = [annotation::REQUIRE_SOURCE_ACTIVE, REQUIRE_SOURCE_ROLLOUT.name(), GATED.name()];
            let has_gate = || gates.iter().any(|gate| member.stored.annotations().contains_key(*gate));
            if is_wrong && has_gate() && member.is_pending() && !member.is_opening && !member.is_written() {
                let merge = json!({"status": {"state": member.phase.state().as_str()}});
                let write = Write::status(&member.key(), member.version(), merge);
                self.push(step(Action::ShowState, member.reference(), write));
            }
        }
    }
}
