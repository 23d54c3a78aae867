//! The creation of a stage's Order, and the edit of how it is promoted (W123).

use std::sync::Arc;

use konfidence_sdk_core::kernel::{Fact, FactState, Reader, Seen, operate};
use konfidence_sdk_core::store::{Key, ObjectStore, Patch};
use konfidence_types::pipeline::{After, Mode, NameRef, Order, OrderSpec, Serving};

use super::Refusal;
use crate::gates::candidate::as_gate;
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

/// Returns a fact of the topic `change` for each difference of `mode` and `after` from what `order` has.
fn changes(order: &Order, mode: Mode, after: &[After]) -> Vec<Fact> {
    let change = |state, id: &str, text: String| Fact::new("change", state, text).detail("id", id);
    let mut facts = Vec::new();
    if order.mode() != mode {
        let what = if mode == Mode::Manual { "only what a user promotes" } else { "its newest Preparation by itself" };
        facts.push(change(FactState::Note, "mode", format!("from now on, the Order deploys {what}")));
    }
    for new in after.iter().filter(|new| !order.after().contains(new)) {
        let text = match order.after().iter().find(|old| old.order == new.order) {
            Some(old) => {
                format!("the soak in {} changes from {}s to {}s", new.order, old.soak_seconds, new.soak_seconds)
            }
            None => format!("the Order gets {}", as_gate(new)),
        };
        facts.push(change(FactState::Note, &format!("after {}", new.order), text));
    }
    for old in order.after().iter().filter(|old| after.iter().all(|new| new.order != old.order)) {
        let rest = if after.is_empty() { ", or after any other stage" } else { "" };
        let text = format!("the Order no longer runs after {}{rest}", old.order);
        facts.push(change(FactState::Blocked, &format!("after {}", old.order), text));
    }
    if facts.is_empty() && order.after() != after {
        facts.push(change(FactState::Note, "after", "the upstream stages are listed in another order".into()));
    }
    facts
}

/// Sets the mode and the upstream stages of an Order, if it `is_unchanged`. Every other field stays.
/// Returns the Order, and a fact for each change. Without any, nothing was written.
///
/// # Errors
/// [`Refusal::OrderNotFound`], [`Refusal::Changed`] and [`Refusal::InvalidPipeline`].
pub async fn edit_order<S: ObjectStore<Order> + ObjectStore<Serving> + ?Sized>(
    store: &S,
    key: &Key<Order>,
    mode: Mode,
    after: &[After],
    is_unchanged: &(dyn Fn(&Order, Option<&Serving>) -> bool + Sync),
) -> Result<(Arc<Order>, Vec<Fact>), Refusal> {
    operate(|| async {
        let order = store.get_live(key).await?.ok_or_else(|| Refusal::OrderNotFound { order: key.clone() })?;
        let serving = Seen::from_read(store.get_live(&Key::<Serving>::new(key.namespace(), key.name())).await)?;
        if !is_unchanged(&order, serving.found().map(|serving| &**serving)) {
            return Err(Refusal::Changed { order: key.clone() });
        }
        let changes = changes(&order, mode, after);
        if changes.is_empty() {
            return Ok(Ok((order, changes)));
        }
        let mut edited = Order::clone(&order);
        set(&mut edited.spec, mode, after);
        if order.after() != after {
            ensure_valid(store, &edited).await?;
        }
        let patch = Patch::edit(&*order, |order| *order = edited);
        Ok(store.patch(key, &patch).await.map(|order| (order, changes)))
    })
    .await
}
