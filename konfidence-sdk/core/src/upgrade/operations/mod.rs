//! User operations, as methods of `Reconciler<Upgrades>`.
//!
//! `start` creates a run, and `cancel_run` deletes one. Each of the others is idempotent, and one conditional patch of a `spec` that needs only `get`
//! and `patch` on its object. The checks against the snapshot only catch requests that would have no effect, so they
//! are omitted for a caller who may not read it.

mod refusal;
mod start;

use std::sync::Arc;

use konfidence_types::upgrade::{GroupApproval, ResourceRef, UpgradeCondition, UpgradePlan, UpgradeRun};
use serde_json::json;

pub use self::refusal::UpgradeRefusal;
use super::Upgrades;
use super::run::{RunExt, Stored};
use super::snapshot::{Snapshot, shards};
use crate::kernel::{self, Edited, Judged, Reader, Reconciler};
use crate::store::{Key, ObjectRef, StoreError, Version};

impl Reconciler<Upgrades> {
    /// Suspends a plan: its triggers create no runs. Existing runs continue (U20).
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the plan does not exist.
    pub async fn suspend_plan(&self, key: &Key<UpgradePlan>) -> Result<Edited<UpgradePlan>, UpgradeRefusal> {
        self.set_plan_suspended(key, true).await
    }

    /// Resumes a plan. Triggers that passed meanwhile are not made up for (U13).
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the plan does not exist.
    pub async fn resume_plan(&self, key: &Key<UpgradePlan>) -> Result<Edited<UpgradePlan>, UpgradeRefusal> {
        self.set_plan_suspended(key, false).await
    }

