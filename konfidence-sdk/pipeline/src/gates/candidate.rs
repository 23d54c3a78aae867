//! The candidate: the Preparation that a stage wants to deploy next (K25 to K28).

use std::sync::Arc;

use konfidence_sdk_core::kernel::is_controlled_by;
use konfidence_types::pipeline::{
    After, ApprovalPolicy, Conditions, EndReason, HistoryEntry, Mode, Order, Preparation, QueuedReason,
};
use konfidence_types::policy::Outcome;
use kube::core::ResourceExt;

use super::Gate;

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

/// Names an upstream stage as a gate, with its soak if it has one.
pub(crate) fn as_gate(after: &After) -> String {
    match after.soak_seconds {
        0 => format!("{} as an upstream stage", after.order),
        soak => format!("a soak of {soak}s in {}", after.order),
    }
}

/// Names the gates that `order` has now and `preparation` was rendered without, as the end of a sentence about it (K35).
pub(crate) fn lacking(order: &Order, preparation: &Preparation) -> Option<String> {
    let (now, then) = (order.gates(), &preparation.spec.promotion);
    let is_covered =
        |it: &&After| then.after.iter().any(|old| old.order == it.order && old.soak_seconds >= it.soak_seconds);
    let stages = now.after.iter().filter(|it| !is_covered(it));
    let mut gates: Vec<_> = stages.map(as_gate).collect();
    if now.checks.as_ref().is_some_and(|checks| checks.vulnerabilities.is_some()) && now.checks != then.checks {
        gates.push("the vulnerability check".to_owned());
    }
    let is_weaker = |policy: &ApprovalPolicy| {
        then.approvals.as_ref().is_none_or(|old| {
            old.required_approvals < policy.required_approvals
                || old.allowed_groups.iter().any(|group| !policy.allowed_groups.contains(group))
        })
    };
    gates
        .extend(now.approvals.filter(is_weaker).map(|it| format!("approvals from {}", it.allowed_groups.join(" or "))));
    (!gates.is_empty()).then(|| format!("was rendered before its Order asked for {}", gates.join(" and for ")))
}

/// Returns the last good Preparation, if the deployed one has failed its checks and the stage goes back by itself (G49).
pub(crate) fn fallback<'a>(
    history: &[HistoryEntry],
    preparations: &'a [Arc<Preparation>],
) -> Option<&'a Arc<Preparation>> {
    history.first()?.verification.as_ref().filter(|it| it.outcome == Outcome::Failed && it.roll_back)?;
    let good = history
        .iter()
        .filter(|it| it.healthy_time.is_some() && it.ended(EndReason::Superseded) && it.outcome() == Outcome::Passed);
    good.filter(|it| withdrawn(history, &it.preparation_name).is_none()).find_map(|entry| {
        preparations
            .iter()
            .find(|it| it.name_any() == entry.preparation_name && it.spec.artifact.digest == entry.digest)
    })
}

/// Returns the failed check because of which the stage has gone back from a Preparation.
fn withdrawn<'a>(history: &'a [HistoryEntry], preparation: &str) -> Option<&'a str> {
    let verification = history.iter().find(|entry| entry.preparation_name == preparation)?.verification.as_ref()?;
    (verification.outcome == Outcome::Failed && verification.roll_back).then_some(&*verification.message)
}

/// Returns the candidate, which under `Manual` need not be Ready, or the condition `Queued` of a stage without one.
///
/// `preparations` include those of the Order and the requested one.
pub(crate) fn candidate<'a>(
    order: &Order,
    requested: Option<&str>,
    history: &[HistoryEntry],
    preparations: &'a [Arc<Preparation>],
) -> Result<&'a Arc<Preparation>, Gate> {
    if let Some(good) = fallback(history, preparations).filter(|it| is_own(it, order)) {
        return Ok(good);
    }
    let wanted = wanted(order, requested, history.iter().find(|entry| entry.promotion_record.is_some()), preparations)?;
    let name = wanted.name_any();
    withdrawn(history, &name).map_or(Ok(wanted), |why| {
        Err(Gate::closed(
            QueuedReason::VerificationFailed,
            format!("{name} was taken back ({why}): release a new Preparation"),
        ))
    })
}

fn wanted<'a>(
    order: &Order,
    requested: Option<&str>,
    deployed: Option<&HistoryEntry>,
    preparations: &'a [Arc<Preparation>],
) -> Result<&'a Arc<Preparation>, Gate> {
    let nothing = |message: &str| Gate::closed(QueuedReason::NothingQueued, message);
    if order.mode() == Mode::Automatic {
        let newer = newest(order, preparations).filter(|it| deployed.is_none_or(|old| it.spec.sequence > old.sequence));
        let newer = newer.ok_or_else(|| nothing("no newer Preparation is Ready"))?;
        let outdated = |gates| nothing(&format!("{} {gates}, so the stage waits for a new one", newer.name_any()));
        return lacking(order, newer).map(outdated).map_or(Ok(newer), Err);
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
