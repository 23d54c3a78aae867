//! The gates for a change that a person proposes in a pull request (V53).

use std::sync::Arc;

use async_trait::async_trait;
use konfidence_types::{Stage, VectorPromotion};

use super::{GateKind, GateState, Gates};
use crate::kernel::{Reader, Reconciler};
use crate::marks::vector_history;
use crate::policy::snapshot::Policy;
use crate::policy::{Policies, StageName, load};
use crate::release::proposed::{ClosedGate, GateReader, ProposedChange, StageAddress};
use crate::store::StoreError;

impl Gates<'_> {
    /// An override belongs to one promotion, so none counts here. The emergency exit is the git host's own bypass.
    fn closed_for(&self, change: &ProposedChange) -> Vec<ClosedGate> {
        let mut promotion = None;
        let of_change = match change {
            ProposedChange::Files => Vec::new(),
            ProposedChange::UnknownVersions => self.of_vector(None),
            ProposedChange::Versions { vector, containing, goes_back } => {
                promotion = self.promotion_of(vector);
                self.of_proposed_vector(vector, containing, *goes_back, promotion)
            }
        };
        let closed = self.common.iter().cloned().chain(of_change).filter(|gate| !gate.is_open);
        closed
            .map(|gate| ClosedGate {
                counts_votes: gate.kind == GateKind::Approvals,
                has_promotion: promotion.is_some(),
                name: gate.name,
                message: gate.message,
            })
            .collect()
    }

    /// Returns the promotion of `vector` that waits, or that the Stage follows now.
    fn promotion_of(&self, vector: &str) -> Option<&VectorPromotion> {
        let written = self.view.cleared().map(|cleared| cleared.promotion);
        let followed = self.view.promotions.iter().filter(|it| written.is_some() && it.metadata.uid == written);
        self.view.pending().into_iter().chain(followed).find(|it| it.spec.vector == vector).map(|it| &**it)
    }

    fn of_proposed_vector(
        &self,
        vector: &str,
        containing: &[String],
        goes_back: bool,
        promotion: Option<&VectorPromotion>,
    ) -> Vec<GateState> {
        let is_rollback = goes_back && vector_history(&self.view.stage).iter().any(|earlier| earlier == vector);
        let mut gates = self.of_versions(Some(vector), promotion, is_rollback);
        for other in containing {
            for (gate, for_other) in gates.iter_mut().zip(self.of_versions(Some(other), None, is_rollback)) {
                // Votes belong to one promotion.
                gate.is_open |=
                    for_other.is_open && gate.reason != "ReportedFailure" && gate.kind != GateKind::Approvals;
            }
        }
        gates.extend(self.rolled_back(vector).filter(|_| self.view.mark().is_some()));
        gates
    }
}

fn name_of(stage: &StageAddress) -> StageName {
    StageName::new(&stage.project, &stage.landscape, &stage.name)
}

#[doc(hidden)]
#[async_trait]
impl GateReader for Reconciler<Policies> {
    async fn read_stage(&self, stage: &StageAddress) -> Result<Option<Arc<Stage>>, StoreError> {
        load::stage(&Reader::cached(self.store()), &name_of(stage)).await
    }

    async fn closed_gates(
        &self,
        stage: &StageAddress,
        change: &ProposedChange,
    ) -> Result<Option<Vec<ClosedGate>>, StoreError> {
        let (read, name) = (Reader::cached(self.store()), name_of(stage));
        let Some(mut view) = load::stage_view(&read, &name).await? else { return Ok(None) };
        let upstream = view.policies.iter().flat_map(Policy::upstream);
        let upstream: Vec<_> = upstream.map(|served_in| name.other(&served_in.landscape, &served_in.name)).collect();
        for other in upstream {
            view.others.extend(load::stage(&read, &other).await?.map(|found| (other, found)));
        }
        Ok(Some(Gates::new(&view, self.clock().now()).closed_for(change)))
    }
}
