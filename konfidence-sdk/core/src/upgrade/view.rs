//! The view: all that one decision reads (U84), and the live reads that confirm or complete it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::kratix::PromiseRevision;
use konfidence_types::upgrade::{RunState, UpgradePlan, UpgradeReason, UpgradeRun};
use kube::core::{PartialObjectMeta, Resource, ResourceExt};

use super::affected::{BINDINGS_BY_PROMISE, PLANS_BY_PROMISE, REVISIONS_BY_PROMISE, RUNS_BY_PLAN};
use super::fleet::{Binding, BindingScope, Fleet, bindings};
use super::plan::{InvalidPlan, ValidPlan};
use super::run::{RunExt, Stored};
use super::snapshot::Snapshot;
use super::snapshot::shards::{self, Fetched};
use super::{Read, UpgradeMemory, UpgradeSettings, steps};
use crate::event::Event;
use crate::kernel::Seen;
use crate::store::{Key, Listed, Query, StoreError, Unreadable, Version};

/// Validated plans by uid and generation.
pub(super) type Validated = BTreeMap<(String, Option<i64>), Result<Arc<ValidPlan>, InvalidPlan>>;

/// The live reads of this domain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum UpgradeCheck {
    /// The plan is as it was read.
    Plan,
    /// The plan's runs are as they were read.
    Runs,
    /// The run of this name, of whatever plan (U17).
    RunName(String),
    /// The revisions of this Promise (U67).
    Revisions(String),
    /// These bindings (U21, U31).
    Bindings(BindingScope),
    /// The ConfigMaps whose names derive from the run of this name (U28).
    ConfigMaps(String),
}

/// A plan, its runs with their snapshots, and the objects of Kratix that they act on.
#[derive(Debug, Default)]
pub struct UpgradeView {
    pub(super) settings: UpgradeSettings,
    pub(super) plan: Option<Arc<UpgradePlan>>,
    pub(super) validated: Validated,
    /// The scheduled plans that would move bindings back (U63).
    pub(super) rivals: Vec<Arc<ValidPlan>>,
    /// Ordered by creation and name.
    pub(super) runs: Vec<Arc<UpgradeRun>>,
    /// The plan and the runs that do not parse.
    pub(super) unreadable: Vec<Unreadable>,
    /// Events about those that were not reported before.
    pub(super) warnings: Vec<Event>,
    /// By the uid of their run; missing ones have no item.
    pub(super) snapshots: BTreeMap<String, Arc<Fetched>>,
    revisions: BTreeMap<String, Listed<PromiseRevision>>,
    pub(super) fleet: Fleet,
    /// The resourceVersion that the cache of bindings has reached.
    pub(super) cached_version: u64,
    /// The highest resourceVersion of a binding that was read live.
    pub(super) live_version: u64,
    /// The parts of `fleet` that were listed live.
    pub(super) listed_live: BTreeSet<BindingScope>,
    /// The error about a kind of Kratix that is not installed.
    pub(super) not_served: Option<String>,
    /// Whether the user who asks for an explanation may not read snapshots. Nothing is then decided.
    pub(super) snapshots_are_forbidden: bool,
    /// Result of [`UpgradeCheck::RunName`].
    pub(super) namesakes: BTreeMap<String, Seen<UpgradeRun>>,
    /// Result of [`UpgradeCheck::ConfigMaps`].
    pub(super) config_maps: BTreeMap<String, Vec<Arc<ConfigMap>>>,
}

impl UpgradeView {
    pub(super) async fn load(
        read: &Read<'_>,
        settings: &UpgradeSettings,
        key: &Key<UpgradePlan>,
        memory: &UpgradeMemory,
    ) -> Result<Self, StoreError> {
        let mut view = Self { settings: settings.clone(), ..Self::default() };
        match read.get(key).await? {
            Seen::Found(plan) => view.load_plan(read, plan, memory).await?,
            Seen::Unreadable(unreadable) => view.unreadable.push(*unreadable),
            Seen::Absent | Seen::NotServed => {}
        }
        let runs = list_runs(read, key).await?;
        view.runs = runs.items;
        view.unreadable.extend(runs.unreadable);
        for new in view.unreadable.iter().filter(|unreadable| !memory.unreadable.contains(&unreadable.object)) {
            let reason = UpgradeReason::ObjectUnreadable.as_str();
            view.warnings.push(steps::warning(new.object.clone(), reason, unreadable_message(new)));
        }

        // The Promises that are read, and whether their bindings are needed too.
        let mut promises = BTreeMap::new();
        let live_promise = view.plan.as_ref().map(|plan| plan.spec.promise_ref.name.clone());
        promises.extend(live_promise.clone().filter(|_| !view.rivals.is_empty()).map(|promise| (promise, true)));
        let open: Vec<_> = view.runs.iter().filter(|run| !run.is_terminal() && !run.is_at_rest()).cloned().collect();
        for run in &open {
            match view.load_snapshot(read, run, memory).await {
                Err(StoreError::Forbidden { .. }) if read.is_dry_run() => {
                    return Ok(Self { snapshots_are_forbidden: true, ..view });
                }
                loaded => loaded?,
            }
            if let Some(promise) = view.snapshot(run).map(|frozen| &frozen.plan.promise).or(live_promise.as_ref()) {
                *promises.entry(promise.clone()).or_default() |= run.state() == Some(RunState::InProgress);
            }
        }
        for (promise, needs_bindings) in promises {
            view.load_revisions(read, &promise).await?;
            if needs_bindings {
                view.load_bindings(read, &BindingScope::Promise(promise)).await?;
            }
        }
        let contended: Vec<_> = open.iter().flat_map(|run| memory.run(run).contended(run)).collect();
        for key in contended {
            let newer = match read.live().optional().get(&key).await? {
                Seen::Found(binding) => Some(Binding::new(Ok(binding))),
                Seen::Unreadable(unreadable) => Some(Binding::new(Err(unreadable.into()))),
                Seen::Absent | Seen::NotServed => None,
            };
            view.live_version = newer.iter().map(Binding::resource_version).fold(view.live_version, Ord::max);
            view.fleet.refresh(key.namespace(), key.name(), newer);
        }
        Ok(view)
    }

