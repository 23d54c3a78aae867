//! The workloads that Argo Rollouts or Flagger replaces step by step (V109).
//!
//! | tool | the template is in | the pods belong to | the verdict is in |
//! |---|---|---|---|
//! | Argo Rollouts | the Rollout, or the Deployment of its `workloadRef` | the Rollout | the Rollout |
//! | Flagger | the Deployment or DaemonSet from git | that during an analysis, and `NAME-primary` | the Canary |

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_types::GoDuration;
use serde_json::Value;

use super::kinds::Body;
use super::workloads::{Progress, Workload};
use super::{cause, condition, text};

/// The label that names the template of a Rollout's pod.
pub(super) const ROLLOUT_HASH: &str = "rollouts-pod-template-hash";
/// Flagger's default for the time between two looks at a Canary.
const FLAGGER_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

/// Returns the Deployment from which a Rollout takes its template.
pub(super) fn referenced_by(rollout: &Body) -> Option<&str> {
    let reference = &rollout.spec["workloadRef"];
    reference["name"].as_str().filter(|_| reference["kind"] == "Deployment")
}

/// Returns a Rollout with the template of `deployment`. Until its controller has seen that, its status counts as outdated.
pub(super) fn with_template(mut rollout: Body, deployment: &Body) -> Body {
    rollout.spec["template"] = deployment.spec["template"].clone();
    if text(&rollout.status["workloadObservedGeneration"]).parse().ok() != deployment.metadata.generation {
        rollout.status["observedGeneration"] = Value::Null;
    }
    rollout
}

/// Returns whether the status of a Rollout is about its present template. It has its generations as strings.
pub(super) fn is_observed(rollout: &Body) -> bool {
    text(&rollout.status["observedGeneration"]).parse().is_ok_and(|seen| Some(seen) == rollout.metadata.generation)
}

pub(super) fn of_rollout(rollout: &Body) -> Progress {
    let status = &rollout.status;
    let is_stable = status["stableRS"] == status["currentPodHash"];
    let is_down = rollout.spec["replicas"] != 0 && status["availableReplicas"].as_i64().unwrap_or(0) == 0;
    match text(&status["phase"]) {
        _ if !is_observed(rollout) => Progress::Rolling("waits for its controller".into()),
        _ if status["abort"] == true => Progress::Aborted(format!("was aborted{}", cause(status))),
        "Degraded" => Progress::Failed(format!("is degraded{}", cause(status))),
        "Healthy" if is_stable => Progress::Done,
        "Paused" => Progress::Analysing(format!("is paused{}", cause(status))),
        _ if !is_stable => Progress::Analysing(format!("is being rolled out in steps{}", cause(status))),
        _ if is_down => Progress::Down("has no available pod".into()),
        _ => Progress::Rolling(format!("is progressing{}", cause(status))),
    }
}

/// Returns the one workload that Flagger's `target` and its `primary` are. `canary` is `None` if it may not be read.
pub(super) fn with_primary(mut target: Workload, body: &Body, primary: Workload, canary: Option<&Body>) -> Workload {
    let is_promoted = target.images == primary.images;
    let verdict = match canary {
        Some(canary) => of_canary(canary, body, is_promoted),
        None => (!is_promoted).then(|| Progress::Unknown(unread("Canary"))),
    };
    target.progress = match primary.progress {
        stopped @ (Progress::Down(_) | Progress::Failed(_)) if is_promoted => stopped,
        progress => verdict.unwrap_or(progress),
    };
    target.pods.extend(primary.pods);
    target.noticed_by = canary.and_then(|canary| noticed_by(canary, body));
    target
}

/// Returns what is said of a workload whose Rollout or Canary may not be read.
pub(super) fn unread(kind: &str) -> String {
    format!(
        "is managed by a {kind}, which Konfidence may not read; have an admin run `konfidence setup`, or \
         `konfidence cluster grant` for another cluster"
    )
}

/// Returns what Flagger says about the present template of `target`. `None`: it has nothing left to do.
fn of_canary(canary: &Body, target: &Body, is_promoted: bool) -> Option<Progress> {
    let status = &canary.status;
    let name = canary.name();
    // A Canary stays `Failed` after a return to the promoted template, and until Flagger looks at a new one.
    let is_rejected = !is_promoted || status["lastAppliedSpec"] != status["lastPromotedSpec"];
    match text(&status["phase"]) {
        "Failed" if is_rejected && has_looked(canary, target) => {
            let why = cause(condition(canary, "Promoted"));
            Some(Progress::Aborted(format!("was rolled back by the Canary {name}{why}")))
        }
        "Initialized" | "Succeeded" | "Failed" | "Terminating" | "Terminated" => {
            (!is_promoted).then(|| Progress::Analysing(format!("waits for Flagger to begin the Canary {name}")))
        }
        phase => Some(Progress::Analysing(format!("is being analysed by the Canary {name} (phase {phase})"))),
    }
}

/// Returns when a Deployment has last got a new template or finished one. A DaemonSet only says when it was last written.
fn changed_at(target: &Body) -> Option<Timestamp> {
    let writes = target.metadata.managed_fields.iter().flatten().filter(|write| write.subresource.is_none());
    let written = writes.filter_map(|write| Some(write.time.as_ref()?.0)).max();
    text(&condition(target, "Progressing")["lastUpdateTime"]).parse().ok().or(written)
}

fn has_present_status(target: &Body) -> bool {
    target.status["observedGeneration"].as_i64() >= target.metadata.generation
}

/// Returns whether Flagger has written the status since `target` has changed. While a Canary is `Failed`, it does so at each look.
fn has_looked(canary: &Body, target: &Body) -> bool {
    let written = text(&canary.status["lastTransitionTime"]).parse::<Timestamp>().ok();
    has_present_status(target) && written.zip(changed_at(target)).is_none_or(|(written, changed)| changed < written)
}

fn noticed_by(canary: &Body, target: &Body) -> Option<Timestamp> {
    if !has_present_status(target) {
        return Some(Timestamp::MAX);
    }
    if has_looked(canary, target) {
        return None;
    }
    let interval = text(&canary.spec["analysis"]["interval"]).parse().ok();
    let interval = interval.map_or(FLAGGER_INTERVAL, GoDuration::as_signed_duration);
    Some(after(changed_at(target)?, interval.saturating_mul(2)))
}
