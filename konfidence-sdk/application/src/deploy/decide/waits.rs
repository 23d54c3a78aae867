//! What the present phase of an attempt waits for, and what its failure means for a user (D34, D55 to D57).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::workloads::pods::delay;
use konfidence_types::deployer::COPY_LABEL;

use super::pass::{PATIENCE, Pass};
use super::selectors::{self, Change};
use super::{copies, gates, observation, stores};
use crate::deploy::flux::{Role, Slot, later_suffix, suffix};
use crate::deploy::live::{JOBS, ObjectName, PODS};
use crate::deploy::progress::Progress;
use crate::deploy::record::{Attempt, EarlyObjects, Phase, Release, RunningCopy, Way, name_of_copy};
use crate::deploy::serving::{failure_among, readiness};
use crate::object::Object;

/// How long a Deployment may fail to create pods. The previous vector may still hold a part of the quota.
const PATIENCE_WITH_PODS: SignedDuration = SignedDuration::from_secs(75);

/// What a phase waits for, and for how long after its start errors of that are tolerated.
type Wait = (Progress, Option<SignedDuration>);

const NOTHING: Wait = (Progress::Ready, None);

fn working(text: &str) -> Wait {
    (Progress::Working(text.into()), None)
}

/// Returns the wait for the first of `slots` that Flux has not finished.
fn for_flux<'a>(slots: impl IntoIterator<Item = &'a Slot>) -> Option<Wait> {
    slots.into_iter().find_map(|slot| match slot.progress() {
        Progress::Ready => None,
        progress => Some((progress, slot.has_tried().then_some(PATIENCE))),
    })
}

/// Returns the wait for live objects, whose state is also shown to the user.
fn observed(pass: &mut Pass<'_>, progress: Progress) -> Wait {
    if let Some(text) = progress.text() {
        pass.awaited_by_attempt = Some(text.into());
        pass.look_again();
    }
    (progress, Some(PATIENCE))
}

/// Returns how far the present phase is. One that has reached its deadline has failed.
pub(super) fn progress(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) -> Progress {
    let (mut progress, patience) = wait(pass, attempt, release);
    if let Progress::Working(why) | Progress::Failed(why) = &mut progress
        && pass.awaited_by_attempt.is_none()
        && let Some(pod) = failing_pod(pass, attempt)
    {
        *why = format!("{pod}; {why}");
        pass.awaited_by_attempt = Some(pod);
    }
    if let Progress::Retrying(why) | Progress::Failed(why) = &progress {
        let of_hook = failed_hook(pass, attempt).map(|job| format!("the hook {job} has failed"));
        pass.awaited_by_attempt = of_hook.or(Some(why.clone()));
    }
    match progress {
        Progress::Retrying(why) if patience.is_some_and(|time| pass.has_come(after(attempt.since, time))) => {
            Progress::Failed(why)
        }
        Progress::Working(why) | Progress::Retrying(why) if attempt.deadline.is_some_and(|it| pass.has_come(it)) => {
            let more = cause_of_timeout(pass, attempt).map(|cause| format!("; {cause}")).unwrap_or_default();
            Progress::Failed(format!("it has reached its timeout of {}: {why}{more}", release.plan.timeout))
        }
        progress => progress,
    }
}

fn wait(pass: &mut Pass<'_>, attempt: &Attempt, release: &Release) -> Wait {
    let view = pass.view;
    let with_role = |role| view.slots.iter().filter(move |slot| slot.wanted.role == role);
    // The objects of Flux follow the stored record, so only that can be judged by them.
    let running = view.stored.record.copy_of(release);
    let own_name = running.map(|running| name_of_copy(&running.copy().id));
    let of_copy = for_flux(with_role(Role::Copy).filter(|slot| Some(slot.name()) == own_name.as_deref()));
    let of_preparation = for_flux(with_role(Role::Preparation));
    match &attempt.phase {
        Phase::Fetch | Phase::Inspected(_) => {
            let sources = with_role(Role::Source).filter(|source| release.artifacts().contains(&source.wanted.digest));
            for_flux(sources.filter(|source| !(view.is_rollback() && source.has_artifact()))).unwrap_or(NOTHING)
        }
        Phase::Stores(_) | Phase::Migration(_) | Phase::AfterUpdate(_) if !attempt.course.is_observed => {
            of_preparation.unwrap_or(NOTHING)
        }
        Phase::Stores(early) => of_preparation.unwrap_or_else(|| for_early_objects(pass, release, early)),
        Phase::Migration(_) | Phase::AfterUpdate(_) => of_preparation.unwrap_or_else(|| {
            let name = ObjectName::new(JOBS, &job_of(pass, attempt, release));
            let job = pass.live_object(&name).map(|job| readiness(job, pass.live(PODS)));
            observed(pass, job.unwrap_or_else(|| Progress::Working(format!("{name} does not exist"))))
        }),
        Phase::Handover | Phase::HandoverToSettle => working(pass.awaited_by_attempt.as_deref().unwrap_or_default()),
        // A new vector may wait for the end of a maintenance, but a way back must not seem to be under way.
        Phase::Update | Phase::Switch | Phase::Settle
            if let Some(suspension) = observation::suspension(pass).filter(|_| pass.way_of(release) == Way::Again) =>
        {
            (Progress::Failed(suspension), None)
        }
        Phase::Prepare if running.is_none_or(|it| it.addresses.len() < it.copy().services.len()) => {
            of_copy.unwrap_or_else(|| working("the Services of the vector have no addresses yet"))
        }
        Phase::Prepare if !selectors::has_pods_in_place_of(&pass.next, release) => NOTHING,
        Phase::Prepare | Phase::Update | Phase::Switch | Phase::Settle => for_installation(pass),
        Phase::Start => of_copy.or_else(|| for_pods(pass, running?)).unwrap_or(NOTHING),
        Phase::Verify => match running.and_then(|running| copies::shortage(pass, running)) {
            Some((_, why)) => working(&why),
            None if gates::may_settle(pass, &attempt.id) => NOTHING,
            None => working("it goes through the steps of the policy"),
        },
        Phase::Drain if !pass.has_come(after(attempt.since, pass.drain_period())) => {
            working("the pods that ran in place finish their requests")
        }
        Phase::Drain | Phase::Done => NOTHING,
    }
}

