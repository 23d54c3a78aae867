//! The validity of an Order's upstream stages (K4, K5).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use konfidence_sdk_core::kernel::{Reader, Seen};
use konfidence_sdk_core::store::{Key, ObjectStore, StoreError};
use konfidence_types::pipeline::Order;
use kube::core::ResourceExt;

/// Follows `after` from `order`, and returns why the Order is invalid if it is.
pub(crate) async fn flaw<S: ObjectStore<Order> + ?Sized>(
    read: &Reader<'_, S>,
    order: &Arc<Order>,
) -> Result<Option<String>, StoreError> {
    let (namespace, name) = (order.namespace().unwrap_or_default(), order.name_any());
    // Each stage that was reached, with the one that runs after it on the shortest path.
    let (mut followers, mut pending) = (BTreeMap::<String, String>::new(), VecDeque::from([order.clone()]));
    while let Some(stage) = pending.pop_front() {
        for after in stage.after() {
            if after.order == name {
                let back = std::iter::successors(Some(stage.name_any()), |it| followers.get(it).cloned());
                let mut cycle: Vec<_> = [name].into_iter().chain(back).collect();
                cycle.reverse();
                let cycle = cycle.join(" after ");
                return Ok(Some(format!("the stages form a cycle, {cycle}: remove one of them from promotion.after")));
            }
            if followers.contains_key(&after.order) {
                continue;
            }
            followers.insert(after.order.clone(), stage.name_any());
            let Seen::Found(upstream) = read.get(&Key::<Order>::new(&*namespace, &*after.order)).await? else {
                continue;
            };
            if Arc::ptr_eq(&stage, order) && upstream.spec.product_ref != order.spec.product_ref {
                return Ok(Some(format!(
                    "the upstream Order {} belongs to Product {}, not to {}: remove it from promotion.after",
                    after.order, upstream.spec.product_ref.name, order.spec.product_ref.name
                )));
            }
            pending.push_back(upstream);
        }
    }
    Ok(None)
}
