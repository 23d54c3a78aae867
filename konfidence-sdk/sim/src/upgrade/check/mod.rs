//! The checker of the invariants of upgrades. It reads the history of the store, and calls nothing of the domain.
//!
//! A write is conditional on its own object only. Where an invariant is about another object, any state that the pass
//! can have read justifies the write.

mod binding;
mod run;
mod snapshot;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::store::engine::ChangeType;
use konfidence_sdk_core::store::{Key, MemoryStore, Object};
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{GroupStatus, UpgradePlan, UpgradeRun};
use kube::core::ResourceExt;

use self::snapshot::Snapshot;
use super::all;
use crate::{Checker, Observed, Pass, Violation, violates};

type Checked = Result<(), Violation>;

/// The checker of I1 to I9, I11 and I12, and of the turn (U70), approvals (U88) and soaks (U90).
#[derive(Default)]
pub struct UpgradeChecker {
    store: MemoryStore,
    /// Maximum difference between the clocks of controllers.
    skew: SignedDuration,
    /// Every run that has existed, by uid.
    runs: BTreeMap<String, Life>,
    /// Every snapshot that has existed, by hash.
    snapshots: BTreeMap<String, Arc<Snapshot>>,
    /// The run that serviced each trigger, by the plan's uid and the time.
    triggers: BTreeMap<(String, String), String>,
    /// The versions of objects on which a write has failed.
    failed: BTreeSet<String>,
    /// A statement whose violation is ignored, so that a test can see its consequence.
    pub(crate) ignored: Option<&'static str>,
}

/// The history of one run.
struct Life {
    run: Arc<UpgradeRun>,
    /// The revision of its creation.
    created: u64,
    /// By controller: its last write of the run.
    written: BTreeMap<usize, (Pass, Arc<UpgradeRun>)>,
    /// The bindings that it has started, until their work has a result or another writer interferes.
    started: BTreeSet<Key<ResourceBinding>>,
    /// The uids of the bindings that it has retried.
    retried: BTreeSet<String>,
}

impl UpgradeChecker {
    pub(crate) fn new(store: MemoryStore, skew: SignedDuration) -> Self {
        Self { store, skew, ..Self::default() }
    }

    /// Reports `violation` by the object `name` unless the statement `holds`.
    fn require(&self, statement: &'static str, holds: bool, name: &str, violation: &str) -> Checked {
        if holds || self.ignored == Some(statement) {
            Ok(())
        } else {
            violates(statement, format!("{name} {violation}"))
        }
    }

    /// Returns the states of an object from revision `since` on; `None` where it was absent.
    fn states<K: Object>(&self, key: &Key<K>, since: u64) -> Vec<Option<Arc<K>>> {
        let collection = self.store.collection::<K>();
        let first = collection.get_at(since, key.namespace(), key.name()).ok().flatten();
        let later = collection.events_after(since).unwrap_or_default().into_iter();
        let later = later.filter(|it| (it.object.namespace(), it.object.name()) == (key.namespace(), key.name()));
        let later = later.map(|it| (it.change != ChangeType::Deleted).then(|| Arc::clone(&it.object)));
        [first].into_iter().chain(later).map(|object| object?.parse().ok()).collect()
    }
}

impl Checker for UpgradeChecker {
    fn changed(&mut self, write: &Observed<'_>) -> Checked {
        match write.kind {
            "UpgradeRun" => change(write).map_or(Ok(()), |(old, new)| self.run_changed(write, &old, &new)),
            "ResourceBinding" => change(write).map_or(Ok(()), |(old, new)| self.binding_changed(write, &old, &new)),
            "ConfigMap" => self.snapshot_changed(write),
            _ => Ok(()),
        }
    }

    fn failed(&mut self, resource_version: &str) {
        self.failed.insert(resource_version.to_owned());
    }

    fn at_rest(&mut self, store: &MemoryStore, _: Timestamp) -> Checked {
        for run in all::<UpgradeRun>(store) {
            self.require("I12", run.is_terminal() || run.superseded_by().is_some(), &run.name_any(), "never ends")?;
            self.require("U78", run.metadata.deletion_timestamp.is_none(), &run.name_any(), "keeps its finalizer")?;
        }
        for plan in all::<UpgradePlan>(store) {
            let is_available = plan.status.as_ref().is_some_and(|it| it.phase.as_deref() == Some("Available"));
            self.require("I12", is_available, &plan.name_any(), "is not available after its last run")?;
        }
        Ok(())
    }
}

/// Returns the object before and after a write; twice the new one after a create.
fn change<K: Object>(write: &Observed<'_>) -> Option<(Arc<K>, Arc<K>)> {
    let new = &write.event.object;
    write.event.previous.as_ref().unwrap_or(new).parse().ok().zip(new.parse().ok())
}

fn groups(run: &UpgradeRun) -> &[GroupStatus] {
    run.status.as_ref().map_or(&[], |status| &status.rollout_groups)
}

fn pending(group: &GroupStatus) -> i64 {
    group.total - group.succeeded - group.failed - group.skipped
}

/// Returns the number of the first group that is not closed.
fn current(run: &UpgradeRun) -> usize {
    groups(run).iter().take_while(|it| it.total == 0 || pending(it) == 0 && it.finished_at.is_some()).count()
}

fn is_stopped(run: &UpgradeRun) -> bool {
    run.spec.suspend == Some(true) || run.superseded_by().is_some() || run.metadata.deletion_timestamp.is_some()
}

fn plan_uid(run: &UpgradeRun) -> Option<&String> {
    run.owner_references().first().map(|owner| &owner.uid)
}
