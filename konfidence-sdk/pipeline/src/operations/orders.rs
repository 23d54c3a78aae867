//! The creation of a stage's Order, and the edit of how it is promoted (W123).

use std::sync::Arc;

use konfidence_sdk_core::kernel::{Reader, Seen, operate};
use konfidence_sdk_core::store::{Key, ObjectStore, Patch};
use konfidence_types::pipeline::{After, Mode, NameRef, Order, OrderSpec, Serving};

use super::Refusal;
use crate::orders::stages::flaw;

fn set(spec: &mut OrderSpec, mode: Mode, after: &[After]) {
    let promotion = spec.promotion.get_or_insert_default();
    (promotion.mode, promotion.after) = (mode, after.to_vec());
}

/// Refuses an Order that its upstream stages would make invalid (K127).
async fn ensure_valid<S: ObjectStore<Order> + ?Sized>(store: &S, order: &Order) -> Result<(), Refusal> {
    let why = flaw(&Reader::cached(store).live(), &Arc::new(order.clone())).await?;
    why.map_or(Ok(()), |why| Err(Refusal::InvalidPipeline { order: Key::of(order), why }))
}

/// Creates the Order of a `product` in an `environment`, which follows the stages `after`.
///
/// # Errors
/// [`Refusal::InvalidPipeline`], and [`Refusal::Store`] if it exists or is invalid.
pub async fn create_order<S: ObjectStore<Order> + ?Sized>(
    store: &S,
    key: &Key<Order>,
    product: &str,
    environment: &str,
    mode: Mode,
    after: &[After],
) -> Result<Arc<Order>, Refusal> {
    let mut order = Order::new(key.name(), OrderSpec::default());
    order.metadata.namespace = Some(key.namespace().into());
    (order.spec.product_ref, order.spec.environment_ref) = (NameRef::new(product), NameRef::new(environment));
    set(&mut order.spec, mode, after);
    ensure_valid(store, &order).await?;
    Ok(store.create(&order).await?)
}

/// Sets the mode and the upstream stages of an Order, if it `is_unchanged`. Every other field stays.
/// Returns the Order, and whether it had to be written.
///
/// # Errors
/// [`Refusal::OrderNotFound`], [`Refusal::Changed`] and [`Refusal::InvalidPipeline`].
pub async fn edit_order<S: ObjectStore<Order> + ObjectStore<Serving> + ?Sized>(
    store: &S,
    key: &Key<Order>,
    mode: Mode,
    after: &[After],
    is_unchanged: &(dyn Fn(&Order, Option<&Serving>) -> bool + Sync),
) -> Result<(Arc<Order>, bool), Refusal> {
    operate(|| async {
        let order = store.get_live(key).await?.ok_or_else(|| Refusal::OrderNotFound { order: key.clone() })?;
        let serving = Seen::from_read(store.get_live(&Key::<Serving>::new(key.namespace(), key.name())).await)?;
        if !is_unchanged(&order, serving.found().map(|serving| &**serving)) {
            return Err(Refusal::Changed { order: key.clone() });
        }
        if order.mode() == mode && order.after() == after {
            return Ok(Ok((order, false)));
        }
        let mut edited = Order::clone(&order);
        set(&mut edited.spec, mode, after);
        if order.after() != after {
            ensure_valid(store, &edited).await?;
        }
        let patch = Patch::edit(&*order, |order| *order = edited);
        Ok(store.patch(key, &patch).await.map(|order| (order, true)))
    })
    .await
}
