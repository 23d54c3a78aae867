//! Which findings come from the live objects, and which from the stored vectors (D72).
//!
//! What stops a release because of a store or a field that cannot change comes from the live objects, since a way back or a
//! person may have changed those. All else comes from the stored vectors, which have every kind, and no defaults.

use crate::format::StagePlan;
use crate::impact::{Direction, Finding, Impact, Rule, StoredStage};
use crate::object::{Kind, Object};

const OF_LIVE_OBJECTS: [Rule; 12] = [
    Rule::ClaimOneNode,
    Rule::ClaimShared,
    Rule::ClaimShrinks,
    Rule::ClaimUnmounted,
    Rule::FixedField,
    Rule::Quorum,
    Rule::StoreEmptied,
    Rule::StoreOwner,
    Rule::StorePath,
    Rule::StoreProgram,
    Rule::StoreReplaced,
    Rule::StoreVersion,
];

/// Returns the findings of a release. `of_stored` are those between the `running` vector and the `wanted` one.
pub(super) fn merge(
    of_stored: Vec<Finding>,
    live: &[&Object],
    running: Option<&StoredStage>,
    earlier_plan: Option<&StagePlan>,
    wanted: &StoredStage,
    direction: Direction,
) -> Vec<Finding> {
    let Some(running) = running else {
        return Impact::of(live.iter().copied(), earlier_plan, wanted, direction).findings;
    };
    // These kinds are not read. The stored ones give the live pods their variables, and stand for the databases of operators.
    let is_read = |object: &Object| object.is_workload() || matches!(object.kind, Kind::Claim | Kind::Service);
    let unread: Vec<_> = running.objects.iter().filter(|object| !is_read(object)).collect();
    let wanted = &with_default_replicas(running, wanted);
    let of_live = Impact::of(live.iter().chain(&unread).copied(), earlier_plan, wanted, direction).findings;
    let is_decided_live = |finding: &Finding| finding.stops() && OF_LIVE_OBJECTS.contains(&finding.rule);
    // Only the dry run can show that a user has deleted such an object, as the remedy says.
    let is_left_to_trial =
        |finding: &Finding| finding.rule == Rule::FixedField && unread.iter().any(|it| it.title() == finding.object);
    let mut findings: Vec<_> = of_live.into_iter().filter(|it| is_decided_live(it) && !is_left_to_trial(it)).collect();
    findings.extend(of_stored.into_iter().filter(|finding| !is_decided_live(finding)));
    findings
}

/// Gives one replica to each StatefulSet whose count the files drop, as the server does. The live object cannot show that.
fn with_default_replicas(running: &StoredStage, wanted: &StoredStage) -> StoredStage {
    let mut stage = wanted.clone();
    for set in stage.objects.iter_mut().filter(|object| object.is(Kind::StatefulSet) && object.pods.replicas.is_none())
    {
        let had_count =
            running.objects.iter().any(|earlier| earlier.key() == set.key() && earlier.pods.replicas.is_some());
        if had_count && !wanted.objects.iter().any(|autoscaler| autoscaler.scales(set)) {
            set.edit(|json| _ = json["spec"].as_object_mut().map(|spec| spec.entry("replicas").or_insert(1.into())));
        }
    }
    stage
}
