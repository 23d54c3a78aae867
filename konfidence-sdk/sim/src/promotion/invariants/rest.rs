//! The invariants of a flow at rest: liveness, the stored number and the mirrors.

use std::sync::Arc;

use konfidence_sdk_core::promotion::{
    Overrule, Phase, Records, conditions_of, gate_is_open, needs_approval, requires_approval,
};
use konfidence_sdk_core::store::Key;
use konfidence_types::{MAX_SEQUENCE, Stage, VectorPromotion, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;

use super::{config_key, is_member};
use crate::{Violation, violates};

/// Returns whether a promotion was started, or is live with an open gate.
fn has_passed(promotion: &VectorPromotion, phase: Phase) -> bool {
    phase.was_started() || (!phase.is_terminal() && gate_is_open(conditions_of(promotion), needs_approval(promotion)))
}

/// One config and its members, after controllers have nothing left to do.
pub struct FlowAtRest<'a> {
    pub(in crate::promotion) key: &'a Key<VectorPromotionConfig>,
    /// `None` if the config is absent or being deleted.
    pub(in crate::promotion) config: Option<Arc<VectorPromotionConfig>>,
    /// Ordered by sequence, lowest first.
    pub(in crate::promotion) members: Vec<(Arc<VectorPromotion>, Phase)>,
}

impl<'a> FlowAtRest<'a> {
    /// Selects the members of the flow under `key` from all existing promotions.
    pub fn new(
        key: &'a Key<VectorPromotionConfig>,
        config: Option<Arc<VectorPromotionConfig>>,
        promotions: impl Iterator<Item = Arc<VectorPromotion>>,
    ) -> Self {
        let config = config.filter(|config| config.metadata.deletion_timestamp.is_none());
        let owner = config.as_ref().and_then(|config| config.uid());
        let members = promotions.filter(|it| config_key(it) == *key && is_member(it, owner.as_deref()));
        let mut members: Vec<_> = members.map(|it| (Arc::clone(&it), Phase::of_promotion(&it))).collect();
        members.sort_by_key(|(promotion, _)| (promotion.spec.sequence, promotion.uid()));
        Self { key, config, members }
    }

    /// Checks that nothing runs, is ready, or is live below a success (S6), and the config's status (P40, P41, R14).
    pub fn check(&self) -> Result<(), Violation> {
        let succeeded = self.newest(|_, phase| phase == Phase::Succeeded).map(|newest| newest.spec.sequence);
        for (promotion, phase) in &self.members {
            if *phase == Phase::InProgress {
                return violates("S6", format!("{} stays in progress", promotion.name_any()));
            }
            if !phase.is_terminal() && Some(promotion.spec.sequence) <= succeeded {
                return violates("S6", format!("{} stays {phase:?} below a success", promotion.name_any()));
            }
        }
        self.check_none_left_in(&[Phase::Ready])?;
        self.check_status()
    }

    /// Checks that no member is in one of `phases`, unless the config is suspended (S6).
    pub fn check_none_left_in(&self, phases: &[Phase]) -> Result<(), Violation> {
        match self.members.iter().find(|(_, phase)| phases.contains(phase)) {
            Some((left, phase)) if !self.is_suspended() => {
                violates("S6", format!("{} stays {phase:?}", left.name_any()))
            }
            _ => Ok(()),
        }
    }

    /// Checks that `target` has the source's vector `wanted`, unless a user or the end of the numbers prevents it (S6).
    pub fn check_target(&self, target: &Stage, wanted: &str) -> Result<(), Violation> {
        let Some(config) = &self.config else { return Ok(()) };
        let last = self.members.iter().rfind(|(promotion, _)| promotion.spec.target == config.spec.target);
        let is_rejected = last.is_some_and(|(last, phase)| *phase == Phase::Rejected && last.spec.vector == wanted);
        let record = Records::of(target).named(self.key.name()).filter(|it| self.may_hold(&it.promotion, it.sequence));
        let recorded = record.and_then(|record| record.hold).map(|hold| hold.overrules);
        let is_held = self.holds().map(|(_, hold)| hold).chain(recorded).any(|hold| hold.vector == wanted);
        let is_exhausted = self.members.last().is_some_and(|(newest, _)| newest.spec.sequence == MAX_SEQUENCE);
        if target.spec.vector == wanted || self.is_suspended() || is_rejected || is_held || is_exhausted {
            return Ok(());
        }
        violates(
            "S6",
            format!("{} is at rest, its source has {wanted} and its target {:?}", self.key, target.spec.vector),
        )
    }

    /// Returns the holds of the members, each with its position (P52).
    pub(in crate::promotion) fn holds(&self) -> impl Iterator<Item = (usize, Overrule)> {
        self.members.iter().enumerate().filter_map(|(at, (promotion, phase))| {
            let hold = Overrule::of(promotion)?;
            let counts = has_passed(promotion, *phase) || (at + 1 == self.members.len() && !phase.is_terminal());
            (counts && self.may_hold(&promotion.uid()?, promotion.spec.sequence)).then_some((at, hold))
        })
    }

    /// Returns whether neither a release nor a higher member has ended the hold of a promotion.
    fn may_hold(&self, uid: &str, sequence: i64) -> bool {
        let Some(config) = &self.config else { return false };
        let released = config.annotations().get(annotation::RELEASED);
        let last = self.newest(|promotion, phase| requires_approval(config) || has_passed(promotion, phase));
        released.is_none_or(|uids| uids.split(',').all(|it| it != uid))
            && last.is_none_or(|last| last.spec.sequence <= sequence)
    }

    fn is_suspended(&self) -> bool {
        self.config.as_ref().is_some_and(|config| config.spec.suspend == Some(true))
    }

    fn newest(&self, test: impl Fn(&VectorPromotion, Phase) -> bool) -> Option<&Arc<VectorPromotion>> {
        self.members.iter().rfind(|(promotion, phase)| test(promotion, *phase)).map(|(promotion, _)| promotion)
    }

    fn check_status(&self) -> Result<(), Violation> {
        let Some(config) = &self.config else { return Ok(()) };
        let Some(status) = &config.status else {
            return violates("P2", format!("{} has no status", self.key));
        };
        let highest = self.members.last().map_or(0, |(promotion, _)| promotion.spec.sequence);
        if status.sequence.unwrap_or(-1) < highest {
            return violates("R14", format!("{} stores sequence {:?}, not {highest}", self.key, status.sequence));
        }
        let has_result =
            |promotion: &VectorPromotion, _| conditions_of(promotion).iter().any(|it| it.type_ == "Succeeded");
        // Without a result in the set the last mirrored one stays, and none is blanked (P42).
        if let Some(acting) = self.newest(has_result)
            && status.last_promotion_conditions != conditions_of(acting)
        {
            return violates("P40", format!("{} does not mirror {}", self.key, acting.name_any()));
        }
        if let Some(succeeded) = self.newest(|_, phase| phase == Phase::Succeeded)
            && status.last_successful_promotion_conditions != conditions_of(succeeded)
        {
            return violates("P41", format!("{} does not mirror {}", self.key, succeeded.name_any()));
        }
        Ok(())
    }
}
