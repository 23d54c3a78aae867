//! What a release does to pods that hold no data, and the Jobs that it runs.

use std::collections::BTreeSet;

use super::Effect::{CannotBeUndone, Interrupts, MayFail, NoEffectYet};
use super::capacity::Rollout;
use super::graph::Runner;
use super::{Comparison, Report};
use crate::object::{Container, Kind, Object, guess, has_unknown, is_unknown};
use crate::rules::{self, Names};

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    for (old, new) in
        comparison.runners().filter(|(_, new)| new.object.is_workload() && comparison.restarts(new.object))
    {
        let serves = !comparison.after.services_of(new.object).is_empty();
        if serves && !old.object.is_store() && !comparison.is_copied(new.object) {
            describe_restart(new.object, comparison.after.least_pods(new.object), report);
        }
        if comparison.is_forward() && !(old.object.is_database() && old.object.pods.have_claim()) {
            find_older_image(old, new, report);
        }
    }
    for (_, wanted) in comparison.pairs().filter(|(_, it)| matches!(it.kind, Kind::ConfigMap | Kind::Secret)) {
        find_unread_change(comparison, wanted, report);
    }
    find_repelled_copies(comparison, report);
    if comparison.is_forward() && !comparison.before.is_empty() {
        find_migrations(comparison, report);
    }
}

/// Describes the restart of a workload that serves requests.
fn describe_restart(wanted: &Object, pods: i32, report: &mut Report) {
    if wanted.pods.are_recreated || Rollout::of(wanted, pods).is_some_and(|rollout| rollout.stops_all) {
        report.add(Interrupts, wanted, "spec.strategy", rules::stops_first());
    } else if !wanted.pods.containers.iter().any(|container| container.has_readiness_probe) {
        report.add(Interrupts, wanted, "spec.template.spec.containers.readinessProbe", rules::unprobed());
    }
}

fn find_older_image(old: &Runner<'_>, new: &Runner<'_>, report: &mut Report) {
    for (earlier, later) in new.successions(old) {
        let [from, to] = [earlier.image(), later.image()];
        if from.name() == to.name() && to.version().order(&from.version()).is_lt() {
            report.add(MayFail, new.object, "spec.template.spec.containers.image", rules::older(from, to));
        }
    }
}

/// Finds the workloads that read an entry which changes, and that do not restart.
fn find_unread_change(comparison: &Comparison<'_>, config: &Object, report: &mut Report) {
    let entries = [&comparison.before, &comparison.after].map(|side| side.entries.get(&config.key()));
    let [Some(before), Some(after)] = entries else { return };
    let is_changed = |name: &&str| match (before.get(name), after.get(name)) {
        (Some(before), Some(after)) => before != after && !is_unknown(before) && !is_unknown(after),
        // Others may have added a key to a live object.
        (_, None) => comparison.before.get(config.key()).is_some_and(|running| !running.is_live()),
        (None, _) => true,
    };
    let changed: BTreeSet<_> = before.keys().chain(after.keys()).copied().filter(is_changed).collect();
    if changed.is_empty() {
        return;
    }
    let reads_change = |user: &Runner<'_>| {
        user.needs.iter().any(|need| need.object == config.key() && need.key.is_none_or(|name| changed.contains(name)))
    };
    let stays = |user: &&Runner<'_>| {
        let workload = user.object;
        let is_replaced =
            comparison.is_new(workload) || comparison.restarts(workload) || comparison.is_copied(workload);
        let mut annotations = workload.metadata().annotations().names();
        // A checksum that only Helm knows may well change.
        let may_restart = has_unknown(user.template.metadata().0) || annotations.any(|name| name.contains("reloader."));
        workload.is_workload() && !is_replaced && !may_restart && reads_change(user)
    };
    let staying: Vec<_> = comparison.after.users(config.key()).filter(stays).map(|it| it.object.title()).collect();
    if !staying.is_empty() {
        report.add(NoEffectYet, config, "data", rules::unread(Names::of(staying)));
    }
}

/// Finds the Deployments whose first copy has to run beside pods in place, which let no such pod onto their nodes.
fn find_repelled_copies(comparison: &Comparison<'_>, report: &mut Report) {
    for new in comparison.after.runners.iter().filter(|new| comparison.is_copied(new.object)) {
        let wanted = new.object;
        if comparison.release.earlier_plan.is_some_and(|plan| plan.is_copied(wanted)) {
            continue;
        }
        if comparison.before.runner(wanted).unwrap_or(new).pod().repels(&new.labels) {
            report.add(MayFail, wanted, "spec.template.spec.affinity.podAntiAffinity", rules::copy_repelled());
        }
    }
}

fn find_migrations(comparison: &Comparison<'_>, report: &mut Report) {
    let plan = comparison.release.plan;
    for job in comparison.after.of_kind(Kind::Job) {
        let is_hook = comparison.hook(job).is_some_and(|phases| phases.contains("-upgrade"));
        let looks_like_one =
            guess::mentions_migration(job.name()) || job.pods.containers.iter().any(Container::mentions_migration);
        if !(plan.is_migration(job.name()) || (is_hook && looks_like_one)) {
            continue;
        }
        // Helm runs a hook in place whether it has changed or not.
        let may_be_skipped = plan.may_skip(job.name());
        if !(may_be_skipped && has_succeeded(comparison, job)) {
            report.add(CannotBeUndone, job, "", if may_be_skipped { rules::may_migrate() } else { rules::migrates() });
        }
    }
}

/// Returns whether the stage is certain to remember a success of this very Job (D154).
fn has_succeeded(comparison: &Comparison<'_>, job: &Object) -> bool {
    // A vector of the files may have been the first release, whose hooks Helm has run without a record.
    let is_recorded = comparison
        .release
        .earlier_plan
        .is_some_and(|earlier| earlier.may_skip(job.name()) || earlier.is_migration(job.name()));
    let needs = comparison.after.runner(job).into_iter().flat_map(|runner| &runner.needs);
    let config = needs.filter_map(|need| comparison.after.get(need.object)).filter(|config| job.uses(config));
    let is_same = |object: &Object| comparison.before.get(object.key()).is_some_and(|it| it.json() == object.json());
    is_recorded && config.chain([job]).all(is_same)
}
