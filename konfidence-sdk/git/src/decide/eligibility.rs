//! The facts with which the one check before each write is called, and the hold that follows from its answer (V45 to V49).

use jiff::Timestamp;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::marks::holds::{Hold, Offer, promoted_by};
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::marks::{ALLOWANCE, Allowance, Marked};
use konfidence_sdk_core::release::eligibility::{
    AppFacts, Candidate, Consent, Effect, Histories, Objection, Origin, Settings, SourceHealth, Wait, objections,
    withdrawals,
};
use konfidence_sdk_core::release::versions::{Change, Versions, committed_changes};
use konfidence_types::Conditions;
use konfidence_types::deployer::DeployerReason::{ClusterUnreachable, Held, WaitingForPolicy};
use kube::ResourceExt;

use super::{failures, forms, goal};
use crate::candidates::{awaited_rollback, dangers, recorded_health};
use crate::evidence::ReleaseCheck;
use crate::exchange::Answer;
use crate::fields::{self, Values};
use crate::load::{StageVector, View};
use crate::observe::Sight;
use crate::record::{Pending, Phase, Record, Release};
use crate::versions::vector_of;

/// Number of a component's newest versions for which a Stage repeats what the earlier stages say. The next stage offers five.
const MAX_REPEATED: usize = 6;

/// Returns the histories as the Stages have recorded them.
pub(super) fn recorded_histories(view: &View) -> Histories {
    Histories {
        own: view.history(),
        earlier: earlier_histories(view, usize::MAX),
        fault: view.source.fault.clone(),
        configuration: Vec::from_iter(Ledger::of(&*view.stage).configuration),
    }
}

fn earlier_histories(view: &View, count: usize) -> Vec<(String, VersionHistory)> {
    let stages = view.earlier_stages().take(count);
    stages.map(|it| (it.name.clone(), it.stage.as_deref().map(VersionHistory::of).unwrap_or_default())).collect()
}

/// Returns the history that the Stage shows. Promotion reads only a stage and its source, so that has the earlier stages' word too.
pub(super) fn shown_history(view: &View, record: &Record) -> Option<VersionHistory> {
    let mut history = record.history.clone()?;
    let mut source = earlier_histories(view, 1);
    source.retain(|(_, history)| !history.components.is_empty());
    let expects_record = forms::of(view).follows_git();
    for (component, entries) in &history.components {
        let newest = entries.iter().take(MAX_REPEATED);
        history
            .upstream
            .extend(newest.flat_map(|entry| withdrawals(&source, component, &entry.version, expects_record)));
    }
    Some(history)
}

/// Returns what people have decided about the wanted vector.
pub(super) fn consent(view: &View) -> Consent {
    let consent = view.promotion.as_deref().map(|promotion| Consent::of(promotion)).unwrap_or_default();
    if goal::goes_back(view, &view.wanted.id) { Consent { origin: Origin::Return, ..consent } } else { consent }
}

/// Returns the facts about the wanted vector, unless git has it, it is aborted, or its versions are not known.
pub(super) fn wanted(view: &View, record: &Record, now: Timestamp) -> Option<Candidate> {
    let is_committed = record.committed.as_ref().is_some_and(|release| release.id == view.wanted.id);
    if is_committed || view.is_adoption() || view.is_active(&view.wanted.id) || view.abort().is_some() {
        return None;
    }
    let values = goal::values_of(view, record, &view.wanted)?.ok()?;
    Some(candidate(view, record, &view.wanted, &values, consent(view), now))
}

/// Returns the facts about the version of a pull request, which may have stayed open beside a newer vector (V35).
pub(super) fn proposed(view: &View, record: &Record, pending: &Pending, now: Timestamp) -> Candidate {
    let Release { id, vector, values, goes_back, .. } = &pending.release;
    let mut consent = if *id == view.wanted.id { consent(view) } else { pending.consent.clone() };
    if *goes_back {
        consent.origin = Origin::Return;
    }
    candidate(view, record, &StageVector { id: id.clone(), vector: vector.clone() }, values, consent, now)
}

