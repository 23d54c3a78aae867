//! What the status of a pod says to a user who cannot look at it.

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use crate::clock::after;

/// How long a container has to run after a crash until it counts as recovered.
const MIN_RECOVERY: SignedDuration = SignedDuration::from_mins(1);
/// After a run of this length, Kubernetes forgets a container's crashes.
const MAX_RECOVERY: SignedDuration = SignedDuration::from_mins(10);

/// A container that cannot start, or has crashed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trouble {
    /// The predicate of a sentence about its pod, with Kubernetes' reason.
    pub text: String,
    /// Whether its image cannot be pulled.
    pub is_pull: bool,
    /// Whether it keeps crashing. The loss of its node is no crash.
    pub is_loop: bool,
    /// Its image, as the kubelet reports that.
    pub image: String,
    /// If it runs again: when it last crashed, and when it counts as recovered.
    pub recovery: Option<(Timestamp, Timestamp)>,
}

/// Returns the trouble of each container of the pod with this `status`. It quotes no message that a container has written.
pub fn troubles(status: &Value) -> impl Iterator<Item = Trouble> {
    let all = |field: &str| status[field].as_array().into_iter().flatten();
    let has_finished = |container: &&Value| container["state"]["terminated"]["exitCode"] == 0;
    all("initContainerStatuses").chain(all("containerStatuses")).filter(move |it| !has_finished(it)).filter_map(trouble)
}

fn trouble(container: &Value) -> Option<Trouble> {
    let name = container["name"].as_str()?;
    let image = container["image"].as_str().unwrap_or_default().to_owned();
    let state = &container["state"];
    let reason =
        state["waiting"]["reason"].as_str().filter(|it| !["ContainerCreating", "PodInitializing"].contains(it));
    if let Some(reason) = reason.filter(|reason| *reason != "CrashLoopBackOff") {
        let is_pull = reason.contains("Image");
        let message = state["waiting"]["message"].as_str().unwrap_or_default();
        let cause = failed_pull(container, reason).unwrap_or_else(|| format!("{reason}: {message}"));
        // The kubelet alternates between these two reasons, and users search for the second.
        let cause = cause.replacen("ErrImagePull", "ImagePullBackOff", 1);
        let text = format!("cannot start its container {name} ({cause})");
        return Some(Trouble { text, is_pull, is_loop: false, image, recovery: None });
    }
    let ended = state.get("terminated").unwrap_or(&container["lastState"]["terminated"]);
    let code = ended["exitCode"].as_i64()?;
    let is_running = state["running"].is_object();
    let ends = container["restartCount"].as_i64().unwrap_or(0) + i64::from(!is_running);
    let time = |field: &str| ended[field].as_str()?.parse::<Timestamp>().ok();
    let last_run = time("finishedAt").zip(time("startedAt")).map(|(end, start)| end.duration_since(start));
    let is_loop = reason.is_some() || (ends >= 2 && last_run.is_none_or(|run| run < MAX_RECOVERY));
    let exit = format!("the exit code {code} ({})", ended["reason"].as_str().unwrap_or("Error"));
    let text = if is_loop {
        format!("is in CrashLoopBackOff: its container {name} keeps ending with {exit}")
    } else {
        format!("has crashed: its container {name} has ended with {exit}")
    };
    let has_lost_node = matches!(ended["reason"].as_str(), Some("Unknown" | "ContainerStatusUnknown"));
    let trouble = Trouble { text, is_pull: false, is_loop: is_loop && !has_lost_node, image, recovery: None };
    if !is_running {
        return Some(trouble);
    }
    // A container that crashes after two minutes has not recovered after one.
    let needed = last_run.filter(|_| is_loop).map_or(MIN_RECOVERY, |run| (run * 2).clamp(MIN_RECOVERY, MAX_RECOVERY));
    let crashed = time("finishedAt")?;
    let started = state["running"]["startedAt"].as_str().and_then(|time| time.parse().ok()).unwrap_or(crashed);
    Some(Trouble { recovery: Some((crashed, after(started, needed))), ..trouble })
}

/// Returns why the pod with this `status` does not run. It quotes no log, because a log may contain secrets.
pub fn cause(status: &Value) -> Option<String> {
    let all = |field: &str| status[field].as_array().into_iter().flatten();
    let said =
        |it: &Value| ["reason", "message"].iter().filter_map(|field| it[field].as_str()).collect::<Vec<_>>().join(": ");
    if let Some(it) = all("conditions").find(|it| it["type"] == "PodScheduled" && it["status"] == "False") {
        return Some(format!("has no node ({})", said(it)));
    }
    all("initContainerStatuses").chain(all("containerStatuses")).filter(|it| it["ready"] != true).find_map(
        |container| {
            let (name, waiting) = (container["name"].as_str()?, &container["state"]["waiting"]);
            let ended = container["state"].get("terminated").unwrap_or(&container["lastState"]["terminated"]);
            match (ended["exitCode"].as_i64(), waiting["reason"].as_str()) {
                (Some(code @ 1..), _) => {
                    let reason = ended["reason"].as_str().unwrap_or("Error");
                    Some(format!("fails: its container {name} has ended with the exit code {code} ({reason})"))
                }
                (_, None | Some("ContainerCreating" | "PodInitializing")) => None,
                (_, Some(reason)) => {
                    let cause = failed_pull(container, reason).unwrap_or_else(|| said(waiting));
                    Some(format!("cannot start its container {name} ({cause})"))
                }
            }
        },
    )
}

