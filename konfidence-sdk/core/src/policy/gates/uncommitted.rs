//! The gates of a vector that git has yet to get. It may wait for days, and they may change meanwhile (V48, V77).

use konfidence_types::{SucceededReason, VectorPromotion};
use kube::ResourceExt;

use super::{GateState, Gates};
use crate::internal::marks::ledger::Ledger;
use crate::internal::marks::rollbacks::is_rollback;
use crate::internal::marks::vector_history;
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
        let view = self.view;
        let overtaken = Ledger::of(&*view.stage).overtaken.filter(|overtaken| overtaken.id != view.id())?;
        let promotion = view.promotions.iter().map(|promotion| &**promotion).find(|promotion| {
            promotion.spec.vector == overtaken.vector
                && outcome(promotion) == Some(SucceededReason::PromotionSucceeded.as_str())
        });
        let attempt = promotion.and_then(ResourceExt::uid).unwrap_or_else(|| overtaken.id.clone());
        let mut gates = self.common.clone();
        if overtaken.left.is_none() {
            gates.extend(self.of_versions(Some(&overtaken.vector), promotion, false));
        }
        let gates = self.with_overrides(&attempt, gates.into_iter());
        Some(Uncommitted { id: overtaken.id, vector: overtaken.vector, promotion, attempt, gates })
    }
}
