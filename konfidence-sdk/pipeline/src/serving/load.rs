//! All that a decision reads: first from the caches, and live where it is about to write (K119).

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::private::is_out_of_scope;
use konfidence_sdk_core::kernel::{Seen, is_controlled_by};
use konfidence_sdk_core::release::calendar::Calendar;
use konfidence_sdk_core::store::{Key, Listed, Object, ObjectStore, Query, StoreError};
use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::{AccessReason, Approval, Cluster, Order, Preparation, Product, Serving};
use kube::core::ResourceExt;

use super::requests::{Answers, ServingMemory};
use super::targets::{Site, application_name};
use super::{ServingUnit, Servings};
use crate::access::{Denied, Read};
use crate::gates::candidate::candidate;
use crate::gates::{Stage, calendar};
use crate::records::Place;
use crate::{PipelineSettings, backend, indexes};

/// A read that a decision of [`Servings`] needs before it writes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServingCheck(pub(super) Check);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Check {
    /// Live reads, with a time from before them.
    Live(Scope, Timestamp),
    /// The credentials for a repository.
    Access(Place),
}

/// The objects that are read live.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    /// For a write of an Application: the Serving, the Environment, its Clusters and its project. The Applications are
    /// not read again, so the version that guards the write is older than the Serving that it follows (I17).
    Deployment,
    /// For a change of health: the Environment, its Clusters and the Applications.
    Health,
    /// For a step of a promotion, or a seal: everything.
    Gates,
}

/// What a decision of [`Servings`] reads.
#[derive(Debug)]
pub struct ServingSnapshot {
    pub(super) settings: PipelineSettings,
    pub(super) objects: Objects,
    /// The latest live reads, and the time from before them.
    pub(super) live: Option<(Scope, Timestamp)>,
    pub(super) answers: Answers,
}

/// The objects of a unit. Those that it does not need are empty.
#[derive(Debug, Default)]
pub(super) struct Objects {
    pub(super) serving: Option<Arc<Serving>>,
    /// Whether the Serving's namespace is not among those of this process.
    pub(super) is_out_of_scope: bool,
    /// The Order, if it owns the Serving.
    pub(super) order: Option<Arc<Order>>,
    /// Those of the Order and the requested one, or the one that is voted on.
    pub(super) preparations: Vec<Arc<Preparation>>,
    pub(super) approvals: Vec<Arc<Approval>>,
    pub(super) product: Option<Arc<Product>>,
    pub(super) site: Site,
    pub(super) project: Seen<AppProject>,
    pub(super) calendar: Calendar,
    /// The candidate's upstream stages.
    pub(super) stages: BTreeMap<String, Stage>,
    /// After live reads: the sites of those that still run the candidate's revision.
    pub(super) upstream_sites: BTreeMap<String, Site>,
}

pub(super) async fn load(
    domain: &Servings,
    read: &Read<'_>,
    unit: &ServingUnit,
    memory: &ServingMemory,
) -> Result<ServingSnapshot, StoreError> {
    let settings = domain.ports.settings.clone();
    let objects = objects(read, &settings, unit).await?;
    // A Secret that may not be read must not stop the repair of Applications.
    let keys = match domain.ports.keys(read, domain.now()).await {
        Err(error) if error.is_refusal() => Err(error.to_string()),
        keys => keys?,
    };
    Ok(ServingSnapshot { settings, objects, live: None, answers: memory.answers(keys) })
}

