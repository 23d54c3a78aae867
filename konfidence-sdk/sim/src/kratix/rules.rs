//! The contract of Kratix, as a pure function from a binding to its next write.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::condition::to_the_second;
use konfidence_types::Time;
use konfidence_types::kratix::{
    BindingCondition, HEALTH_CHECKS_SUCCEEDED, LATEST, MANUAL_RECONCILIATION, PROMISE_NAME, PromiseRevision,
    RESOURCE_NAME, ResourceBinding, UPGRADE_SUCCEEDED,
};
use kube::core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::behaviour::{Behaviour, DEPLOYMENT_FAILS, PAUSED, SAME_AS, Scripted, WAITING_FOR_RECORDS};

/// Annotation that carries a manual request from the removal of its label to its attempt: the number of attempts so far.
const REQUESTED: &str = "simulated.konfidence.cloud/requested-after";
/// Time for which the failure of the applied version is reported under a new one (S13).
const MISREPORTS_FOR: SignedDuration = SignedDuration::from_secs(7);

pub(crate) enum Next {
    /// A description and a merge patch, of the status if it names one.
    Write(&'static str, Value),
    /// Nothing is to be done before this time, or before a change.
    Wait(Option<Timestamp>),
}

/// The field `status.simulated`.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Workflow {
    /// Number of attempts that have begun, without rollbacks.
    attempts: usize,
    /// The version of the attempt in progress.
    version: Option<String>,
    started_at: Timestamp,
    succeeded_at: Option<Timestamp>,
    /// Whether the attempt returns to the applied version. It then succeeds, and takes no item of the script.
    is_rollback: bool,
    /// The creation of the newest revision when the last attempt began.
    published_at: Option<Timestamp>,
    /// Set while `failedVersion` names a version that has not been attempted.
    misreports_until: Option<Timestamp>,
}

struct Resource<'a> {
    binding: &'a ResourceBinding,
    /// Those of its Promise.
    revisions: Vec<&'a PromiseRevision>,
    behaviour: &'a Behaviour,
    workflow: Workflow,
    now: Timestamp,
}

/// Returns what Kratix does next for `binding`.
pub(crate) fn next(
    binding: &ResourceBinding,
    revisions: &[Arc<PromiseRevision>],
    behaviour: &Behaviour,
    now: Timestamp,
) -> Next {
    let workflow = binding.status.as_ref().and_then(|it| Workflow::deserialize(it.other.get("simulated")?).ok());
    let revisions = revisions.iter().map(|it| &**it);
    let revisions = revisions.filter(|it| it.spec.promise_ref.name == binding.spec.promise_ref.name).collect();
    let resource = Resource { binding, revisions, behaviour, workflow: workflow.unwrap_or_default(), now };
    let next = match resource.workflow.version.as_deref() {
        // S11: another version aborts the attempt in progress.
        Some(version) if resource.wanted().is_none_or(|wanted| wanted == version) => resource.end(version),
        _ => resource.begin().or_else(|| resource.check_health()),
    };
    next.unwrap_or(Next::Wait(None))
}

/// Returns the merge patch with which a reconcile of the request, which has `labels`, resets those of its binding (S9).
#[cfg_attr(not(any(test, feature = "worlds")), expect(dead_code, reason = "only the simulator plays such a reconcile"))]
pub(crate) fn reset_labels(binding: &ResourceBinding, mut labels: Value) -> Value {
    labels[PROMISE_NAME] = json!(binding.spec.promise_ref.name);
    labels[RESOURCE_NAME] = json!(binding.spec.resource_ref.name);
    for name in binding.labels().keys().filter(|name| *name != MANUAL_RECONCILIATION) {
        labels[name] = labels.get(name).cloned().unwrap_or(Value::Null);
    }
    json!({"metadata": {"labels": labels}})
}

