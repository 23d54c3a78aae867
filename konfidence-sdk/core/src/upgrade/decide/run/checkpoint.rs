//! The checkpoint: how far a run has come, kept where a writer of its status cannot change it (U111).
//!
//! The bindings cannot confirm a closed group, since tenants may have changed them since. So an annotation of the run
//! is written before the status that settles or closes a group. After a crash it is ahead of the status, never behind.

use std::cmp::Reverse;

use konfidence_types::Time;
use konfidence_types::upgrade::{RunState, UpgradeRun, UpgradeRunStatus, annotation};
use kube::core::{ObjectMeta, ResourceExt};
use serde::{Deserialize, Serialize};

use super::RunDraft;
use crate::kernel::Write;
use crate::upgrade::run::{RunExt, Stored};
use crate::upgrade::{UpgradeAction, steps};

#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Checkpoint {
    snapshot_hash: Option<String>,
    reached: Option<Milestone>,
    /// The Promise in the run's snapshot, or in its plan while it has no snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    promise: Option<String>,
}

/// The last group that is settled or closed. A greater one permits more.
#[derive(Clone, PartialEq, PartialOrd, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Milestone {
    group: usize,
    closed: bool,
    settled_at: Option<Reverse<Time>>,
}

impl Checkpoint {
    pub(super) fn of(status: &UpgradeRunStatus) -> Self {
        let mut groups = status.rollout_groups.iter().enumerate();
        let last = groups.rfind(|(_, group)| group.total > 0 && (group.is_closed() || group.settled_at.is_some()));
        let reached = last.map(|(group, it)| Milestone {
            group,
            closed: it.is_closed(),
            settled_at: it.settled_at.clone().map(Reverse),
        });
        Self { snapshot_hash: status.snapshot_hash.clone(), reached, promise: None }
    }

    pub(super) fn read(run: &UpgradeRun) -> Option<Self> {
        serde_json::from_str(run.annotations().get(annotation::CHECKPOINT)?).ok()
    }

    pub(super) fn store(&self, metadata: &mut ObjectMeta) {
        let text = serde_json::to_string(self).unwrap_or_default();
        metadata.annotations.get_or_insert_default().insert(annotation::CHECKPOINT.into(), text);
    }

    /// Returns what `status` claims beyond this checkpoint.
    pub(super) fn contradiction(&self, status: &UpgradeRunStatus) -> Option<String> {
        if self.snapshot_hash.is_some() && self.snapshot_hash != status.snapshot_hash {
            return Some("snapshotHash was removed or changed".into());
        }
        let claimed = Self::of(status).reached.filter(|claimed| Some(claimed) > self.reached.as_ref())?;
        Some(format!("no controller recorded this end of group \"{}\"", status.rollout_groups[claimed.group].name))
    }
}

impl RunDraft<'_, '_> {
    /// Returns the checkpoint for a run that has none of its own.
    pub(super) fn first_checkpoint(&self) -> Checkpoint {
        Checkpoint { promise: self.promise(), ..Checkpoint::of(&self.status) }
    }

    /// Returns the Promise that the run works on, unless its snapshot or its plan cannot be read.
    fn promise(&self) -> Option<String> {
        if self.run.stored().snapshot_hash.is_some() {
            return Some(self.view.snapshot(self.run)?.plan.promise.clone());
        }
        Some(self.view.plan_of(self.run)?.spec.promise_ref.name.clone())
    }

    /// Moves the checkpoint if the status that is about to be written needs that.
    pub(super) fn advance_checkpoint(&mut self) {
        let Some(before) = Checkpoint::read(self.run) else { return };
        let (stored, drafted, mut next) =
            (Checkpoint::of(self.run.stored()), Checkpoint::of(&self.status), before.clone());
        let fails = self.status.state == Some(RunState::Failed.into());
        // Neither what the stored status merely claims nor a group that fails the run is confirmed.
        if drafted.reached != stored.reached && drafted.reached > before.reached && !fails {
            next.reached = drafted.reached;
        }
        if next != before || fails {
            // Not the hash of the draft: until that is stored, the snapshot may be taken again (U28).
            next.snapshot_hash = next.snapshot_hash.or(stored.snapshot_hash);
        }
        next.promise = self.promise().or(next.promise);
        if next != before {
            let write = Write::edit(self.run, |run| next.store(&mut run.metadata));
            self.deciding
                .plan
                .push(steps::write(UpgradeAction::Checkpoint(self.run.name().into()), write).continuing());
        }
    }
}
