//! A stand-in for Flux: the status that an `OCIRepository`, a `Kustomization` or a `HelmRelease` gets for an outcome.
//!
//! It pulls and applies nothing. The caller reads the objects, chooses the [`Outcome`], and writes what [`reconcile`]
//! returns, so the same rules serve a store in memory, an API server and `konfidence dev`. It reports only what
//! Konfidence reads. `tests/node/tests/pods/stand_in.rs` compares that with the real controllers.
//! It serves Konfidence's own programs and tests, and may change in any release.
//!
//! It differs from Flux in these ways:
//!
//! * A source without `ref.digest` reports no artifact, since no registry resolves its tag. No inventory is reported.
//! * Each generation is tried once, and counts as a change that Helm has to release.
//! * A rollback of Helm always succeeds.

use jiff::Timestamp;
use konfidence_sdk_core::condition::{Moves, merge};
use konfidence_types::condition_type::{READY, RECONCILING, STALLED};
use konfidence_types::{Condition, condition};
use serde_json::{Value, json};

/// The condition of a `HelmRelease` with the result of its last install or upgrade.
const RELEASED: &str = "Released";
/// The message of every condition that describes no failure.
const MESSAGE: &str = "Flux is simulated";

/// How the pull of a source ends, or the attempt to apply its artifact. A failure has its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome<'a> {
    Succeeds,
    /// It has begun and does not end.
    Runs,
    /// The artifact cannot be pulled, or the workloads do not become healthy in time.
    Fails(&'a str),
    /// Kustomize cannot build the manifests. For the other kinds it is the same as `Fails`.
    DoesNotBuild(&'a str),
}

/// Returns whether the stand-in has yet to come to a result for the current generation of `object`.
pub fn is_due(object: &Value) -> bool {
    let generation = &object["metadata"]["generation"];
    if is_suspended(object) {
        return object["status"]["observedGeneration"] != *generation;
    }
    let ready = ready_condition(object);
    let awaits_source = ready["reason"] == "ArtifactFailed" || ready["reason"] == "SourceNotReady";
    ready["observedGeneration"] != *generation || ready["status"] == "Unknown" || awaits_source
}

/// Returns whether Flux would try to apply `object`, given all `OCIRepositories`.
pub fn applies(object: &Value, sources: &[Value]) -> bool {
    !is_suspended(object) && reason_to_wait(object, sources).is_none()
}

/// Returns the name of the source that `object` applies.
pub fn source_name(object: &Value) -> Option<&str> {
    object["spec"]["sourceRef"]["name"].as_str().or(object["spec"]["chartRef"]["name"].as_str())
}

/// Returns whether Flux deletes what `object` has applied, when `object` is deleted.
pub fn prunes_on_deletion(object: &Value) -> bool {
    let prunes = match object["spec"]["deletionPolicy"].as_str() {
        None | Some("MirrorPrune") => object["kind"] == "HelmRelease" || object["spec"]["prune"] == true,
        Some(policy) => policy != "Orphan",
    };
    prunes && !is_suspended(object)
}

/// Returns the merge patch for the status of `object`, or `None` if that stays as it is.
///
/// The `outcome` has no effect on an object that is suspended or waits for its source among `sources`.
pub fn reconcile(object: &Value, sources: &[Value], outcome: Outcome<'_>, now: Timestamp) -> Option<Value> {
    let conditions = serde_json::from_value(object["status"]["conditions"].clone()).unwrap_or_default();
    let mut status = Status { object, conditions, fields: json!({}), now };
    let digest = source_of(object, sources).map_or(&Value::Null, |source| &source["status"]["artifact"]["revision"]);
    match (object["kind"].as_str(), reason_to_wait(object, sources)) {
        _ if is_suspended(object) => status.skip(),
        (_, Some(reason)) => status.await_source(reason),
        (Some("OCIRepository"), None) => status.pull(outcome),
        (Some("HelmRelease"), None) => status.release(digest, outcome),
        (_, None) => status.apply(digest, outcome),
    }
    status.into_patch()
}

fn is_suspended(object: &Value) -> bool {
    object["spec"]["suspend"] == true
}

fn ready_condition(object: &Value) -> &Value {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.find(|condition| condition["type"] == READY).unwrap_or(&Value::Null)
}

fn source_of<'a>(object: &Value, sources: &'a [Value]) -> Option<&'a Value> {
    let name = source_name(object)?;
    let namespace = &object["metadata"]["namespace"];
    sources.iter().find(|source| source["metadata"]["name"] == name && source["metadata"]["namespace"] == *namespace)
}

/// Returns the reason of `Ready` if `object` names a source that has pulled nothing.
fn reason_to_wait(object: &Value, sources: &[Value]) -> Option<&'static str> {
    source_name(object)?;
    match source_of(object, sources) {
        Some(source) if source["status"]["observedGeneration"].as_i64() > Some(0) => None,
        Some(_) if object["kind"] == "HelmRelease" => Some("SourceNotReady"),
        _ => Some("ArtifactFailed"),
    }
}