    /// Suspends a run: it starts no further resource. Those in flight continue, and so do health timeouts (U52).
    ///
    /// ```
    /// # use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
    /// # use konfidence_sdk::types::upgrade::{UpgradeRun, UpgradeRunSpec};
    /// # use konfidence_sdk::upgrade::{UpgradeRefusal, UpgradeSettings, Upgrades};
    /// # futures::executor::block_on(async {
    /// let store = MemoryStore::new();
    /// store.create(&UpgradeRun::new("monday", UpgradeRunSpec::new("ovens"))).await?;
    /// let (upgrades, run) = (Upgrades::over(store, UpgradeSettings::default()), Key::cluster("monday"));
    ///
    /// assert!(upgrades.suspend_run(&run).await?.changed);
    /// assert!(!upgrades.suspend_run(&run).await?.changed);
    /// let early = upgrades.approve_group(&run, "factory", "anna", None).await;
    /// assert!(matches!(early, Err(UpgradeRefusal::NoSnapshot { .. })));
    /// # Ok::<(), UpgradeRefusal>(())
    /// # }).unwrap();
    /// ```
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the run does not exist, has ended, is being deleted or is superseded.
    pub async fn suspend_run(&self, key: &Key<UpgradeRun>) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        self.edit_run(key, |run| ensure_active(run).map(|()| suspension(run.spec.suspend, true))).await
    }

    /// Resumes a run, with the snapshot that it has (U55).
    ///
    /// # Errors
    /// As [`suspend_run`](Self::suspend_run).
    pub async fn resume_run(&self, key: &Key<UpgradeRun>) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        self.edit_run(key, |run| ensure_active(run).map(|()| suspension(run.spec.suspend, false))).await
    }

    /// Cancels a run by deleting it, and returns it as it was read. It starts no further resource; those in flight
    /// continue. Idempotent while the run is being deleted.
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the run does not exist or has ended.
    pub async fn cancel_run(&self, key: &Key<UpgradeRun>) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        kernel::operate(|| async {
            let run = self.live_run(key).await?;
            if run.is_deleting() {
                return Ok(Ok(Edited { object: run, changed: false }));
            }
            ensure_unfinished(&run)?;
            let deleted = self.store().delete(key, &Version::of(&*run).into()).await;
            Ok(deleted.map(|()| Edited { object: run, changed: true }))
        })
        .await
    }

    /// Returns the name of the group that the run reports as waiting for approval.
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if there is none.
    pub async fn group_awaiting_approval(&self, key: &Key<UpgradeRun>) -> Result<String, UpgradeRefusal> {
        let run = self.live_run(key).await?;
        ensure_approvable(&run)?;
        let waits = run.condition(UpgradeCondition::Approved).is_some_and(|approved| approved.status == "False");
        let current = run.stored().rollout_groups.iter().find(|group| !group.is_closed()).filter(|_| waits);
        current.map(|group| group.name.clone()).ok_or_else(|| UpgradeRefusal::NoGroupWaits { run: key.clone() })
    }

    /// Approves the current or a later group (U88). An earlier approval of it stays as it is. The name of `approver` is
    /// recorded as given; on a cluster the admission policy verifies it (U89).
    ///
    /// # Errors
    /// As [`suspend_run`](Self::suspend_run), and if `approver` is blank, the run has no snapshot yet, or the group is
    /// not in it or needs no approval.
    pub async fn approve_group(
        &self,
        key: &Key<UpgradeRun>,
        group: &str,
        approver: &str,
        comment: Option<&str>,
    ) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        if approver.trim().is_empty() {
            return Err(UpgradeRefusal::Anonymous { run: key.clone() });
        }
        let approval =
            GroupApproval { group: group.into(), approver: approver.into(), comment: comment.map(Into::into) };
        self.edit_with_snapshot(key, |run, snapshot| {
            if run.spec.approvals.iter().any(|earlier| earlier.group == group) && run.superseded_by().is_none() {
                return Ok(Judged::Nothing);
            }
            ensure_approvable(run)?;
            let known: Vec<_> = run.stored().rollout_groups.iter().map(|group| group.name.clone()).collect();
            if !known.contains(&approval.group) {
                return Err(UpgradeRefusal::UnknownGroup { run: key.clone(), group: group.into(), known });
            }
            let mut frozen = snapshot.iter().flat_map(|snapshot| &snapshot.groups);
            if frozen.any(|frozen| frozen.name() == group && !frozen.rules.needs_approval) {
                return Err(UpgradeRefusal::ApprovalNotRequired { run: key.clone(), group: group.into() });
            }
            let approvals: Vec<_> = run.spec.approvals.iter().chain([&approval]).collect();
            Ok(Judged::Patch(json!({"spec": {"approvals": approvals}})))
        })
        .await
    }

    /// Lets a run count a resource as skipped (E0). A start that was already sent is not undone.
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the run does not exist, has ended or is being deleted, or if it has a snapshot and no
    /// open group has the resource.
    pub async fn skip(
        &self,
        key: &Key<UpgradeRun>,
        resource: &ResourceRef,
    ) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        self.edit_with_snapshot(key, |run, snapshot| skipping(run, snapshot, resource, true)).await
    }

    /// Reverts [`skip`](Self::skip).
    ///
    /// # Errors
    /// An [`UpgradeRefusal`] if the run does not exist, has ended or is being deleted, or the resource's group is closed.
    pub async fn unskip(
        &self,
        key: &Key<UpgradeRun>,
        resource: &ResourceRef,
    ) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        self.edit_with_snapshot(key, |run, snapshot| skipping(run, snapshot, resource, false)).await
    }

    async fn set_plan_suspended(
        &self,
        key: &Key<UpgradePlan>,
        wanted: bool,
    ) -> Result<Edited<UpgradePlan>, UpgradeRefusal> {
        let not_found = || UpgradeRefusal::PlanNotFound { plan: key.clone() };
        kernel::edit(self.store(), key, not_found, |plan| Ok(suspension(plan.spec.suspend, wanted))).await
    }

    async fn live_run(&self, key: &Key<UpgradeRun>) -> Result<Arc<UpgradeRun>, UpgradeRefusal> {
        self.store().get_live(key).await?.ok_or_else(|| UpgradeRefusal::RunNotFound { run: key.clone() })
    }

    async fn edit_run(
        &self,
        key: &Key<UpgradeRun>,
        judge: impl Fn(&UpgradeRun) -> Result<Judged, UpgradeRefusal>,
    ) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        kernel::edit(self.store(), key, || UpgradeRefusal::RunNotFound { run: key.clone() }, judge).await
    }

    async fn edit_with_snapshot(
        &self,
        key: &Key<UpgradeRun>,
        judge: impl Fn(&UpgradeRun, Option<&Snapshot>) -> Result<Judged, UpgradeRefusal>,
    ) -> Result<Edited<UpgradeRun>, UpgradeRefusal> {
        let (first, read) = (self.live_run(key).await?, Reader::cached(self.store()));
        let fetched = match &first.stored().snapshot_hash {
            Some(hash) => shards::fetch(&read, &self.domain().settings.namespace, &first, hash).await,
            None => Ok(None),
        };
        let fetched = if matches!(fetched, Err(StoreError::Forbidden { .. })) { None } else { fetched? };
        self.edit_run(key, |run| {
            // A run that was created again has another snapshot, which the user has not seen.
            if run.id() != first.id() {
                return Err(StoreError::Conflict { object: ObjectRef::of(run) }.into());
            }
            judge(run, fetched.as_ref().and_then(|fetched| fetched.snapshot.as_ref().ok()))
        })
        .await
    }
}

