//! The gates that every Stage with a policy has (G23, G31, G45).

use konfidence_types::{SucceededReason, VectorPromotion, annotation};
use kube::ResourceExt;

use super::served::has_gone_back;
use super::{GateState, Gates};
use crate::marks::{CLEARED, Marked, REQUESTED_BY, ROLLBACK, is_rolled_back, vector_history};
use crate::policy::snapshot::outcome;

impl Gates<'_> {
    /// Returns whether a promotion calls itself a rollback, and the Stage has really had its vector.
    pub(in crate::policy) fn is_rollback(&self, promotion: &VectorPromotion) -> bool {
        let (stage, vector) = (&self.view.stage, &promotion.spec.vector);
        // Without delivery, a Stage has no status.
        let mut succeeded =
            self.view.promotions.iter().filter(|it| outcome(it) == Some(SucceededReason::PromotionSucceeded.as_str()));
        let is_undelivered = vector_history(stage).is_empty() && self.view.rollout().is_none();
        promotion.has(&ROLLBACK)
            && *vector != stage.spec.vector
            && (vector_history(stage).contains(vector)
                || (is_undelivered && succeeded.any(|it| it.spec.vector == *vector)))
    }

    pub(super) fn built_in(&self, promotion: &VectorPromotion) -> Vec<GateState> {
        let (view, mut closed) = (self.view, Vec::new());
        if is_rolled_back(&view.stage, &promotion.spec.vector) {
            closed.push(GateState::built_in(
                "rolled-back",
                "RolledBack",
                "this vector was rolled back here; promote another".into(),
            ));
        }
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
        if let Some(rollout) = view.rollout()
            && view.is_changing()
            && !view.has_failed()
            && !self.is_rollback(promotion)
        {
            let state = GateState::built_in(
                "rollout",
                "RolloutRunning",
                format!("the rollout of {} has to end first", view.vector()),
            );
            closed.push(GateState { overriders: rollout.overriders.clone(), ..state });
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
        let mut earlier = own.filter(|it| it.sequence < spec.sequence).map(|it| &*it.vector).chain([view.vector()]);
        stage.is_some_and(|stage| has_gone_back(stage, &spec.vector))
            || view.sources.get(&spec.source).is_some_and(|now| *now != spec.vector && earlier.any(|it| it == now))
    }
}
