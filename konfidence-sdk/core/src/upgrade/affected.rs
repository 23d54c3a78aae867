//! The table of kinds, their indexes, and the plans that a changed object affects (U82).

use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::kratix::{HEALTH_CHECKS_SUCCEEDED, PromiseRevision, ResourceBinding, UPGRADE_SUCCEEDED};
use konfidence_types::upgrade::{RunState, UpgradeCondition, UpgradePlan, UpgradeRun, annotation};
use kube::core::{PartialObjectMeta, ResourceExt};
use serde_json::{Map, Value};

use super::fleet::{Binding, promise_of};
use super::migrate;
use super::run::{RunExt, promise_in};
use super::snapshot::shards;
use super::{Read, Upgrades};
use crate::kernel::ApiVerb::{Create, Delete, Get, Patch};
use crate::kernel::{self, CacheScope, Changed, KindUse, KindVisitor, keys};
use crate::store::{Index, Key, Query, StoreError};

type Keys = Result<kernel::Keys<Upgrades>, StoreError>;

/// Minimum time between two writes of the counts of a run (U86).
pub(super) const PACE: Duration = Duration::from_secs(1);

pub(super) const PLANS_BY_PROMISE: Index<UpgradePlan> = Index::new("promise", promise);
pub(super) const BINDINGS_BY_PROMISE: Index<ResourceBinding> = Index::new("promise", promise);
pub(super) const REVISIONS_BY_PROMISE: Index<PromiseRevision> = Index::new("promise", promise);
pub(super) const RUNS_BY_PLAN: Index<UpgradeRun> =
    Index::new("plan", |run| run["spec"]["upgradePlanRef"]["name"].as_str().map(Into::into).into_iter().collect())
        .selectable("spec.upgradePlanRef.name");
/// The plan may have changed its Promise since the snapshot, so the run names its own.
const RUNS_BY_PROMISE: Index<UpgradeRun> = Index::new("promise", |run| {
    let conditions = run["status"]["conditions"].as_array().into_iter().flatten();
    let ready = conditions.filter(|condition| condition["type"] == UpgradeCondition::TargetRevisionReady.as_str());
    let stored = run["metadata"]["annotations"][annotation::CHECKPOINT].as_str().and_then(promise_in);
    stored.into_iter().chain(ready.filter_map(|it| migrate::promise(it["message"].as_str()?))).take(1).collect()
});

fn promise(object: &Value) -> Vec<String> {
    vec![promise_of(object).to_owned()]
}

pub(super) fn kinds(kinds: &mut impl KindVisitor<Upgrades>) {
    const METADATA: &[&str] = &[annotation::PREFIX, "kratix.io/"];
    let plans = KindUse::<UpgradePlan, Upgrades>::watched(|read, plan| Box::pin(by_plan(read, plan)));
    kinds.kind(plans.indexed([PLANS_BY_PROMISE]).verbs([Get]).writing_status().blocking_deletion());

    let runs = KindUse::<UpgradeRun, Upgrades>::watched(|_, run| {
        keys(run.text("/spec/upgradePlanRef/name").map(Key::cluster))
    });
    let runs = runs.indexed([RUNS_BY_PLAN, RUNS_BY_PROMISE]).reading_metadata(METADATA);
    // Paced too, because each write of the counts is itself a change of the run.
    kinds.kind(runs.paced(PACE).verbs([Get, Create, Patch, Delete]).writing_status());

    let bindings = KindUse::<ResourceBinding, Upgrades>::watched(|read, binding| {
        let promise = Binding::new(binding.object.clone()).promise().to_owned();
        Box::pin(by_promise(read, promise, |run| run.state() == Some(RunState::InProgress)))
    });
    let bindings = bindings.optional().indexed([BINDINGS_BY_PROMISE]).reading_metadata(METADATA);
    kinds.kind(bindings.trimmed(trim).paced(PACE).verbs([Get, Patch]));

    let revisions = KindUse::<PromiseRevision, Upgrades>::watched(|read, revision| {
        Box::pin(by_promise(read, revision.text("/spec/promiseRef/name").unwrap_or_default(), |run| !run.is_terminal()))
    });
    kinds.kind(revisions.optional().indexed([REVISIONS_BY_PROMISE]).verbs([Get]));

    let metadata = KindUse::<_, Upgrades>::watched(|read, config_map| Box::pin(by_config_map(read, config_map)));
    let namespace: fn(&Upgrades) -> &str = |upgrades| &upgrades.settings.namespace;
    let metadata = metadata.scoped(|upgrades| CacheScope::Namespace(upgrades.settings.namespace.clone()));
    kinds.kind(metadata.optional().only_in(namespace));
    kinds.kind(KindUse::<ConfigMap, Upgrades>::live().verbs([Create, Delete]).only_in(namespace));
}

/// Removes from a binding what no rule reads (U84).
fn trim(binding: &mut ResourceBinding) {
    let ResourceBinding { metadata, spec, status } = binding;
    (metadata.owner_references, metadata.finalizers) = (None, None);
    metadata.annotations.iter_mut().for_each(|all| all.retain(|key, _| key.starts_with(annotation::PREFIX)));
    (spec.other, spec.promise_ref.other, spec.resource_ref.other) = Default::default();
    let Some(status) = status else { return };
    status.conditions.retain(|condition| [UPGRADE_SUCCEEDED, HEALTH_CHECKS_SUCCEEDED].contains(&&*condition.type_));
    status.conditions.shrink_to_fit();
    status.conditions.iter_mut().for_each(|condition| condition.other = Map::new());
    status.health_status.iter_mut().for_each(|health| health.other = Map::new());
    status.other = Map::new();
}

/// Returns the plan and the scheduled plans of its Promise, with which it may contest bindings (U63).
async fn by_plan(read: &Read<'_>, plan: &Changed<UpgradePlan>) -> Keys {
    let promise = plan.readable().map(|plan| plan.spec.promise_ref.name.clone()).unwrap_or_default();
    let others = read.list(&Query::all().by(PLANS_BY_PROMISE, promise)).await?.items;
    let scheduled = others.iter().filter(|other| other.spec.upgrade_execution_policy.is_some());
    Ok(scheduled.map(|other| Key::of(&**other)).chain([plan.key.clone()]).collect())
}

async fn by_promise(read: &Read<'_>, promise: String, is_affected: fn(&UpgradeRun) -> bool) -> Keys {
    let runs = read.list(&Query::all().by(RUNS_BY_PROMISE, promise)).await?.items;
    Ok(runs.iter().filter(|run| is_affected(run) && !run.is_at_rest()).map(|run| run.plan_key()).collect())
}

/// Returns the plans of the run that owns the ConfigMap and of the run that needs its name.
async fn by_config_map(read: &Read<'_>, changed: &Changed<PartialObjectMeta<ConfigMap>>) -> Keys {
    let mut plans = kernel::Keys::<Upgrades>::new();
    let Some((stem, _)) = changed.key.name().rsplit_once(shards::SUFFIX) else { return Ok(plans) };
    let owners = changed.readable().into_iter().flat_map(|config_map| config_map.owner_references());
    let runs: Vec<Key<UpgradeRun>> = owners.map(|owner| &*owner.name).chain([stem]).map(Key::cluster).collect();
    for run in runs {
        plans.extend(read.get(&run).await?.found().map(|run| run.plan_key()));
    }
    Ok(plans)
}
