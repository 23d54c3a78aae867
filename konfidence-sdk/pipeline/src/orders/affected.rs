//! Mapping from a changed object to the units that it affects.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use konfidence_sdk_core::kernel::{self, Changed, keys};
use konfidence_sdk_core::store::{Index, Key, Object, ObjectStore, Query, StoreError};
use konfidence_types::pipeline::condition_type::READY;
use konfidence_types::pipeline::{
    Conditions, Environment, Order, OrderReason, Preparation, Product, Registry, Serving,
};
use kube::core::ResourceExt;
use serde::Deserialize;

use super::{Orders, Unit};
use crate::PipelineStore;
use crate::access::{DEFAULT_REGISTRY, Read};
use crate::indexes::{ORDERS_BY_ENVIRONMENT, ORDERS_BY_PRODUCT, ORDERS_BY_UPSTREAM};

type Keys = kernel::Keys<Orders>;
type Found = Result<Keys, StoreError>;

/// The Preparations that are not Ready, under the empty value.
pub(super) const UNSIGNED: Index<Preparation> =
    Index::new("unsigned", |it| Preparation::deserialize(it).map(|it| if_unsigned(&it)).unwrap_or_default())
        .typed(if_unsigned);

fn if_unsigned(preparation: &Preparation) -> Vec<String> {
    if preparation.is_ready() { Vec::new() } else { vec![String::new()] }
}

async fn units<K: Object>(read: &Read<'_>, query: Query<K>, unit: fn(Key<K>) -> Unit) -> Found
where
    dyn PipelineStore: ObjectStore<K>,
{
    Ok(read.list(&query).await?.items.iter().map(|object| unit(Key::of(&**object))).collect())
}

fn within<K>(namespace: Option<&str>) -> Query<K> {
    namespace.map_or_else(Query::all, Query::within)
}

pub(super) async fn by_product(read: &Read<'_>, changed: &Changed<Product>) -> Found {
    let orders = Query::within(changed.key.namespace()).by(ORDERS_BY_PRODUCT, changed.key.name());
    let mut found = units(read, orders, Unit::Order).await?;
    found.insert(Unit::Product(changed.key.clone()));
    Ok(found)
}

pub(super) async fn by_environment(read: &Read<'_>, changed: &Changed<Environment>) -> Found {
    units(read, Query::within(changed.key.namespace()).by(ORDERS_BY_ENVIRONMENT, changed.key.name()), Unit::Order).await
}

/// Returns the Order, and those behind it whose validity it may have changed (K6).
///
/// The Order that closes a cycle reports that in its status, and this change then reaches the rest of the cycle. So the
/// changes of a valid pipeline wake no other stage.
pub(super) async fn by_order(read: &Read<'_>, changed: &Changed<Order>) -> Found {
    let is_invalid =
        |it: &Order| it.condition(READY).is_some_and(|ready| ready.reason == OrderReason::InvalidPipeline.as_str());
    let (mut found, namespace) = (Keys::from([Unit::Order(changed.key.clone())]), changed.key.namespace());
    let (mut pending, mut seen) = (vec![changed.key.name().to_owned()], BTreeSet::new());
    while let Some(name) = pending.pop() {
        for follower in read.list(&Query::within(namespace).by(ORDERS_BY_UPSTREAM, name)).await?.items {
            let is_sound = |it: &Order| !is_invalid(it) && it.spec.product_ref == follower.spec.product_ref;
            if is_invalid(&follower) || !changed.readable().is_some_and(|it| is_sound(it)) {
                found.insert(Unit::Order(Key::of(&*follower)));
            }
            pending.extend(seen.insert(follower.name_any()).then(|| follower.name_any()));
        }
    }
    Ok(found)
}

/// Returns the signature of a Preparation that is not Ready, and its Order, which may wait to adopt it.
pub(super) fn by_preparation<'a>(_: &'a Read<'a>, changed: &'a Changed<Preparation>) -> BoxFuture<'a, Found> {
    let order = changed.key.name().rsplit_once("-r").map(|(order, _)| Key::new(changed.key.namespace(), order));
    let is_unsigned = changed.readable().is_some_and(|preparation| !preparation.is_ready());
    keys(order.map(Unit::Order).into_iter().chain(is_unsigned.then(|| Unit::Signature(changed.key.clone()))))
}

pub(super) fn by_serving<'a>(_: &'a Read<'a>, changed: &'a Changed<Serving>) -> BoxFuture<'a, Found> {
    keys([Unit::Order(Key::new(changed.key.namespace(), changed.key.name()))])
}

pub(super) async fn by_registry(read: &Read<'_>, changed: &Changed<Registry>) -> Found {
    let namespace = (changed.key.name() != DEFAULT_REGISTRY).then(|| changed.key.namespace());
    let mut found = unsigned(read, namespace).await?;
    found.extend(units(read, within(namespace), Unit::Product).await?);
    found.extend(units(read, within(namespace), Unit::Order).await?);
    Ok(found)
}

pub(super) async fn unsigned(read: &Read<'_>, namespace: Option<&str>) -> Found {
    units(read, within(namespace).by(UNSIGNED, ""), Unit::Signature).await
}
