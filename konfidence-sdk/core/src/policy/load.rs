//! The reads of a decision. A live reader repeats those on which a gate rests; the others stay with the caches.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::VectorActivation;
use konfidence_types::policy::{PolicyTarget, StagePolicy};
use konfidence_types::{Stage, VectorPromotionConfig, VectorTemplate};
use kube::ResourceExt;

use super::affected::{POLICIES_BY_LANDSCAPE, POLICIES_BY_UPSTREAM, waiting_for_namesakes};
use super::progress::PROGRESS;
use super::records::Records;
use super::snapshot::{LIFTED_BY, Policy, StageView};
use super::{PolicyStore, StageName, Unit, active, mistakes};
use crate::indexes::PROMOTIONS_BY_TARGET;
use crate::kernel::{Reader, Seen};
use crate::marks::ledger::Ledger;
use crate::marks::{GUARDED, MARK, Marked};
use crate::release::stages::namespace_of;
use crate::store::{Key, Namespace, Query, StoreError};

pub(super) type Read<'a> = Reader<'a, dyn PolicyStore>;

/// The check that loads the snapshot again with live reads (G6).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Live;

/// All that one decision reads.
#[derive(Debug)]
pub struct Snapshot(pub(super) Subject);

impl Snapshot {
    /// Adds the mistakes that depend on the settings of the controller.
    pub(super) fn examined(mut self, checks: &super::Checks) -> Self {
        let is_remote = |stage: &Arc<Stage>| stage.has(&CLUSTER);
        match &mut self.0 {
            // An agent has servers of its own.
            Subject::Stage(view) | Subject::ActiveVector(view) if view.is_remote() => {}
            Subject::Policy(view)
                if view.stages.as_ref().is_some_and(|it| !it.is_empty() && it.iter().all(is_remote)) => {}
            Subject::Stage(view) | Subject::ActiveVector(view) => {
                view.policies.iter_mut().for_each(|policy| checks.examine(policy));
            }
            Subject::Policy(view) => checks.examine(&mut view.policy),
            _ => {}
        }
        self
    }
}

#[derive(Debug)]
pub(super) enum Subject {
    Nothing,
    Stage(Box<StageView>),
    /// A Stage, for the checks of its active vector.
    ActiveVector(Box<StageView>),
    /// The records of a Stage that does not exist, or of an Order.
    Records(Records),
    Policy(Box<PolicyView>),
    Project(Arc<Namespace>, Vec<Policy>),
}

#[derive(Debug)]
pub(super) struct PolicyView {
    pub(super) policy: Policy,
    /// The target that the project's Namespace has for it.
    pub(super) guarded: Option<PolicyTarget>,
    /// The Stages of its target that exist. `None`: the landscape does not.
    pub(super) stages: Option<Vec<Arc<Stage>>>,
    /// A Stage of a gate `servedIn` that does not exist.
    pub(super) missing_upstream: Option<StageName>,
}

pub(super) async fn load(read: &Read<'_>, unit: &Unit) -> Result<Snapshot, StoreError> {
    Ok(Snapshot(match unit {
        Unit::Stage(name) => match stage_view(read, name).await? {
            Some(view) => Subject::Stage(Box::new(view)),
            None => Subject::Records(Records::load(read, &name.project, name.to_string()).await?),
        },
        Unit::ActiveVector(name) => {
            active::load(read, name).await?.map_or(Subject::Nothing, |view| Subject::ActiveVector(Box::new(view)))
        }
        Unit::Policy(key) => {
            let policy = match read.get(key).await? {
                Seen::Found(policy) => Policy::of(&policy),
                Seen::Unreadable(policy) => Policy::unreadable(&policy),
                _ => return Ok(Snapshot(Subject::Nothing)),
            };
            Subject::Policy(Box::new(policy_view(read, key.namespace(), policy).await?))
        }
        Unit::Project(name) => match read.get(&Key::<Namespace>::cluster(name)).await?.present() {
            Some(namespace) => {
                Subject::Project(namespace.clone(), Policy::all(&read.list(&Query::within(name)).await?))
            }
            None => Subject::Nothing,
        },
    }))
}

pub(super) async fn stage(read: &Read<'_>, name: &StageName) -> Result<Option<Arc<Stage>>, StoreError> {
    let Some(namespace) = namespace_of(read, &name.project, &name.landscape).await? else { return Ok(None) };
    Ok(read.get(&Key::<Stage>::new(namespace, &name.name)).await?.present().cloned())
}

