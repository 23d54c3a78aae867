//! The reads of a decision: watched objects at once, and the others when the decision asks for them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use konfidence_sdk_core::kernel::{Reader, Seen, controller_of};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::release::ids::{VECTOR_ID_HASH, split_vector_id};
use konfidence_sdk_core::release::stages::{application_target, git_target, targets_of};
use konfidence_sdk_core::store::{Index, Key, Listed, Object, ObjectStore, Query, StoreError};
use konfidence_types::Stage;
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::{
    DeploymentTarget, EndpointSlice, GatewayRef, Service, VectorDeployment, VectorMigration, label,
};
use konfidence_types::extension::DRAIN_PERIOD;
use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};
use kube::core::ResourceExt;

use super::affected::{ROUTES_BY_GATEWAY, by_stage_name, claim};
use super::decide::Reference;
use super::snapshot::{GatewayView, HostsView, LiveReads, Snapshot, StageView, Subject};
use super::{DeliveryStore, Settings, Unit, claims, route_name, vector_id};

type Read<'a> = Reader<'a, dyn DeliveryStore>;

/// The controller that merges all its Gateways with the same port (R111).
const TRAEFIK: &str = "traefik.io/gateway-controller";

/// The fields in which a StageVersion and a VectorActivation name their Stage.
const OF_VERSION: &str = "spec.stageRef.name";
const OF_ACTIVATION: &str = "spec.stage";

const SERVICES_OF_VECTOR: Index<Service> =
    Index::new("vector", |service| label_of(service, label::DEPLOYMENT_NAME)).labelled(label::DEPLOYMENT_NAME);
pub(super) const SLICES_OF_SERVICE: Index<EndpointSlice> =
    Index::new("service", |slice| label_of(slice, label::SERVICE_NAME)).labelled(label::SERVICE_NAME);
pub(super) const SLICES_OF_VECTOR: Index<EndpointSlice> =
    Index::new("vector", |slice| label_of(slice, label::DEPLOYMENT_NAME)).labelled(label::DEPLOYMENT_NAME);

fn label_of(object: &serde_json::Value, name: &str) -> Vec<String> {
    object["metadata"]["labels"][name].as_str().map(str::to_owned).into_iter().collect()
}

/// A live read that a decision asks for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Check {
    /// The Service of this name (R45).
    Service(String),
    /// The endpoints of the Service of this name (R45).
    Endpoints(String),
    /// The `ArtifactDeployments` of the namespace (R13).
    Artifacts,
    /// The `VectorMigration` of this name (R13).
    Migration(String),
    /// The Stage's StageVersions and activations, before its record is restored from them (R69).
    Activations,
    /// The Services of a vector in assisted mode (R7).
    Results,
}

pub(super) async fn load(read: &Read<'_>, settings: Settings, unit: &Unit) -> Result<Snapshot, StoreError> {
    Ok(Snapshot(match unit {
        Unit::Stage(key) => match read.get(&Key::<Stage>::new(key.namespace(), key.name())).await?.present() {
            Some(stage) if stage.has(&CLUSTER) => Subject::Remote(stage.clone()),
            Some(stage) => match stage_view(read, settings, stage.clone()).await {
                Ok(view) => Subject::Stage(Box::new(view)),
                Err(error) => withheld(read, stage, error)?,
            },
            None => Subject::Nothing,
        },
        Unit::Results(key) => {
            let targets = read.list(&Query::<DeploymentTarget>::within(key.namespace())).await?;
            let is_assisted = targets.items.iter().any(|target| target.is_assisted());
            let is_of_a_stage = |it: &VectorDeployment| controller_of(it).is_some_and(|it| it.kind == "StageVersion");
            match read.get(key).await?.present().filter(|it| is_assisted && is_of_a_stage(it) && !it.has(&CLUSTER)) {
                Some(deployment) => Subject::Results(deployment.clone(), Listed::default()),
                None => Subject::Nothing,
            }
        }
        Unit::Targets(namespace) => Subject::Targets(read.list(&Query::within(namespace)).await?),
    }))
}

/// Lets a user who may read a Stage, but not all that a decision reads, still see what the controller has reported.
fn withheld(read: &Read<'_>, stage: &Arc<Stage>, error: StoreError) -> Result<Subject, StoreError> {
    match error {
        StoreError::Forbidden { message, .. } if read.is_dry_run() => Ok(Subject::Withheld(stage.clone(), message)),
        error => Err(error),
    }
}

