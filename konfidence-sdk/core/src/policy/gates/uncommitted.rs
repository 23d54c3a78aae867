//! The gates of a vector that git has yet to get. It may wait for days, and they may change meanwhile (V48, V77).

use konfidence_types::{SucceededReason, VectorPromotion};
use kube::ResourceExt;

use super::{GateState, Gates};
use crate::marks::ledger::Ledger;
use crate::marks::rollbacks::is_rollback;
use crate::marks::vector_history;
use crate::policy::snapshot::outcome;

/// A release that has started, and waits for its commit or its merge.
pub(in crate::policy) struct Uncommitted<'a> {
    /// The id of its vector.
    pub(in crate::policy) id: String,
    pub(in crate::policy) vector: String,
    /// `None`: it has been deleted.
    pub(in crate::policy) promotion: Option<&'a VectorPromotion>,
    /// What an override for it is bound to.
    pub(in crate::policy) attempt: String,
    pub(in crate::policy) gates: Vec<GateState>,
}

impl<'a> Gates<'a> {
    /// Returns the gates that ask about the vector of the Stage. A revert and a rollback have none.
    pub(super) fn of_uncommitted(&self) -> Vec<GateState> {
        let (view, writer) = (self.view, self.view.writer());
        let goes_back = || {
            writer.is_some_and(|writer| is_rollback(writer, &*view.stage, &vector_history(&view.stage)))
                || view.active_vector().is_some_and(|active| active.vector == view.vector())
        };
        if view.awaits_commit() && !goes_back() {
            self.of_versions(Some(view.vector()), writer, false)
        } else {
            Vec::new()
        }
    }

    /// Returns the release of the vector that the Stage asks for, until git has that.
    pub(in crate::policy) fn wanted(&self) -> Option<Uncommitted<'a>> {
        let view = self.view;
        (view.awaits_commit() && !view.has_failed()).then(|| Uncommitted {
            id: view.id(),
            vector: view.vector().into(),
            promotion: view.writer(),
            attempt: view.written_attempt(),
            gates: self.of_traffic(),
        })
    }

    /// Returns the release whose pull request has stayed open although the Stage asks for a newer vector.
    pub(in crate::policy) fn overtaken(&self) -> Option<Uncommitted<'a>> {
        let overtaken = Ledger::of(&*self.view.stage).overtaken.filter(|overtaken| overtaken.id != self.view.id())?;
        Some(self.of_started(overtaken.id, overtaken.vector, overtaken.left.is_some()))
    }

    /// Returns the names of the gates that would hold `vector`, which a person has merged.
    pub(in crate::policy) fn closed_at_merge(&self, vector: &str) -> Vec<String> {
        let stage = &*self.view.stage;
        let goes_back = self.started_by(vector).is_some_and(|it| is_rollback(it, stage, &vector_history(stage)));
        let gates = self.of_started(String::new(), vector.into(), goes_back).gates;
        gates.into_iter().filter(|gate| !gate.passes()).map(|gate| gate.name).collect()
    }

    /// Returns the newest promotion that has written `vector`.
    fn started_by(&self, vector: &str) -> Option<&'a VectorPromotion> {
        self.view.promotions.iter().map(|promotion| &**promotion).find(|promotion| {
            promotion.spec.vector == vector && outcome(promotion) == Some(SucceededReason::PromotionSucceeded.as_str())
        })
    }

    fn of_started(&self, id: String, vector: String, goes_back: bool) -> Uncommitted<'a> {
        let promotion = self.started_by(&vector);
        let attempt = promotion.and_then(ResourceExt::uid).unwrap_or_else(|| id.clone());
        let mut gates = self.common.clone();
        if !goes_back {
            gates.extend(self.of_versions(Some(&vector), promotion, false));
        }
        let gates = self.with_overrides(&attempt, gates.into_iter());
        Uncommitted { id, vector, promotion, attempt, gates }
    }
}