/// Returns the Stages of `target` that exist, or `None` if its landscape does not.
pub(super) async fn stages_of(
    read: &Read<'_>,
    project: &str,
    target: &PolicyTarget,
) -> Result<Option<Vec<Arc<Stage>>>, StoreError> {
    let Some(namespace) = namespace_of(read, project, &target.landscape).await? else { return Ok(None) };
    let mut stages =
        if target.stages.is_empty() { read.list(&Query::<Stage>::within(&namespace)).await?.items } else { Vec::new() };
    for name in &target.stages {
        stages.extend(read.get(&Key::<Stage>::new(&namespace, name)).await?.found().cloned());
    }
    stages.retain(|stage| stage.metadata.deletion_timestamp.is_none() && target.includes_team(stage.team()));
    Ok(Some(stages))
}

/// Returns the policies that cover a Stage by its name, whatever its team is.
pub(super) async fn policies_of(read: &Read<'_>, stage: &StageName) -> Result<Vec<Policy>, StoreError> {
    let covers = |target: &PolicyTarget| target.covers(&stage.landscape, &stage.name);
    let mut listed = read.list(&Query::within(&stage.project).by(POLICIES_BY_LANDSCAPE, &stage.landscape)).await?;
    listed.items.retain(|policy| covers(&policy.spec.target) && !policy.spec.lifted);
    Ok(Policy::all(&listed).into_iter().filter(|policy| covers(&policy.target)).collect())
}

pub(super) async fn guarded(read: &Read<'_>, project: &str) -> Result<BTreeMap<String, PolicyTarget>, StoreError> {
    Ok(read
        .get(&Key::<Namespace>::cluster(project))
        .await?
        .found()
        .and_then(|it| it.value(&GUARDED))
        .unwrap_or_default())
}

/// Returns the policies that the mark or the Namespace names for a Stage and that no longer cover it: those that are missing (G10),
/// and those of the mark that were lifted or moved. One that has only left the Stage to its team's policy is neither (G80).
async fn departed(
    read: &Read<'_>,
    name: &StageName,
    stage: &Stage,
    present: &[Policy],
) -> Result<(BTreeSet<String>, BTreeMap<String, String>), StoreError> {
    ablate!(ForgetsMissingPolicies => return Ok(Default::default()));
    let (marked, mut named) =
        (stage.value(&MARK).unwrap_or_default().policies, guarded(&read.not_live(), &name.project).await?);
    named.retain(|_, target| target.selects(&name.landscape, stage));
    let (mut missing, mut lifted) = (BTreeSet::new(), BTreeMap::new());
    for policy in marked.keys().chain(named.keys()).collect::<BTreeSet<_>>() {
        if present.iter().any(|it| it.name == *policy) {
            continue;
        }
        let seen = read.get(&Key::<StagePolicy>::new(&name.project, policy)).await?;
        let is_missing = match &seen {
            Seen::Found(it) if it.spec.lifted => false,
            // It has appeared since the list, which must not open the Stage for a moment.
            Seen::Found(it) if it.spec.target.selects(&name.landscape, stage) => true,
            // Nor must a misspelt edit of its team, or of the rest of its target.
            Seen::Found(it) if it.spec.target.covers(&name.landscape, &name.name) => {
                let is_edited = marked.get(policy).is_some_and(|version| *version != Policy::of(it).version);
                let is_misspelt = is_edited
                    && it.spec.target.team.is_some()
                    && stages_of(read, &name.project, &it.spec.target).await?.is_none_or(|found| found.is_empty());
                if !is_misspelt {
                    continue;
                }
                true
            }
            Seen::Found(it) => {
                marked.contains_key(policy)
                    && stages_of(read, &name.project, &it.spec.target)
                        .await?
                        .is_none_or(|found| found.len() < it.spec.target.stages.len())
            }
            Seen::Absent => marked.contains_key(policy) || guarded(read, &name.project).await?.contains_key(policy),
            _ => true,
        };
        if is_missing {
            missing.insert(policy.clone());
        } else if marked.contains_key(policy) {
            let by = seen.found().filter(|it| it.spec.lifted).and_then(|it| it.value(&LIFTED_BY));
            lifted.insert(policy.clone(), crate::condition::foreign(&by.unwrap_or_default()));
        }
    }
    Ok((missing, lifted))
}

