//! What the statuses of Flux and Argo CD mean (R82).

use konfidence_types::condition_type::{READY, RECONCILING, STALLED};
use konfidence_types::deployer::{Workload, WorkloadStatus};
use konfidence_types::gateway::Reported;

use super::workload::{self, WorkloadKind};
use crate::condition::foreign;

/// Reasons with which a `HelmRelease` or a `Kustomization` only repeats the state of its source.
const WAITS_FOR_SOURCE: [&str; 2] = ["SourceNotReady", "ArtifactFailed"];

/// The state of one object. The texts continue a sentence that begins with its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Readiness {
    Ready,
    /// The tool has not seen the object as it is now.
    Unreported(String),
    /// The tool is working on it, which it also does routinely on a running vector.
    Pending(String),
    /// The last attempt has failed, and the tool will make another.
    Failing(String),
    /// The tool makes no further attempt by itself.
    Stalled(String),
}

impl Readiness {
    /// Returns what the tool reports about `object`. `has_run` says whether its vector has been deployed at some time.
    pub fn of(kind: WorkloadKind, object: &Workload, has_run: bool) -> Self {
        let reported = object.status.as_ref().and_then(|status| match kind {
            WorkloadKind::Application => argo_cd(status, has_run),
            _ => flux(kind, object, status),
        });
        reported.unwrap_or_else(|| Self::unreported(kind))
    }

    pub fn unreported(kind: WorkloadKind) -> Self {
        Self::Unreported(format!(
            "has no status yet; if that lasts, check that {} watches this namespace",
            workload::tool(kind)
        ))
    }
}

/// Returns a condition of Flux if it is true at the object's current generation.
fn holds<'a>(object: &'a Workload, type_: &str) -> Option<&'a Reported> {
    let status = object.status.as_ref()?;
    let is_current =
        |it: &Reported| it.observed_generation.or(status.observed_generation) == object.metadata.generation;
    status.conditions.iter().find(|it| it.type_ == type_ && it.status == "True" && is_current(it))
}

pub fn is_ready_in_flux(object: &Workload) -> bool {
    holds(object, READY).is_some()
}

/// Returns a tool's text as one line. Those of Flux often have several, and end with a line break.
fn one_line(text: &str) -> String {
    foreign(text.split_whitespace().collect::<Vec<_>>().join(" ").trim_matches([':', ' ']))
}

pub fn quote(condition: &Reported) -> String {
    one_line(&format!("{}: {}", condition.reason, condition.message))
}

fn flux(kind: WorkloadKind, object: &Workload, status: &WorkloadStatus) -> Option<Readiness> {
    let ready = status.conditions.iter().find(|condition| condition.type_ == READY)?;
    if let Some(stalled) = holds(object, STALLED) {
        // `Stalled` may only say that the attempts are used up, and `Ready` has the cause.
        let cause = if ready.message == stalled.message { String::new() } else { format!(" ({})", quote(ready)) };
        return Some(Readiness::Stalled(format!("is stalled: {}{cause}", quote(stalled))));
    }
    let says = |condition| format!("is not ready: {}", quote(condition));
    Some(match &*ready.status {
        "True" if is_ready_in_flux(object) => Readiness::Ready,
        "True" => Readiness::Unreported("has changed since Flux reported on it".into()),
        // Flux keeps what it has fetched, so an outage of the registry takes nothing from a running vector.
        "False" if kind == WorkloadKind::OciRepository && !status.artifact.is_null() => Readiness::Pending(says(ready)),
        // The source has a verdict of its own.
        "False" if WAITS_FOR_SOURCE.contains(&&*ready.reason) => Readiness::Pending(says(ready)),
        "False" => Readiness::Failing(says(ready)),
        // `Ready` then only says that a reconciliation is in progress.
        _ => Readiness::Pending(says(holds(object, RECONCILING).unwrap_or(ready))),
    })
}

fn argo_cd(status: &WorkloadStatus, has_run: bool) -> Option<Readiness> {
    let (sync, health) = (&*status.sync.status, &*status.health.status);
    let [phase, outcome] = ["phase", "message"].map(|field| status.operation_state[field].as_str().unwrap_or_default());
    // Sync and health leave hooks out. Once a vector has run, a later sync that fails says nothing about its pods.
    if matches!(phase, "Failed" | "Error") && !has_run {
        return Some(Readiness::Stalled(one_line(&format!("has a sync that failed: {outcome}"))));
    }
    let is_syncing = matches!(phase, "Running" | "Terminating");
    // Argo CD reports an unknown project or an unreadable source only as a condition.
    let errors = status.conditions.iter().filter(|it| it.type_.ends_with("Error")).map(|it| &*it.message);
    let others = [&*status.health.message].into_iter().chain(is_syncing.then_some(outcome));
    let cause = errors.chain(others).find(|message| !message.is_empty());
    if sync.is_empty() && health.is_empty() && cause.is_none() {
        return None;
    }
    let [sync_word, health_word] = [sync, health].map(|word| if word.is_empty() { "Unknown" } else { word });
    let says =
        one_line(&format!("is not ready: sync {sync_word}, health {health_word}: {}", cause.unwrap_or_default()));
    Some(match (sync, health) {
        ("Synced", "Healthy") if !is_syncing => Readiness::Ready,
        (_, "Degraded" | "Missing") => Readiness::Failing(says),
        _ => Readiness::Pending(says),
    })
}
