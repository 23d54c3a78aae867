//! Mapping from a changed object to the units that it affects.

use futures::future::BoxFuture;
use konfidence_sdk_core::kernel::{self, Changed, keys};
use konfidence_sdk_core::store::{Index, Key, Query, StoreError};
use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::condition_type::RECORDED;
use konfidence_types::pipeline::{Approval, Cluster, Conditions, Environment, Order, Preparation, Serving, annotation};
use kube::core::ResourceExt;

use super::{ServingUnit, Servings};
use crate::access::Read;
use crate::{backend, indexes};

type Keys = kernel::Keys<Servings>;
type Found = Result<Keys, StoreError>;

/// Under the empty value: the Servings that may be waiting for a key or a Registry.
pub(super) const WAITING: Index<Serving> = Index::<Serving>::new("waiting", |it| {
    let mut conditions = it["status"]["conditions"].as_array().into_iter().flatten();
    let is_unrecorded = conditions.any(|it| it["type"] == RECORDED && it["status"] != "True");
    value_if(is_unrecorded || it["status"]["queuedPreparationName"].is_string())
})
.typed(|it| {
    let is_unrecorded = it.condition(RECORDED).is_some_and(|it| it.status != "True");
    value_if(is_unrecorded || it.status.as_ref().is_some_and(|it| it.queued_preparation_name.is_some()))
});

fn value_if(is_indexed: bool) -> Vec<String> {
    is_indexed.then(String::new).into_iter().collect()
}

fn serving(namespace: &str, name: &str) -> ServingUnit {
    ServingUnit::Serving(Key::new(namespace, name))
}

fn votes(namespace: &str, preparation: &str) -> ServingUnit {
    ServingUnit::Votes(Key::new(namespace, preparation))
}

/// Returns a stage and those after it. Gates use a Preparation's copy of `after`, so the Orders cannot tell (K35).
async fn with_downstream(read: &Read<'_>, namespace: &str, name: &str) -> Found {
    let after = read.list(&Query::within(namespace).by(indexes::PREPARATIONS_BY_UPSTREAM, name)).await?;
    let names = after.items.iter().map(|preparation| &*preparation.spec.order_name);
    Ok(names.chain([name]).map(|name| serving(namespace, name)).collect())
}

/// Returns the votes that are sealed if they suffice.
fn target_of(serving: &Serving) -> Option<ServingUnit> {
    let status = serving.status.as_ref().filter(|it| it.target_preparation_name == it.queued_preparation_name)?;
    Some(votes(&serving.namespace()?, status.target_preparation_name.as_ref()?))
}

pub(super) async fn by_serving(read: &Read<'_>, changed: &Changed<Serving>) -> Found {
    let mut units = with_downstream(read, changed.key.namespace(), changed.key.name()).await?;
    units.extend(changed.readable().and_then(|serving| target_of(serving)));
    Ok(units)
}

pub(super) async fn by_order(read: &Read<'_>, changed: &Changed<Order>) -> Found {
    with_downstream(read, changed.key.namespace(), changed.key.name()).await
}

pub(super) async fn by_preparation(read: &Read<'_>, changed: &Changed<Preparation>) -> Found {
    let (namespace, name) = (changed.key.namespace(), changed.key.name());
    let requesting = read.list(&Query::within(namespace).by(indexes::SERVINGS_BY_REQUEST, name)).await?;
    let order = changed.readable().map(|it| it.spec.order_name.clone()).or_else(|| changed.text("/spec/orderName"));
    let names = requesting.items.iter().map(|it| it.name_any()).chain(order);
    Ok(names.map(|name| serving(namespace, &name)).chain([votes(namespace, name)]).collect())
}

pub(super) fn by_approval<'a>(_: &'a Read<'a>, changed: &'a Changed<Approval>) -> BoxFuture<'a, Found> {
    keys(changed.text("/spec/preparationRef/name").map(|name| votes(changed.key.namespace(), &name)))
}

pub(super) async fn by_environment(read: &Read<'_>, changed: &Changed<Environment>) -> Found {
    stages_in(read, &changed.key).await
}

async fn stages_in(read: &Read<'_>, environment: &Key<Environment>) -> Found {
    let (namespace, name) = (environment.namespace(), environment.name());
    let orders = read.list(&Query::within(namespace).by(indexes::ORDERS_BY_ENVIRONMENT, name)).await?;
    Ok(orders.items.iter().map(|order| serving(namespace, &order.name_any())).collect())
}

pub(super) async fn by_cluster(read: &Read<'_>, changed: &Changed<Cluster>) -> Found {
    let mut units = Keys::new();
    for environment in read.list(&Query::<Environment>::within(changed.key.namespace())).await?.items {
        let selects = |it| backend::selected(&environment, std::slice::from_ref(it)).is_ok_and(|it| !it.is_empty());
        if changed.readable().is_none_or(selects) {
            units.extend(stages_in(read, &Key::of(&*environment)).await?);
        }
    }
    Ok(units)
}

pub(super) async fn by_project(read: &Read<'_>, changed: &Changed<AppProject>) -> Found {
    let mut units = Keys::new();
    for environment in read.list(&Query::all().by(indexes::ENVIRONMENTS_BY_PROJECT, changed.key.name())).await?.items {
        units.extend(stages_in(read, &Key::of(&*environment)).await?);
    }
    Ok(units)
}

/// A Serving whose Application belongs to something else is not found here, and looks again by itself.
pub(super) fn by_application<'a>(_: &'a Read<'a>, changed: &'a Changed<Application>) -> BoxFuture<'a, Found> {
    let order = match changed.readable() {
        Some(application) => application.annotations().get(annotation::ALLOWED_ORDER).cloned(),
        None => changed.text(&format!("/metadata/annotations/{}", annotation::ALLOWED_ORDER.replace('/', "~1"))),
    };
    let names = order.as_ref().and_then(|order| order.split_once('/'));
    let is_name = |it: &str| !it.is_empty() && it.bytes().all(|it| it.is_ascii_alphanumeric() || b"-.".contains(&it));
    keys(
        names
            .filter(|(namespace, name)| is_name(namespace) && is_name(name))
            .map(|(namespace, name)| serving(namespace, name)),
    )
}

pub(super) async fn waiting(read: &Read<'_>) -> Found {
    let waiting = read.list(&Query::all().by(WAITING, "")).await?.items;
    Ok(waiting.iter().flat_map(|it| target_of(it).into_iter().chain([ServingUnit::Serving(Key::of(&**it))])).collect())
}
