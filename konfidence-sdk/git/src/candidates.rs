//! The facts about a candidate that only this domain asks for. The core's `eligibility` decides on them.

use std::collections::BTreeSet;

use konfidence_sdk_core::internal::eligibility::{Candidate, Histories, Origin, Place, Purpose, SourceHealth};
use konfidence_sdk_core::internal::marks::ledger::Ledger;
use konfidence_sdk_core::internal::marks::rollbacks::Rollback;
use konfidence_sdk_core::internal::marks::version_history::VersionHistory;
use konfidence_sdk_core::internal::named::is_same_version;
use konfidence_sdk_core::internal::versions::{Change, tag};
use konfidence_types::condition_type::READY;
use konfidence_types::{Condition, condition};
use kube::Resource;

/// Returns the facts for an approver, who should know of a version without a pod also where no setting holds it.
/// `ledgers` are those of the other stages, beginning with the source.
pub(crate) fn reviewed<K: Resource>(
    stage: Place<'_, K>,
    source: Place<'_, K>,
    vector: &str,
    ledgers: &[&Ledger],
) -> Option<(Candidate, Histories)> {
    Candidate::recorded(stage, source, vector, |changes| Purpose {
        origin: Origin::Flow,
        is_gated: false,
        requires_running_pod: true,
        without_pods: recorded_health(changes, vector, ledgers, &[]).without_pods,
        awaited_rollback: awaited_rollback(stage, [source], changes),
    })
}

/// Returns the facts for a person's own pull request, which only the gates hold (V53).
pub(crate) fn proposed_by_person<K: Resource>(
    stage: Place<'_, K>,
    source: Place<'_, K>,
    vector: &str,
    is_gated: bool,
) -> Option<(Candidate, Histories)> {
    Candidate::recorded(stage, source, vector, |_| Purpose {
        origin: Origin::Person,
        is_gated,
        requires_running_pod: false,
        without_pods: BTreeSet::new(),
        awaited_rollback: None,
    })
}

/// Says which rollback has to reach git before a release with these `changes` may enter `stage` (V76).
///
/// That is any rollback of the stage itself, and one of an `earlier` stage that would withdraw one of the new versions.
pub(crate) fn awaited_rollback<'a, K: Resource + 'a>(
    (name, stage): Place<'_, K>,
    earlier: impl IntoIterator<Item = Place<'a, K>>,
    changes: &[Change],
) -> Option<String> {
    ablate!(RollbacksHoldNothing => return None);
    if Rollback::waiting(stage).is_some() {
        return Some(format!("a rollback of {name} is waiting, and goes first"));
    }
    earlier.into_iter().find_map(|(name, stage)| {
        let target = Ledger::of(stage).versions(&Rollback::waiting(stage)?.to)?;
        let history = VersionHistory::of(stage);
        changes.iter().find_map(|Change { component, to: next, .. }| {
            let (next, kept) = next.as_ref().zip(target.get(component))?;
            (!is_same_version(kept, next) && history.had_before(component, kept, next))
                .then(|| format!("a rollback of {component} {} is waiting in {name}", tag(next)))
        })
    })
}

/// Returns what the earlier stages have recorded about `vector`. `ledgers` begins with that of the source.
pub(crate) fn recorded_health(
    changes: &[Change],
    vector: &str,
    ledgers: &[&Ledger],
    conditions: &[Condition],
) -> SourceHealth {
    let mut entries = ledgers.iter().map(|ledger| ledger.entry(vector));
    let own = entries.next().flatten();
    // The failure of a component that the stage has already says nothing against the others.
    let failing = own.filter(|entry| {
        let failing = entry.failing.iter().flatten();
        failing.clone().next().is_none() || changes.iter().any(|it| failing.clone().any(|name| *name == it.component))
    });
    let mut without_pods = own.map(|entry| entry.without_pods.clone()).unwrap_or_default();
    for earlier in entries.flatten() {
        without_pods.retain(|name| earlier.without_pods.contains(name));
    }
    let unknown = condition(conditions, READY).filter(|ready| ready.status == "Unknown");
    SourceHealth {
        failing: failing.and_then(|entry| entry.failure.clone()).map(|it| (it.cause, Some(it.since))),
        unreachable: unknown.map(|ready| (ready.message.clone(), Some(ready.last_transition_time.0))),
        unconfirmable: own.and_then(|entry| entry.unconfirmable.clone()),
        without_pods,
    }
}
