//! The pull request that waits for a person to merge it, from which a notice is derived (V124).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::{foreign, to_the_second};
use konfidence_sdk_core::marks::ledger::AwaitedMerge;

use super::eligibility;
use crate::exchange::{Answer, is_open};
use crate::load::View;
use crate::record::Phase;

/// How long an automatic merge may take before a person is called. A release waits for all checks of the git host.
const RELEASE_PATIENCE: SignedDuration = SignedDuration::from_mins(15);
/// The same for a revert or a rollback, during which the bad version runs.
const RETURN_PATIENCE: SignedDuration = SignedDuration::from_mins(2);

/// Returns the pull request that is open and may be merged. Until the host has answered, the `stored` finding stays.
pub(super) fn awaited(
    view: &View,
    stored: Option<AwaitedMerge>,
    answer: Option<&Answer>,
    now: Timestamp,
) -> Option<AwaitedMerge> {
    let pending = view.record.pending.as_ref().filter(|pending| pending.release.phase == Phase::Proposing)?;
    let release = &pending.release;
    let link = foreign(release.link.as_ref()?);
    let known = stored.filter(|stored| stored.link == link);
    let Some(proposal) = answer.and_then(|answer| answer.proposal.as_ref()) else { return known };
    let candidate = eligibility::proposed(view, &view.record, pending, now);
    let is_held = proposal.shown.as_ref().is_some_and(|status| !status.is_open)
        || !eligibility::check(view, &candidate, answer).is_empty();
    if is_held || !is_open(&proposal.request) {
        return None;
    }
    let goes_back = release.goes_back || release.is_partial;
    let patience = match (view.target.auto_merge, goes_back) {
        (false, _) => SignedDuration::ZERO,
        (true, false) => RELEASE_PATIENCE,
        (true, true) => RETURN_PATIENCE,
    };
    let due = known.map_or(to_the_second(after(now, patience)), |known| known.due);
    Some(AwaitedMerge { link, vector: release.vector.clone(), goes_back, due })
}