/// The status of one object during a reconcile.
struct Status<'a> {
    object: &'a Value,
    conditions: Vec<Condition>,
    /// The other fields, as a merge patch.
    fields: Value,
    now: Timestamp,
}

impl Status<'_> {
    /// Flux does no work for a suspended object, but stamps parts of its earlier result with the new generation.
    fn skip(&mut self) {
        let ready = &ready_condition(self.object)["status"];
        if self.object["kind"] != "Kustomization" || ready == "True" {
            self.observe();
        } else if ready == "False" && condition(&self.conditions, RECONCILING).is_some() {
            self.set_reconciling("ProgressingWithRetry");
        }
    }

    fn await_source(&mut self, reason: &str) {
        self.set(READY, "False", reason, "the source has no artifact");
        if self.object["kind"] == "HelmRelease" {
            self.set_reconciling("Progressing");
        }
    }

    fn pull(&mut self, outcome: Outcome<'_>) {
        match outcome {
            Outcome::Runs => self.run(),
            Outcome::Fails(message) | Outcome::DoesNotBuild(message) => self.retry("OCIArtifactPullFailed", message),
            Outcome::Succeeds => {
                self.succeed("Succeeded");
                if let Some(digest) = self.object["spec"]["ref"]["digest"].as_str() {
                    // The definition of the kind requires all of these fields.
                    self.fields["artifact"] = json!({"revision": digest, "digest": digest, "path": "", "url": "", "lastUpdateTime": self.now});
                }
            }
        }
    }

    fn apply(&mut self, digest: &Value, outcome: Outcome<'_>) {
        self.fields["lastAttemptedRevision"] = digest.clone();
        match outcome {
            Outcome::Succeeds => self.succeed("ReconciliationSucceeded"),
            Outcome::Runs => self.run(),
            Outcome::Fails(message) => self.retry("HealthCheckFailed", message),
            Outcome::DoesNotBuild(message) => self.retry("BuildFailed", message),
        }
    }

    fn release(&mut self, digest: &Value, outcome: Outcome<'_>) {
        // Helm also upgrades a release whose install has failed.
        let action = if condition(&self.conditions, RELEASED).is_some() { "Upgrade" } else { "Install" };
        self.fields["lastAttemptedRevisionDigest"] = digest.clone();
        self.fields["lastAttemptedGeneration"] = self.object["metadata"]["generation"].clone();
        self.fields["failures"] = Value::Null;
        match outcome {
            Outcome::Runs => self.run(),
            Outcome::Fails(message) | Outcome::DoesNotBuild(message) => self.fail_release(action, message),
            Outcome::Succeeds => {
                let reason = format!("{action}Succeeded");
                self.succeed(&reason);
                self.set(RELEASED, "True", &reason, MESSAGE);
            }
        }
    }

    fn fail_release(&mut self, action: &str, message: &str) {
        let reason = format!("{action}Failed");
        self.retry(&reason, message);
        self.set(RELEASED, "False", &reason, message);
        self.fields["failures"] = 1.into();
        self.observe();

        let verb = action.to_lowercase();
        let settings = &self.object["spec"][&verb];
        if settings["strategy"]["name"] == "RetryOnFailure" {
            return;
        }
        self.remove(RECONCILING);
        self.set(STALLED, "True", "RetriesExceeded", &format!("Failed to {verb} after 1 attempt(s)"));
        if action == "Upgrade" && settings["remediation"]["remediateLastFailure"] == true {
            self.set(READY, "False", "RollbackSucceeded", MESSAGE);
        }
    }

    fn run(&mut self) {
        self.set(READY, "Unknown", "Progressing", MESSAGE);
        self.set_reconciling("Progressing");
    }

    fn succeed(&mut self, reason: &str) {
        self.set(READY, "True", reason, MESSAGE);
        self.remove(RECONCILING);
        self.remove(STALLED);
        self.observe();
    }

    fn retry(&mut self, reason: &str, message: &str) {
        self.set(READY, "False", reason, message);
        self.set_reconciling("ProgressingWithRetry");
    }

    fn set_reconciling(&mut self, reason: &str) {
        self.set(RECONCILING, "True", reason, MESSAGE);
        self.remove(STALLED);
    }

    fn observe(&mut self) {
        self.fields["observedGeneration"] = self.object["metadata"]["generation"].clone();
    }

    fn set(&mut self, type_: &str, status: &str, reason: &str, message: &str) {
        let generation = self.object["metadata"]["generation"].as_i64();
        let before = condition(&self.conditions, type_);
        let new = merge(before, type_, (status, reason), message, generation, Moves::OnStatus, self.now);
        match self.conditions.iter_mut().find(|condition| condition.type_ == type_) {
            Some(condition) => *condition = new,
            None => self.conditions.push(new),
        }
    }

    fn remove(&mut self, type_: &str) {
        self.conditions.retain(|condition| condition.type_ != type_);
    }

    fn into_patch(mut self) -> Option<Value> {
        self.fields["conditions"] = json!(self.conditions);
        let patch = json!({"status": self.fields});
        let mut patched = self.object.clone();
        json_patch::merge(&mut patched, &patch);
        (patched != *self.object).then_some(patch)
    }
}
