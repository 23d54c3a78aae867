//! The candidate: the Preparation that a stage wants to deploy next (K25 to K28).

use std::sync::Arc;

use konfidence_types::pipeline::{Conditions, HistoryEntry, Mode, Order, Preparation, QueuedReason};
use kube::core::ResourceExt;

use super::Gate;
use crate::kernel::is_controlled_by;

/// Returns whether `preparation` is one of this very Order, and not of an earlier one of its name.
pub(crate) fn is_own(preparation: &Preparation, order: &Order) -> bool {
    ablate!(AnyPreparationIsOwn => return true);
    is_controlled_by(preparation, order) && order.metadata.name.as_ref() == Some(&preparation.spec.order_name)
}

/// Returns the newest Ready Preparation of `order`.
pub(crate) fn newest<'a>(order: &Order, preparations: &'a [Arc<Preparation>]) -> Option<&'a Arc<Preparation>> {
    let own = preparations.iter().filter(|it| is_own(it, order) && it.metadata.deletion_timestamp.is_none());
    own.filter(|it| it.is_ready()).max_by_key(|it| it.spec.sequence)
}

/// Returns the candidate, which under `Manual` need not be Ready, or the condition `Queued` of a stage without one.
///
/// `preparations` include those of the Order and the requested one.
pub(crate) fn candidate<'a>(
    order: &Order,
    requested: Option<&str>,
    deployed: Option<&HistoryEntry>,
    preparations: &'a [Arc<Preparation>],
) -> Result<&'a Arc<Preparation>, Gate> {
    let nothing = |message: &str| Gate::closed(QueuedReason::NothingQueued, message);
    if order.mode() == Mode::Automatic {
        let newer = newest(order, preparations).filter(|it| deployed.is_none_or(|old| it.spec.sequence > old.sequence));
        return newer.ok_or_else(|| nothing("no newer Preparation is Ready"));
    }
    let name = requested.filter(|name| deployed.is_none_or(|deployed| deployed.preparation_name != *name));
    let name = name.ok_or_else(|| nothing("no other Preparation is promoted"))?;
    let remedy = format!("promote a Preparation of Order {}", order.name_any());
    let mut present = preparations.iter().filter(|it| it.metadata.deletion_timestamp.is_none());
    match present.find(|it| it.metadata.name.as_deref() == Some(name)) {
        Some(preparation) if is_own(preparation, order) => Ok(preparation),
        Some(_) => {
            Err(Gate::closed(QueuedReason::ForeignPreparation, format!("{name} belongs to another Order: {remedy}")))
        }
        None => Err(Gate::closed(QueuedReason::PreparationNotFound, format!("{name} does not exist: {remedy}"))),
    }
}
