//! The hooks of a chart. Helm creates those that follow its update with no pod, and they start when the pods are ready (D165).
//! One that has failed can be tried again (D286).

use jiff::Timestamp;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::incidents::RERUN;
use serde_json::Value;

use super::pass::Pass;
use super::{handover, observation};
use crate::deploy::flux::{AWAITS, OWN_LIMITS, Role};
use crate::deploy::live::{Change, JOBS};
use crate::deploy::progress::Progress;
use crate::deploy::record::Installed;
use crate::deploy::serving::vector_of;
use crate::object::json::text;
use crate::object::{Object, Ownership};

/// Starts such a hook when it is due, and cancels one whose vector has been given up, so that Helm ends at once.
pub(super) fn tend(pass: &mut Pass<'_>) {
    run_again_on_request(pass);
    let Some((installed, release)) = pass.next.installation().map(|(installed, it)| (installed.clone(), it.clone()))
    else {
        return;
    };
    let may_have_hooks = (installed.way.is_new() && !release.contents.late_hooks.is_empty()) || !installed.is_ready();
    // Flux also upgrades by itself, when a secret value changes.
    let slot = pass.view.slot(Role::Application).filter(|slot| !slot.is_suspended() && slot.is_at_work());
    if release.plan.chart.is_none() || !installed.is_observed() || !may_have_hooks || slot.is_none() {
        return;
    }
    pass.look_again();
    let is_given_up = pass.view.abort().is_some() && pass.view.current() == Some(installed.id.clone());
    let waiting = pass.live(JOBS).iter().filter(|job| is_held(job) && !job.may_be_neighbours(&release.plan));
    for (job, awaited) in waiting.filter_map(|job| Some((job, job.annotation(AWAITS)?))) {
        // A hook may also run before an upgrade, and no workload has the vector's label then.
        let is_before_update = pass.all_workloads().all(|workload| vector_of(workload) != Some(&installed.id));
        let is_ready = || observation::of_installed(pass).is_some_and(|it| it.readiness == Progress::Ready);
        if is_given_up || awaited != installed.name() {
            _ = pass.change(Change::cancel_hook(job), None);
        } else if is_before_update || is_ready() {
            _ = pass.change(start(job, pass.now), None);
        }
    }
}

/// Returns what tells the attempt from all others in which a hook of the vector `id` has failed, if its last one has.
pub(super) fn failed_attempt(pass: &Pass<'_>, id: &str) -> Option<String> {
    let record = &pass.view.stored.record;
    if record.failed_hook.as_deref() == Some(id) {
        return Some(record.attempts.to_string());
    }
    // Flux has upgraded the active vector by itself, for a new secret value.
    let installed = record.installed.as_ref().filter(|it| it.id == id && record.active.as_deref() == Some(id))?;
    pass.view.slot(Role::Application)?.failed_hook()?;
    Some(format!("{}.{}", installed.attempt, installed.repeats.unwrap_or(0) + 1))
}

/// Has Flux repeat such an upgrade. An aborted vector needs nothing here, because it gets a new attempt.
fn run_again_on_request(pass: &mut Pass<'_>) {
    let request = pass.view.stage.value(&RERUN);
    let Some(release) = pass.next.installed_release().filter(|_| request != pass.next.rerun).cloned() else { return };
    let active = pass.next.active.as_ref().filter(|_| pass.view.current() == pass.next.active);
    if active.is_some_and(|id| failed_attempt(pass, id).is_some()) {
        if handover::remove_failed_hooks(pass, &release).is_err() {
            return pass.look_again();
        }
        pass.next.installed.iter_mut().for_each(Installed::repeat);
    }
    pass.next.rerun = request;
}

/// One that is cancelled has a deadline.
fn is_held(job: &Object) -> bool {
    let spec = &job.json()["spec"];
    spec["parallelism"] == 0 && spec["activeDeadlineSeconds"].is_null()
}

/// Returns the write that gives a hook its own limits. Kubernetes counts a deadline from the Job's start, so the wait is added to it.
fn start(job: &Object, now: Timestamp) -> Change {
    let own: Value = serde_json::from_str(job.annotation(OWN_LIMITS).unwrap_or_default()).unwrap_or_default();
    let started = text(&job.status()["startTime"]).parse::<Timestamp>();
    let waited = started.map_or(0, |started| now.duration_since(started).as_secs().max(0));
    let deadline = own["activeDeadlineSeconds"].as_i64().map(|seconds| seconds.saturating_add(waited));
    Change::start_hook(job, own["parallelism"].as_i64().unwrap_or(1).max(1), deadline)
}
