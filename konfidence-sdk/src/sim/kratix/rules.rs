//! The contract of Kratix, as a pure function from a binding to its next write.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::Time;
use konfidence_types::kratix::{
    BindingCondition, HEALTH_CHECKS_SUCCEEDED, LATEST, MANUAL_RECONCILIATION, NOT_SET, PROMISE_NAME, PromiseRevision,
    RESOURCE_NAME, ResourceBinding, UPGRADE_SUCCEEDED,
};
use kube::core::ResourceExt;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::behaviour::{Behaviour, PAUSED};
use crate::condition::to_the_second;

/// Annotation that carries a manual request from the removal of its label to its attempt: the number of attempts so far.
const REQUESTED: &str = "simulated.konfidence.cloud/requested-after";

pub(in crate::sim) enum Next {
    /// A description and a merge patch, of the status if it names one.
    Write(&'static str, Value),
    /// Nothing is to be done before this time, or before a change.
    Wait(Option<Timestamp>),
}

/// The field `status.simulated`.
#[derive(Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Workflow {
    /// Number of attempts that have begun.
    attempts: usize,
    /// The version of the attempt in progress.
    version: Option<String>,
    started_at: Timestamp,
    succeeded_at: Option<Timestamp>,
}

struct Resource<'a> {
    binding: &'a ResourceBinding,
    behaviour: &'a Behaviour,
    workflow: Workflow,
    now: Timestamp,
}

/// Returns what Kratix does next for `binding`.
pub(in crate::sim) fn next(
    binding: &ResourceBinding,
    revisions: &[Arc<PromiseRevision>],
    behaviour: &Behaviour,
    now: Timestamp,
) -> Next {
    let workflow = binding.status.as_ref().and_then(|it| Workflow::deserialize(it.other.get("simulated")?).ok());
    let resource = Resource { binding, behaviour, workflow: workflow.unwrap_or_default(), now };
    let next = match &resource.workflow.version {
        // S11: the attempt in progress ends first, whatever has changed.
        Some(version) => resource.end(version),
        None => resource.begin(revisions).or_else(|| resource.check_health()),
    };
    next.unwrap_or(Next::Wait(None))
}

/// Returns the merge patch with which a reconcile of the request, which has `labels`, resets those of its binding (S9).
pub(in crate::sim) fn reset_labels(binding: &ResourceBinding, mut labels: Value) -> Value {
    labels[PROMISE_NAME] = json!(binding.spec.promise_ref.name);
    labels[RESOURCE_NAME] = json!(binding.spec.resource_ref.name);
    for name in binding.labels().keys().filter(|name| *name != MANUAL_RECONCILIATION) {
        labels[name] = labels.get(name).cloned().unwrap_or(Value::Null);
    }
    json!({"metadata": {"labels": labels}})
}

impl Resource<'_> {
    /// S1 to S5.
    fn begin(&self, revisions: &[Arc<PromiseRevision>]) -> Option<Next> {
        let (binding, attempts) = (self.binding, self.workflow.attempts.to_string());
        if binding.labels().get(MANUAL_RECONCILIATION).is_some_and(|value| value == "true") {
            let metadata = json!({"labels": {MANUAL_RECONCILIATION: null}, "annotations": {REQUESTED: attempts}});
            return Some(Next::Write("removes the manual label", json!({"metadata": metadata})));
        }
        let mut revisions = revisions.iter().filter(|it| it.spec.promise_ref.name == binding.spec.promise_ref.name);
        let version = match binding.spec.version.as_str() {
            LATEST => {
                &revisions.clone().find(|it| it.status.as_ref().is_some_and(|it| it["latest"] == true))?.spec.version
            }
            "" => return None,
            version => version,
        };
        let applied = binding.applied_version();
        if applied.is_empty() {
            return Some(Next::Write("deploys", json!({"status": {"lastAppliedVersion": version}})));
        }
        let has_failed = binding.condition(UPGRADE_SUCCEEDED).is_some_and(|it| it.status == "False")
            && binding.status.as_ref()?.failed_version.as_deref() == Some(version);
        let message = if applied == NOT_SET || !revisions.any(|it| it.spec.version == version) {
            return None;
        } else if binding.annotations().get(REQUESTED) == Some(&attempts) {
            format!("Reconciliation requested for version {version}")
        } else if applied == version || has_failed {
            return None;
        } else {
            format!("Upgrade to version {version} is in progress")
        };
        let attempts = self.workflow.attempts.saturating_add(1);
        let workflow = Workflow { attempts, version: Some(version.to_owned()), started_at: self.now, ..self.workflow };
        let status = json!({"failedVersion": null, "simulated": workflow});
        Some(self.write("begins an attempt", status, &[[UPGRADE_SUCCEEDED, "Unknown", "UpgradeInProgress", &message]]))
    }

    /// S6, S7, S12.
    fn end(&self, version: &str) -> Option<Next> {
        if self.binding.annotations().get(PAUSED).is_some_and(|value| value == "true") {
            return None;
        }
        let behaviour = self.behaviour.of(self.binding);
        let attempt = behaviour.attempts.iter().take(self.workflow.attempts).next_back()?;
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
        if !behaviour.health.is_empty() {
            conditions.push([HEALTH_CHECKS_SUCCEEDED, "Unknown", "HealthUnknown", "Health checks have not run yet"]);
        }
        let status = json!({"lastAppliedVersion": version, "simulated": {"version": null, "succeededAt": self.now}});
        Some(self.write("completes an attempt", status, &conditions))
    }

    /// S10.
    fn check_health(&self) -> Option<Next> {
        let (since, health) = (self.workflow.succeeded_at?, self.behaviour.of(self.binding).health);
        let (past, coming) = health.split_at(health.partition_point(|it| later(since, it.after) <= self.now));
        let stored = self.binding.condition(HEALTH_CHECKS_SUCCEEDED).map(|it| (&*it.reason, &it.message));
        Some(match past.last().filter(|it| stored != Some((it.reason, &it.message))) {
            Some(it) => {
                self.write("reports health", json!({}), &[[HEALTH_CHECKS_SUCCEEDED, it.status, it.reason, &it.message]])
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

fn later(time: Timestamp, by: SignedDuration) -> Timestamp {
    time.saturating_add(by).unwrap_or(time)
}
