//! The resource snapshot: the frozen plan and the entries of its groups (U21 to U30).

mod left_out;
pub(super) mod shards;

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::kratix::{LATEST, NOT_SET, ResourceBinding, UPGRADE_SUCCEEDED};
use konfidence_types::upgrade::{ResourceRef, RolloutGroup};
use kube::core::ResourceExt;
use serde::{Deserialize, Serialize};

pub(super) use self::left_out::{Ignored, LeftOut, PIN, hold_message};
use super::after;
use super::evaluate::{failure, transition_time};
use super::fleet::{Binding, Fleet, acted};
use super::plan::{GroupRules, ValidPlan};
use super::run::Stored;
use crate::clock::trusted;

/// The newest format of a frozen plan that this version understands (U109).
const FORMAT: u64 = 1;

#[derive(Debug)]
pub(super) struct Snapshot {
    pub(super) plan: FrozenPlan,
    pub(super) groups: Vec<Group>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct FrozenPlan {
    format: u64,
    pub(super) uid: String,
    generation: i64,
    pub(super) promise: String,
    pub(super) to: String,
    groups: Vec<RolloutGroup>,
}

#[derive(Debug)]
pub(super) struct Group {
    pub(super) rules: GroupRules,
    /// Ordered by namespace and name.
    pub(super) entries: Vec<Entry>,
}

impl Group {
    pub(super) fn name(&self) -> &str {
        &self.rules.spec.name
    }

    pub(super) fn entry(&self, resource: &ResourceRef) -> Option<&Entry> {
        self.entries.get(self.entries.binary_search_by(|entry| entry.resource.cmp(resource)).ok()?)
    }

    pub(super) fn tolerance(&self) -> usize {
        self.rules.tolerance(self.entries.len())
    }
}

/// A resource and its versions when the snapshot was taken.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Entry {
    /// The resource request.
    #[serde(flatten)]
    pub resource: ResourceRef,
    /// `status.lastAppliedVersion` of its binding.
    pub last_applied_version: String,
    /// `spec.version` of its binding.
    pub spec_version: String,
}

impl Snapshot {
    /// Assigns the bindings to the groups (U24). `rivals` is given for a scheduled run, and `None` for a manual one.
    pub(super) fn take(
        plan: &ValidPlan,
        fleet: &Fleet,
        rivals: Option<&[Arc<ValidPlan>]>,
        now: Timestamp,
    ) -> (Self, LeftOut) {
        let mut groups: Vec<_> =
            plan.groups.iter().cloned().map(|rules| Group { rules, entries: Vec::new() }).collect();
        let mut left_out = LeftOut::default();
        for seen in fleet.of_promise(plan.promise()) {
            let Some(binding) = seen.readable() else {
                left_out.add(Ignored::Unreadable, seen.resource());
                continue;
            };
            let (obstacle, mut is_taken) = (obstacle(plan, binding, rivals), false);
            for (index, group) in groups.iter_mut().enumerate() {
                let is_wanted = obstacle.is_none()
                    || is_verified(&group.rules, binding, plan.to())
                    || (is_soaking(&group.rules, binding, plan.to(), now) && plan.assigns(index, binding.labels()));
                if is_wanted && group.rules.selects(binding.labels(), is_taken) {
                    is_taken = true;
                    group.entries.push(Entry {
                        resource: seen.resource(),
                        last_applied_version: binding.applied_version().into(),
                        spec_version: binding.spec.version.clone(),
                    });
                }
            }
            if let Some(obstacle) = obstacle.filter(|_| !is_taken) {
                left_out.add(obstacle, seen.resource());
            }
        }
        hold_after_rollback(plan, fleet, &mut groups, &mut left_out);
        let bindings = || fleet.of_promise(plan.promise()).filter_map(Binding::readable);
        for index in 0..groups.len() {
            let selected = || bindings().filter(|binding| plan.assigns(index, binding.labels()));
            if selected().next().is_none() {
                left_out.empty_groups.push(groups[index].name().to_owned());
            }
            if groups[index].entries.is_empty() && !selected().any(|binding| stays_at(binding, plan.to())) {
                ask_in_place_of_canary(&mut groups[index..]);
            }
        }
        let frozen = FrozenPlan {
            format: FORMAT,
            uid: plan.object.id().into(),
            generation: plan.object.metadata.generation.unwrap_or_default(),
            promise: plan.promise().into(),
            to: plan.to().into(),
            groups: groups.iter().map(|group| group.rules.spec.clone()).collect(),
        };
        (Self { plan: frozen, groups }, left_out)
    }
}

