//! The facts about a candidate that only this domain asks for. The core's `eligibility` decides on them.

use konfidence_sdk_base::images::risk_of_tags;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::Rollback;
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::release::eligibility::{
    Candidate, Danger, Histories, Origin, Place, Purpose, SourceHealth, Wait,
};
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_sdk_core::release::versions::{Change, tag};
use konfidence_types::condition_type::READY;
use konfidence_types::{Condition, Stage, condition};
use kube::Resource;

/// Returns the facts for an approver, who should know of a version without a pod also where no setting holds it.
/// `ledgers` are those of the other stages, beginning with the source.
pub(crate) fn reviewed(
    stage: Place<'_, Stage>,
    source: Place<'_, Stage>,
    vector: &str,
    ledgers: &[&Ledger],
) -> Option<(Candidate, Histories)> {
    Candidate::recorded(stage, source, vector, |changes| Purpose {
        origin: Origin::Flow,
        is_gated: false,
        requires_running_pod: true,
        without_pods: recorded_health(changes, vector, ledgers, &[]).without_pods,
        awaited_rollback: awaited_rollback(stage, [source], changes),
        wait: Wait::Over,
        failures: Vec::new(),
        dangers: dangers(&Ledger::of(stage.1), Some(source), changes),
    })
}

/// Returns how these `changes` could lose data in the stage with this `ledger` (V101).
pub(crate) fn dangers(ledger: &Ledger, source: Option<Place<'_, Stage>>, changes: &[Change]) -> Vec<Danger> {
    let dropped = source.map(|(_, stage)| Ledger::of(stage).dropped).unwrap_or_default();
    let history = source.filter(|_| !dropped.is_empty()).map(|(name, stage)| (name, VersionHistory::of(stage)));
    let mut all = Vec::new();
    for Change { component, from, to, .. } in changes {
        let Some((from, to)) = from.as_deref().zip(to.as_deref()) else { continue };
        let risk = ledger.databases.get(component).and_then(|image| risk_of_tags(image, tag(from), tag(to)));
        all.extend(risk.map(|risk| Danger {
            key: format!("data:{component}={from},{to}"),
            text: format!("this release {risk}"),
            since: None,
        }));
        let Some((source, history)) = &history else { continue };
        let passed = dropped.iter().filter(|it| {
            let is_reached_by = |version| history.had_before(component, &it.version, version);
            it.component == *component && is_reached_by(to) && !is_reached_by(from)
        });
        all.extend(passed.map(|it| Danger {
            key: format!("data:{}", it.resource),
            text: format!(
                "with {component} {}, {source} has dropped {}, so this release may delete data",
                tag(&it.version),
                it.resource
            ),
            since: Some(it.since),
        }));
    }
    all
}

/// Says which rollback has to reach git before a release with these `changes` may enter `stage` (V76).
///
/// That is any rollback of the stage itself, and one of an `earlier` or a parallel stage that would withdraw one of the new versions.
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
        ..SourceHealth::NO_SOURCE
    }
}