/// Returns the name of the Job that the present phase runs.
pub(super) fn job_of(pass: &Pass<'_>, attempt: &Attempt, release: &Release) -> String {
    match attempt.phase {
        Phase::Migration(index) => format!("{}{}", release.migration(index), suffix(&attempt.id, pass.next.attempts)),
        Phase::AfterUpdate(index) => {
            format!("{}{}", release.later_job(index), later_suffix(&attempt.id, pass.next.attempts))
        }
        _ => String::new(),
    }
}

/// A store may exist from an earlier attempt, which has scaled it to zero when it was given up.
fn for_early_objects(pass: &mut Pass<'_>, release: &Release, early: &EarlyObjects) -> Wait {
    let contents = &release.contents;
    let is_due = |name: &ObjectName| contents.early.contains(name) && !early.successors.contains(name.title());
    let due = contents.stores.iter().filter(|store| is_due(&contents.name_of(&store.title)));
    let resumed = due.map(|store| stores::resume_if_alone(pass, release, store));
    let resumed = Progress::worst(resumed.filter_map(Result::err).map(Progress::Working));
    let is_awaited = |name: &ObjectName| match name.blank() {
        blank if blank.is_workload() => is_due(name),
        blank => blank.has_readiness() && (early.is_first || is_due(name)),
    };
    let live = pass.live_objects(contents.objects().filter(is_awaited));
    let progress = resumed.then(|| Progress::worst(live.iter().map(|object| readiness(object, pass.live(PODS)))));
    observed(pass, progress)
}

fn for_installation(pass: &mut Pass<'_>) -> Wait {
    let Some(slot) = observation::slot(pass) else { return working("Flux has yet to be given the vector") };
    if let Some(wait) = for_flux([slot]) {
        return wait;
    }
    let is_adjusted =
        Change::of_installed(pass.view, &pass.next).is_none_or(|(it, change)| it.adjustments == change.last());
    if pass.next.is_installation_ready() && !is_adjusted {
        return working("the Services have yet to move to their pods");
    }
    observed(pass, observation::after_apply(pass))
}

/// Returns what the first Deployment of a copy waits for. One that cannot create its pods comes before the others.
fn for_pods(pass: &Pass<'_>, running: &RunningCopy) -> Option<Wait> {
    let unready = running.copy().deployments.keys().filter_map(|name| for_deployment(pass, running, name));
    unready.min_by_key(|(_, patience)| patience.is_none())
}

fn for_deployment(pass: &Pass<'_>, running: &RunningCopy, name: &str) -> Option<Wait> {
    let own = running.copy().name_of(name);
    let wanted = running.replicas(name).max(copies::need(pass, running, name));
    let ready = pass.view.ready_replicas(&own);
    if ready >= wanted {
        return None;
    }
    let mut conditions = pass.view.pods.get(&own).into_iter().flat_map(|deployment| &deployment.status.conditions);
    let Some(failure) = conditions.find(|it| it.type_ == "ReplicaFailure" && it.status == "True") else {
        return Some(working(&format!("Deployment {own} has {ready} of {wanted} replicas ready")));
    };
    let remedy = "a quota has to hold the workloads of `sideBySide` up to three times";
    let why = format!("Deployment {own} cannot create its pods ({}); {remedy}", foreign(&failure.message));
    Some((Progress::Retrying(why), Some(PATIENCE_WITH_PODS)))
}

