//! What is read about the earlier stages while a version waits to enter this one (V45, V46).
//!
//! The source's own Stage may be a poll behind, or may not have run since a restart. So its pods are read here too.

use std::sync::Arc;

use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::marks::holds::{HELD, OFFER, promoted_by};
use konfidence_sdk_core::marks::rollbacks::{ROLLBACK_FROM, ROLLBACK_REQUESTED, Rollback};
use konfidence_sdk_core::marks::{Marked, vector_history};
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::release::versions::Versions;
use konfidence_sdk_core::store::{Index, Query, StoreError, Strict};
use konfidence_types::condition_type::READY;
use konfidence_types::deployer::DeployerReason::{
    ClusterUnreachable, GitFailed, Held, WaitingForMerge, WaitingForPolicy,
};
use konfidence_types::git::GitTarget;
use konfidence_types::{Conditions, VectorPromotion};
use kube::ResourceExt;

use super::forms::{self, Clusters};
use super::{Read, Sibling, View};
use crate::configuration::Sides;
use crate::exchange::Branch;
use crate::fault::Fault;
use crate::grants::Grants;
use crate::observe::Observed;
use crate::record::Record;
use crate::setup::flow_to;
use crate::setup::internal::flow_of;
use crate::{GitReleases, access, evidence};

const PROMOTIONS_BY_CONFIG: Index<Strict<VectorPromotion>> = Index::<Strict<VectorPromotion>>::new("config", |it| {
    Vec::from_iter(it["spec"]["vectorPromotionConfigName"].as_str().map(str::to_owned))
})
.selectable("spec.vectorPromotionConfigName");

#[derive(Default)]
pub(crate) struct Source {
    /// Its target, with the images that it has learnt.
    pub(crate) target: GitTarget,
    pub(crate) observed: Vec<Observed>,
    /// Why its cluster cannot be read.
    pub(crate) loss: Option<String>,
    pub(crate) is_connecting: bool,
    /// Whether the admin has meant the controllers to read pods.
    pub(crate) expects_pods: bool,
    /// The places in git of the source, and of the stages before it.
    pub(crate) branches: Vec<Branch>,
    /// The two stages whose configuration is compared. Unlike the rest, this is there before a version is promoted.
    pub(crate) sides: Option<Arc<Sides>>,
    /// Why one of the branches is missing.
    pub(crate) fault: Option<String>,
    /// The promotion that has offered the held vector again, if a person has rejected that.
    pub(crate) rejected: Option<Arc<Strict<VectorPromotion>>>,
}

/// Returns the Landscape that a target follows, as far as the target says that.
pub(crate) fn named_by(target: &GitTarget) -> Option<&str> {
    target.flow.as_ref().map_or_else(|| target.app.as_ref()?.source.as_deref(), |flow| flow.source.as_deref())
}

impl View {
    /// Returns the Landscape that the Stage follows. A target from an earlier set-up leaves that to its promotion.
    pub(crate) fn source_name(&self) -> Option<&str> {
        let of_promotion = || self.promotion.as_ref()?.spec.source.landscape.as_deref();
        named_by(&self.target).or_else(|| of_promotion().filter(|_| self.target.flow.is_none()))
    }

    /// Returns the stages before this one that are released through git, beginning with its source.
    pub(crate) fn earlier_stages(&self) -> impl Iterator<Item = &Sibling> {
        let find = |name: &str| self.siblings.iter().find(|sibling| sibling.name == name && sibling.target.is_some());
        let source = self.source_name().and_then(find);
        let chain = std::iter::successors(source, move |stage| find(named_by(stage.target.as_ref()?)?));
        chain.take(self.siblings.len())
    }

    /// Returns the other stages whose failures and rollbacks hold a version in this one (V98).
    pub(crate) fn holding_stages(&self) -> impl Iterator<Item = &Sibling> {
        self.siblings.iter().filter(|sibling| {
            let Some(target) = &sibling.target else { return false };
            target.flow.as_ref().is_none_or(|flow| flow.holds_others != Some(false))
                || self.earlier_stages().any(|earlier| earlier.name == sibling.name)
        })
    }

    /// Returns the versions that an app had at its set-up in the stages after this one.
    ///
    /// A later stage may have been ahead of this one, so what is being released here does not count.
    pub(crate) fn versions_of_later_stages(&self) -> Vec<Versions> {
        let mut names = vec![&*self.landscape];
        for _ in &self.siblings {
            let follows =
                |it: &&Sibling| it.target.as_ref().and_then(named_by).is_some_and(|name| names.contains(&name));
            let next = self.siblings.iter().filter(follows).find(|sibling| !names.contains(&&*sibling.name));
            names.extend(next.map(|sibling| &*sibling.name));
        }
        let later = self.siblings.iter().filter(|sibling| names.contains(&&*sibling.name));
        let first = later.filter_map(|sibling| Some(InGit::of(sibling.stage.as_deref()?).first_vector()?.to_owned()));
        let released = self.record.pending.as_ref().map(|pending| &pending.release.vector);
        first.filter(|vector| Some(vector) != released).filter_map(|vector| Versions::in_name(&vector)).collect()
    }

    /// Returns whether a vector that is no revert and no rollback has yet to be committed or merged.
    fn has_candidate(&self) -> bool {
        let is_committed = self.record.committed.as_ref().is_some_and(|release| release.id == self.wanted.id);
        let is_over = is_committed || self.is_active(&self.wanted.id) || self.is_adoption() || self.abort().is_some();
        self.record.pending.as_ref().is_some_and(|pending| !pending.release.goes_back)
            || !(is_over || self.is_rollback() || self.wanted.vector.is_empty())
    }
}

