//! Members of a config during a decision: the stored promotion, and the effect of the steps planned so far.

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::{Condition, VectorPromotion, VectorPromotionConfig, condition, condition_type};
use kube::core::ResourceExt;

use crate::marks::Marked;
use crate::marks::holds::OFFER;
use crate::promotion::objects::attempt::Attempt;
use crate::promotion::objects::clock_skew::trusted_time;
use crate::promotion::objects::new_promotion::requires_approval;
use crate::promotion::objects::source_gate::awaits_source;
use crate::promotion::objects::state::{Phase, awaits_clearance, conditions_of, gate_is_open, needs_approval};
use crate::store::{Key, ObjectRef, Version};

/// A promotion that belongs to the config being decided (R2).
#[derive(Clone, Debug)]
pub(crate) struct Member {
    /// The promotion as it was read.
    pub(crate) stored: Arc<VectorPromotion>,
    /// Its conditions, if a planned step writes them. Copying those of all members would dominate a decision's cost.
    written: Option<Vec<Condition>>,
    /// Its phase after the plan's steps so far.
    pub(crate) phase: Phase,
    /// Its phase as it was read. Drift uses this one: a view without the success also lacks the Stage's new vector, and
    /// mixing it with the planned phase would create the same promotion again.
    pub(crate) viewed: Phase,
    /// Whether a planned step opens its source gate. The phase follows in the next decision (R3).
    pub(crate) is_opening: bool,
    /// Whether this decision closes its source gate.
    pub(crate) is_closing: bool,
}

impl Member {
    pub(crate) fn new(stored: &Arc<VectorPromotion>) -> Self {
        Self {
            written: None,
            is_opening: false,
            is_closing: false,
            phase: Phase::of_promotion(stored),
            viewed: Phase::of_promotion(stored),
            stored: Arc::clone(stored),
        }
    }

    /// Returns the member as it was read, without the plan's steps.
    pub(crate) fn as_viewed(&self) -> Self {
        Self::new(&self.stored)
    }

    /// Returns when a member that is in progress times out (P37).
    pub(crate) fn deadline(&self, now: Timestamp) -> Timestamp {
        super::deadline(self.since(now).unwrap_or(now))
    }

    /// Returns its conditions after the steps planned so far.
    pub(crate) fn conditions(&self) -> &[Condition] {
        self.written.as_deref().unwrap_or_else(|| conditions_of(&self.stored))
    }

    /// Returns whether a planned step writes its conditions.
    pub(crate) fn is_written(&self) -> bool {
        self.written.is_some()
    }

    /// Applies the conditions of a planned step.
    pub(crate) fn write(&mut self, conditions: Vec<Condition>) {
        self.phase = Phase::with_conditions(&self.stored, &conditions);
        self.written = Some(conditions);
    }

    /// Returns the sort key: the sequence, and the uid for hand-made promotions of equal sequence.
    pub(crate) fn order(&self) -> (i64, &str) {
        (self.stored.spec.sequence, self.uid())
    }

    pub(crate) fn sequence(&self) -> i64 {
        self.stored.spec.sequence
    }

    /// Returns whether the member is at or below the floor `executed` (R5). An equal sequence counts, because it may be
    /// an outdated vector recreated under its old name (trace T17).
    pub(crate) fn is_covered_by(&self, executed: i64) -> bool {
        ablate!(NoFloor => return false);
        ablate!(EqualIsAboveFloor => return executed > self.sequence());
        executed >= self.sequence()
    }

    pub(crate) fn uid(&self) -> &str {
        self.stored.metadata.uid.as_deref().unwrap_or_default()
    }

    pub(crate) fn name(&self) -> String {
        self.stored.name_any()
    }

    pub(crate) fn vector(&self) -> &str {
        &self.stored.spec.vector
    }

    pub(crate) fn key(&self) -> Key<VectorPromotion> {
        Key::of(&*self.stored)
    }

    pub(crate) fn reference(&self) -> ObjectRef {
        ObjectRef::of(&*self.stored)
    }

    pub(crate) fn version(&self) -> Version {
        Version::of(&*self.stored)
    }

    pub(crate) fn is_deleting(&self) -> bool {
        self.stored.metadata.deletion_timestamp.is_some()
    }

    /// Returns whether the member can be superseded: it is live, not in progress and not being deleted.
    pub(crate) fn is_pending(&self) -> bool {
        !self.phase.is_terminal() && self.phase != Phase::InProgress && !self.is_deleting()
    }

    /// Returns whether every gate has passed, whether or not the target resolved last time (P25).
    pub(crate) fn may_start(&self) -> bool {
        ablate!(GateIsOpen => return self.is_pending());
        matches!(self.phase, Phase::Ready | Phase::Blocked) && self.gate_is_open() && !self.is_deleting()
    }

    /// Returns whether all gates are open: approval, the source gate and the policies of the Stage.
    pub(crate) fn gate_is_open(&self) -> bool {
        self.approval_is_open() && !awaits_source(&self.stored) && !awaits_clearance(&self.stored)
    }

    /// Returns whether the member is pending and its source gate is closed (R70).
    pub(crate) fn waits_for_source(&self) -> bool {
        self.is_pending() && self.phase != Phase::Unknown && awaits_source(&self.stored)
    }

    /// Returns whether the member is approved or needs no approval.
    pub(crate) fn approval_is_open(&self) -> bool {
        gate_is_open(self.conditions(), needs_approval(&self.stored))
    }

    /// Returns whether it lacks an approval that the flow itself would not need, as an editor's promotion does. Such a member ends
    /// no rejection of another vector (P18).
    pub(crate) fn is_unapproved_in(&self, config: &VectorPromotionConfig) -> bool {
        !requires_approval(config) && !self.approval_is_open() && !self.stored.has(&OFFER)
    }

    pub(crate) fn succeeded(&self) -> Option<&Condition> {
        condition(self.conditions(), condition_type::SUCCEEDED)
    }

    /// Returns the trusted time of the last transition of `Succeeded`, from which deadlines, delays and TTLs count
    /// (P21).
    pub(crate) fn since(&self, now: Timestamp) -> Option<Timestamp> {
        self.succeeded().map(|succeeded| trusted_time(succeeded.last_transition_time.0, &self.stored, now))
    }

    /// Returns the last resumption, with its trusted time.
    pub(crate) fn last_attempt(&self, now: Timestamp) -> Option<Attempt> {
        Attempt::trusted_of(&self.stored, now)
    }

    /// Returns the counter in `annotation`, or 0 if it is absent or not a number.
    pub(crate) fn count(&self, annotation: &str) -> u32 {
        self.stored.annotations().get(annotation).and_then(|text| text.parse().ok()).unwrap_or(0)
    }
}
