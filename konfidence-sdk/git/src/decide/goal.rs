//! Which vector git is to have: the wanted one if it may enter the stage, or the active one after a failure (V6, V17, V21).

use konfidence_sdk_core::marks::{ALLOWANCE, Marked};
use konfidence_sdk_core::release::eligibility::{Candidate, Effect, Objection};
use konfidence_types::deployer::DeployerReason::InvalidVector;

use super::{Obstacle, eligibility, guards, jobs, own_changes, rollbacks};
use crate::fault::Fault;
use crate::fields::{self, Values};
use crate::load::{StageVector, View};
use crate::record::{Aborted, Phase, Record};
use crate::versions::Version;

/// A vector that git is to have.
pub(super) struct Goal<'a> {
    pub(super) stage_vector: &'a StageVector,
    pub(super) values: Values,
    pub(super) cause: Cause,
    /// Whether `values` has only the fields that Konfidence has written, which are not those of `stage_vector` (V100).
    pub(super) is_partial: bool,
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

/// Returns whether git goes back to an earlier vector with the release of `id`.
pub(super) fn goes_back(view: &View, id: &str) -> bool {
    view.is_active(id) || view.is_rollback()
}

/// Returns the values of a vector. `None`: it has not been read yet.
pub(super) fn values_of(view: &View, record: &Record, stage_vector: &StageVector) -> Option<Result<Values, Fault>> {
    let mut values = fields::render(&view.target.fields, record.versions.get(&stage_vector.vector)?);
    if let Ok(values) = &mut values
        && goes_back(view, &stage_vector.id)
    {
        fields::complete(&view.target.fields, values, &record.unversioned);
    }
    Some(values)
}

/// Returns the goal, or `None` if git stays as it is, and why the wanted vector is not on its way.
///
/// `objections` are those to the wanted vector, about which `candidate` has the facts.
pub(super) fn goal<'a>(
    view: &'a View,
    record: &Record,
    candidate: Option<&Candidate>,
    objections: &[Objection],
) -> (Option<Goal<'a>>, Option<Obstacle>) {
    let revert = own_changes::partial_revert(view, record).or_else(|| revert(view, record));
    let is_in_git = record.committed.as_ref().is_some_and(|release| release.id == view.wanted.id);
    if revert.as_ref().is_some_and(|revert| revert.is_partial) && (is_in_git || record.edit.is_some()) {
        return (revert, None);
    }
    let wanted = match wanted(view, record) {
        Ok(Some(wanted)) => wanted,
        Ok(None) => return (revert, None),
        Err(obstacle) => return (revert, Some(obstacle)),
    };
    let pending = record.pending.as_ref();
    let is_proposed = pending.is_some_and(|it| it.number.is_some() && it.release.id == view.wanted.id);
    let mut obstacle = candidate.and_then(|it| eligibility::verdict(view, it, objections)).map(Obstacle::Wanted);
    let effect = objections.first().map(|first| first.effect);
    if let Some(reason) = candidate.and_then(|_| reason_to_abort(view, record, objections, is_proposed)) {
        // Close the pull request before aborting: someone may merge it first, and a merged version must stay (V32).
        let waits = pending.is_some() && effect == Some(Effect::Withdrawn);
        return (revert, if waits { obstacle } else { Some(Obstacle::Abort(reason)) });
    }
    match effect {
        None => {}
        // An open pull request stays while the cause may end by itself, and its status says so (V12).
        Some(Effect::WaitsForGates | Effect::WaitsForSource | Effect::WaitsForCluster | Effect::WaitsForRollback)
            if is_proposed =>
        {
            obstacle = None;
        }
        Some(Effect::Held) if is_proposed => {}
        Some(_) => return (revert, obstacle),
    }
    let (goal, failure) = after_failure(view, record, wanted, revert);
    (goal, failure.or(obstacle))
}

/// Returns why a vector that git does not have yet can never be committed.
fn reason_to_abort(view: &View, record: &Record, objections: &[Objection], is_proposed: bool) -> Option<String> {
    if let Some(reason) = rollbacks::why_overtaken(view, record) {
        return Some(reason);
    }
    if let Some(withdrawal) = objections.first().filter(|first| first.effect == Effect::Withdrawn) {
        return Some(withdrawal.text.clone());
    }
    if let Some(rejection) = view.source.rejected.as_ref().and_then(|offer| offer.status.as_ref()?.rejection.as_ref()) {
        return Some(format!("{} has rejected the promotion: {}", rejection.rejected_by, rejection.reason));
    }
    let allowance = view.stage.value(&ALLOWANCE).filter(|allowance| allowance.activation == view.wanted.id);
    (objections.is_empty() && !is_proposed && allowance.is_some_and(|allowance| allowance.withholds)).then(|| {
        "a step of the policy sends only part of the traffic to the new version, but a \
         release through git cannot split traffic; set the step's traffic to 100"
            .into()
    })
}