impl Resource<'_> {
    /// Returns `spec.version` with `latest` resolved.
    fn wanted(&self) -> Option<&str> {
        let is_latest = |it: &&&PromiseRevision| it.status.as_ref().is_some_and(|it| it["latest"] == true);
        match self.binding.spec.version.as_str() {
            LATEST => Some(&self.revisions.iter().find(is_latest)?.spec.version),
            "" => None,
            version => Some(version),
        }
    }

    fn published_at(&self) -> Option<Timestamp> {
        self.revisions.iter().filter_map(|it| Some(it.metadata.creation_timestamp.as_ref()?.0)).max()
    }

    /// S1 to S5, S13 to S16.
    fn begin(&self) -> Option<Next> {
        let (binding, attempts) = (self.binding, self.workflow.attempts.to_string());
        if binding.labels().get(MANUAL_RECONCILIATION).is_some_and(|value| value == "true") {
            let metadata = json!({"labels": {MANUAL_RECONCILIATION: null}, "annotations": {REQUESTED: attempts}});
            return Some(Next::Write("removes the manual label", json!({"metadata": metadata})));
        }
        let (version, applied) = (self.wanted()?, binding.applied_version());
        let result = binding.condition(UPGRADE_SUCCEEDED);
        if applied.is_empty() && result.is_none() {
            return Some(self.deploy(version));
        }
        let failed = result.filter(|it| it.status == "False").and(binding.status.as_ref()?.failed_version.as_deref());
        let is_rollback = applied == version && result.is_some_and(|it| it.status != "True") && failed != Some(version);
        let in_progress = format!("Upgrade to version {version} is in progress");
        let Some(revision) = self.revisions.iter().find(|it| it.spec.version == version) else {
            let waits = (applied != version || is_rollback) && result.is_none_or(|it| it.message != in_progress);
            let status = json!({"failedVersion": null, "simulated": {"version": null, "misreportsUntil": null}});
            let condition = [UPGRADE_SUCCEEDED, "Unknown", "UpgradeInProgress", &in_progress];
            return waits.then(|| self.write("waits for a revision", status, &[condition]));
        };
        if binding.annotations().get(REQUESTED) == Some(&attempts) {
            return Some(self.attempt(version, false, &format!("Reconciliation requested for version {version}")));
        }
        let seen = self.workflow.published_at.max(binding.metadata.creation_timestamp.as_ref().map(|it| it.0));
        Some(match self.workflow.misreports_until {
            Some(until) if self.now < until => Next::Wait(Some(until)),
            Some(_) => self.attempt(version, applied == version, &in_progress),
            None if is_rollback => self.attempt(version, true, &in_progress),
            None if failed == Some(version) => return None,
            None if applied == version && self.published_at() <= seen => return None,
            None if applied != version && failed == Some(applied) => {
                let simulated = json!({"misreportsUntil": later(self.now, MISREPORTS_FOR)});
                self.write("misreports an old failure", json!({"failedVersion": version, "simulated": simulated}), &[])
            }
            None if revision.annotations().get(SAME_AS).is_some_and(|same| same == applied && same != version) => {
                let simulated = json!({"publishedAt": self.published_at()});
                self.write("moves the version", json!({"lastAppliedVersion": version, "simulated": simulated}), &[])
            }
            None => self.attempt(version, false, &in_progress),
        })
    }

    /// S15.
    fn deploy(&self, version: &str) -> Next {
        let Some(message) = self.binding.annotations().get(DEPLOYMENT_FAILS) else {
            return Next::Write("deploys", json!({"status": {"lastAppliedVersion": version}}));
        };
        let condition = [UPGRADE_SUCCEEDED, "False", "UpgradeFailed", message];
        self.write("fails to deploy", json!({"failedVersion": version}), &[condition])
    }

    fn attempt(&self, version: &str, is_rollback: bool, message: &str) -> Next {
        let workflow = Workflow {
            attempts: self.workflow.attempts.saturating_add(usize::from(!is_rollback)),
            version: Some(version.to_owned()),
            started_at: self.now,
            succeeded_at: self.workflow.succeeded_at,
            is_rollback,
            published_at: self.published_at(),
            misreports_until: None,
        };
        let status = json!({"failedVersion": null, "simulated": workflow});
        self.write("begins an attempt", status, &[[UPGRADE_SUCCEEDED, "Unknown", "UpgradeInProgress", message]])
    }

    /// S6, S7, S12.
    fn end(&self, version: &str) -> Option<Next> {
        if self.binding.annotations().get(PAUSED).is_some_and(|value| value == "true") {
            return None;
        }
        let Behaviour { attempts, health } = self.behaviour.of(self.binding);
        let attempts = if self.workflow.is_rollback { Behaviour::default().attempts } else { attempts };
        let attempt = attempts.iter().take(self.workflow.attempts.max(1)).next_back()?;
        let due = later(self.workflow.started_at, attempt.after);
        if self.now < due {
            return Some(Next::Wait(Some(due)));
        }
        let result = |message| [UPGRADE_SUCCEEDED, attempt.status, attempt.reason, message];
        if attempt.status == "False" {
            let status = json!({"failedVersion": version, "simulated": {"version": null}});
            return Some(self.write("fails an attempt", status, &[result(&attempt.message)]));
        }
        let message = format!("Resource is at version {version}");
        let mut conditions = vec![result(&message)];
        let mut status =
            json!({"lastAppliedVersion": version, "simulated": {"version": null, "succeededAt": self.now}});
        let waiting = Scripted::new(SignedDuration::ZERO, WAITING_FOR_RECORDS, "Health checks have not run yet");
        if !health.is_empty() {
            let first = health.iter().rfind(|it| it.after.is_zero()).unwrap_or(&waiting);
            conditions.push([HEALTH_CHECKS_SUCCEEDED, first.status, first.reason, &first.message]);
            status["healthStatus"] = health_status(first, version);
        }
        Some(self.write("completes an attempt", status, &conditions))
    }

    /// S10.
    fn check_health(&self) -> Option<Next> {
        let (since, health) = (self.workflow.succeeded_at?, self.behaviour.of(self.binding).health);
        let (past, coming) = health.split_at(health.partition_point(|it| later(since, it.after) <= self.now));
        let stored = self.binding.condition(HEALTH_CHECKS_SUCCEEDED).map(|it| (&*it.reason, &it.message));
        Some(match past.last().filter(|it| stored != Some((it.reason, &it.message))) {
            Some(it) => {
                let status = json!({"healthStatus": health_status(it, self.binding.applied_version())});
                self.write("reports health", status, &[[HEALTH_CHECKS_SUCCEEDED, it.status, it.reason, &it.message]])
            }
            None => Next::Wait(coming.first().map(|it| later(since, it.after))),
        })
    }

    /// Returns a write of `fields` and of conditions, each given as type, status, reason and message.
    fn write(&self, action: &'static str, mut fields: Value, changed: &[[&str; 4]]) -> Next {
        let mut conditions = self.binding.status.as_ref().map(|it| it.conditions.clone()).unwrap_or_default();
        for [type_, status, reason, message] in changed.iter().map(|it| it.map(str::to_owned)) {
            // S8: only a change of the status moves the time.
            let kept = self.binding.condition(&type_).filter(|it| it.status == status);
            let last_transition_time =
                kept.map_or(Some(Time(to_the_second(self.now))), |it| it.last_transition_time.clone());
            conditions.retain(|it| it.type_ != type_);
            let other = serde_json::Map::new();
            conditions.push(BindingCondition { type_, status, reason, message, last_transition_time, other });
        }
        fields["conditions"] = json!(conditions);
        Next::Write(action, json!({"status": fields}))
    }
}

/// Spells out Kratix' field names, so that a wrong one in the shared types shows.
fn health_status(result: &Scripted, version: &str) -> Value {
    let (state, records) = if result.word == "unchecked" { ("healthy", 0) } else { (result.word, 1) };
    json!({"state": state, "expectedPromiseVersion": version, "expectedRecords": records})
}

fn later(time: Timestamp, by: SignedDuration) -> Timestamp {
    time.saturating_add(by).unwrap_or(time)
}
