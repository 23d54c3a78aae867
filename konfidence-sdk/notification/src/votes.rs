//! Whether approvers still have to vote. They may have done so while the source stage was checking the vector (V125).

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk_core::marks::rollbacks::is_rollback;
use konfidence_sdk_core::marks::{GATED, Marked, vector_history};
use konfidence_sdk_core::release::eligibility::consent::asks_for_votes;
use konfidence_types::policy::{Approvals, GateRecord, RecordType, StagePolicy};
use konfidence_types::{Stage, VectorPromotion};
use kube::ResourceExt;

/// Returns whether a gate of `promotion` to `stage` has fewer votes than it requires. This opens no gate: only `policy` does that.
pub(super) fn lacks_votes(
    promotion: &VectorPromotion,
    stage: &Stage,
    policies: &[Arc<StagePolicy>],
    records: &[Arc<GateRecord>],
) -> bool {
    let target = &promotion.spec.target;
    let uid = promotion.uid().unwrap_or_default();
    let is_short = |gate: &Approvals| {
        let votes = records.iter().map(|it| &it.spec).filter(|it| it.type_ == RecordType::Vote && it.attempt == uid);
        let members = votes
            .map(|vote| &vote.author)
            .filter(|author| gate.groups.is_empty() || gate.groups.iter().any(|group| author.groups.contains(group)));
        let names: BTreeSet<_> = members.map(|author| &author.name).collect();
        names.len() < usize::try_from(gate.required).unwrap_or(0)
    };
    let is_rollback = is_rollback(promotion, stage, &vector_history(stage));
    let selecting = policies.iter().filter(|it| !it.spec.lifted && it.spec.target.selects(&target.landscape, stage));
    let mut gates = selecting.flat_map(|policy| &policy.spec.gates).filter_map(|gate| gate.approvals.as_ref());
    promotion.has(&GATED)
        && gates.any(|gate| asks_for_votes(gate, Some(promotion), stage, is_rollback) && is_short(gate))
}