    pub(super) async fn load_plan(
        &mut self,
        read: &Read<'_>,
        plan: Arc<UpgradePlan>,
        memory: &UpgradeMemory,
    ) -> Result<(), StoreError> {
        let mut scheduled = |plan: &UpgradePlan| {
            let key = (plan.id().to_owned(), plan.metadata.generation);
            let validated = memory.validated.get(&key).cloned().unwrap_or_else(|| ValidPlan::new(plan).map(Arc::new));
            self.validated.insert(key, validated.clone());
            validated.ok().filter(|valid| valid.triggers.is_some() && !plan.is_deleting())
        };
        if let Some(own) = scheduled(&plan) {
            for other in read.list(&Query::all().by(PLANS_BY_PROMISE, own.promise())).await?.items {
                let to = &other.spec.upgrade_path.to;
                if other.name() != plan.name() && to != own.to() && own.leaves(to) {
                    self.rivals.extend(scheduled(&other).filter(|other| other.leaves(own.to())));
                }
            }
        }
        self.plan = Some(plan);
        Ok(())
    }

    async fn load_snapshot(
        &mut self,
        read: &Read<'_>,
        run: &UpgradeRun,
        memory: &UpgradeMemory,
    ) -> Result<(), StoreError> {
        let Some(hash) = &run.stored().snapshot_hash else { return Ok(()) };
        let fetched = match memory.snapshots.get(run.id()) {
            Some(kept) if kept.is_current(read, hash).await? => Some(kept.clone()),
            _ => shards::fetch(read, &self.settings.namespace, run, hash).await?,
        };
        self.snapshots.extend(fetched.map(|fetched| (run.id().to_owned(), fetched)));
        Ok(())
    }

    pub(super) async fn load_revisions(&mut self, read: &Read<'_>, promise: &str) -> Result<(), StoreError> {
        let listed = self.served(read.list(&Query::all().by(REVISIONS_BY_PROMISE, promise)).await)?;
        self.revisions.insert(promise.to_owned(), listed);
        Ok(())
    }

    pub(super) async fn load_bindings(&mut self, read: &Read<'_>, scope: &BindingScope) -> Result<(), StoreError> {
        let query = match scope {
            BindingScope::Promise(promise) => Query::all().by(BINDINGS_BY_PROMISE, promise),
            BindingScope::Namespace(namespace) => Query::within(namespace),
        };
        let listed = self.served(read.list(&query).await)?;
        let version = listed.resource_version.parse().unwrap_or(0);
        let bindings = bindings(listed);
        if read.is_live() {
            // Not the version of the list: it also counts other kinds, so a cache need never reach it.
            self.live_version = bindings.iter().map(Binding::resource_version).fold(self.live_version, Ord::max);
            self.listed_live.insert(scope.clone());
        } else if self.cached_version == 0 {
            self.cached_version = version;
        }
        self.fleet.replace(scope, bindings);
        Ok(())
    }

    /// Records that a kind is not served, which must not be taken for the absence of its objects (U31).
    fn served<K>(&mut self, listed: Result<Listed<K>, StoreError>) -> Result<Listed<K>, StoreError> {
        if let Err(error @ StoreError::NotServed { .. }) = &listed {
            self.not_served.get_or_insert_with(|| error.to_string());
            return Ok(Listed::default());
        }
        listed
    }

