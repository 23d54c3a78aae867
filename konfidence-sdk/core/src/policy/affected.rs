//! The table of kinds, its indexes, and the units that a changed object affects.

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::VectorActivation;
use konfidence_types::policy::{GateRecord, Job, PolicyTarget, StagePolicy};
use konfidence_types::{Conditions, Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use kube::ResourceExt;
use serde_json::Value;

use super::load::{Read, policies_of, stages_of};
use super::snapshot::Policy;
use super::{Policies, StageName, Unit, active, mistakes};
use crate::indexes::{
    CONFIGS_BY_SOURCE_STAGE, CONFIGS_BY_SOURCE_TEMPLATE, LANDSCAPES_BY_NAMESPACE, PROMOTIONS_BY_TARGET,
    RECORDS_BY_STAGE,
};
use crate::kernel::ApiVerb::{Create, Delete, Get, Patch};
use crate::kernel::{self, Changed, KindUse, KindVisitor, keys};
use crate::marks::{GATED, GUARDED, MARK, Mark, Marked};
use crate::release::stages::trim_template;
use crate::store::{Index, Key, Namespace, Query, StoreError};

type Row<K> = KindUse<K, Policies>;
type Keys = kernel::Keys<Policies>;
type Found = Result<Keys, StoreError>;

fn text(value: &Value) -> Vec<String> {
    value.as_str().map(str::to_owned).into_iter().collect()
}

pub(super) const POLICIES_BY_LANDSCAPE: Index<StagePolicy> =
    Index::new("landscape", |policy| text(&policy["spec"]["target"]["landscape"])).selectable("spec.target.landscape");

/// Policies by each Stage of their gates `servedIn`, as `landscape/name`. The name may be empty.
pub(super) const POLICIES_BY_UPSTREAM: Index<StagePolicy> = Index::new("upstream", |policy| {
    let stages = policy["spec"]["gates"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|gate| gate["servedIn"].as_array())
        .flatten();
    let names = stages
        .filter_map(|it| Some(format!("{}/{}", it["landscape"].as_str()?, it["name"].as_str().unwrap_or_default())));
    names.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
});

/// Selects the policies whose `servedIn` names the landscape of `stage`, and no Stage in it.
pub(super) fn waiting_for_namesakes(stage: &StageName) -> Query<StagePolicy> {
    Query::within(&stage.project).by(POLICIES_BY_UPSTREAM, format!("{}/", stage.landscape))
}

pub(super) fn kinds(kinds: &mut impl KindVisitor<Policies>) {
    let policy = Row::<StagePolicy>::watched(|read, it| Box::pin(by_policy(read, it)));
    kinds.kind(policy.indexed([POLICIES_BY_LANDSCAPE, POLICIES_BY_UPSTREAM]).verbs([Get, Delete]).writing_status());
    let record = Row::<GateRecord>::watched(|_, record| {
        let stage = record.text("/spec/stage").unwrap_or_default();
        keys(
            stage
                .split_once('/')
                .map(|(landscape, name)| Unit::Stage(StageName::new(record.key.namespace(), landscape, name))),
        )
    });
    kinds.kind(record.indexed([RECORDS_BY_STAGE]).packed().verbs([Delete]));
    // A status that does not parse may look absent, which opens no gate.
    let stage = Row::<Stage>::watched(|read, it| Box::pin(by_stage(read, it))).reading(&["/spec/vector"]);
    kinds.kind(stage.packed().verbs([Get, Patch]));
    let landscape = Row::<Landscape>::watched(|read, it| Box::pin(by_project(read, it.key.namespace())));
    kinds.kind(
        landscape.reading(&["/spec/namespace", "/status/namespace"]).indexed([LANDSCAPES_BY_NAMESPACE]).verbs([Get]),
    );
    kinds.kind(Row::<Namespace>::watched(|read, it| Box::pin(by_namespace(read, it))).verbs([Get, Patch]));
    let promotion = Row::<VectorPromotion>::watched(|_, promotion| {
        keys(promotion.readable().filter(|it| it.has(&GATED)).map(|it| Unit::Stage(StageName::target_of(it))))
    });
    kinds.kind(
        promotion.reading(&["/spec", "/status/conditions"]).indexed([PROMOTIONS_BY_TARGET]).packed().verbs([Patch]),
    );
    let config = Row::<VectorPromotionConfig>::watched(|_, config| keys(config.readable().map(|it| target_of(it))));
    let config =
        config.reading(&["/spec"]).trimmed(|config| config.status = None).ignoring(&["status"]).skipping_noise();
    kinds.kind(config.indexed([CONFIGS_BY_SOURCE_STAGE, CONFIGS_BY_SOURCE_TEMPLATE]).packed().verbs([Get]));
    let template = Row::<VectorTemplate>::watched(|read, it| {
        Box::pin(targets_of(read, Query::within(it.key.namespace()).by(CONFIGS_BY_SOURCE_TEMPLATE, it.key.name())))
    });
    kinds.kind(template.reading(&["/status/latestVector"]).trimmed(trim_template).packed().verbs([Get]));
    kinds.kind(Row::<VectorActivation>::watched(|read, it| Box::pin(by_activation(read, it))).optional().verbs([Get]));
    kinds.kind(Row::<Job>::live().optional().verbs([Create]));
    kinds.kind(Row::<ConfigMap>::live().only_in(|domain| &domain.checks.namespace));
}

fn target_of(config: &VectorPromotionConfig) -> Unit {
    Unit::Stage(StageName::new(
        config.namespace().unwrap_or_default(),
        &config.spec.target.landscape,
        &config.spec.target.name,
    ))
}

async fn targets_of(read: &Read<'_>, query: Query<VectorPromotionConfig>) -> Found {
    Ok(read.list(&query).await?.items.iter().map(|config| target_of(config)).collect())
}

async fn covered(read: &Read<'_>, project: &str, target: &PolicyTarget) -> Found {
    let mut names = target.stages.clone();
    if names.is_empty() {
        names.extend(stages_of(read, project, target).await?.iter().flatten().map(|stage| stage.name_any()));
    }
    Ok(names.into_iter().map(|name| Unit::Stage(StageName::new(project, &target.landscape, name))).collect())
}

/// Returns a policy's own unit, its Stages, and those whose serving it needs recorded.
async fn units_of(read: &Read<'_>, project: &str, policy: &Policy) -> Found {
    let mut units = covered(read, project, &policy.target).await?;
    units.insert(Unit::Policy(Key::new(project, &policy.name)));
    for upstream in policy.upstream() {
        units.extend(covered(read, project, &policy.stages_of(upstream)).await?);
    }
    Ok(units)
}

async fn by_policy(read: &Read<'_>, changed: &Changed<StagePolicy>) -> Found {
    let project = changed.key.namespace();
    let mut units =
        units_of(read, project, &changed.object.as_ref().map_or_else(|it| Policy::unreadable(it), Policy::of)).await?;
    units.insert(Unit::Project(project.into()));
    // The change may have ended a cycle or a conflict that another policy reports.
    for other in read.list(&Query::<StagePolicy>::within(project)).await?.items {
        if other.is(STALLED) {
            units.extend(units_of(read, project, &Policy::of(&other)).await?);
        }
    }
    Ok(units)
}

async fn by_project(read: &Read<'_>, project: &str) -> Found {
    let mut units = Keys::new();
    for policy in Policy::all(&read.list(&Query::within(project)).await?) {
        units.extend(units_of(read, project, &policy).await?);
        units.insert(Unit::Project(project.into()));
    }
    let namespace = read.get(&Key::<Namespace>::cluster(project)).await?;
    for target in namespace.found().and_then(|it| it.value(&GUARDED)).unwrap_or_default().values() {
        units.extend(covered(read, project, target).await?);
    }
    Ok(units)
}

/// Each new policy changes the Namespace of its project. This is called for the state before that and for the one after, so it can
/// leave out a policy that is enforced and has its target in both.
async fn by_namespace(read: &Read<'_>, changed: &Changed<Namespace>) -> Found {
    let (project, mut units) = (changed.key.name(), Keys::new());
    let mut guarded = changed.readable().and_then(|it| it.value(&GUARDED)).unwrap_or_default();
    for policy in Policy::all(&read.list(&Query::within(project)).await?) {
        units.insert(Unit::Project(project.into()));
        if is_ready(&policy) && guarded.get(&policy.name) == Some(&policy.target) {
            guarded.remove(&policy.name);
        } else {
            units.insert(Unit::Policy(Key::new(project, &policy.name)));
        }
    }
    for target in guarded.values() {
        units.extend(covered(read, project, target).await?);
    }
    for place in names_of(read, project, "").await? {
        units.extend(by_project(read, &place.project).await?);
    }
    Ok(units)
}

/// Returns whether a policy is in force, and has reported that all is well with its generation.
fn is_ready(policy: &Policy) -> bool {
    policy.object.as_ref().is_some_and(|it| {
        let observed = it.status.as_ref().and_then(|status| status.observed_generation);
        !it.spec.lifted && !policy.is_unreadable && it.is(READY) && observed == it.metadata.generation
    })
}

/// Returns whether `stage`, in the state that it has or had, may change the status of `policy`. That status takes a look at all
/// Stages of the policy, which each step of each release must not cost.
fn shows_in_status(stage: &Stage, mark: &Mark, policy: &Policy) -> bool {
    !is_ready(policy)
        || mark.policies.get(&policy.name) != Some(&policy.version)
        || !policy.target.stages.is_empty()
        || mistakes::may_depend_on(stage, policy)
}

/// Returns the names that projects have for a Stage.
async fn names_of(read: &Read<'_>, namespace: &str, stage: &str) -> Result<Vec<StageName>, StoreError> {
    let landscapes = read.list(&Query::all().by(LANDSCAPES_BY_NAMESPACE, namespace)).await?.items;
    Ok(landscapes.iter().map(|it| StageName::new(it.namespace().unwrap_or_default(), it.name_any(), stage)).collect())
}

async fn by_activation(read: &Read<'_>, changed: &Changed<VectorActivation>) -> Found {
    let Some(activation) = changed.readable() else { return Ok(Keys::new()) };
    let stages = names_of(read, changed.key.namespace(), &activation.spec.stage).await?;
    let has_readings = activation.status.as_ref().is_some_and(|status| status.readings_as_active.is_some());
    let of_active = stages.iter().filter(|_| has_readings).cloned().map(Unit::ActiveVector);
    Ok(stages.iter().cloned().map(Unit::Stage).chain(of_active).collect())
}

async fn by_stage(read: &Read<'_>, changed: &Changed<Stage>) -> Found {
    let mut units = Keys::new();
    for stage in names_of(read, changed.key.namespace(), changed.key.name()).await? {
        let project = &*stage.project;
        let mark = changed.readable().and_then(|it| it.value(&MARK)).unwrap_or_default();
        let mut covering = policies_of(read, &stage).await?;
        covering.retain(|policy| changed.readable().is_none_or(|it| policy.target.includes_team(it.team())));
        let left = mark.policies.keys().filter(|name| covering.iter().all(|policy| policy.name != **name));
        let shown = covering.iter().filter(|it| changed.readable().is_none_or(|own| shows_in_status(own, &mark, it)));
        units.extend(left.chain(shown.map(|it| &it.name)).map(|name| Unit::Policy(Key::new(project, name))));
        for policy in read.list(&Query::within(project).by(POLICIES_BY_UPSTREAM, stage.to_string())).await?.items {
            units.extend(covered(read, project, &policy.spec.target).await?);
            units.insert(Unit::Policy(Key::of(&*policy)));
        }
        for policy in read.list(&waiting_for_namesakes(&stage)).await?.items {
            units.insert(Unit::Stage(stage.other(&policy.spec.target.landscape, "")));
            if policy.spec.target.stages.contains(&stage.name) {
                units.insert(Unit::Policy(Key::of(&*policy)));
            }
        }
        units.extend(targets_of(read, Query::within(project).by(CONFIGS_BY_SOURCE_STAGE, stage.to_string())).await?);
        if changed.readable().is_some_and(|it| active::concerns(it)) {
            units.insert(Unit::ActiveVector(stage.clone()));
        }
        units.insert(Unit::Stage(stage));
    }
    Ok(units)
}