fn candidate(
    view: &View,
    record: &Record,
    StageVector { id, vector }: &StageVector,
    values: &Values,
    consent: Consent,
    now: Timestamp,
) -> Candidate {
    let all = &view.target.fields;
    let versions = fields::versions(all, values).unwrap_or_default();
    let present = record.present_values().and_then(|values| fields::versions(all, values).ok());
    let flow = view.target.flow.clone().unwrap_or_default();
    let present_versions = present.as_ref().map_or_else(|| present_in_history(record), Versions::from_iter);
    let changes = committed_changes(&present_versions, &Versions::from_iter(&versions));
    let others = view.holding_stages().filter_map(|other| Some((&*other.name, other.stage.as_deref()?)));
    let source = view.earlier_stages().next().and_then(|source| Some((&*source.name, source.stage.as_deref()?)));
    let ledger = Ledger::of(&*view.stage);
    // Nothing about the earlier stages holds a revert or a rollback, and none of that is read for them.
    let goes_forward = consent.origin != Origin::Return;
    Candidate {
        stage: view.landscape.clone(),
        versions: Versions::from_iter(&versions),
        present: present_versions,
        present_vector: match (&record.committed, &record.edit) {
            (Some(committed), None) => committed.vector.clone(),
            _ => vector_of(&present.unwrap_or_default()),
        },
        settings: Settings {
            source: view.source_name().map(str::to_owned),
            requires_approval: flow.require_approval,
            requires_running_pod: flow.require_running_pod,
            approves_configuration: flow.approve_configuration,
        },
        is_gated: is_gated(view, id, now) || (goes_forward && is_between_teams(view)),
        lacks_votes: *id == view.wanted.id
            && view.stage.value(&ALLOWANCE).and_then(|it| it.lacks_votes).as_deref() == Some(promoted_by(&*view.stage)),
        lost_cluster: view.loss().cloned(),
        awaited_rollback: goes_forward
            .then(|| awaited_rollback((&view.landscape, &*view.stage), others, &changes))
            .flatten(),
        source: if goes_forward {
            source_health(view, &changes, vector, &versions, now)
        } else {
            SourceHealth::NO_SOURCE
        },
        failures: if goes_forward { failures::holding(view, &ledger, &changes) } else { Vec::new() },
        is_retried: is_retried(view, record, values),
        dangers: if goes_forward { dangers(&ledger, source, &changes) } else { Vec::new() },
        app: goes_forward.then(|| AppFacts::of(&*view.stage, source.map(|(_, stage)| stage), vector)).flatten(),
        consent,
    }
}

/// Returns whether a policy holds the vector with this id. Nothing holds a revert.
fn is_gated(view: &View, id: &str, now: Timestamp) -> bool {
    ablate!(SharesTheAllowance => return !view.is_active(id) && !Allowance::lets_begin(&*view.stage, &view.wanted.id, now));
    !view.is_active(id) && !Allowance::lets_begin(&*view.stage, id, now)
}

/// Returns whether the Stage's label, which selects its gates, names another team than its target does (V158).
fn is_between_teams(view: &View) -> bool {
    view.target.app.as_ref().is_some_and(|app| app.team.as_deref() != view.stage.team())
}

/// Returns what git has for a Stage that has no record of a release yet.
fn present_in_history(record: &Record) -> Versions {
    let components = record.history.iter().flat_map(|history| &history.components);
    components.filter_map(|(name, entries)| Some((name, &entries.first()?.version))).collect()
}

/// Returns whether git has our own revert of `values`. The Stage then asks for them only because a person has retried them.
fn is_retried(view: &View, record: &Record, values: &Values) -> bool {
    record.committed.as_ref().is_some_and(|last| {
        let is_revert = last.goes_back && !last.is_adopted && view.is_active(&last.id);
        is_revert && fields::differing(&view.target.fields, &last.replaced, values).is_empty()
    })
}

/// Returns what the source has recorded about a candidate, and what its cluster shows at this moment.
fn source_health(
    view: &View,
    changes: &[Change],
    vector: &str,
    versions: &crate::versions::ExactVersions,
    now: Timestamp,
) -> SourceHealth {
    let stages: Vec<_> = view.earlier_stages().map_while(|earlier| earlier.stage.as_deref()).collect();
    let Some(stage) = stages.first() else { return SourceHealth::NO_SOURCE };
    let ledgers: Vec<_> = stages.iter().map(|stage| Ledger::of(*stage)).collect();
    let mut health = recorded_health(changes, vector, &Vec::from_iter(&ledgers), stage.conditions());
    let source = &view.source;
    let since = health.unreachable.take().and_then(|(_, since)| since);
    health.unreachable = source.loss.clone().map(|loss| (loss, since));

    let mut release = Release { phase: Phase::Running, ..Release::default() };
    release.changed = changes.iter().map(|change| change.component.clone()).collect();
    fields::complete(&source.target.fields, &mut release.values, versions);
    let check = ReleaseCheck::new(&source.target, &release, &view.record.charts, None, now);
    // Where no pods are read or found, only the applier can tell, and only about the vector that git has there.
    let is_in_source = ledgers[0].entries.first().is_some_and(|entry| entry.vector == vector);
    let degraded = source.observed.iter().find(|object| is_in_source && object.is_degraded_without_pods());
    let seen =
        check.failing_pods(&source.observed).or(degraded.map(|object| format!("{} is not healthy", object.name)));
    health.failing = health.failing.or(seen.map(|cause| (foreign(&cause), None)));
    health.unread_namespace = source.observed.iter().find_map(|object| match &object.sight {
        Sight::NotGranted(namespace) if source.expects_pods && object.shared_with.is_none() => Some(namespace.clone()),
        _ => None,
    });
    if view.target.flow.as_ref().is_none_or(|flow| flow.soak.is_none()) {
        health.wait = Wait::of(stage, vector, now).unwrap_or(Wait::Over);
    }
    health
}

