//! Mapping from a changed object to the units that it affects, and the indexes that this and the loads use.
//!
//! Children and routes are mapped by their **names**, not by labels or owners. The deletion of another's object must
//! wake the Stage that waits for its name (R4).

use futures::future::BoxFuture;
use konfidence_sdk_core::kernel::{self, Changed, Reader, keys};
use konfidence_sdk_core::release::stages::{APPLIED_FROM, EXPECTS_PODS, applied_from, is_of_app};
use konfidence_sdk_core::store::{Index, Key, Namespace, Object, Query, StoreError};
use konfidence_types::Stage;
use konfidence_types::delivery::{
    DeploymentTarget, Endpoint, EndpointSlice, GatewayRef, VectorDeployment, annotation, label,
};
use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};
use kube::core::ResourceExt;
use serde::Deserialize;

use super::claims::NAMESPACES_BY_PARENT;
use super::{Delivery, DeliveryStore, Unit, route, stage_of};

type Read<'a> = Reader<'a, dyn DeliveryStore>;
type Keys = kernel::Keys<Delivery>;
type Found = Result<Keys, StoreError>;

/// Returns the index of a Stage's children by the Stage that their name belongs to.
pub(super) const fn by_stage_name<K: Object>() -> Index<K> {
    fn stage(id: Option<&str>) -> Vec<String> {
        id.and_then(stage_of).map(str::to_owned).into_iter().collect()
    }
    Index::<K>::new("stage", |child| stage(child["metadata"]["name"].as_str()))
        .typed(|child| stage(child.meta().name.as_deref()))
}

/// Targets by the [`place`] of the Gateway that they name.
pub(super) const TARGETS_BY_GATEWAY: Index<DeploymentTarget> = Index::new("gateway", |target| {
    DeploymentTarget::deserialize(target).ok().and_then(|it| it.gateway()).iter().map(place).collect()
});

/// Routes by the [`place`] of each parent, and by their [`claim`] there. One without host names also by its name.
pub(super) const ROUTES_BY_GATEWAY: Index<HttpRoute> =
    Index::new("gateway", |route| HttpRoute::deserialize(route).map(|it| attachments(&it)).unwrap_or_default())
        .typed(attachments);

fn attachments(route: &HttpRoute) -> Vec<String> {
    let name = route.name_any();
    let mut values: Vec<_> = route.gateways().flat_map(|gateway| [place(&gateway), claim(&name, &gateway)]).collect();
    values.extend(route.spec.hostnames.is_empty().then_some(name));
    values.sort();
    values.dedup();
    values
}

/// Identifies a Gateway, whichever listener is meant.
fn place(gateway: &GatewayRef) -> String {
    format!("{}/{}", gateway.namespace, gateway.name)
}

/// Identifies the name of a route on a Gateway, which only one stage may have (R44).
pub(super) fn claim(route: &str, gateway: &GatewayRef) -> String {
    format!("{route}@{}", place(gateway))
}

fn stage(namespace: &str, name: &str) -> Unit {
    Unit::Stage(Key::new(namespace, name))
}

pub(super) fn by_stage<'a>(_: &'a Read<'a>, changed: &'a Changed<Stage>) -> BoxFuture<'a, Found> {
    keys([stage(changed.key.namespace(), changed.key.name())])
}

pub(super) fn by_child<'a, K>(_: &'a Read<'a>, changed: &'a Changed<K>) -> BoxFuture<'a, Found> {
    keys(stage_of(changed.key.name()).map(|name| stage(changed.key.namespace(), name)))
}

/// Returns the Stage that the label of a slice names, or else those whose record names its Service.
pub(super) async fn by_slice(read: &Read<'_>, changed: &Changed<EndpointSlice>) -> Found {
    let (namespace, label) = (changed.key.namespace(), |name| changed.readable()?.labels().get(name));
    if let Some(name) = label(label::DEPLOYMENT_NAME).and_then(|id| stage_of(id)) {
        let mut units = Keys::from([stage(namespace, name)]);
        // In a shared namespace, the Stage is beside the object of Flux that has applied the Service.
        for landscape in changed.readable().into_iter().flat_map(|slice| applied_from(&**slice)) {
            let exists = read.get(&Key::<Stage>::new(landscape, name)).await?.found().is_some();
            units.extend(exists.then(|| stage(landscape, name)));
        }
        return Ok(units);
    }
    let routes_to_it = |it: &Stage| {
        let record = it.active();
        record.is_some_and(|record| record.rules.iter().any(|rule| Some(&rule.service) == label(label::SERVICE_NAME)))
    };
    let stages = read.list(&Query::<Stage>::within(namespace)).await?.items;
    Ok(stages.iter().filter(|it| routes_to_it(it)).map(|it| stage(namespace, &it.name_any())).collect())
}