/// Returns why a pod that the present phase has started does not run, while Flux or a watch reports on that phase.
fn failing_pod(pass: &mut Pass<'_>, attempt: &Attempt) -> Option<String> {
    /// How long pods may take before the deployer looks for a cause, and the time between two such looks.
    const PACE: SignedDuration = SignedDuration::from_secs(5);
    if !starts_pods(attempt) || !pass.has_come(after(attempt.since, PACE)) || !pass.has_access() {
        return None;
    }
    pass.draft.plan.wake_at(after(pass.now, PACE));
    failure_among(new_pods(pass, attempt))
}

fn starts_pods(attempt: &Attempt) -> bool {
    matches!(attempt.phase, Phase::Stores(_) | Phase::Migration(_) | Phase::Update | Phase::Start | Phase::Settle)
}

/// Returns the pods that the present phase has started.
fn new_pods<'a>(pass: &Pass<'a>, attempt: &Attempt) -> Vec<&'a Object> {
    let mut pods = pass.next.releases.get(&attempt.id).map(|release| pass.own_pods(release)).unwrap_or_default();
    // Times of objects have no fraction of a second.
    pods.retain(|pod| pod.created().is_some_and(|time| time.as_second() >= attempt.since.as_second()));
    pods
}

/// Returns what would have been no fault before the timeout: a silent Flux, or a pod that is slow to start.
fn cause_of_timeout(pass: &Pass<'_>, attempt: &Attempt) -> Option<String> {
    if pass.view.slots.iter().any(Slot::is_unnoticed) {
        return Some("Flux has not begun with it, and `konfidence doctor` checks that Flux runs".into());
    }
    let pods = if starts_pods(attempt) && pass.has_access() { new_pods(pass, attempt) } else { Vec::new() };
    if failure_among(pods.iter().copied()).is_some() {
        return None;
    }
    let mut present = pods.into_iter().filter(|pod| !pod.is_being_deleted());
    present.find_map(|pod| Some(foreign(&format!("the pod {} {}", pod.name(), delay(pod.status())?))))
}

/// Returns the name of the chart's hook on which the update of an attempt has failed.
pub(super) fn failed_hook<'a>(pass: &Pass<'a>, attempt: &Attempt) -> Option<&'a str> {
    observation::slot(pass).filter(|_| attempt.has_installed())?.failed_hook()
}

pub(super) fn describe_failure(pass: &Pass<'_>, attempt: &Attempt, release: &Release, why: &str) -> String {
    let kubectl = format!("kubectl -n {}", pass.namespace());
    let job = job_of(pass, attempt, release);
    let has_hook = release.contents.other_hooks.iter().any(|title| title.starts_with("Job "));
    let hook = if has_hook { format!(", and for the chart's hooks `{kubectl} get jobs`") } else { String::new() };
    match attempt.phase {
        _ if let Some(job) = failed_hook(pass, attempt) => {
            let cause = failure_among(pass.pods_of(&format!("Job {job}"))).map(|pod| format!(": {pod}"));
            format!("the hook {job} has failed{}; see `{kubectl} logs job/{job}`", cause.unwrap_or_default())
        }
        Phase::Fetch | Phase::Inspected(_) => {
            format!(
                "Flux cannot fetch the vector, and nothing has changed: {why}; `konfidence doctor` checks its credentials"
            )
        }
        Phase::Stores(_) => {
            format!("the stateful workloads for the migrations are not ready: {why}; see `{kubectl} get pods`")
        }
        Phase::Migration(index) => {
            let name = release.migration(index);
            format!(
                "the migration {name} has failed, and no workload has changed: {why}; see `{kubectl} logs job/{job}`"
            )
        }
        Phase::AfterUpdate(index) => {
            format!(
                "the hook {} has failed after the update: {why}; see `{kubectl} logs job/{job}`",
                release.later_job(index)
            )
        }
        Phase::Prepare => format!("the vector cannot be put beside the active one: {why}; see `{kubectl} get events`"),
        Phase::Start | Phase::Verify => {
            let objects = format!("deployments,pods -l {COPY_LABEL}={}", release.copy().map_or("", |copy| &copy.id));
            format!("the pods of the vector are not ready: {why}; see `{kubectl} describe {objects}`")
        }
        Phase::Switch | Phase::Drain | Phase::HandoverToSettle | Phase::Settle => format!(
            "the vector has passed its steps, but the rest of the application cannot follow it, so users go back to the \
             active vector: {why}; see `{kubectl} get events`{hook}"
        ),
        Phase::Handover | Phase::Update | Phase::Done => {
            format!("the update has failed: {why}; see `{kubectl} get events`{hook}")
        }
    }
}