/// Chooses between the `wanted` vector and the `revert`, if the vector in git has failed while the wanted one waited (V21).
fn after_failure<'a>(
    view: &View,
    record: &Record,
    wanted: Goal<'a>,
    revert: Option<Goal<'a>>,
) -> (Option<Goal<'a>>, Option<Obstacle>) {
    let Some((failed, Phase::Overtaken { reason, successor })) = record.committed.as_ref().map(|it| (it, &it.phase))
    else {
        return (Some(wanted), None);
    };
    let replaced = fields::differing_components(&view.target.fields, &failed.values, &wanted.values);
    let is_successor = *successor == wanted.stage_vector.id;
    if is_successor && !failed.changed.is_empty() && failed.changed.is_disjoint(&replaced) {
        return (
            revert,
            Some(Obstacle::Abort(format!(
                "this vector contains the same new versions as the failed vector {failed}, so it is aborted too; the \
                 earlier failure was: {reason}",
                failed = failed.vector
            ))),
        );
    }
    // A revert does not wait for the review of a newer vector, whose pull request is opened again afterwards.
    // Nor does it wait for one that the stage's files do not allow (V138).
    let would_wait = view.target.pull_request || (jobs::has_refused_files(view) && !view.is_rollback());
    match revert.filter(|revert| is_successor && would_wait && guards::risk(view, record, revert).is_none()) {
        Some(revert) => (Some(revert), None),
        None => (Some(wanted), None),
    }
}

fn wanted<'a>(view: &'a View, record: &Record) -> Result<Option<Goal<'a>>, Obstacle> {
    let stage_vector = &view.wanted;
    if view.abort().is_some() {
        return Ok(None);
    }
    let Some(values) = values_of(view, record, stage_vector) else { return Ok(None) };
    let values = values.map_err(|why| Obstacle::Wanted((InvalidVector, why.into())))?;
    if let Some(why) = rebuilt_tag(view, record, &values) {
        return Err(Obstacle::Wanted((InvalidVector, why)));
    }
    // After an abort, a Stage may be given its active vector again. That is still the revert of what has failed (G52).
    let failure = record.committed.as_ref().and_then(|release| release.phase.failure());
    let cause = if view.is_recall() {
        Cause::Failure
    } else if view.is_asked_for_by_hand() {
        Cause::Person
    } else if view.is_active(&stage_vector.id) && failure == Some(Aborted::Automatically) {
        Cause::Failure
    } else {
        Cause::Flow
    };
    Ok(Some(Goal { stage_vector, values, cause, is_partial: false }))
}

/// Refuses a vector whose only change is a digest that no field has. No commit would make the cluster pull that (V2).
fn rebuilt_tag(view: &View, record: &Record, values: &Values) -> Option<String> {
    let present =
        record.committed.as_ref().filter(|it| it.id != view.wanted.id && !goes_back(view, &view.wanted.id))?;
    let before =
        record.versions.get(&present.vector).filter(|_| super::writing::agree(view, &present.values, values))?;
    let (name, version) = record.versions.get(&view.wanted.vector)?.iter().find(|(name, next)| {
        let is_rebuilt = |old: &Version| !old.digest.is_empty() && !next.digest.is_empty() && old.digest != next.digest;
        view.target.fields.iter().any(|field| field.component == **name) && before.get(*name).is_some_and(is_rebuilt)
    })?;
    Some(format!(
        "the tag {} of {name} was rebuilt, but git has only that tag, so no commit would deploy the new image; give each \
         build its own tag, or add the placeholder {{digest}} to the component's field",
        version.tag
    ))
}

/// Returns the active vector, unless git has a newer one that has not failed.
fn revert<'a>(view: &'a View, record: &Record) -> Option<Goal<'a>> {
    let stage_vector = view.active.as_ref()?;
    let values = values_of(view, record, stage_vector)?.ok()?;
    let cause = match record.committed.as_ref().filter(|release| release.id != stage_vector.id) {
        None => Cause::Flow,
        Some(newer) if newer.phase.failure()? == Aborted::ByPerson => Cause::Person,
        Some(newer) if newer.is_adopted => return None,
        Some(_) => Cause::Failure,
    };
    Some(Goal { stage_vector, values, cause, is_partial: false })
}