pub(super) async fn load(
    domain: &GitReleases,
    read: &Read<'_>,
    view: &View,
    grants: &Grants,
) -> Result<Source, StoreError> {
    let mut source = Source { sides: sides(view, grants).map(Arc::new), ..Source::default() };
    if !view.has_candidate() {
        return Ok(source);
    }
    source.rejected = rejected_offer(read, view).await?;
    for stage in view.earlier_stages() {
        match branch_of(stage, grants) {
            Ok(branch) => source.branches.push(branch),
            Err(why) => source.fault = Some(format!("{}: {why}", stage.name)),
        }
    }
    match view.earlier_stages().next() {
        Some(stage) => observe_source(domain, read, stage, grants, &mut source).await,
        // Without the Landscapes of its project, a Stage cannot look for its source.
        None if domain.cluster.get().is_none() => {}
        None => {
            source.fault = named_by(&view.target)
                .map(|name| format!("the source stage {name} is not set up; run `konfidence setup`"));
        }
    }
    Ok(source)
}

/// Adds the rollbacks that people have asked for in other stages, and that promotion has not shown on their Stages (V76).
///
/// That domain may be down. It starts no release then, so this is read only for one that has been waiting.
pub(super) async fn add_requested_rollbacks(read: &Read<'_>, view: &mut View, project: &str) -> Result<(), StoreError> {
    let wanted = view.deployments.iter().find(|deployment| deployment.name_any() == view.wanted.id);
    let reason = wanted.and_then(|deployment| deployment.condition(READY)).map(|ready| &*ready.reason);
    let has_waited = [WaitingForPolicy, WaitingForMerge, Held, ClusterUnreachable, GitFailed]
        .iter()
        .any(|it| Some(it.as_str()) == reason);
    if !has_waited || !view.has_candidate() || view.source_name().is_none() {
        return Ok(());
    }
    let app = view.app.as_ref().map(|_| view.stage.name_any());
    for sibling in &mut view.siblings {
        let Some(stage) = sibling.stage.as_mut().filter(|stage| !stage.has(&ROLLBACK_REQUESTED)) else { continue };
        let config = app.as_ref().map_or(flow_to(&sibling.name), |app| flow_of(app, &sibling.name));
        let promotions = read.live().list(&Query::within(project).by(PROMOTIONS_BY_CONFIG, &config)).await?.items;
        let waiting = promotions.iter().filter(|it| it.has(&ROLLBACK_FROM) && !Phase::of_promotion(it).is_terminal());
        let newest = waiting.max_by_key(|promotion| promotion.spec.sequence);
        if let Some(rollback) = newest.and_then(|it| Rollback::of(it, &**stage, &vector_history(stage))) {
            Arc::make_mut(stage).put(&ROLLBACK_REQUESTED, Some(&rollback));
        }
    }
    Ok(())
}

fn sides(view: &View, grants: &Grants) -> Option<Sides> {
    let source = view.earlier_stages().next()?;
    Some(Sides {
        source_takes_keys_first: source.target.as_ref()?.flow.as_ref().is_some_and(|flow| flow.approve_configuration),
        stage_specific: view.target.app.as_ref().map(|app| app.stage_specific.clone()).unwrap_or_default(),
        compares_keys: view.target.app.is_some(),
        source: branch_of(source, grants).ok()?,
        target: Branch {
            stage: view.landscape.clone(),
            remote: view.remote.clone().ok()?,
            fields: view.target.fields.clone(),
        },
        stages: grants.others.keys().chain([&view.landscape]).cloned().collect(),
        app: view.stage.name_any(),
    })
}

fn branch_of(stage: &Sibling, grants: &Grants) -> Result<Branch, Fault> {
    let target = stage.target.clone().unwrap_or_default();
    let (remote, _) = grants.open(grants.admit(&target)?)?;
    Ok(Branch { stage: stage.name.clone(), remote, fields: target.fields })
}

/// A source that cannot be read holds the candidate, and must not keep this Stage from a revert. So this never fails.
async fn observe_source(domain: &GitReleases, read: &Read<'_>, stage: &Sibling, grants: &Grants, source: &mut Source) {
    let (Some(target), Some(deployment_target)) = (&stage.target, &stage.deployment_target) else { return };
    let Ok(access) = grants.admit(target) else { return };
    let Ok((_, kubeconfigs)) = grants.open(access) else { return };
    let is_granted = |namespace: &str| access::may_read_pods(access, namespace);
    source.expects_pods = access.observe.iter().any(|entry| entry.starts_with("Pod/"));
    source.target.clone_from(target);
    evidence::learning::complete(&mut source.target, &Record::of(deployment_target).images);
    let clusters = Clusters { domain, read, kubeconfigs, is_granted: &is_granted };
    forms::of(target).observe_source(clusters, deployment_target, source).await;
}

/// Reads live whether a person has rejected the held vector, so that the end of the hold does not release it after all (V47).
async fn rejected_offer(read: &Read<'_>, view: &View) -> Result<Option<Arc<Strict<VectorPromotion>>>, StoreError> {
    let Some(promotion) = view.promotion.as_ref().filter(|_| view.stage.has(&HELD)) else { return Ok(None) };
    let query = Query::within(promotion.namespace().unwrap_or_default())
        .by(PROMOTIONS_BY_CONFIG, &promotion.spec.vector_promotion_config_name);
    let renewed = Some(promoted_by(&*view.stage));
    let rejected = read.live().list(&query).await?.items.into_iter().filter(|other| {
        Phase::of_promotion(other) == Phase::Rejected
            && other.value(&OFFER).is_some_and(|offer| offer.renews.as_deref() == renewed)
    });
    Ok(rejected.max_by_key(|other| other.spec.sequence).filter(|last| last.metadata.name != view.record.rejected_offer))
}
