//! Why a pod of a Stage does not run. Users of the hub cannot look at it, so its agent tells them (L25).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::kernel::Notes;
use konfidence_sdk_core::workloads::pods::cause;
use konfidence_types::cluster::{ClusterReason, POD_FAILING, Pod};
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use konfidence_types::{Conditions, Stage, StageReason};
use kube::ResourceExt;

use crate::stage_of;

/// Returns since when `stage` has been waiting, if pods can be the cause.
pub(super) fn waiting_since(stage: &Stage) -> Option<Timestamp> {
    let ready = stage.condition(READY)?;
    matches!(
        ready.reason.parse(),
        Ok(StageReason::Deploying | StageReason::Activating | StageReason::ActiveVectorNotReady)
    )
    .then_some(ready.last_transition_time.0)
}

/// Sets or removes the condition `PodFailing`. `pods` is `None` if they have not been read.
pub(super) fn note(cluster: &str, stage: &Stage, pods: Option<&[Arc<Pod>]>, notes: &mut Notes) {
    let is_outdated =
        stage.condition(POD_FAILING).is_some_and(|it| it.observed_generation != stage.metadata.generation);
    match pods.zip(waiting_since(stage)).map(|(pods, since)| failure(&stage.name_any(), pods, since)) {
        Some(Some(failure)) => {
            notes.set(POD_FAILING, true, ClusterReason::PodNotRunning, format!("in the cluster {cluster}, {failure}"));
        }
        // The pods of a failed release are soon gone, so the cause stays until the Stage is ready or asks for another vector.
        None if !is_outdated && !stage.is(READY) => {}
        _ => notes.remove(POD_FAILING),
    }
}

/// Describes the newest of `pods` that fails, unless it is another Stage's, or has ended before `since`.
fn failure(stage: &str, pods: &[Arc<Pod>], since: Timestamp) -> Option<String> {
    let is_current = |pod: &&Arc<Pod>| {
        pod.labels().get(DEPLOYMENT_NAME).is_none_or(|id| stage_of(id) == Some(stage))
            && pod.metadata.deletion_timestamp.is_none()
            && (pod.status["phase"] != "Failed" || pod.creation_timestamp().is_some_and(|time| time.0 >= since))
    };
    let failing = pods
        .iter()
        .filter(is_current)
        .filter_map(|pod| Some((pod.creation_timestamp(), pod.name_any(), cause(&pod.status)?)));
    failing.max().map(|(_, name, cause)| foreign(&format!("the pod {name} {cause}")))
}