/// Makes the next group with entries need an approval if the first of `groups` was meant to prove the version, although
/// none of its resources has or gets it (U88). The approval is frozen with the plan.
fn ask_in_place_of_canary(groups: &mut [Group]) {
    let [empty, later @ ..] = groups else { return };
    let is_canary = empty.rules.health_timeout.or(empty.rules.wait_after).is_some();
    if let Some(next) = later.iter_mut().find(|group| is_canary && !group.entries.is_empty()) {
        (next.rules.needs_approval, next.rules.spec.approval) = (true, Some("Before".into()));
    }
}

/// Returns why the plan does not upgrade a binding (U22, U23, U63, U107).
fn obstacle(plan: &ValidPlan, binding: &ResourceBinding, rivals: Option<&[Arc<ValidPlan>]>) -> Option<Ignored> {
    let to = plan.to();
    Some(match (binding.applied_version(), &*binding.spec.version) {
        _ if !plan.selects(binding.labels()) => Ignored::NotSelected,
        (_, LATEST) => Ignored::Floating,
        ("", _) if failure(binding).is_some() => Ignored::NeverDeployed,
        ("", _) => Ignored::NotApplied,
        // A manual run takes a binding that was rolled back, but only from a version that the plan leaves.
        (applied, wanted) if is_rolled_back(binding, to) && (applied == to || !plan.leaves(wanted)) => {
            Ignored::RolledBack
        }
        (applied, _) if applied == to => Ignored::AtTarget,
        (NOT_SET, _) if !plan.leaves(NOT_SET) => Ignored::Unversioned,
        (applied, _) if !plan.leaves(applied) => Ignored::OtherVersion,
        (_, wanted) if wanted != to && !plan.leaves(wanted) => Ignored::MovingElsewhere,
        _ if rivals?.iter().any(|rival| rival.selects(binding.labels())) => Ignored::Contested,
        _ if is_rolled_back(binding, plan.to()) => Ignored::RolledBack,
        _ => return None,
    })
}

/// Empties the groups after the first that leaves out a binding which was rolled back (U113). A run would not wait for
/// that binding, so the rollback of a failed canary would otherwise release the later groups.
fn hold_after_rollback(plan: &ValidPlan, fleet: &Fleet, groups: &mut [Group], left_out: &mut LeftOut) {
    let bindings = fleet.of_promise(plan.promise()).filter_map(|seen| Some((seen, seen.readable()?)));
    let rolled_back: Vec<_> = bindings.filter(|(_, binding)| is_rolled_back(binding, plan.to())).collect();
    for index in 0..groups.len() {
        let own = rolled_back.iter().filter(|(_, binding)| plan.assigns(index, binding.labels()));
        let missing: Vec<_> =
            own.map(|(seen, _)| seen.resource()).filter(|resource| groups[index].entry(resource).is_none()).collect();
        if missing.is_empty() {
            continue;
        }
        left_out.hold = Some(hold_message(groups[index].name(), plan.to(), &missing));
        let (earlier, later) = groups.split_at_mut(index + 1);
        let removed: BTreeSet<_> =
            later.iter_mut().flat_map(|group| group.entries.drain(..)).map(|entry| entry.resource).collect();
        for resource in removed.into_iter().filter(|it| earlier.iter().all(|group| group.entry(it).is_none())) {
            left_out.add(Ignored::AfterRollback, resource);
        }
        return;
    }
}

/// Returns whether a run set the binding to `to`, and it is now pinned to any other version (U107).
pub(super) fn is_rolled_back(binding: &ResourceBinding, to: &str) -> bool {
    acted(binding, to).is_some() && ![to, LATEST].contains(&&*binding.spec.version)
}

fn stays_at(binding: &ResourceBinding, to: &str) -> bool {
    binding.applied_version() == to && [to, LATEST].contains(&&*binding.spec.version)
}

/// Returns whether a binding that is already at the target has to prove its health in this group (U94).
fn is_verified(rules: &GroupRules, binding: &ResourceBinding, to: &str) -> bool {
    rules.health_timeout.is_some()
        && stays_at(binding, to)
        && rules.spec.verify_at_target.unwrap_or_else(|| acted(binding, to).is_some())
}

/// Returns whether a run has moved the binding to the target less than the group's `waitAfter` ago (U112). Without such
/// entries the group would be empty, and a new run would skip the rest of its soak.
fn is_soaking(rules: &GroupRules, binding: &ResourceBinding, to: &str, now: Timestamp) -> bool {
    let (Some(wait), Some(started)) = (rules.wait_after, acted(binding, to)) else { return false };
    let times = binding.condition(UPGRADE_SUCCEEDED).map(transition_time).into_iter().chain([started]);
    let finished = times.filter_map(|time| trusted(time, now)).max();
    binding.applied_version() == to && binding.spec.version == to && finished.is_some_and(|at| now < after(at, wait))
}
