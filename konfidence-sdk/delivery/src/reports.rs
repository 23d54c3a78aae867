//! What the conditions of a Stage report beside its release, as facts for `status`, `explain` and the console (D97 to D99).

use konfidence_sdk_core::kernel::Fact;
use konfidence_sdk_core::kernel::FactState::{Active, Failed, Note};
use konfidence_types::delivery::ReturnReason::{self, ReturnFailed, Returning};
use konfidence_types::delivery::condition_type::{
    ACTIVE_VECTOR_DOWN, CHANGED_BY_HAND, IMPACT, REMARKS, RETURN_INCOMPLETE, RETURNED,
};
use konfidence_types::{Condition, condition};

/// The conditions that are shown as they are, each with its topic and the label before its message.
const NOTES: [(&str, &str, &str); 4] = [
    (CHANGED_BY_HAND, "remarks", "changed by hand"),
    (RETURN_INCOMPLETE, "return", "the automatic rollback is incomplete"),
    (IMPACT, "impact", "impact"),
    (REMARKS, "remarks", "remarks"),
];

/// Returns whether a condition reports an impact that has stopped its vector.
pub(crate) fn is_stop(report: &Condition) -> bool {
    report.type_ == IMPACT && report.reason == "Stopped"
}

/// Returns the facts about the return of a Stage with these conditions, its active vector and its impact. Failures come first.
///
/// Their topics are `return`, `active`, `impact` and `remarks`.
#[doc(hidden)]
pub fn stage_reports(conditions: &[Condition]) -> Vec<Fact> {
    let returned = condition(conditions, RETURNED).and_then(|returned| {
        let (reason, state) = match returned.reason.parse::<ReturnReason>().ok()? {
            ReturnFailed => (ReturnFailed, Failed),
            Returning => (Returning, Active),
            _ => return None,
        };
        Some(Fact::new("return", state, &returned.message).reason(reason.as_str()))
    });
    let down = condition(conditions, ACTIVE_VECTOR_DOWN)
        .map(|down| Fact::new("active", Failed, &down.message).reason(ACTIVE_VECTOR_DOWN));
    let notes = NOTES.into_iter().filter_map(|(type_, topic, label)| {
        // The abort of a stopped vector has the same findings.
        let message = &condition(conditions, type_).filter(|report| !is_stop(report))?.message;
        Some(Fact::new(topic, Note, format!("{label}: {message}")).reason(type_))
    });
    let mut facts: Vec<_> = returned.into_iter().chain(down).chain(notes).collect();
    facts.sort_by_key(|fact| fact.state != Failed);
    facts
}
