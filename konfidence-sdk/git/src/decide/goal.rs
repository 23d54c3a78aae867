//! Which vector git is to have: the wanted one behind open gates, or the active one after a failure (V6, V17, V21).

use jiff::Timestamp;
use konfidence_sdk_core::internal::marks::{ALLOWANCE, Allowance, Marked};
use konfidence_types::deployer::DeployerReason::{Deploying, InvalidVector, WaitingForPolicy};

use super::{Obstacle, guards};
use crate::fault::Fault;
use crate::fields::{self, Values};
use crate::load::{Placed, View};
use crate::record::{Aborted, Phase, Record};

/// A vector that git is to have.
pub(super) struct Goal<'a> {
    pub(super) placed: &'a Placed,
    pub(super) values: Values,
    pub(super) cause: Cause,
}

/// Who wants a goal. The guards depend on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// A flow has promoted it.
    Flow,
    /// A person has promoted it, rolled back to it, or aborted the vector after it.
    Person,
    /// The vector after it has failed, and no person has decided on that.
    Failure,
}

pub(super) fn are_gates_open(view: &View, id: &str, now: Timestamp) -> bool {
    Allowance::lets_begin(&*view.stage, id, now) || view.is_active(id)
}

/// Returns whether git goes back to an earlier vector with the release of `id`.
pub(super) fn goes_back(view: &View, id: &str) -> bool {
    view.is_active(id) || view.is_rollback()
}

/// Returns the values of a vector. `None`: it has not been read yet.
pub(super) fn values_of(view: &View, record: &Record, placed: &Placed) -> Option<Result<Values, Fault>> {
    let mut values = fields::render(&view.target.fields, record.versions.get(&placed.vector)?);
    if let Ok(values) = &mut values
        && goes_back(view, &placed.id)
    {
        fields::complete(&view.target.fields, values, &record.unversioned);
    }
    Some(values)
}

/// Returns the goal, or `None` if git stays as it is, and why that is not the wanted vector.
pub(super) fn goal<'a>(view: &'a View, record: &Record, now: Timestamp) -> (Option<Goal<'a>>, Option<Obstacle>) {
    let revert = revert(view, record);
    let wanted = match wanted(view, record, now) {
        Ok(Some(wanted)) => wanted,
        Ok(None) => return (revert, None),
        Err(obstacle) => return (revert, Some(obstacle)),
    };
    let Some((failed, Phase::Overtaken { reason, successor })) = record.committed.as_ref().map(|it| (it, &it.phase))
    else {
        return (Some(wanted), None);
    };
    let replaced = fields::differing_components(&view.target.fields, &failed.values, &wanted.values);
    let is_successor = *successor == wanted.placed.id;
    if is_successor && !failed.changed.is_empty() && failed.changed.is_disjoint(&replaced) {
        return (
            revert,
            Some(Obstacle::Abort(format!("it has the versions of {}, which has failed: {reason}", failed.vector))),
        );
    }
    // A revert does not wait for the review of a newer vector, whose pull request is opened again afterwards.
    match revert
        .filter(|revert| is_successor && view.target.pull_request && guards::risk(view, record, revert).is_none())
    {
        Some(revert) => (Some(revert), None),
        None => (Some(wanted), None),
    }
}

fn wanted<'a>(view: &'a View, record: &Record, now: Timestamp) -> Result<Option<Goal<'a>>, Obstacle> {
    let placed = &view.wanted;
    let Some(values) = values_of(view, record, placed).filter(|_| view.abort().is_none()) else { return Ok(None) };
    let cause = if view.is_recall() {
        Cause::Failure
    } else if view.is_asked_for_by_hand() {
        Cause::Person
    } else {
        Cause::Flow
    };
    let values = values.map_err(|why| Obstacle::Wanted((InvalidVector, why.into())))?;
    // An open pull request stays during a freeze, and its status says so (V12).
    let proposed = record.pending.as_ref().filter(|pending| pending.number.is_some()).map(|pending| &pending.release);
    let has_begun =
        view.is_adoption() || proposed.into_iter().chain(&record.committed).any(|release| release.id == placed.id);
    if view.is_active(&placed.id) {
        // After an abort, a Stage may be given its active vector again. That is still the revert of what has failed (G52).
        let failure = record.committed.as_ref().and_then(|release| release.phase.failure());
        let cause =
            if failure == Some(Aborted::Automatically) && cause == Cause::Flow { Cause::Failure } else { cause };
        return Ok(Some(Goal { placed, values, cause }));
    }
    let is_committed = view.is_adoption() || record.committed.as_ref().is_some_and(|release| release.id == placed.id);
    if let Some(app) = view
        .app
        .as_ref()
        .filter(|app| cause == Cause::Flow && !is_committed && app.source.has_withdrawn(&placed.vector))
    {
        // A merge may win against the closing, and then stays. So the abort comes last (V32).
        let reason = format!("{} has gone back from this vector", app.source_name);
        return Err(if record.pending.is_some() {
            Obstacle::Wanted((Deploying, reason))
        } else {
            Obstacle::Abort(reason)
        });
    }
    if !has_begun && !are_gates_open(view, &placed.id, now) {
        let message = "the vector waits for the policies of the Stage; `konfidence status` shows their gates";
        return Err(Obstacle::Wanted((WaitingForPolicy, message.into())));
    }
    if !has_begun && view.stage.value(&ALLOWANCE).is_some_and(|it| it.withholds && it.activation == placed.id) {
        let reason =
            "a step of the policy has less than all traffic, which a commit cannot give; set its traffic to 100";
        return Err(Obstacle::Abort(reason.into()));
    }
    Ok(Some(Goal { placed, values, cause }))
}

/// Returns the active vector, unless git has a newer one that has not failed.
fn revert<'a>(view: &'a View, record: &Record) -> Option<Goal<'a>> {
    let placed = view.active.as_ref()?;
    let values = values_of(view, record, placed)?.ok()?;
    let cause = match record.committed.as_ref().filter(|release| release.id != placed.id) {
        None => Cause::Flow,
        Some(newer) if newer.phase.failure()? == Aborted::ByPerson => Cause::Person,
        Some(newer) if newer.is_adopted => return None,
        Some(_) => Cause::Failure,
    };
    Some(Goal { placed, values, cause })
}
