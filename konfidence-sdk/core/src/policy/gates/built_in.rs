//! The gates that every Stage with a policy has (G23, G31, G45), and the withdrawal of a vector that is on its way (G56).

use konfidence_types::deployer::DeployerReason::WaitingForMerge;
use konfidence_types::git::COMMIT;
use konfidence_types::{SucceededReason, VectorPromotion, annotation, condition, condition_type};
use kube::ResourceExt;

use super::{GateState, Gates};
use crate::kernel::{controller_of, is_controlled_by};
use crate::marks::apps::{ADOPTED, IN_GIT};
use crate::marks::holds::Hold;
use crate::marks::incidents::is_rollback_stuck;
use crate::marks::ledger::Ledger;
use crate::marks::rollbacks::{in_git, is_rollback, yields_to_rollback};
use crate::marks::{
    CLEARANCE, CLEARED, GATED, Marked, RECALLED, REQUESTED_BY, ROLLBACK, awaits_source, generation, has_gone_back,
    is_rolled_back, vector_history,
};
use crate::policy::snapshot::{outcome, promotion_condition};
use crate::release::eligibility::Consent;

impl Gates<'_> {
    /// Returns whether a promotion calls itself a rollback, and the Stage has really had its vector.
    pub(in crate::policy) fn is_rollback(&self, promotion: &VectorPromotion) -> bool {
        let (stage, vector) = (&self.view.stage, &promotion.spec.vector);
        // Without delivery, a Stage has no status.
        let mut succeeded =
            self.view.promotions.iter().filter(|it| outcome(it) == Some(SucceededReason::PromotionSucceeded.as_str()));
        let is_undelivered =
            vector_history(stage).is_empty() && self.view.rollout().is_none() && !self.view.is_remote();
        // The Stage may still ask git for the vector of a rollback that was aborted (V75).
        let is_other = *vector != stage.spec.vector || in_git(&**stage).is_some_and(|present| present != *vector);
        is_other
            && (is_rollback(promotion, &**stage, &vector_history(stage))
                || (promotion.has(&ROLLBACK) && is_undelivered && succeeded.any(|it| it.spec.vector == *vector)))
    }

    /// Returns whether the Stage has been taken back after a failed watch, and that vector is not active yet (G54).
    pub(in crate::policy) fn is_returning(&self) -> bool {
        let (view, recall) = (self.view, self.view.stage.value(&RECALLED));
        recall
            .is_some_and(|it| it.generation + 1 == generation(&*view.stage) && it.to.as_deref() == Some(view.vector()))
            && view.is_changing()
            && view.cleared().is_some_and(|cleared| cleared.rollback)
    }

    /// Returns whether nothing but the policies holds a promotion. One that cannot start would block the Stage with its clearance.
    pub(in crate::policy) fn could_start(&self, promotion: &VectorPromotion) -> bool {
        let needs_approval =
            promotion.spec.require_approval || promotion.annotations().contains_key(annotation::REQUIRES_APPROVAL);
        let config = self.view.configs.get(&promotion.spec.vector_promotion_config_name);
        promotion.has(&GATED)
            && promotion_condition(promotion, condition_type::APPROVED)
                .map_or(!needs_approval, |it| it.status == "True")
            && !awaits_source(promotion)
            && !(self.has_waiting_rollback && yields_to_rollback(promotion))
            && config.is_none_or(|it| it.spec.suspend != Some(true) && it.metadata.deletion_timestamp.is_none())
            && (controller_of(promotion).is_none()
                || config.is_some_and(|config| is_controlled_by(promotion, &**config)))
    }

    /// Returns why the vector that is being rolled out is no longer wanted (G56).
    pub(in crate::policy) fn withdrawal(&self) -> Option<String> {
        let (view, pending) = (self.view, self.view.pending());
        // What an app has committed stays, and the domain `git` withdraws what it has not (V32).
        let cleared = view.cleared().filter(|_| !pending.is_empty() && !view.stage.has(&IN_GIT))?;
        let writer = view.promotions.iter().find(|it| it.metadata.uid.as_ref() == Some(&cleared.promotion))?;
        let overrides = writer.value(&CLEARANCE).unwrap_or_default().overrides;
        if self.has_source_gone_back(writer) && !overrides.iter().flat_map(|it| &it.gates).any(|gate| gate == "source")
        {
            return Some(format!("{} has gone back from this vector", writer.spec.source));
        }
        let active = &view.active_vector().filter(|active| active.vector != view.vector())?.vector;
        let asking = pending.into_iter().find(|it| {
            it.spec.vector == *active
                && it.has(&REQUESTED_BY)
                && !it.has(&ROLLBACK)
                && it.creation_timestamp() >= writer.creation_timestamp()
                && self.could_start(it)
        })?;
        Some(format!("promotion {} asks for the vector that is still active", asking.name_any()))
    }

    pub(super) fn rolled_back(&self, vector: &str) -> Option<GateState> {
        let message = "this vector was rolled back here; promote another";
        is_rolled_back(&self.view.stage, vector)
            .then(|| GateState::built_in("rolled-back", "RolledBack", message.into()))
    }

    pub(super) fn built_in(&self, promotion: &VectorPromotion) -> Vec<GateState> {
        // No person has decided against a vector that has failed its watch, so whoever may retry an abort may retry that (V98).
        let has_failed = || {
            let mut failures = Ledger::of(&*self.view.stage).failures.into_iter();
            failures.any(|failure| failure.vector == promotion.spec.vector && failure.cause.is_some())
        };
        let rolled_back = self.rolled_back(&promotion.spec.vector);
        let rolled_back = rolled_back.filter(|_| !(Consent::of(promotion).names_version && has_failed()));
        let (view, mut closed) = (self.view, Vec::from_iter(rolled_back));
        if self.has_source_gone_back(promotion) {
            let message = format!("{} has gone back from this vector; reject the promotion", promotion.spec.source);
            closed.push(GateState::built_in("source", "SourceWentBack", message));
        }
        // Within one config the sequence decides. This keeps a waiting release from replacing the hotfix of another config.
        let last = view.stage.value(&CLEARED).and_then(|cleared| cleared.created);
        if last.zip(promotion.creation_timestamp()).is_some_and(|(last, created)| created.0 < last) {
            let message =
                "a newer promotion has written the Stage; reject this one, and retry it if it is still wanted";
            closed.push(GateState::built_in("order", "Overtaken", message.into()));
        }
        let attempt = view.attempt().map(|progress| progress.rollout);
        let is_running = attempt.is_some() || view.awaits_return() || (view.is_changing() && view.rollout().is_some());
        let is_stuck = view.stage.status.as_ref().is_some_and(|it| is_rollback_stuck(&*view.stage, &it.conditions));
        // A vector whose pull request is open has not begun, so a newer one replaces it (V11).
        let commit = view.stage.status.as_ref().and_then(|status| condition(&status.conditions, COMMIT));
        let is_unmerged = commit.is_some_and(|it| {
            it.reason == WaitingForMerge.as_str() && it.observed_generation == view.stage.metadata.generation
        });
        // Neither has one that the domain `git` holds, and an approval has to be able to offer it again (V47).
        let is_unmerged = is_unmerged || Hold::of(&view.stage).is_some();
        // Nothing aborts an adopted vector that never gets ready, so it must not keep its correction out (V31).
        let is_unready_adoption = view.stage.has(&ADOPTED) && view.is_changing() && view.candidate().is_none();
        if is_running
            && !is_stuck
            && !is_unready_adoption
            && !is_unmerged
            && !view.has_failed()
            && !self.is_rollback(promotion)
        {
            let state = GateState::built_in(
                "rollout",
                "RolloutRunning",
                format!("the rollout of {} has to end first", view.vector()),
            );
            closed.push(GateState {
                overriders: view.rollout().or(attempt.as_ref()).and_then(|it| it.overriders.clone()),
                ..state
            });
        }
        closed
    }

    fn has_source_gone_back(&self, promotion: &VectorPromotion) -> bool {
        let (view, spec) = (self.view, &promotion.spec);
        if promotion.has(&REQUESTED_BY)
            || promotion.has(&ROLLBACK)
            || promotion.annotations().contains_key(annotation::OVERRULES)
        {
            return false;
        }
        let stage =
            spec.source.landscape.as_ref().and_then(|it| view.others.get(&view.name.other(it, &spec.source.name)));
        let own = view
            .promotions
            .iter()
            .map(|it| &it.spec)
            .filter(|it| it.vector_promotion_config_name == spec.vector_promotion_config_name);
        let present = [view.vector()].into_iter().chain(view.active_vector().map(|active| &*active.vector));
        let mut earlier = own.filter(|it| it.sequence < spec.sequence).map(|it| &*it.vector).chain(present);
        // A source may only be asking git for an earlier vector. The domain `git` holds its version meanwhile (V76).
        let is_request = stage.is_some_and(|stage| in_git(&**stage).is_some_and(|it| it != stage.spec.vector));
        stage.is_some_and(|stage| has_gone_back(stage, &spec.vector))
            || !is_request
                && view.sources.get(&spec.source).is_some_and(|now| *now != spec.vector && earlier.any(|it| it == now))
    }
}
