//! Which of the promotions that wait for a Stage a person is asked about (V43).

use jiff::Timestamp;
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::marks::holds::OFFER;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::{Abort, Marked, ROLLBACK, awaits_source, has_withdrawn};
use konfidence_sdk_core::release::eligibility::{FAILING, Wait};
use konfidence_types::condition_type::STALLED;
use konfidence_types::{Stage, VectorPromotion};

use super::cells::{State, reported};
use crate::policy::GateState;
use crate::promotion::PromotionOverview;

/// Returns whether a waiting promotion through git should be left out when Konfidence suggests what to approve.
///
/// That is the case if the promotion's version has failed in the source stage or will never run there, or if the
/// promotion would only bring back the version that a hotfix replaced. A user can still approve such a promotion by its
/// name.
pub fn is_futile(promotion: &VectorPromotion, source: Option<&Stage>, target: &Stage) -> bool {
    let vector = &promotion.spec.vector;
    if promotion.has(&ROLLBACK) {
        return false;
    }
    if let Some(offer) = promotion.value(&OFFER).filter(|offer| offer.renews.is_some()) {
        return offer.has_shown(FAILING);
    }
    let undoes_hotfix =
        promotion.has(&OFFER) && !Ledger::of(target).hotfixes.is_empty() && InGit::of(target).entry(vector).is_some();
    let has_failed = |source: &Stage| {
        // The default wait goes on for a vector that the source has replaced.
        let is_counting = || Wait::before(target, source, vector, Timestamp::MIN).is_some_and(Wait::is_counting);
        (source.spec.vector != *vector && !is_counting())
            || Abort::of(source, vector).is_some()
            || reported(source, STALLED).is_some()
            || Ledger::of(source).entry(vector).is_some_and(|entry| entry.failing.is_some())
    };
    let is_by_hand = konfidence_sdk_core::promotion::Overrule::of(promotion).is_some();
    undoes_hotfix
        || source.is_some_and(|source| {
            !is_by_hand && (has_withdrawn(source, vector) || (awaits_source(promotion) && has_failed(source)))
        })
}

pub(super) fn lacks_votes(gates: &[GateState]) -> bool {
    gates.iter().any(|gate| gate.votes.is_some() && !gate.passes())
}

/// Returns what a promotion with these gates waits for.
pub(super) fn state(promotion: &PromotionOverview, gates: &[GateState]) -> State {
    let has = |reason| promotion.waits.iter().any(|wait| wait.reason == reason);
    if has("Approval") || lacks_votes(gates) {
        State::WaitsForApproval
    } else if has("SourceNotActive") {
        State::WaitsForSource
    } else if has("Policy") {
        State::WaitsForGates
    } else if promotion.waits.is_empty() {
        State::Deploying
    } else {
        State::Held
    }
}
