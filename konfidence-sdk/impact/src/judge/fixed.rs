//! Immutable fields, and the size of a PVC, which can only grow.

use super::Effect::{CannotBeUndone, EndangersData, Interrupts, Refused};
use super::{Comparison, Effect, Report, installers};
use crate::object::view::{Claim, Workload};
use crate::object::{Kind, Object, Type};
use crate::predict::changed_immutable_fields;
use crate::rules::{self, Fact};

const SIZE: &str = "spec.resources.requests.storage";

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for (running, wanted) in comparison.pairs() {
        if comparison.is_copied(wanted) || (comparison.hook(wanted).is_some() && wanted.is_disposable_hook()) {
            continue;
        }
        let changed = changed_immutable_fields(running, wanted, comparison.is_forward());
        let mut refusals: Vec<_> = changed.into_iter().map(|field| (field, describe(wanted, field))).collect();
        let [before, after] =
            [running, wanted].map(|claim| claim.is(Kind::Claim).then(|| claim.view::<Claim<'_>>().size()).flatten());
        match before.zip(after) {
            Some((from, to)) if to.amount > from.amount => {
                report.add(CannotBeUndone, wanted, SIZE, rules::grows(from, to));
            }
            Some((from, to)) if to.amount < from.amount && comparison.is_forward() => {
                refusals.push((SIZE, rules::shrinks(from, to)));
            }
            _ => {}
        }
        for (field, fact) in refusals {
            let force = comparison.release.applier.force(wanted, running);
            let (effect, fact) = force.map_or((Refused, fact), |force| describe_recreation(wanted, force.switch));
            report.add(effect, wanted, field, fact);
        }
    }
}

pub(super) fn describe(wanted: &Object, field: &str) -> Fact {
    match wanted.kind {
        Kind::Claim => rules::immutable_in_claim(),
        Kind::StatefulSet if field == "spec.volumeClaimTemplates" => rules::immutable_claim_templates(),
        Kind::StatefulSet => rules::immutable_in_set(),
        _ => rules::immutable(),
    }
}

/// Describes an object that its applier deletes and creates again, because of the option or the annotation `switch`.
pub(super) fn describe_recreation(object: &Object, switch: &str) -> (Effect, Fact) {
    match object.kind {
        _ if holds_data(object) => (EndangersData, rules::recreated_empty(switch)),
        _ if object.is_workload() => (Interrupts, rules::recreated_with_pods(switch)),
        Kind::Job => (CannotBeUndone, rules::recreated_job(switch)),
        _ => (Interrupts, rules::recreated(switch)),
    }
}

/// Returns whether the deletion of an object loses more than its own fields.
pub(super) fn holds_data(object: &Object) -> bool {
    let Type { group, kind } = object.type_();
    let deletes_claims = object.pods.have_claim() && object.spec::<Workload<'_>>().when_deleted() == "Delete";
    konfidence_sdk_base::stores::holds_data(group, kind, deletes_claims) || installers::takes_its_objects(object)
}