pub(super) async fn complete(
    domain: &Servings,
    read: &Read<'_>,
    unit: &ServingUnit,
    snapshot: &mut ServingSnapshot,
    check: &ServingCheck,
) -> Result<(), StoreError> {
    let ServingSnapshot { settings, objects: known, live, answers } = snapshot;
    let (scope, at) = match &check.0 {
        Check::Live(scope, at) => (*scope, *at),
        Check::Access(place) => {
            let registries: Vec<_> = place.registries.iter().map(String::as_str).collect();
            let namespace = konfidence_sdk_core::kernel::DomainKey::tenant(unit);
            let reach = match domain.ports.reach(read, namespace, &registries, &place.location).await {
                Err(error) if error.is_refusal() => {
                    Err(Denied { reason: AccessReason::SecretNotFound, message: error.to_string() })
                }
                reach => reach?,
            };
            answers.access.insert(place.clone(), reach.map(|reach| reach.at));
            return Ok(());
        }
    };
    *live = Some((scope, at));
    match (unit, scope) {
        (ServingUnit::Serving(key), Scope::Health) => {
            if let Some(order) = &known.order {
                known.site = site(read, settings, key, order).await?;
            }
        }
        (ServingUnit::Serving(key), Scope::Deployment) => {
            let before = std::mem::replace(&mut known.serving, found(read, key).await?);
            if before.and_then(|it| it.uid()) != known.serving.as_ref().and_then(|it| it.uid()) {
                known.order = None;
            }
            if let Some(order) = &known.order {
                known.site =
                    Site { applications: std::mem::take(&mut known.site.applications), ..place(read, order).await? };
                known.project = project(read, settings, &known.site).await?;
            }
        }
        _ => *known = objects(read, settings, unit).await?,
    }
    Ok(())
}

async fn objects(read: &Read<'_>, settings: &PipelineSettings, unit: &ServingUnit) -> Result<Objects, StoreError> {
    match unit {
        ServingUnit::Serving(key) => stage(read, settings, key).await,
        ServingUnit::Votes(key) => votes(read, key).await,
    }
}

async fn votes(read: &Read<'_>, key: &Key<Preparation>) -> Result<Objects, StoreError> {
    let preparation = found(read, key).await?;
    let mut objects = Objects::default();
    if let Some(preparation) = preparation.as_ref().filter(|it| it.spec.promotion.approvals.is_some()) {
        objects.serving = found(read, &Key::<Serving>::new(key.namespace(), &*preparation.spec.order_name)).await?;
    }
    let query = Query::within(key.namespace()).by(indexes::APPROVALS_BY_PREPARATION, key.name());
    Ok(Objects {
        approvals: whole(read.list(&query).await?)?,
        preparations: preparation.into_iter().collect(),
        ..objects
    })
}

async fn stage(read: &Read<'_>, settings: &PipelineSettings, key: &Key<Serving>) -> Result<Objects, StoreError> {
    let (namespace, mut objects) = (key.namespace(), Objects::default());
    objects.serving = match found(read, key).await {
        Err(StoreError::Unreadable(it)) if is_out_of_scope(&it) => {
            return Ok(Objects { is_out_of_scope: true, ..objects });
        }
        serving => serving?,
    };
    if let Some(serving) = objects.serving.clone().filter(|it| it.metadata.deletion_timestamp.is_none()) {
        let order = present(read, &Key::<Order>::new(namespace, key.name())).await?;
        objects.order = order.filter(|order| is_controlled_by(&*serving, &**order));
    }
    if let (Some(serving), Some(order)) = (objects.serving.clone(), objects.order.clone()) {
        let query = Query::within(namespace).by(indexes::PREPARATIONS_BY_ORDER, key.name());
        objects.preparations = whole(read.list(&query).await?)?;
        let requested = serving.spec.preparation_name.as_deref();
        if let Some(name) = requested.filter(|name| objects.preparations.iter().all(|it| it.name_any() != *name)) {
            objects.preparations.extend(found(read, &Key::<Preparation>::new(namespace, name)).await?);
        }
        objects.site = site(read, settings, key, &order).await?;
        objects.project = project(read, settings, &objects.site).await?;
        if let Ok(candidate) = candidate(&order, requested, serving.history(), &objects.preparations).cloned() {
            objects.calendar = calendar(objects.site.environment.as_deref());
            gates(read, settings, &order, &candidate, &mut objects).await?;
        }
    }
    // A live list would fetch every Application of the cluster. Those to delete are found by a later pass.
    if !read.is_live() {
        let query = Query::within(&*settings.argocd_namespace).by(indexes::APPLICATIONS_BY_ORDER, key.to_string());
        let own = read.optional().list(&query).await?.items;
        for application in own {
            objects.site.applications.entry(application.name_any()).or_insert(application);
        }
    }
    Ok(objects)
}

