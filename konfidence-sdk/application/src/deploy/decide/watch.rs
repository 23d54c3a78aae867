//! The ten minutes after an activation, in which a vector whose pods keep crashing is rolled back (D291).

use jiff::Timestamp;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::internal::deployers::STYLE;
use konfidence_sdk_core::internal::marks::{MARK, Marked, RECALLED, Recall, is_active, is_unproven, vector_history};
use konfidence_sdk_core::internal::pods::troubles;
use konfidence_sdk_core::release::recall::{self, DEFAULT_WATCH};
use konfidence_sdk_core::release::way_back::way_back;
use konfidence_types::cluster::CLUSTER;

use super::drift;
use super::pass::Pass;
use crate::deploy::record::{Release, Way};
use crate::deploy::steps::{self, Action, Step, Write};
use crate::object::Object;

/// Returns the write that asks promotion for that rollback, or that ends such a request.
pub(super) fn step(pass: &Pass<'_>) -> Option<Step> {
    let stage = &*pass.view.stage;
    // An agent may not choose the vector of its Stage.
    if stage.has(&CLUSTER) {
        return None;
    }
    let is_over = match Recall::of(stage) {
        // Without a vector to go back to, it only holds the vector for as long as that crashes.
        Some(recall) => {
            recall.to.is_none() && pass.next.drift.crashing.is_none() && !is_unproven(stage, &recall.vector)
        }
        None if let Some((reason, is_own)) = failure(pass) => {
            let earlier = way_back(stage, &vector_history(stage), &stage.spec.vector);
            let to = earlier.into_iter().find(|it| is_own && it.flaw.is_none()).map(|it| it.vector);
            let (write, event) = recall::request(STYLE, stage, &stage.spec.vector, to, &reason, pass.now);
            return Some(steps::write(Action::Recall, write).event(event));
        }
        // The policies of a Stage need the request until the rollback runs, and then remove it.
        None => stage.has(&RECALLED) && !stage.has(&MARK),
    };
    is_over.then(|| steps::write(Action::Recall, Write::edit(stage, |it| it.put(&RECALLED, None))))
}

/// Returns how the watched release fails, and whether a rollback is known to be safe and to help.
fn failure(pass: &Pass<'_>) -> Option<(String, bool)> {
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
    has_failed.then(|| (foreign(&reason), doubt.is_none()))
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
