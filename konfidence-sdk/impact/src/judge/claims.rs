//! PVCs and other holders of data that leave the files, and PVCs that several pods need at once (D184).

use super::Effect::{EndangersData, MayFail, NoEffectYet};
use super::capacity::Rollout;
use super::graph::Runner;
use super::{Comparison, Report, certain};
use crate::object::view::{Claim, Workload};
use crate::object::{Kind, Object, Type};
use crate::rules;

const VOLUMES: &str = "spec.template.spec.volumes";
const ONE_POD: &str = "ReadWriteOncePod";

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    if comparison.is_protected() && comparison.is_forward() && !comparison.release.is_partial {
        find_dropped(comparison, report);
    }
    for (old, new) in comparison.runners().filter(|(old, _)| !old.object.is_stopped()) {
        find_scaled_away(comparison, old.object, new.object, report);
        find_second_pod(comparison, old, new, report);
        find_other_host_path(old, new, report);
    }
    find_second_workload(comparison, report);
}

/// Konfidence deletes none of these, but a team has to know that they are no longer looked after.
fn find_dropped(comparison: &Comparison<'_>, report: &mut Report) {
    for running in comparison.before.all() {
        let is_holder = matches!(running.type_(), Type::CLAIM | Type::VOLUME | Type::NAMESPACE | Type::CRD)
            || running.type_().installs();
        let leaves = || comparison.after.get(running.key()).is_none_or(|wanted| comparison.hook(wanted).is_some());
        if is_holder && leaves() && !comparison.is_kept(running) && comparison.hook(running).is_none() {
            let fact = match comparison.after.users(running.key()).next() {
                Some(user) => rules::claim_stays_mounted(user.object.key()),
                None if running.is(Kind::Claim) => rules::claim_stays(),
                None => rules::object_stays(),
            };
            report.add(NoEffectYet, running, "", fact);
        }
    }
}

fn find_scaled_away(comparison: &Comparison<'_>, running: &Object, wanted: &Object, report: &mut Report) {
    let spec: Workload<'_> = wanted.spec();
    let (before, after) = comparison.replicas(running, wanted);
    if after < before && spec.when_scaled() == "Delete" && !spec.claim_templates().is_empty() {
        if comparison.is_protected() {
            report.add(NoEffectYet, wanted, "spec.replicas", rules::scaled_and_kept(before, after));
        } else {
            report.add(EndangersData, wanted, "spec.replicas", rules::scaled_away(before, after));
        }
    }
}

/// For a database, such a folder counts as a PVC.
fn find_other_host_path(old: &Runner<'_>, new: &Runner<'_>, report: &mut Report) {
    for earlier in old.pod().volumes().filter(|_| old.object.pods.node.has_folder && !old.object.is_database()) {
        let Some((from, later)) = earlier.host_path().zip(new.pod().volume(earlier.name())) else { continue };
        if later.host_path().is_none_or(|to| to.trim_end_matches('/') != from.trim_end_matches('/')) {
            report.add(MayFail, new.object, VOLUMES, rules::other_host_path(from));
        }
    }
}

/// Returns the access mode of a PVC that only one node or one pod can mount.
fn exclusive_mode(comparison: &Comparison<'_>, claim: &str) -> Option<&'static str> {
    let key = Type::CLAIM.named(claim);
    let claim: Claim<'_> = comparison.after.get(key).or_else(|| comparison.before.get(key))?.view();
    ["ReadWriteOnce", ONE_POD].into_iter().find(|mode| claim.access_modes().eq([*mode]))
}

/// Finds a workload of which two pods would have one PVC: because it gets several, or during its rolling update.
fn find_second_pod(comparison: &Comparison<'_>, old: &Runner<'_>, new: &Runner<'_>, report: &mut Report) {
    let wanted = new.object;
    if !matches!(wanted.kind, Kind::Deployment | Kind::StatefulSet) || wanted.pods.claims.is_empty() {
        return;
    }
    let count = comparison.after.least_pods(wanted);
    let multiplies = count > 1 && comparison.before.least_pods(old.object) <= 1;
    let rollout = Rollout::of(wanted, count).filter(|_| super::stores::restarts(comparison, old, new));
    let keeps = |claim: &&String| old.object.pods.claims.contains(claim);
    let has_own_claims = !wanted.spec::<Workload<'_>>().claim_templates().is_empty();
    if let Some(claim) = wanted.pods.claims.iter().find(keeps).filter(|_| wanted.is_database() && !has_own_claims) {
        if multiplies {
            return report.add(EndangersData, wanted, "spec.replicas", rules::pods_share(count, claim));
        } else if rollout.is_some_and(|rollout| rollout.surges) {
            return report.add(EndangersData, wanted, "spec.strategy", rules::surge_shares(claim));
        }
    }
    for claim in &wanted.pods.claims {
        let Some(mode) =
            exclusive_mode(comparison, claim).filter(|mode| *mode == ONE_POD || !new.pod().is_tied_to_node())
        else {
            continue;
        };
        if multiplies {
            report.add(certain(mode == ONE_POD), wanted, "spec.replicas", rules::pods_need_claim(count, claim, mode));
        } else if keeps(&claim) && rollout.is_some_and(|rollout| rollout.waits_for_new_pod) {
            report.add(certain(mode == ONE_POD), wanted, "spec.strategy", rules::surge_needs_claim(claim, mode));
        }
    }
}

/// Finds pods that begin to mount a PVC which another workload holds.
fn find_second_workload(comparison: &Comparison<'_>, report: &mut Report) {
    for new in &comparison.after.runners {
        for claim in new.needs.iter().map(|need| need.object).filter(|needed| needed.type_ == Type::CLAIM) {
            let had = |runner: &Runner<'_>| {
                let earlier = comparison.before.runner(runner.object);
                earlier.is_some_and(|earlier| earlier.needs.iter().any(|need| need.object == claim))
            };
            if had(new) || new.pod().is_tied_to_node() || exclusive_mode(comparison, claim.name).is_none() {
                continue;
            }
            if let Some(holder) = comparison.after.users(claim).find(|user| user.is_lasting && had(user)) {
                report.add(MayFail, new.object, VOLUMES, rules::claim_held(claim.name, holder.object.key()));
            }
        }
    }
}