/// The Stage is read first, so a write on its version rests on policies that are at least as new as its mark.
pub(super) async fn stage_view(read: &Read<'_>, name: &StageName) -> Result<Option<StageView>, StoreError> {
    let Some(stage) = stage(read, name).await? else { return Ok(None) };
    let (cached, project, mut policies) = (read.not_live(), &*name.project, policies_of(read, name).await?);
    policies.retain(|policy| policy.target.includes_team(stage.team()));
    for policy in &mut policies {
        mistakes::examine(&cached, project, policy).await?;
        mistakes::examine_for(&cached, project, &stage, policy).await?;
    }
    let mut downstream =
        Policy::all(&cached.list(&Query::within(project).by(POLICIES_BY_UPSTREAM, name.to_string())).await?);
    downstream.extend(Policy::all(&cached.list(&waiting_for_namesakes(name)).await?));
    let wanted_times = downstream
        .iter()
        .flat_map(Policy::upstream)
        .filter(|it| name.other(&it.landscape, &it.name) == *name)
        .map(|it| it.duration.unwrap_or_default())
        .collect();
    // Records never change, so an old cache can only lack one. That opens nothing, unless it is the report of a failure, a pause,
    // or an override that a change of a policy outdates.
    let marked = stage.value(&MARK).unwrap_or_default().policies;
    let needs_all = stage.has(&PROGRESS)
        || policies.iter().any(|it| {
            it.gates().iter().any(|gate| gate.reported.is_some())
                || it.rollout().is_some()
                || marked.get(&it.name) != Some(&it.version)
        });
    let (missing, lifted) = departed(read, name, &stage, &policies).await?;
    let mut view = StageView {
        missing,
        lifted,
        records: Records::load(if needs_all { read } else { &cached }, project, name.to_string()).await?,
        policies,
        wanted_times,
        ..StageView::alone(name.clone(), stage)
    };
    if view.mark().is_some() {
        promotions(read, &mut view).await?;
        if (view.is_changing() || view.attempt().is_some()) && view.stage.status.is_some() {
            let key = Key::<VectorActivation>::new(view.stage.namespace().unwrap_or_default(), view.id());
            view.set_activation(read.optional().get(&key).await?.present().cloned());
        }
    }
    Ok(Some(view))
}

/// Reads the promotions of a Stage, and all that their gates look at.
async fn promotions(read: &Read<'_>, view: &mut StageView) -> Result<(), StoreError> {
    let (cached, name) = (read.not_live(), view.name.clone());
    view.promotions =
        cached.list(&Query::within(&name.project).by(PROMOTIONS_BY_TARGET, name.to_string())).await?.items;
    view.promotions.sort_by_key(|it| Reverse((it.creation_timestamp(), it.spec.sequence)));
    let specs =
        view.pending().into_iter().map(|it| (it.spec.vector_promotion_config_name.clone(), it.spec.source.clone()));
    let (configs, sources): (BTreeSet<_>, BTreeSet<_>) = specs.unzip();
    let ledger = Ledger::of(&*view.stage);
    if configs.is_empty() && !view.awaits_commit() && ledger.overtaken.is_none() && ledger.forced.is_none() {
        return Ok(());
    }
    for config in configs {
        let found = cached.get(&Key::<VectorPromotionConfig>::new(&name.project, &config)).await?;
        view.configs.extend(found.found().map(|found| (config, found.clone())));
    }
    let mut others: BTreeSet<_> =
        view.policies.iter().flat_map(Policy::upstream).map(|it| name.other(&it.landscape, &it.name)).collect();
    others.extend(sources.iter().filter_map(|it| Some(name.other(it.landscape.as_ref()?, &it.name))));
    for other in others {
        view.others.extend(stage(read, &other).await?.map(|stage| (other, stage)));
    }
    for source in sources {
        let vector = if let Some(landscape) = &source.landscape {
            view.others.get(&name.other(landscape, &source.name)).map(|stage| stage.spec.vector.clone())
        } else {
            let template = read.get(&Key::<VectorTemplate>::new(&name.project, &source.name)).await?;
            template.found().and_then(|it| it.status.as_ref()?.latest_vector.clone())
        };
        view.sources.extend(vector.map(|vector| (source, vector)));
    }
    Ok(())
}

async fn policy_view(read: &Read<'_>, project: &str, mut policy: Policy) -> Result<PolicyView, StoreError> {
    let cached = read.not_live();
    mistakes::examine(&cached, project, &mut policy).await?;
    let missing_upstream = missing_upstream(&cached, project, &policy).await?;
    let guarded = guarded(read, project).await?.remove(&policy.name);
    let stages = stages_of(read, project, &policy.target).await?;
    for stage in stages.as_deref().unwrap_or_default() {
        mistakes::examine_for(&cached, project, stage, &mut policy).await?;
    }
    Ok(PolicyView { policy, guarded, stages, missing_upstream })
}

/// Returns the first Stage of a gate `servedIn` that does not exist. Its name is empty if the whole landscape is meant.
async fn missing_upstream(read: &Read<'_>, project: &str, policy: &Policy) -> Result<Option<StageName>, StoreError> {
    for upstream in policy.upstream() {
        let PolicyTarget { landscape, stages, .. } = policy.stages_of(upstream);
        if stages.is_empty() && namespace_of(read, project, &landscape).await?.is_none() {
            return Ok(Some(StageName::new(project, &landscape, "")));
        }
        for name in stages {
            let name = StageName::new(project, &landscape, name);
            if stage(read, &name).await?.is_none() {
                return Ok(Some(name));
            }
        }
    }
    Ok(None)
}
