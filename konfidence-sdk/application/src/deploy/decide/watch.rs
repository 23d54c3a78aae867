//! The ten minutes after an activation, in which a vector whose pods keep crashing is rolled back (D291).

use jiff::Timestamp;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::STYLE;
use konfidence_sdk_core::kernel::Notes;
use konfidence_sdk_core::marks::remote::ACTIVATED;
use konfidence_sdk_core::marks::{Marked, Recall, is_active};
use konfidence_sdk_core::release::recall::{self, Crash, DEFAULT_WATCH};
use konfidence_sdk_core::workloads::pods::troubles;
use konfidence_types::delivery::condition_type::WATCH_FAILED;

use super::drift;
use super::pass::Pass;
use crate::deploy::record::{Release, Way};
use crate::deploy::steps::{self, Action, Step};
use crate::object::Object;

/// Returns the write that asks promotion for that rollback, or that ends such a request.
pub(super) fn step(pass: &Pass<'_>) -> Option<Step> {
    if is_in_agent(pass) {
        return None;
    }
    let (write, event) = recall::follow(STYLE, &pass.view.stage, crash(pass), pass.now)?;
    Some(steps::write(Action::Recall, write).with_events(event))
}

/// Reports the crash of the vector with this id to the hub, because an agent may not choose the vector of its Stage (L36).
pub(super) fn note(pass: &Pass<'_>, notes: &mut Notes, id: &str) {
    let is_reported = is_in_agent(pass) && pass.view.hindrance.is_none() && pass.view.active() == Some(id);
    if is_reported && let Some(crash) = crash(pass) {
        notes.set(WATCH_FAILED, true, crash.reason(), &crash.cause);
    } else {
        notes.remove(WATCH_FAILED);
    }
}

/// An agent's store hides the annotation `cluster` from its domains, but not the hub's record of such a Stage.
fn is_in_agent(pass: &Pass<'_>) -> bool {
    pass.view.stage.has(&ACTIVATED)
}

/// Returns the crash of the watched release. One that has led to a recall counts for as long as it lasts.
fn crash(pass: &Pass<'_>) -> Option<Crash> {
    let Some(recall) = Recall::of(&pass.view.stage) else { return new_crash(pass) };
    pass.next.drift.crashing.is_some().then_some(Crash { rolls_back: recall.to.is_some(), cause: recall.reason })
}

fn new_crash(pass: &Pass<'_>) -> Option<Crash> {
    let (stage, drift) = (&*pass.view.stage, &pass.next.drift);
    let crash = drift.crashing.as_ref()?;
    let (installed, release) = pass.next.installation()?;
    let is_new = matches!(installed.way, Way::Forward | Way::Adjust) && !installed.is_rollback;
    let end = after(stage.active()?.since()?, DEFAULT_WATCH.as_signed_duration());
    if !is_new || !is_active(stage) || pass.view.active() != Some(&installed.id) || end < pass.now {
        return None;
    }
    let previous = pass.next.previous.as_ref();
    let (mut has_failed, mut bystander) = (false, None);
    for workload in pass.live_objects(drift::compared(pass, release)) {
        let title = workload.title();
        let pods: Vec<_> = pass.pods_of(&title).into_iter().filter(|pod| !pod.is_being_deleted()).collect();
        let crashing = pods.iter().filter(|pod| troubles(pod.status()).any(|trouble| trouble.is_loop)).count();
        let is_changed = if release.contents.has(&title) {
            pods.iter().all(|pod| is_created_since(pod, drift.since))
        } else {
            previous.and_then(Release::copy).map(|copy| &copy.id) != release.copy().map(|copy| &copy.id)
        };
        has_failed |= is_changed && crashing > 0 && 2 * crashing >= pods.len();
        bystander = bystander.or((!is_changed && crashing > 0).then_some(title));
    }
    let doubt = match bystander {
        Some(title) => Some(format!("{title} crashes too")),
        None if !drift.changes.is_empty() => Some("someone has changed the application since".into()),
        None => may_have_changed_data(release, previous).then(|| "the release may have changed data".into()),
    };
    let reason =
        doubt.as_ref().map_or(crash.clone(), |doubt| format!("{crash}; it is not rolled back, because {doubt}"));
    has_failed.then(|| Crash { cause: foreign(&reason), rolls_back: doubt.is_none() })
}

fn is_created_since(pod: &Object, since: Option<Timestamp>) -> bool {
    let created = pod.json()["metadata"]["creationTimestamp"].as_str().and_then(|time| time.parse::<Timestamp>().ok());
    since.is_some_and(|since| created.is_none_or(|created| created.as_second() >= since.as_second()))
}

/// Returns whether `release` has run a Job or a hook that may be new, or has changed a database.
fn may_have_changed_data(release: &Release, previous: Option<&Release>) -> bool {
    let Some(previous) = previous.map(|previous| &previous.contents) else { return true };
    let contents = &release.contents;
    let is_known =
        |name: &str| contents.migrations.get(name).is_some_and(|hash| previous.migrations.get(name) == Some(hash));
    let mut runs = contents.passing.iter().filter(|name| matches!(name.kind(), "Job" | "Pod"));
    runs.any(|job| !is_known(job.name()))
        || !contents.late_hooks.is_empty()
        || contents.needs_wait_of_helm
        || contents.stores != previous.stores
        || contents.operated != previous.operated
}
