//! The parts of a Serving's status that describe what runs: `Ready`, `Recorded` and the Clusters (K51, K60).

use konfidence_sdk_core::first_of;
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::pipeline::condition_type::{QUEUED, READY, RECORDED};
use konfidence_types::pipeline::{
    AccessReason, BackendReason, ClusterCounts, EndReason, EvidenceReason, RecordedReason, ServingReason, TargetReason,
    TargetStatus,
};

use super::queue::Outcome;
use super::{Draft, STYLE, describe_entry};
use crate::backend;
use crate::serving::targets::Target;

/// Maximum number of Clusters in `status.targets`.
const MAX_TARGETS: usize = 64;

/// Returns the end of a message that names up to ten Clusters that are not healthy.
pub(super) fn troubles(targets: &[Target]) -> String {
    let troubles = targets.iter().filter_map(|it| Some(format!("Cluster {}: {}", it.cluster, it.trouble.as_ref()?.1)));
    let troubles = first_of(troubles.map(|text| konfidence_sdk_core::condition::cut(&text, 700).to_owned()), 10, "; ");
    if troubles.is_empty() { troubles } else { format!("; {troubles}") }
}

/// Returns the end of a message that names up to ten objects which were not pruned.
fn left(targets: &[Target]) -> String {
    let all = targets.iter().flat_map(|it| it.left.iter().map(|object| format!("{object} in Cluster {}", it.cluster)));
    let all = first_of(all, 10, ", ");
    if all.is_empty() {
        all
    } else {
        format!("; the source no longer has {all}, which may hold data: delete that by hand")
    }
}

impl Draft<'_> {
    pub(super) fn report(&mut self, targets: &[Target], queue: Outcome) {
        self.ready(targets);
        self.recorded(queue);
        self.summarize();
        self.count(targets);
        self.status.deployed_preparation_name = self.status.deployed().map(|entry| entry.preparation_name.clone());
        if queue != Outcome::Deferred {
            self.status.observed_generation = self.serving.metadata.generation;
        }
        self.status.conditions.clone_from(&self.notes.conditions);
        for condition in &mut self.status.conditions {
            condition.observed_generation = self.status.observed_generation;
        }
    }

    fn ready(&mut self, targets: &[Target]) {
        if let Err(barred) = self.backend() {
            // A kind that appears wakes only the keys that are being retried.
            self.retry |= barred.reason == BackendReason::ArgoCDNotInstalled;
            self.notes.set(READY, false, barred.reason, barred.message);
            return;
        }
        let (Some(deployed), Some(newest)) = (self.status.deployed(), self.status.history.first()) else {
            self.notes.set(READY, None, ServingReason::Pending, "nothing is deployed yet");
            return;
        };
        if let Some(failed) =
            newest.verification.as_ref().filter(|it| it.outcome == konfidence_types::policy::Outcome::Failed)
        {
            let message = format!(
                "{} has failed its checks ({}): promote another Preparation",
                describe_entry(deployed),
                failed.message
            );
            self.notes.set(READY, false, ServingReason::DeploymentFailed, message);
            return;
        }
        let ready: Vec<_> = targets.iter().filter(|target| !target.is(TargetReason::ClusterNotReady)).collect();
        let (status, reason, text) = if newest.ended(EndReason::Degraded) {
            (Some(false), ServingReason::DeploymentFailed, "is degraded: repair it, or promote another Preparation")
        } else if ready.is_empty() || ready.iter().any(|target| target.is_held()) {
            (Some(false), ServingReason::DeploymentFailed, "cannot be deployed to every Cluster")
        } else if newest.healthy_time.is_none() {
            (None, ServingReason::Deploying, "is being deployed")
        } else if newest.paused_since.is_some() {
            (Some(true), ServingReason::Deployed, "is deployed, and its soak is paused")
        } else {
            (Some(true), ServingReason::Deployed, "is deployed and healthy")
        };
        self.notes.set(
            READY,
            status,
            reason,
            format!("{} {text}{}{}", describe_entry(deployed), troubles(targets), left(targets)),
        );
    }

    /// Sets `Stalled` by what runs, and `Reconciling` by what comes next.
    fn summarize(&mut self) {
        let is_barred = self.backend().is_err_and(|barred| backend::is_stalled(barred.reason));
        self.notes.stall(READY, is_barred || self.notes.has_reason(READY, ServingReason::DeploymentFailed));
        self.notes.reconcile(QUEUED, self.notes.get(QUEUED).is_some_and(|queued| queued.status == "True"));
    }

    fn recorded(&mut self, queue: Outcome) {
        match (&self.unrecorded, &self.status.promotion) {
            (Some(gate), _) => {
                let has_own_reason = gate.reason == EvidenceReason::SigningKeyNotReady.as_str()
                    || gate.reason.parse::<AccessReason>().is_ok();
                let reason = if has_own_reason { gate.reason } else { RecordedReason::Recording.as_str() };
                self.notes.set(RECORDED, false, reason, &gate.message);
            }
            (None, Some(_)) if queue == Outcome::Deferred => {}
            (None, Some(pending)) => {
                let message = format!("the promotion record of {} waits for a gate", pending.entry.preparation_name);
                self.notes.set(RECORDED, false, RecordedReason::Recording, message);
            }
            (None, None) => _ = self.notes.set(RECORDED, true, RecordedReason::Recorded, "no record is outstanding"),
        }
    }

    fn count(&mut self, targets: &[Target]) {
        let number = |count: usize| i32::try_from(count).unwrap_or(i32::MAX);
        let count = |is: &dyn Fn(&Target) -> bool| number(targets.iter().filter(|target| is(target)).count());
        let mut counts = ClusterCounts::default();
        counts.selected = number(self.objects.site.selected().map_or(0, |selected| selected.len()));
        counts.healthy = count(&|target| target.trouble.is_none());
        counts.progressing = count(&|target| target.is(TargetReason::Progressing));
        counts.degraded = count(&|target| target.is(TargetReason::Degraded));
        counts.held = count(&Target::is_held);
        self.status.clusters = Some(counts);

        let before = std::mem::take(&mut self.status.targets);
        let described = targets.iter().filter_map(|target| {
            let (reason, message) = target.trouble.as_ref()?;
            let stored = before.iter().find(|it| it.cluster == target.cluster).map_or(&[][..], |it| &it.conditions);
            let mut notes = Notes::about(STYLE, self.notes.object.clone(), None, stored, self.now);
            notes.set(READY, (*reason != TargetReason::Progressing).then_some(false), *reason, message);
            let mut status = TargetStatus::default();
            (status.cluster, status.revision) = (target.cluster.clone(), target.revision.clone());
            status.conditions = notes.conditions;
            Some(status)
        });
        self.status.targets = described.take(MAX_TARGETS).collect();
    }
}
