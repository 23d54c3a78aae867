//! Whether approvers still have to vote. They may have done so while the source stage was checking the vector (V125).

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk_core::marks::{GATED, Marked};
use konfidence_types::VectorPromotion;
use konfidence_types::policy::{Approvals, GateRecord, RecordType, StagePolicy};
use kube::ResourceExt;

/// Returns whether a gate of `promotion` has fewer votes than it requires. This opens no gate: only `policy` does that.
pub(super) fn lacks_votes(
    promotion: &VectorPromotion,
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
    let covering =
        policies.iter().filter(|it| !it.spec.lifted && it.spec.target.covers(&target.landscape, &target.name));
    let mut gates = covering.flat_map(|policy| &policy.spec.gates).filter_map(|gate| gate.approvals.as_ref());
    promotion.has(&GATED) && gates.any(is_short)
}