async fn stage_view(read: &Read<'_>, settings: Settings, stage: Arc<Stage>) -> Result<StageView, StoreError> {
    let key = Key::of(&*stage);
    let (namespace, name) = (key.namespace(), key.name());
    let mut view = StageView {
        settings,
        namespace: read.get(&Key::cluster(namespace)).await?,
        shared_namespace: None,
        versions: children(read, &key, OF_VERSION).await?,
        deployments: BTreeMap::new(),
        activations: children(read, &key, OF_ACTIVATION).await?,
        route: read.optional().get(&Key::new(namespace, route_name(name))).await?,
        targets: targets_of(read, &*stage).await?,
        gateways: BTreeMap::new(),
        hosts: HostsView::default(),
        active_slices: Vec::new(),
        candidate_slices: Vec::new(),
        kept: None,
        live: LiveReads::default(),
        stage,
    };
    if let Some(period) = view.stage.value(&DRAIN_PERIOD) {
        view.settings.drain_period = period.as_signed_duration();
    }
    view.kept = view.record().and_then(|record| {
        let kept =
            record.kept.clone().filter(|kept| !kept.rules.is_empty() && super::content::are_valid(&kept.rules))?;
        let mut record = record.clone();
        record.vector_deployment = vector_id(name, &kept.vector, kept.stage_generation);
        (record.vector, record.stage_generation, record.rules) = (kept.vector, kept.stage_generation, kept.rules);
        record.options = kept.options;
        Some(record)
    });

    // These are read by name as well, because only such a read is live after a write of the object has conflicted.
    let vector = &view.stage.spec.vector;
    let current = (!vector.is_empty()).then(|| vector_id(name, vector, view.wanted_generation()));
    let active = view.record().map(|record| vector_id(name, &record.vector, record.stage_generation));
    for id in view.versions.keys().filter(|id| ![&current, &active].contains(&&Some((*id).clone()))) {
        view.deployments.insert(id.clone(), read.get(&Key::new(namespace, id)).await?);
    }
    for id in current.iter().chain(&active).collect::<BTreeSet<_>>() {
        view.versions.insert(id.clone(), read.get(&Key::new(namespace, id)).await?);
        view.deployments.insert(id.clone(), read.get(&Key::new(namespace, id)).await?);
        view.activations.insert(id.clone(), read.get(&Key::new(namespace, id)).await?);
    }
    view.shared_namespace = shared_namespace(&view, current.as_ref());
    let of_services = view.namespace_of_services().to_owned();
    let slices_by = |index, value: &str| Query::within(&of_services).by(index, value);
    if let Some(id) = active.as_ref().filter(|_| settings.require_endpoints) {
        let mut slices = read.list(&slices_by(SLICES_OF_VECTOR, id)).await?.items;
        for rule in view.record().iter().flat_map(|record| &record.rules) {
            if !slices.iter().any(|slice| slice.labels().get(label::SERVICE_NAME) == Some(&rule.service)) {
                slices.extend(read.list(&slices_by(SLICES_OF_SERVICE, &rule.service)).await?.items);
            }
        }
        view.active_slices = slices;
    }
    if let Some(id) = current.as_ref().filter(|_| settings.require_endpoints && current != active) {
        view.candidate_slices = read.list(&slices_by(SLICES_OF_VECTOR, id)).await?.items;
    }
    view.hosts = claims::load(read, &view).await?;
    if !matches!(view.route, Seen::NotServed) {
        let attached = view.own_route().and_then(|route| route.gateways().next());
        let gateways = [Reference::of(&view).wanted(&view), view.record().and_then(|it| it.gateway.clone()), attached];
        for gateway in gateways.into_iter().flatten().collect::<BTreeSet<_>>() {
            let found = gateway_view(read, &gateway, &key).await?;
            view.gateways.insert(gateway, found);
        }
    }
    Ok(view)
}

/// Returns the namespace in the record, or else the one that the deployer of the vector `current` has published.
///
/// A tenant can write any namespace into a DeploymentTarget, so that is never read here (D206).
fn shared_namespace(view: &StageView, current: Option<&String>) -> Option<String> {
    if let Some(record) = view.record() {
        return record.application_namespace.clone();
    }
    let deployment = view
        .deployments
        .get(current?)?
        .found()
        .filter(|_| application_target(&view.targets).or(git_target(&view.targets)).is_some())?;
    deployment.status.as_ref()?.application_namespace.clone()
}

/// Returns the objects whose names are vector ids of `stage`, whoever owns them. A live list has only those that name it in `field`.
async fn children<K: Object>(
    read: &Read<'_>,
    stage: &Key<Stage>,
    field: &'static str,
) -> Result<BTreeMap<String, Seen<K>>, StoreError>
where
    dyn DeliveryStore: ObjectStore<K>,
{
    let listed =
        read.list(&Query::within(stage.namespace()).by(by_stage_name::<K>().selectable(field), stage.name())).await?;
    let unreadable = listed.unreadable.into_iter().map(|it| (it.object.name.clone(), Seen::Unreadable(Box::new(it))));
    Ok(listed.items.into_iter().map(|it| (it.name_any(), Seen::Found(it))).chain(unreadable).collect())
}