    /// Performs a live read, and returns whether the view can still be decided on.
    pub(super) async fn verify(
        &mut self,
        read: &Read<'_>,
        key: &Key<UpgradePlan>,
        check: &UpgradeCheck,
    ) -> Result<bool, StoreError> {
        fn version<K: Resource>(object: &Arc<K>) -> Version {
            Version::of(&**object)
        }
        match check {
            UpgradeCheck::Plan => {
                return Ok(read.get(key).await?.found().map(version) == self.plan.as_ref().map(version));
            }
            UpgradeCheck::Runs => {
                return Ok(list_runs(read, key).await?.items.iter().map(version).eq(self.runs.iter().map(version)));
            }
            UpgradeCheck::RunName(name) => {
                _ = self.namesakes.insert(name.clone(), read.get(&Key::cluster(name)).await?);
            }
            UpgradeCheck::Revisions(promise) => self.load_revisions(read, promise).await?,
            UpgradeCheck::Bindings(scope) => self.load_bindings(read, scope).await?,
            UpgradeCheck::ConfigMaps(run) => {
                let names: BTreeSet<_> = (1..=shards::MAX_SHARDS).map(|number| shards::name(run, number)).collect();
                let (namespace, mut found) = (&self.settings.namespace, Vec::new());
                let has_none = self.run(run).is_some_and(|run| run.stored().snapshot_hash.is_none());
                let listed = match read.list(&Query::<PartialObjectMeta<ConfigMap>>::within(namespace)).await {
                    Err(StoreError::Forbidden { .. }) if read.is_dry_run() => {
                        self.snapshots_are_forbidden = true;
                        return Ok(true);
                    }
                    // The role is missing. The refused create reports that, and the run can still be deleted (U85).
                    Err(StoreError::Forbidden { .. }) if has_none => Listed::default(),
                    listed => listed?,
                };
                for listed in listed.items {
                    if names.contains(listed.name()) {
                        found
                            .extend(read.get(&Key::<ConfigMap>::new(namespace, listed.name())).await?.found().cloned());
                    }
                }
                self.config_maps.insert(run.clone(), found);
            }
        }
        Ok(true)
    }

    /// Returns the result of validating the plan, if it exists.
    pub(super) fn validity(&self) -> Option<Result<&ValidPlan, &InvalidPlan>> {
        let plan = self.plan.as_ref()?;
        Some(self.validated.get(&(plan.id().to_owned(), plan.metadata.generation))?.as_deref())
    }

    pub(super) fn run(&self, name: &str) -> Option<&UpgradeRun> {
        self.runs.iter().map(|run| &**run).find(|run| run.name() == name)
    }

    pub(super) fn snapshot(&self, run: &UpgradeRun) -> Option<&Snapshot> {
        self.snapshots.get(run.id())?.snapshot.as_ref().ok()
    }

    /// Returns the revision that is ready (U64), or an unreadable one that may be it.
    pub(super) fn revision(&self, promise: &str, version: &str) -> Result<Option<&PromiseRevision>, &Unreadable> {
        let Some(listed) = self.revisions.get(promise) else { return Ok(None) };
        let is_target = |revision: &&Arc<PromiseRevision>| steps::offers(revision) == Some((promise, version));
        match (listed.items.iter().find(is_target), listed.unreadable.first()) {
            (None, Some(unreadable)) => Err(unreadable),
            (found, _) => Ok(found.map(|revision| &**revision)),
        }
    }

    /// Returns the plan unless the run belongs to an earlier one of that name, or is a restored copy (U8, U9).
    pub(super) fn plan_of(&self, run: &UpgradeRun) -> Option<&UpgradePlan> {
        let plan = self.plan.as_deref().filter(|plan| plan.name() == run.spec.upgrade_plan_ref.name)?;
        let owners = run.owner_references().iter();
        let owners = owners.filter(|owner| owner.kind == UpgradePlan::kind(&()) && owner.name == plan.name());
        let mut uids = owners.map(|owner| &owner.uid).chain(self.snapshot(run).map(|snapshot| &snapshot.plan.uid));
        // A run with a snapshot had an owner. Once it has ended, its frozen plan is not read and cannot show which.
        let has_ended = run.is_terminal() || run.is_at_rest();
        let is_orphan = has_ended && run.stored().snapshot_hash.is_some() && uids.clone().next().is_none();
        (uids.all(|uid| uid == plan.id()) && !is_orphan && !run.is_restored()).then_some(plan)
    }

    /// Returns whether the run is a scheduled one that its plan has not recorded, and so does nothing (U102).
    pub(super) fn is_unrecorded(&self, run: &UpgradeRun) -> bool {
        ablate!(EveryRunIsRecorded => return false);
        let recorded = self.plan.as_ref().and_then(|plan| plan.status.as_ref()?.last_scheduled_uid.as_deref());
        let is_blank = run.status.as_ref().is_none_or(|status| *status == <_>::default());
        is_blank && run.trigger().is_some() && recorded != Some(run.id()) && !run.is_restored()
    }

    /// Returns the runs that count for the plan, oldest first.
    pub(super) fn members(&self) -> impl DoubleEndedIterator<Item = &UpgradeRun> {
        self.runs.iter().map(|run| &**run).filter(|run| self.plan_of(run).is_some() && !self.is_unrecorded(run))
    }
}

async fn list_runs(read: &Read<'_>, key: &Key<UpgradePlan>) -> Result<Listed<UpgradeRun>, StoreError> {
    let mut runs = read.list(&Query::all().by(RUNS_BY_PLAN, key.name())).await?;
    runs.items.sort_by_key(|run| run.created());
    Ok(runs)
}

pub(super) fn unreadable_message(unreadable: &Unreadable) -> String {
    format!("{} cannot be read: {}; correct or delete it", unreadable.object, unreadable.message)
}