/// Reads what the gates of `candidate` need.
async fn gates(
    read: &Read<'_>,
    settings: &PipelineSettings,
    order: &Order,
    candidate: &Preparation,
    objects: &mut Objects,
) -> Result<(), StoreError> {
    let (namespace, spec) = (order.namespace().unwrap_or_default(), &candidate.spec);
    if spec.promotion.checks.is_some() {
        objects.product = found(read, &Key::<Product>::new(&*namespace, &*order.spec.product_ref.name)).await?;
    }
    for name in spec.promotion.after.iter().map(|after| &after.order) {
        let Some(upstream) = present(read, &Key::<Order>::new(&*namespace, &**name)).await? else { continue };
        let key = Key::<Serving>::new(&*namespace, &**name);
        let stage = Stage::new(upstream, found(read, &key).await?.as_ref());
        let newest = stage.history().first();
        if read.is_live()
            && newest.is_some_and(|entry| entry.is_open() && entry.product_revision == spec.product_revision)
        {
            objects.upstream_sites.insert(name.clone(), site(read, settings, &key, &stage.order).await?);
        }
        objects.stages.insert(name.clone(), stage);
    }
    Ok(())
}

/// Reads the Environment of `order` and the Clusters that it may select.
async fn place(read: &Read<'_>, order: &Order) -> Result<Site, StoreError> {
    let namespace = order.namespace().unwrap_or_default();
    let environment = present(read, &Key::new(&*namespace, &*order.spec.environment_ref.name)).await?;
    let clusters = whole(read.list(&Query::<Cluster>::within(namespace)).await?)?;
    Ok(Site { environment, clusters, applications: BTreeMap::new() })
}

async fn site(
    read: &Read<'_>,
    settings: &PipelineSettings,
    key: &Key<Serving>,
    order: &Order,
) -> Result<Site, StoreError> {
    let mut site = place(read, order).await?;
    for cluster in site.selected().unwrap_or_default() {
        let name = application_name(key.namespace(), key.name(), &cluster.name_any());
        let application =
            found(&read.optional(), &Key::<Application>::new(&*settings.argocd_namespace, &*name)).await?;
        site.applications.extend(application.map(|application| (name, application)));
    }
    Ok(site)
}

async fn project(read: &Read<'_>, settings: &PipelineSettings, site: &Site) -> Result<Seen<AppProject>, StoreError> {
    match &site.environment {
        Some(environment) => read.optional().get(&backend::project_of(environment, settings)).await,
        None => Ok(Seen::Absent),
    }
}

/// Reads an object. One that does not parse is an error: it could be a veto, a newer Preparation or a degradation.
async fn found<K: Object>(read: &Read<'_>, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError>
where
    dyn crate::PipelineStore: ObjectStore<K>,
{
    match read.get(key).await? {
        Seen::Unreadable(unreadable) => Err(StoreError::Unreadable(unreadable)),
        seen => Ok(seen.found().cloned()),
    }
}

async fn present<K: Object>(read: &Read<'_>, key: &Key<K>) -> Result<Option<Arc<K>>, StoreError>
where
    dyn crate::PipelineStore: ObjectStore<K>,
{
    Ok(found(read, key).await?.filter(|object| object.meta().deletion_timestamp.is_none()))
}

fn whole<K>(listed: Listed<K>) -> Result<Vec<Arc<K>>, StoreError> {
    match listed.unreadable.into_iter().next() {
        Some(unreadable) => Err(StoreError::Unreadable(Box::new(unreadable))),
        None => Ok(listed.items),
    }
}