/// Describes a container that has been restarted repeatedly and has last ended after `since`, although it may run now.
pub fn crash_loop(status: &Value, since: Timestamp) -> Option<String> {
    status["containerStatuses"].as_array()?.iter().find_map(|container| {
        let ended = container["state"].get("terminated").unwrap_or(&container["lastState"]["terminated"]);
        let ends = container["restartCount"].as_i64()? + i64::from(container["state"]["running"].is_null());
        let is_recent = ended["finishedAt"].as_str()?.parse().is_ok_and(|time: Timestamp| since < time);
        let name = container["name"].as_str().filter(|_| ends >= 2 && is_recent)?;
        let reason = ended["reason"].as_str().unwrap_or("Error");
        Some(format!("its container {name} keeps ending with the exit code {} ({reason})", ended["exitCode"]))
    })
}

/// Returns what a pod that has no [`cause`] still waits for. That is normal for a while, so it only explains a timeout.
pub fn delay(status: &Value) -> Option<String> {
    let unready = |field: &str| status[field].as_array().into_iter().flatten().filter(|it| it["ready"] != true);
    let running = |field| unready(field).find(|it| it["state"]["running"].is_object())?["name"].as_str();
    if let Some(name) = running("initContainerStatuses") {
        return Some(format!("still waits for its init container {name}"));
    }
    if let Some(name) = running("containerStatuses") {
        return Some(format!("runs, but its container {name} does not pass its readiness or startup probe"));
    }
    let is_waiting = unready("containerStatuses").any(|it| it["state"]["waiting"].is_object());
    is_waiting.then(|| "has not started, as when a Secret, a ConfigMap or a volume cannot be mounted".into())
}

/// Returns the image that cannot be pulled, and the cause. Each layer of the kubelet's message repeats the image, and the
/// cause follows the last mention.
fn failed_pull(container: &Value, reason: &str) -> Option<String> {
    let image = container["image"].as_str().filter(|image| !image.is_empty())?;
    let (_, cause) = container["state"]["waiting"]["message"].as_str()?.rsplit_once(image)?;
    let cause = cause.strip_prefix('"').unwrap_or(cause);
    // Otherwise the name is a part of a longer word.
    let is_whole = cause.is_empty() || cause.starts_with(": ");
    (is_whole && matches!(reason, "ErrImagePull" | "ImagePullBackOff")).then(|| format!("{reason}: {image}{cause}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn d287_a_container_that_runs_between_its_crashes_is_named() {
        let says = |restarts: i32, ended: &str| {
            let last = json!({"terminated": {"exitCode": 137, "reason": "OOMKilled", "finishedAt": ended}});
            let container =
                json!({"name": "it", "restartCount": restarts, "state": {"running": {}}, "lastState": last});
            crash_loop(&json!({"containerStatuses": [container]}), "2026-09-01T06:00:00Z".parse().unwrap())
        };
        assert!(says(2, "2026-09-01T06:01:00Z").unwrap().ends_with("exit code 137 (OOMKilled)"));
        assert_eq!([says(1, "2026-09-01T06:01:00Z"), says(9, "2026-09-01T05:59:00Z")], [None, None]);
    }

    #[test]
    fn a_container_has_recovered_after_twice_its_last_run() {
        let at = |seconds: i64| Timestamp::from_second(seconds).unwrap();
        // Its restarts, the length of its last run, and how long the present one has to last.
        for (restarts, run, needed) in [(1, 200, 60), (3, 1, 60), (2, 200, 400), (2, 500, 600), (9, 900, 60)] {
            let last = json!({"terminated": {"exitCode": 1, "startedAt": at(1000 - run), "finishedAt": at(1000)}});
            let state = json!({"running": {"startedAt": at(1010)}});
            let container = json!({"name": "it", "restartCount": restarts, "state": state, "lastState": last});
            let trouble = troubles(&json!({"containerStatuses": [container]})).next().unwrap();
            assert_eq!(trouble.recovery, Some((at(1000), at(1010 + needed))), "{restarts} {run}");
        }
    }

    #[test]
    fn a_slow_pod_says_what_it_waits_for() {
        let containers = |state: &str, ready: bool| json!([{"name": "it", "ready": ready, "state": {state: {}}}]);
        let says = |init: Value, own: Value| {
            delay(&json!({"initContainerStatuses": init, "containerStatuses": own})).unwrap_or_default()
        };
        assert!(says(containers("running", false), containers("waiting", false)).contains("init container it"));
        assert!(says(containers("running", true), containers("running", false)).contains("probe"));
        assert!(says(Value::Null, containers("waiting", false)).contains("cannot be mounted"));
        assert_eq!(says(containers("terminated", true), containers("running", true)), "");
    }
}
