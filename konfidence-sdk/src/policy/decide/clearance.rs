//! The one clearance of a Stage (G5, G6).

use jiff::SignedDuration;
use konfidence_types::{SucceededReason, VectorPromotion, annotation, condition_type};
use kube::ResourceExt;

use super::{Checked, Rules, warnings};
use crate::clock::after;
use crate::kernel::{Step, Write, controller_of, is_controlled_by};
use crate::marks::{CLEARANCE, Clearance, GATED, Marked, awaits_source};
use crate::policy::snapshot::{outcome, promotion_condition};
use crate::policy::{Action, GateState, Live};
use crate::store::ObjectRef;

/// Maximum time from the reads of a clearance to the start of its promotion.
const LIFETIME: SignedDuration = SignedDuration::from_mins(1);

impl Rules<'_> {
    pub(super) fn clear(&mut self) -> Checked {
        let (view, pending) = (self.view, self.view.pending());
        let Some(mark) = view.mark().filter(|_| !pending.is_empty()) else { return Ok(()) };
        self.gates.next_change(&[]).into_iter().for_each(|time| self.plan.wake_at(time));
        let is_busy = view
            .promotions
            .iter()
            .any(|it| it.has(&GATED) && outcome(it) == Some(SucceededReason::PromotionRunning.as_str()));
        let open = |promotion: &VectorPromotion| {
            Some(self.gates.of_promotion(promotion)).filter(|it| it.iter().all(GateState::passes))
        };
        let mut startable: Vec<_> =
            pending.iter().map(|it| &***it).filter(|it| !is_busy && self.could_start(it)).collect();
        // The newest chooses the config. Within that the sequence decides, because a restore shuffles the times of creation.
        let config = startable.iter().find(|it| open(it).is_some()).map(|it| &it.spec.vector_promotion_config_name);
        startable.retain(|it| Some(&it.spec.vector_promotion_config_name) == config);
        startable.sort_by_key(|it| it.spec.sequence);
        let chosen = startable.into_iter().rev().find_map(|it| Some((it, open(it)?)));

        let is_chosen =
            |it: &VectorPromotion| chosen.as_ref().is_some_and(|(chosen, _)| chosen.metadata.uid == it.metadata.uid);
        for other in pending.iter().filter(|it| it.has(&CLEARANCE) && !is_chosen(it)) {
            self.confirm()?;
            self.plan.push(Step::write(Action::Withdraw, Write::edit(&***other, |it| it.put(&CLEARANCE, None))));
        }
        let Some((promotion, gates)) = chosen else { return Ok(()) };
        if let Some(stored) =
            promotion.value(&CLEARANCE).filter(|it| it.is_for(&view.stage) && !it.has_expired(self.now))
        {
            self.plan.wake_at(stored.until);
            return Ok(());
        }
        self.confirm()?;
        let longest = after(self.now, LIFETIME);
        let clearance = Clearance {
            digest: mark.digest,
            stage_uid: view.stage.uid().unwrap_or_default(),
            stage_generation: view.stage.metadata.generation.unwrap_or(1),
            until: self.gates.next_change(&gates).map_or(longest, |end| end.min(longest)),
            rollback: self.gates.is_rollback(promotion),
        };
        let warnings = warnings(&ObjectRef::of(promotion), &gates);
        let action = if warnings.is_empty() { Action::Clear } else { Action::Override };
        self.plan.push(
            Step::write(action, Write::edit(promotion, |it| it.put(&CLEARANCE, Some(&clearance))))
                .with_events(warnings),
        );
        Ok(())
    }

    fn confirm(&self) -> Checked {
        ablate!(ClearsOnCaches => return Ok(()));
        self.facts.settled(Live).map(drop)
    }

    /// Returns whether nothing but the policies holds a promotion. One that cannot start would block the Stage with its clearance.
    fn could_start(&self, promotion: &VectorPromotion) -> bool {
        let needs_approval =
            promotion.spec.require_approval || promotion.annotations().contains_key(annotation::REQUIRES_APPROVAL);
        let config = self.view.configs.get(&promotion.spec.vector_promotion_config_name);
        promotion.has(&GATED)
            && promotion_condition(promotion, condition_type::APPROVED)
                .map_or(!needs_approval, |it| it.status == "True")
            && !awaits_source(promotion)
            && config.is_none_or(|it| it.spec.suspend != Some(true) && it.metadata.deletion_timestamp.is_none())
            && (controller_of(promotion).is_none()
                || config.is_some_and(|config| is_controlled_by(promotion, &**config)))
    }
}
