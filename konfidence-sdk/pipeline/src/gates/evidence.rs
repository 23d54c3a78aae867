//! The gate of evidence. Argo CD verifies nothing, so the artifact and its signatures are read before it gets them (K39).

use konfidence_types::Time;
use konfidence_types::pipeline::{EvidenceReason, HistoryEntry};
use kube::core::ResourceExt;

use super::{Case, Gate, Witness};
use crate::records::{Claim, Subject, Work};

pub(crate) fn evaluate(case: &Case<'_>, witness: &dyn Witness) -> Gate {
    let (preparation, name) = (case.preparation, case.preparation.name_any());
    let attestations = preparation.status.iter().flat_map(|status| &status.attestations);
    let signature =
        attestations.filter(|it| it.type_ == "Signature").map(|it| Claim::signature(&it.digest)).next_back();
    let mut parts = vec![("artifact", Some(Work::Find)), ("signature", signature.map(Work::Verify))];
    if preparation.spec.promotion.approvals.is_some() {
        let attestation = preparation.approval().and_then(|state| state.attestation.as_ref());
        parts.push((
            "approval attestation",
            attestation.map(|it| Work::Verify(Claim::approval(&it.digest, preparation))),
        ));
    }
    // A rollback skips the upstream stages, so a digest in a status is not proof enough for it.
    if let Some(record) = case.promoted_before() {
        let entry = HistoryEntry::new(preparation, Time(case.now));
        let claim = Claim::promotion(record, &case.full_name(&case.order.name_any()), &entry);
        parts.push(("earlier promotion record", Some(Work::Verify(claim))));
    }
    let held = parts.into_iter().filter_map(|(what, work)| {
        let subject = format!("the {what} of {name}");
        let Some(work) = work else {
            return Some(Gate::unwritten(format!("{subject} is not written yet")));
        };
        Some(
            witness
                .ask(&Subject::from(preparation).request(work))
                .err()?
                .about(subject)
                .remedied("render a new Preparation"),
        )
    });
    let verified = || Gate::open(EvidenceReason::SignaturesVerified, "the artifact exists, and its signatures verify");
    held.min_by_key(|gate| gate.state).unwrap_or_else(verified)
}