/// Returns the objections to `candidate`, with the histories of `answer` if there is one.
pub(super) fn check(view: &View, candidate: &Candidate, answer: Option<&Answer>) -> Vec<Objection> {
    let recorded = recorded_histories(view);
    objections(
        candidate,
        &match answer {
            Some(answer) => answer.readings.over(recorded),
            None => recorded,
        },
    )
}

/// Returns those of the `objections` about which a person can do something.
fn holding(objections: &[Objection]) -> &[Objection] {
    let end = objections.iter().position(|objection| objection.effect < Effect::Held);
    &objections[..end.unwrap_or(objections.len())]
}

/// Returns what promotion is told about the wanted vector, so that it offers that again.
pub(super) fn hold(view: &View, candidate: &Candidate, objections: &[Objection]) -> Option<Hold> {
    let first = holding(objections).first().filter(|first| first.effect != Effect::Withdrawn)?;
    let renews = Some(promoted_by(&*view.stage).into());
    let mut offer = Offer { renews, ..Offer::new(&candidate.present_vector, holding(objections)) };
    // After a rejection and a retry, this is a new question.
    offer.shown.get_or_insert_default().extend(view.record.rejected_offer.clone());
    Some(Hold {
        vector: view.wanted.vector.clone(),
        offer,
        new_source: candidate.settings.source.clone().filter(|_| first.effect == Effect::Outdated),
    })
}

/// Returns what the Stage says about the wanted vector, if anything speaks against it.
pub(super) fn verdict(view: &View, candidate: &Candidate, objections: &[Objection]) -> Option<Verdict> {
    let first = objections.first()?;
    let reasons = holding(objections).iter().map(|objection| &*objection.text).collect::<Vec<_>>().join("; ");
    let changed = committed_changes(&candidate.present, &candidate.versions).into_iter().next();
    let subject =
        changed.filter(|_| !forms::of(view).follows_git()).map_or(view.stage.name_any(), |change| change.component);
    let approve = format!("`konfidence approve {subject} --to {}`", view.landscape);
    Some(match first.effect {
        Effect::WaitsForGates if candidate.consent.origin != Origin::Return && is_between_teams(view) => {
            let message = "the version is held, because the Stage's label and its DeploymentTarget name different \
                teams; have an admin run `konfidence setup`";
            (Held, message.into())
        }
        Effect::WaitsForGates => {
            let message = "the vector is waiting for the gates of the Stage's policies to \
                open; `konfidence status` shows the gates";
            (WaitingForPolicy, message.into())
        }
        Effect::WaitsForSource => (
            Held,
            format!(
                "{}; it then goes on by itself, or at once if it is promoted with a comment that names it",
                first.text
            ),
        ),
        Effect::WaitsForCluster => (ClusterUnreachable, first.text.clone()),
        Effect::WaitsForRollback => {
            (Held, format!("the version is held, because {}; it goes on if that rollback is cancelled", first.text))
        }
        Effect::Held => (
            Held,
            format!(
                "the version is held, because {reasons}; the release continues when the cause is \
                 gone, or after an approval; review the version with {approve}"
            ),
        ),
        Effect::NeedsApproval => {
            (Held, format!("the version needs an approval, because {reasons}; review it with {approve}"))
        }
        Effect::Outdated => (
            Held,
            format!(
                "{source_changed}, so the version becomes a candidate again once it has run in the new source stage",
                source_changed = first.text
            ),
        ),
        Effect::Withdrawn => (Held, first.text.clone()),
    })
}
