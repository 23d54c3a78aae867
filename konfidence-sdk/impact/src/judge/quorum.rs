//! The members of a replicated store: fewer, more, others, or all restarted too fast.

use std::collections::BTreeMap;

use konfidence_sdk_base::images::Members;

use super::Effect::MayFail;
use super::graph::{Runner, Side};
use super::{Comparison, Report, certain};
use crate::object::view::Workload;
use crate::object::{Kind, guess};
use crate::rules;

const REPLICAS: &str = "spec.replicas";

pub(super) fn loses_majority(before: i64, after: i64) -> bool {
    after <= before / 2
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for (old, new) in comparison.runners().filter(|(_, new)| new.object.is(Kind::StatefulSet)) {
        let wanted = new.object;
        let programs = wanted.database_containers();
        let program = new.servers().find(|container| programs.contains(&container.name()));
        let known = program.and_then(|container| container.image().known());
        let members = known.as_ref().map_or(Members::Copies, |known| known.program.members);
        let (before, after) = comparison.replicas(old.object, wanted);
        let restarts = super::stores::restarts(comparison, old, new);
        let changed = changed_settings(comparison, old, new);
        if before == 0 || after == 0 || (members == Members::Copies && changed.is_none()) {
            continue;
        }
        if loses_majority(before.into(), after.into()) {
            report.add(certain(members == Members::Quorum), wanted, REPLICAS, rules::no_majority(before, after));
        } else if after < before {
            report.add(MayFail, wanted, REPLICAS, rules::members_leave(before, after));
        } else if after > before && (restarts || changed.is_some()) {
            report.add(MayFail, wanted, REPLICAS, rules::members_join(before, after));
        } else if let Some(setting) = changed {
            report.add(MayFail, wanted, "spec.template", rules::other_members(setting));
        } else if restarts && before > 1 && members == Members::Quorum && rolls_blindly(new) {
            report.add(MayFail, wanted, "spec.template.spec.containers.readinessProbe", rules::rolls_blindly(before));
        }
    }
}

fn rolls_blindly(runner: &Runner<'_>) -> bool {
    let spec: Workload<'_> = runner.object.spec();
    let is_paced = spec.min_ready_seconds() > 0 || spec.update_strategy() == "OnDelete";
    !is_paced && !runner.object.pods.containers.iter().any(|container| container.has_readiness_probe)
}

/// Returns the name of a setting that says who the members are, and that changes or goes.
fn changed_settings(comparison: &Comparison<'_>, old: &Runner<'_>, new: &Runner<'_>) -> Option<String> {
    let (before, after) = (settings(&comparison.before, old), settings(&comparison.after, new));
    let is_changed = |(name, value): &(String, Option<String>)| match after.get(name) {
        Some(later) => value.is_some() && later.is_some() && later != value,
        None => true,
    };
    before.into_iter().find(is_changed).map(|(name, _)| name)
}

fn settings(side: &Side<'_>, runner: &Runner<'_>) -> BTreeMap<String, Option<String>> {
    let variables = runner.servers().flat_map(|container| &container.variables);
    let variables = variables.filter(|(name, _)| guess::is_setting_of_members(name));
    let mut all: BTreeMap<_, _> = variables.map(|(name, variable)| (name.clone(), variable.value.clone())).collect();
    let mounted = runner.needs.iter().filter(|need| need.field == "volumes");
    let files = mounted.filter_map(|need| side.entries.get(&need.object)).flat_map(BTreeMap::values);
    for (name, value) in files.flat_map(|file| file.lines()).filter_map(|line| line.split_once(['=', ':'])) {
        let is_plain = name.trim().chars().all(|letter| letter.is_ascii_alphanumeric() || "._-".contains(letter));
        if is_plain && guess::is_setting_of_members(name.trim()) {
            all.insert(name.trim().to_owned(), Some(value.trim().to_owned()));
        }
    }
    all
}
