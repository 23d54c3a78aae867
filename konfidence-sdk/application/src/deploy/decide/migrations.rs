//! Which migrations run (D27, D154). One that outlives its attempt is neither stopped nor joined by another one (D79).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::event::Severity;
use konfidence_types::deployer::DeployerEvent::MigrationSucceeded;
use konfidence_types::deployer::DeployerReason::WaitingForMigration;

use super::pass::Pass;
use crate::deploy::live::{Change, JOBS, ObjectName};
use crate::deploy::record::{Attempt, Phase, Release, Unfinished, Way};
use crate::object::{Object, Owner, Ownership};

/// How long Flux may still create the Job of an attempt that has ended.
const LATE_CREATION: SignedDuration = SignedDuration::from_secs(5);
/// Time between two looks at a Job that no vector waits for.
const PACE: SignedDuration = SignedDuration::from_secs(30);

fn has_finished(job: &Object) -> bool {
    job.holds("Complete") || job.holds("Failed")
}

pub(super) fn note_success(pass: &mut Pass<'_>, vector: &str, index: usize, name: &str) {
    pass.next.remember(vector, |done| done.migrations = index + 1);
    let note = format!("the migration {name} of {vector} has succeeded");
    pass.events.push(pass.event(Severity::Normal, MigrationSucceeded, note));
}

/// Notes those Jobs of `release` as the last that have succeeded whose names `has_succeeded` accepts.
pub(super) fn note_migrated(pass: &mut Pass<'_>, release: &Release, has_succeeded: impl Fn(&str) -> bool) {
    let hashes = release.contents.migrations.iter().filter(|(name, _)| has_succeeded(name));
    pass.next.migrated.extend(hashes.map(|(name, hash)| (name.clone(), hash.clone())));
}

/// Keeps the hashes of the last migrations true when an attempt enters `phase` (D154).
pub(super) fn follow_phase(pass: &mut Pass<'_>, phase: &Phase, release: &Release) {
    match (phase, pass.way_of(release)) {
        (Phase::Migration(index), _) => _ = pass.next.migrated.remove(release.migration(*index)),
        (Phase::Stores(_) | Phase::Handover, Way::First) if release.plan.chart.is_some() => pass.next.migrated.clear(),
        // In place, Helm runs its hooks itself, and the record does not know them.
        (Phase::Handover, Way::Forward) => {
            pass.next.migrated.retain(|name, _| release.plan.migrations.contains(name));
        }
        (Phase::Done, Way::First) => {
            note_migrated(pass, release, |name| release.plan.migrations.iter().any(|it| it == name));
        }
        _ => {}
    }
}

/// Returns whether a composed vector has the very Job at `index` that was the last of its name to succeed here (D154).
fn would_repeat(pass: &Pass<'_>, release: &Release, index: usize) -> bool {
    let name = release.migration(index);
    let hash = release.contents.migrations.get(name).filter(|_| release.plan.is_composed);
    hash.is_some() && hash == pass.next.migrated.get(name) && pass.way_of(release) == Way::Forward
}

/// Returns the index of the next Job that has to run before the pods of `release` (D27).
pub(super) fn next(pass: &Pass<'_>, release: &Release, is_in_place: bool) -> Option<usize> {
    let runs_migrations = match pass.way_of(release) {
        Way::Forward => true,
        // The first release of a chart has its migrations among its objects.
        Way::First => release.plan.chart.is_none(),
        Way::Again | Way::Return | Way::Adjust => false,
    };
    // In place, Helm runs its hooks itself.
    let jobs = if is_in_place { release.plan.migrations.len() } else { release.plan.jobs().count() };
    let succeeded = pass.next.done(&release.vector).map_or(0, |done| done.migrations);
    (succeeded..jobs).find(|index| runs_migrations && !would_repeat(pass, release, *index))
}

/// Keeps the migration `job` of an attempt that ends in view. It is the one at `index` of those of `vector`.
pub(super) fn leave_running(pass: &mut Pass<'_>, attempt: &Attempt, job: String, vector: &str, index: usize) {
    let deadline = attempt.deadline.unwrap_or(pass.now);
    pass.next.unfinished = Some(Unfinished { job, vector: vector.into(), index, since: pass.now, deadline });
}

/// Forgets that migration once it has ended. One that has not started by its deadline is deleted.
pub(super) fn follow_unfinished(pass: &mut Pass<'_>) {
    let Some(unfinished) = pass.next.unfinished.clone() else { return };
    let name = ObjectName::new(JOBS, &unfinished.job);
    match pass.live_object(&name).filter(|_| pass.has_access()) {
        Some(job) if job.holds("Complete") => {
            note_success(pass, &unfinished.vector, unfinished.index, &unfinished.job);
        }
        Some(job) if !has_finished(job) => {
            if !has_begun(pass, job) && pass.has_come(unfinished.deadline) {
                _ = pass.change(Change::delete(job), Some(format!("{name} has not started in time, and is deleted")));
            }
            return pass.draft.plan.wake_at(after(pass.now, PACE));
        }
        // The pods of a deleted Job take their time to end.
        None if pass.pods_of(name.title()).iter().any(|pod| !pod.has_ended()) => return pass.look_again(),
        None if !pass.has_come(after(unfinished.since, LATE_CREATION)) => return,
        _ => {}
    }
    pass.next.unfinished = None;
}

fn has_begun(pass: &Pass<'_>, job: &Object) -> bool {
    job.status()["failed"].as_i64() > Some(0) || pass.pods_of(&job.title()).iter().any(|pod| pod.has_run())
}

/// Returns a sentence about a migration that still runs, with the command that ends it.
pub(super) fn describe_unfinished(pass: &Pass<'_>, job: &str) -> String {
    let namespace = pass.namespace();
    format!(
        "the migration {job} of an earlier attempt still runs; to end it, run `kubectl -n {namespace} delete job {job}`"
    )
}

/// Returns the report while a migration keeps `release` from beginning. A way back never waits.
pub(super) fn holdup(pass: &mut Pass<'_>, release: &Release) -> Option<Verdict> {
    if pass.way_of(release) == Way::Again {
        return None;
    }
    // Helm would delete its own hook of an upgrade that has timed out.
    let is_hook = |job: &&Object| {
        job.hook().is_some_and(|phases| phases.contains("-upgrade")) && job.owner_in(&release.plan) == Owner::Ours
    };
    let jobs = if release.plan.chart.is_some() && pass.has_access() { pass.live(JOBS) } else { &[] };
    let hook = jobs.iter().filter(is_hook).find(|job| !has_finished(job) && has_begun(pass, job));
    let running = pass.next.unfinished.as_ref().map(|unfinished| unfinished.job.as_str()).or(hook.map(Object::name));
    let message = describe_unfinished(pass, running?);
    pass.look_again();
    Some((WaitingForMigration, message))
}
