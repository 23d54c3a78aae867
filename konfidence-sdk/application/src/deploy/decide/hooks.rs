//! The hooks of a chart that follow its update. Helm creates them with no pod, and they start when the pods are ready (D165).

use jiff::Timestamp;
use serde_json::Value;

use super::observation;
use super::pass::Pass;
use crate::deploy::flux::{AWAITS, OWN_LIMITS, Role};
use crate::deploy::live::{Change, JOBS};
use crate::deploy::progress::Progress;
use crate::deploy::serving::vector_of;
use crate::object::Object;
use crate::object::json::text;

/// Starts such a hook when it is due, and cancels one whose vector has been given up, so that Helm ends at once.
pub(super) fn tend(pass: &mut Pass<'_>) {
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
