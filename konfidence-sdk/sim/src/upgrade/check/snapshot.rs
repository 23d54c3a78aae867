//! Resource snapshots as the checker reads them, and the limits and windows of their groups.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::store::Key;
use konfidence_sdk_core::store::engine::ChangeType;
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{IntOrString, RolloutGroup, UpgradePlan, UpgradeRun, UpgradeWindow, annotation};
use serde::Deserialize;
use serde_json::Value;

use super::{Checked, UpgradeChecker, plan_uid};
use crate::{Observed, Pass};

#[derive(Deserialize)]
pub(super) struct Snapshot {
    pub(super) to: String,
    pub(super) groups: Vec<RolloutGroup>,
    /// By group.
    #[serde(skip)]
    pub(super) entries: Vec<Vec<Entry>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Entry {
    namespace: String,
    pub(super) name: String,
    pub(super) last_applied_version: String,
    pub(super) spec_version: String,
}

impl Entry {
    /// Returns the key of its binding, which in these worlds has the name of the request.
    pub(super) fn key(&self) -> Key<ResourceBinding> {
        Key::new(&*self.namespace, &*self.name)
    }
}

fn parse(data: &Value) -> Option<Snapshot> {
    let resources: Value = serde_json::from_str(data["resources"].as_str()?).ok()?;
    let entries = resources["groups"].as_array()?.iter().map(|group| Vec::deserialize(&group["resources"]).ok());
    Some(Snapshot { entries: entries.collect::<Option<_>>()?, ..serde_json::from_str(data["plan"].as_str()?).ok()? })
}

pub(super) fn hash(run: &UpgradeRun) -> Option<&str> {
    run.status.as_ref()?.snapshot_hash.as_deref()
}

impl UpgradeChecker {
    pub(super) fn snapshot_changed(&mut self, write: &Observed<'_>) -> Checked {
        let object = &write.event.object;
        let metadata = &object.json()["metadata"];
        let own = metadata["annotations"][annotation::SNAPSHOT_HASH].as_str().unwrap_or_default();
        if write.event.change == ChangeType::Added {
            self.snapshots.extend(parse(&object.json()["data"]).map(|it| (own.to_owned(), Arc::new(it))));
            return Ok(());
        }
        let owner = metadata["ownerReferences"][0]["uid"].as_str().and_then(|uid| self.runs.get(uid));
        let is_used = owner.is_some_and(|life| !life.run.is_terminal() && hash(&life.run) == Some(own));
        self.require("I7", write.pass.is_none() || !is_used, object.name(), "is changed or deleted while it is in use")
    }

    pub(super) fn snapshot(&self, run: &UpgradeRun) -> Option<Arc<Snapshot>> {
        self.snapshots.get(hash(run)?).cloned()
    }

    /// Returns the forms of a group whose limit and windows `pass` can have read (U30).
    pub(super) fn live_groups(&self, pass: &Pass, run: &UpgradeRun, frozen: &RolloutGroup) -> Vec<RolloutGroup> {
        let plans = self.states(&Key::<UpgradePlan>::cluster(&run.spec.upgrade_plan_ref.name), pass.cached_since);
        let plans = plans.iter().flatten().filter(|plan| plan.metadata.uid.as_ref() == plan_uid(run));
        plans
            .map(|it| it.spec.rollout_groups.iter().find(|it| it.name == frozen.name).unwrap_or(frozen).clone())
            .collect()
    }
}

/// Resolves a number, or a percentage of `total`.
pub(super) fn share(value: Option<&IntOrString>, total: i64) -> Option<i64> {
    match value? {
        IntOrString::Int(number) => Some(i64::from(*number)),
        IntOrString::String(percent) => Some(total * percent.strip_suffix('%')?.parse::<i64>().ok()? / 100),
    }
}

pub(super) fn duration(text: Option<&String>) -> SignedDuration {
    text.and_then(|text| text.parse().ok()).unwrap_or_default()
}

/// U49, for schedules of the form `*/N * * * *`.
pub(super) fn is_open(group: &RolloutGroup, at: Timestamp) -> bool {
    let covers = |window: &UpgradeWindow| {
        let minutes = window.schedule.trim_matches(['*', '/', ' ']).parse::<i64>();
        minutes.is_ok_and(|minutes| at.as_second() % (minutes * 60) < duration(Some(&window.duration)).as_secs())
    };
    let (allow, deny): (Vec<_>, Vec<_>) = group.resource_upgrade_windows.iter().partition(|it| it.kind == "allow");
    (allow.is_empty() || allow.into_iter().any(covers)) && !deny.into_iter().any(covers)
}