async fn gateway_view(read: &Read<'_>, reference: &GatewayRef, stage: &Key<Stage>) -> Result<GatewayView, StoreError> {
    let read = read.optional();
    let gateway = read.get(&Key::<Gateway>::new(&reference.namespace, &reference.name)).await?;
    let class = match gateway.found() {
        Some(gateway) => read.get(&Key::<GatewayClass>::cluster(&gateway.spec.gateway_class_name)).await?,
        None => Seen::Absent,
    };
    let claimed = Query::all().by(ROUTES_BY_GATEWAY, claim(&route_name(stage.name()), reference));
    let mut namesakes = read.list(&claimed).await?.items;
    namesakes.retain(|route| route.metadata.namespace.as_deref() != Some(stage.namespace()));
    let features = class.found().map(|it| it.spec.supported_features.clone()).unwrap_or_default();
    let controller = class.found().map(|it| it.spec.controller_name.clone());
    let merged_namesakes =
        if controller.as_deref() == Some(TRAEFIK) { namesakes_anywhere(&read, stage).await? } else { Vec::new() };
    Ok(GatewayView { gateway, controller, features, namesakes, merged_namesakes })
}

/// Returns the routes without host names that other namespaces have for a stage of this name, each with its Gateway.
async fn namesakes_anywhere(
    read: &Read<'_>,
    stage: &Key<Stage>,
) -> Result<Vec<(Arc<HttpRoute>, Arc<Gateway>)>, StoreError> {
    let mut namesakes = Vec::new();
    for route in read.list(&Query::all().by(ROUTES_BY_GATEWAY, route_name(stage.name()))).await?.items {
        let parent = route.gateways().next();
        if let Some(parent) = parent
            && route.metadata.namespace.as_deref() != Some(stage.namespace())
        {
            let gateway = read.get(&Key::<Gateway>::new(&parent.namespace, &parent.name)).await?;
            namesakes.extend(gateway.found().map(|gateway| (route, gateway.clone())));
        }
    }
    Ok(namesakes)
}

/// Adds to `snapshot` what `check` asks for. `read` is live.
pub(super) async fn complete(read: &Read<'_>, snapshot: &mut Snapshot, check: &Check) -> Result<(), StoreError> {
    match &mut snapshot.0 {
        Subject::Stage(view) => {
            if let Err(error) = complete_stage(read, view, check).await {
                snapshot.0 = withheld(read, &view.stage, error)?;
            }
        }
        Subject::Results(deployment, services) => {
            let key = Key::of(&**deployment);
            *services = read.list(&Query::within(key.namespace()).by(SERVICES_OF_VECTOR, key.name())).await?;
        }
        Subject::Nothing | Subject::Withheld(..) | Subject::Remote(_) | Subject::Targets(_) => {}
    }
    Ok(())
}

async fn complete_stage(read: &Read<'_>, view: &mut StageView, check: &Check) -> Result<(), StoreError> {
    let stage = Key::of(&*view.stage);
    let id = view.current().map(|current| current.id).unwrap_or_default();
    let of_services = view.namespace_of_services().to_owned();
    let (namespace, live) = (stage.namespace(), &mut view.live);
    match check {
        Check::Service(name) => _ = live.services.insert(name.clone(), read.get(&Key::new(&of_services, name)).await?),
        Check::Endpoints(name) => {
            let slices = read.list(&Query::within(&of_services).by(SLICES_OF_SERVICE, name)).await?;
            let foreign = foreign_pod(read, &Key::new(namespace, name), &id, &slices.items).await?;
            live.foreign_pods.extend(foreign.map(|pod| (name.clone(), pod)));
            live.slices.insert(name.clone(), slices.items);
        }
        Check::Artifacts => live.artifacts = read.optional().list(&Query::within(namespace)).await?,
        Check::Migration(id) => {
            live.migration = read.optional().get(&Key::<VectorMigration>::new(namespace, id)).await?.found().cloned();
        }
        Check::Activations => {
            view.versions = children(read, &stage, OF_VERSION).await?;
            view.activations = children(read, &stage, OF_ACTIVATION).await?;
        }
        Check::Results => {}
    }
    Ok(())
}

/// Returns a pod of `service` that belongs to another vector than `id`, and the id of that vector (R96). A deployer keeps
/// two vectors apart by putting the hash of the id into the names of their workloads, and so of their pods.
async fn foreign_pod(
    read: &Read<'_>,
    service: &Key<Service>,
    id: &str,
    slices: &[Arc<EndpointSlice>],
) -> Result<Option<(String, String)>, StoreError> {
    let endpoints = slices.iter().flat_map(|slice| slice.endpoints.iter().flatten());
    let pods = endpoints.filter_map(|endpoint| endpoint.target_ref["name"].as_str());
    let parts = pods.flat_map(|pod| pod.split('-').map(move |part| (part, pod)));
    // A Service with another vector's hash in its own name is one that the deployer shares on purpose.
    let is_other_hash =
        |part: &str| part.len() == VECTOR_ID_HASH && !id.ends_with(part) && !service.name().contains(part);
    let pods_by_hash: BTreeMap<_, _> = parts.filter(|(part, _)| is_other_hash(part)).collect();
    if pods_by_hash.is_empty() {
        return Ok(None);
    }
    let deployments = read.list(&Query::<VectorDeployment>::within(service.namespace())).await?;
    let mut others = deployments.items.iter().map(|deployment| deployment.name_any());
    Ok(others.find_map(|other| Some(((*pods_by_hash.get(split_vector_id(&other)?.1)?).to_owned(), other))))
}
