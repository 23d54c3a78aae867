//! The status of a `HelmRelease` or a `Kustomization`.

use konfidence_types::git::GitTarget;

use super::State::{Degraded, Failed, Ready, Waiting, Working};
use super::kinds::Body;
use super::{Report, cause, condition, text};

/// The reasons with which Flux waits for another object, and has applied nothing.
const WAITS: [&str; 3] = ["DependencyNotReady", "SourceNotReady", "ArtifactFailed"];

/// Returns the commit of a revision such as `main@sha1:4f2a…`.
pub(super) fn revision<'a>(kustomization: &'a Body, target: &GitTarget) -> Option<&'a str> {
    let (branch, digest) = text(&kustomization.status["lastAttemptedRevision"]).rsplit_once('@')?;
    let is_ours = kustomization.spec["sourceRef"]["kind"] == "GitRepository"
        && branch.trim_start_matches("refs/heads/") == target.branch;
    digest.rsplit(':').next().filter(|_| is_ours)
}

pub(super) fn report(object: &Body) -> Report {
    let ready = condition(object, "Ready");
    let applied = &object.status["lastAppliedRevision"];
    let says = format!("is not ready{}", cause(ready));
    match text(&ready["status"]) {
        _ if object.spec["suspend"] == true => (Waiting, "is suspended".into()),
        _ if ready["observedGeneration"].as_i64() != object.metadata.generation => {
            (Waiting, "has changed since Flux reported on it".into())
        }
        _ if condition(object, "Stalled")["status"] == "True" => {
            (Failed, format!("is stalled, until `flux reconcile --reset` or another change{}", cause(ready)))
        }
        "True" if applied.is_null() || *applied == object.status["lastAttemptedRevision"] => (Ready, "is ready".into()),
        "False" if WAITS.contains(&text(&ready["reason"])) => (Waiting, says),
        "False" => (Degraded, says),
        _ => (Working, says),
    }
}
