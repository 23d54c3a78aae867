//! How a rule reads and changes live objects.
//!
//! A read of something that the snapshot lacks returns nothing, and is noted. Such a decision is discarded, and made again once
//! those reads are made. So a rule can be written as if all were there.

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::event::Severity;
use konfidence_types::deployer::DeployerEvent::WorkloadStopped;

use super::Rules;
use crate::deploy::live::{Access, Change, DAEMON_SETS, DEPLOYMENTS, Listed, Look, ObjectName, PODS, STATEFUL_SETS};
use crate::deploy::steps;
use crate::object::Object;
use crate::object::json::{items, text};

/// Time between two looks at live objects that something waits for. No watch reports them.
const PACE: SignedDuration = SignedDuration::from_secs(2);

impl<'a> Rules<'a> {
    fn look(&self, look: Look) -> &'a [Object] {
        let survey = &self.view.survey;
        if survey.access != Access::Granted {
            return &[];
        }
        if let Some(seen) = survey.seen.get(&look) {
            return seen;
        }
        self.missing.borrow_mut().insert(look);
        &[]
    }

    pub(super) fn live(&self, kind: Listed) -> &'a [Object] {
        self.look(Look::List(kind))
    }

    pub(super) fn live_object(&self, name: &ObjectName) -> Option<&'a Object> {
        self.look(Look::Get(name.clone())).first()
    }

    pub(super) fn live_workloads(&self) -> Vec<&'a Object> {
        [DAEMON_SETS, DEPLOYMENTS, STATEFUL_SETS].into_iter().flat_map(|kind| self.live(kind)).collect()
    }

    /// Returns the pods of the workload or the Job `KIND NAME`, which need not exist any more.
    pub(super) fn pods_of(&self, title: &str) -> Vec<&'a Object> {
        self.live(PODS).iter().filter(|pod| owner_of(pod).as_deref() == Some(title)).collect()
    }

    pub(super) fn has_access(&self) -> bool {
        self.live(STATEFUL_SETS);
        self.view.survey.access == Access::Granted
    }

    pub(super) fn look_again(&mut self) {
        self.draft.plan.wake_at(after(self.draft.facts.now, PACE));
    }

    /// Plans a write, which is made only by a decision that leaves the record as it is.
    ///
    /// # Errors
    /// A sentence about the refusal, if the server has refused the same write lately.
    pub(super) fn change(&mut self, change: Change, news: Option<String>) -> Result<(), String> {
        if let Some(refused) = self.draft.facts.memory.refused_changes.delaying(&change.id(), self.draft.facts.now) {
            self.draft.plan.wake_at(refused.until);
            return Err(format!("Konfidence may not {}: {}", change.id(), refused.message));
        }
        // A second write of one object would conflict with the first. It follows in the next decision.
        if self.changed.insert(change.object.clone()) {
            let event = news.map(|note| self.event(Severity::Normal, WorkloadStopped, note));
            self.changes.push(steps::change(self.draft.facts.key, change).with_events(event));
        }
        Ok(())
    }
}

/// Returns what a pod belongs to, as `KIND NAME`. That of a `ReplicaSet` belongs to its Deployment.
fn owner_of(pod: &Object) -> Option<String> {
    let owner = items(&pod.json()["metadata"]["ownerReferences"]).iter().find(|owner| owner["controller"] == true)?;
    let name = text(&owner["name"]);
    let deployment = pod.label("pod-template-hash").and_then(|hash| name.strip_suffix(hash)?.strip_suffix('-'));
    Some(deployment.map_or_else(|| format!("{} {name}", text(&owner["kind"])), |name| format!("Deployment {name}")))
}