fn suspension(stored: Option<bool>, wanted: bool) -> Judged {
    if stored.unwrap_or_default() == wanted {
        return Judged::Nothing;
    }
    Judged::Patch(json!({"spec": {"suspend": wanted.then_some(true)}}))
}

fn skipping(
    run: &UpgradeRun,
    snapshot: Option<&Snapshot>,
    resource: &ResourceRef,
    wanted: bool,
) -> Result<Judged, UpgradeRefusal> {
    if run.spec.skip.contains(resource) == wanted {
        return Ok(Judged::Nothing);
    }
    // A superseded run still waits for what it has in flight (U59).
    ensure_unfinished(run)?;
    if let Some(snapshot) = snapshot {
        let groups = snapshot.groups.iter().zip(&run.stored().rollout_groups);
        let last = groups.rev().find(|(group, _)| group.entry(resource).is_some());
        let (run, resource) = (Key::of(run), resource.clone());
        match last {
            None if wanted => return Err(UpgradeRefusal::NoSuchEntry { run, resource }),
            Some((_, status)) if status.is_closed() => return Err(UpgradeRefusal::GroupClosed { run, resource }),
            _ => {}
        }
    }
    let skip: Vec<_> =
        run.spec.skip.iter().filter(|other| *other != resource).chain(wanted.then_some(resource)).collect();
    Ok(Judged::Patch(json!({"spec": {"skip": (!skip.is_empty()).then_some(skip)}})))
}

fn ensure_unfinished(run: &UpgradeRun) -> Result<(), UpgradeRefusal> {
    match run.state().filter(|state| state.is_terminal()) {
        Some(state) => Err(UpgradeRefusal::Finished { run: Key::of(run), state }),
        None if run.is_deleting() => Err(UpgradeRefusal::Deleting { run: Key::of(run) }),
        None => Ok(()),
    }
}

fn ensure_active(run: &UpgradeRun) -> Result<(), UpgradeRefusal> {
    ensure_unfinished(run)?;
    run.superseded_by().map_or(Ok(()), |by| Err(UpgradeRefusal::Superseded { run: Key::of(run), by: by.into() }))
}

fn ensure_approvable(run: &UpgradeRun) -> Result<(), UpgradeRefusal> {
    ensure_active(run)?;
    if run.stored().resource_list_refs.is_empty() {
        Err(UpgradeRefusal::NoSnapshot { run: Key::of(run) })
    } else {
        Ok(())
    }
}