/// Reduces a slice to what R97 reads: whether it has pods, a ready one, and ports. So its size does not depend on the
/// number of pods, and pods that come and go cause no pass while one stays ready.
pub(super) fn keep_readiness(slice: &mut EndpointSlice) {
    let is_ready = slice.has_ready_endpoint();
    if let Some(endpoints) = &mut slice.endpoints {
        endpoints.truncate(1);
        endpoints.shrink_to_fit();
        for endpoint in endpoints {
            *endpoint = Endpoint::default();
            endpoint.conditions.ready = Some(is_ready);
        }
    }
    let metadata = &mut slice.metadata;
    (metadata.annotations, metadata.managed_fields, metadata.owner_references) = (None, None, None);
    metadata.generation = None;
    let own = slice.namespace().filter(|_| slice.labels().contains_key(label::DEPLOYMENT_NAME));
    slice.labels_mut().retain(|name, value| {
        let names_landscape = APPLIED_FROM.contains(&name.as_str()) && own.as_ref().is_some_and(|own| own != value);
        names_landscape || [label::DEPLOYMENT_NAME, label::SERVICE_NAME, EXPECTS_PODS].contains(&name.as_str())
    });
}

pub(super) async fn by_deployment(read: &Read<'_>, changed: &Changed<VectorDeployment>) -> Found {
    let mut units = by_child(read, changed).await?;
    let targets = read.list(&Query::<DeploymentTarget>::within(changed.key.namespace())).await?;
    if targets.items.iter().any(|target| target.is_assisted()) {
        units.insert(Unit::Results(changed.key.clone()));
    }
    Ok(units)
}

/// Returns the Stages in a namespace, and in the landscapes of the project that it is, whose hosts it allows.
pub(super) async fn by_namespace(read: &Read<'_>, changed: &Changed<Namespace>) -> Found {
    let mut units = stages_in(read, changed.key.name()).await?;
    // Each new policy of a project comes here.
    if changed.readable().is_some_and(|project| !project.annotations().contains_key(annotation::ALLOWED_HOSTS)) {
        return Ok(units);
    }
    for landscape in read.list(&Query::all().by(NAMESPACES_BY_PARENT, changed.key.name())).await?.items {
        units.extend(stages_in(read, &landscape.name_any()).await?);
    }
    Ok(units)
}

pub(super) async fn by_target(read: &Read<'_>, changed: &Changed<DeploymentTarget>) -> Found {
    let namespace = changed.key.namespace();
    // Each write of an app's record comes here, and concerns no other app.
    if let Some(target) = changed.readable().filter(|target| is_of_app(target)) {
        let is_judged = target.status.as_ref().is_some_and(|it| it.observed_generation == target.metadata.generation);
        let targets = (!is_judged).then(|| Unit::Targets(namespace.to_owned()));
        return Ok(targets.into_iter().chain([stage(namespace, changed.key.name())]).collect());
    }
    let mut units = stages_in(read, namespace).await?;
    units.insert(Unit::Targets(namespace.to_owned()));
    let deployments = read.list(&Query::<VectorDeployment>::within(namespace)).await?;
    units.extend(deployments.items.iter().map(|deployment| Unit::Results(Key::of(&**deployment))));
    Ok(units)
}

/// Returns the route's own Stage, and the Stages of that name whose routes are attached beside it. One that only waits to
/// be attached there looks again by itself.
pub(super) async fn by_route(read: &Read<'_>, changed: &Changed<HttpRoute>) -> Found {
    let Some(name) = route::stage_of_route(changed.key.name()) else { return Ok(Keys::new()) };
    let mut units = Keys::from([stage(changed.key.namespace(), name)]);
    let gateways: Vec<_> = changed.readable().iter().flat_map(|route| route.gateways()).collect();
    for gateway in gateways {
        units.extend(stages_of_routes(read, claim(changed.key.name(), &gateway)).await?);
    }
    Ok(units)
}

pub(super) async fn by_gateway(read: &Read<'_>, changed: &Changed<Gateway>) -> Found {
    users_of(read, &changed.key).await
}

pub(super) async fn by_class(read: &Read<'_>, changed: &Changed<GatewayClass>) -> Found {
    let mut units = Keys::new();
    for gateway in read.optional().list(&Query::<Gateway>::all()).await?.items {
        if gateway.spec.gateway_class_name == changed.key.name() {
            units.extend(users_of(read, &Key::of(&*gateway)).await?);
        }
    }
    Ok(units)
}

/// Returns the Stages that are attached to a Gateway, are referred to it, or may have it as their default.
async fn users_of(read: &Read<'_>, gateway: &Key<Gateway>) -> Found {
    let place = place(&GatewayRef::new(gateway.namespace(), gateway.name(), None));
    let mut units = stages_in(read, gateway.namespace()).await?;
    for target in read.list(&Query::all().by(TARGETS_BY_GATEWAY, &place)).await?.items {
        units.extend(stages_in(read, &target.namespace().unwrap_or_default()).await?);
    }
    units.extend(stages_of_routes(read, place).await?);
    Ok(units)
}

async fn stages_in(read: &Read<'_>, namespace: &str) -> Found {
    let stages = read.list(&Query::<Stage>::within(namespace)).await?;
    Ok(stages.items.iter().map(|it| stage(namespace, &it.name_any())).collect())
}

async fn stages_of_routes(read: &Read<'_>, value: String) -> Found {
    let routes = read.optional().list(&Query::all().by(ROUTES_BY_GATEWAY, value)).await?;
    let routes = routes.items.iter().map(|route| Key::of(&**route));
    Ok(routes.filter_map(|key| Some(stage(key.namespace(), route::stage_of_route(key.name())?))).collect())
}
