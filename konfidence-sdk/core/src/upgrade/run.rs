//! Properties of a run that follow from the object alone.

use std::sync::LazyLock;

use jiff::Timestamp;
use konfidence_types::upgrade::{UpgradeCondition, UpgradePlan, UpgradeRun, UpgradeRunStatus, annotation};
use kube::core::{Resource, ResourceExt};

use super::migrate;
use crate::store::Key;
use crate::text::OneLine;

/// Metadata that every stored object has.
pub(super) trait Stored: Resource {
    fn name(&self) -> &str {
        self.meta().name.as_deref().unwrap_or_default()
    }

    /// Returns the uid.
    fn id(&self) -> &str {
        self.meta().uid.as_deref().unwrap_or_default()
    }

    fn created(&self) -> Timestamp {
        self.meta().creation_timestamp.as_ref().map_or(Timestamp::UNIX_EPOCH, |time| time.0)
    }

    fn is_deleting(&self) -> bool {
        self.meta().deletion_timestamp.is_some()
    }
}

impl<K: Resource> Stored for K {}

pub(super) trait RunExt {
    fn plan_key(&self) -> Key<UpgradePlan>;
    /// Returns the stored status, which is empty if there is none.
    fn stored(&self) -> &UpgradeRunStatus;
    /// Returns the Promise that the run has resolved, for when the snapshot cannot be read.
    fn promise(&self) -> Option<String>;
    /// Returns the trigger of a scheduled run; `None` for a manual one (U16).
    fn trigger(&self) -> Option<Timestamp>;
    /// Returns whether the run is neither terminal nor superseded.
    fn is_active(&self) -> bool;
    fn is_suspended(&self) -> bool;
    /// Returns whether the run is a copy of an earlier one of the same name (U8).
    fn is_restored(&self) -> bool;
    /// Returns whether a newer version wrote the state, so that the run is left alone (U109).
    fn has_unknown_state(&self) -> bool;
    /// Returns whether a controller may be starting one of its entries (U99).
    fn lists_entries(&self) -> bool;
    /// Returns whether the run is superseded and has nothing left to observe (U59).
    fn is_at_rest(&self) -> bool;
}

impl RunExt for UpgradeRun {
    fn plan_key(&self) -> Key<UpgradePlan> {
        Key::cluster(&*self.spec.upgrade_plan_ref.name)
    }

    fn stored(&self) -> &UpgradeRunStatus {
        static EMPTY: LazyLock<UpgradeRunStatus> = LazyLock::new(UpgradeRunStatus::default);
        self.status.as_ref().unwrap_or(&EMPTY)
    }

    fn promise(&self) -> Option<String> {
        let stored = self.annotations().get(annotation::CHECKPOINT).and_then(|it| promise_in(it));
        stored.or_else(|| migrate::promise(&self.condition(UpgradeCondition::TargetRevisionReady)?.message))
    }

    fn trigger(&self) -> Option<Timestamp> {
        let trigger: Timestamp = self.annotations().get(annotation::TRIGGER_TIME)?.parse().ok()?;
        let agrees = scheduled_name(&self.spec.upgrade_plan_ref.name, trigger) == self.name();
        (agrees && trigger.subsec_nanosecond() == 0).then_some(trigger)
    }

    fn is_active(&self) -> bool {
        !self.is_terminal() && self.superseded_by().is_none()
    }

    fn is_suspended(&self) -> bool {
        self.spec.suspend == Some(true)
    }

    fn is_restored(&self) -> bool {
        let identity = self.annotations().get(annotation::RUN).and_then(|identity| identity.split_once('/'));
        identity.is_some_and(|(name, uid)| name == self.name() && uid != self.id())
    }

    fn has_unknown_state(&self) -> bool {
        self.state().is_none() && self.stored().state.as_ref().is_some_and(|state| !state.is_empty())
    }

    fn lists_entries(&self) -> bool {
        self.stored().rollout_groups.iter().any(|group| !group.starting.is_empty())
    }

    fn is_at_rest(&self) -> bool {
        let Some(by) = self.superseded_by().filter(|_| !self.lists_entries()) else { return false };
        self.condition(UpgradeCondition::AtRest).is_some_and(|it| it.status == "True")
            || self.condition(UpgradeCondition::Waiting).is_some_and(|waiting| migrate::is_at_rest(waiting, by))
    }
}

/// Returns the name of the run for `trigger` (U16).
pub(super) fn scheduled_name(plan: &str, trigger: Timestamp) -> String {
    format!("{plan}-{}", trigger.strftime("%Y%m%d-%H%M"))
}

pub(super) fn superseded_message(by: &str) -> String {
    format!("Superseded by run \"{by}\"")
}

/// Returns the beginning of the messages about a revision (U72).
pub(super) fn revision_name(promise: &str, version: &str) -> String {
    format!("PromiseRevision for promise \"{}\" version \"{version}\"", OneLine(promise))
}

/// Returns the Promise in the annotation `checkpoint` (U111).
pub(super) fn promise_in(checkpoint: &str) -> Option<String> {
    serde_json::from_str::<serde_json::Value>(checkpoint).ok()?["promise"].as_str().map(Into::into)
}
