//! The dialogs of a Stage. Each shows the dry run of what it sends (W143).

use std::collections::BTreeSet;

use konfidence_sdk::policy::{GateState, RolloutState, StageGates};
use konfidence_sdk::project::versions::internal::{is_of_app, version_in};
use konfidence_sdk::types::Stage;
use konfidence_sdk_core::marks::rollbacks::in_git;
use maud::html;
use serde_json::json;

use super::dialog::{Dialog, choices, note};
use super::differences::Differences;
use super::findings::Consent;
use super::parts::PAUSED;
use super::text::{Marks, reference};
use super::{policies, rollout};
use crate::act::{Action, Extent, StageOperation};
use crate::problem::Answer;
use crate::read::{Call, stage_title};

/// What dry runs have in place of the user's reason.
const ANY: &str = "any";

pub(super) fn action(call: &Call, operation: StageOperation) -> Action {
    Action::new(operation.within(&call.part), &call.project, &call.name)
}

pub(super) fn any_rollback(stage: &Stage) -> StageOperation {
    StageOperation::RollBack { from: stage.spec.vector.clone(), to: None, reason: ANY.into() }
}

pub(super) fn any_freeze(whole_landscape: bool) -> StageOperation {
    StageOperation::Freeze { reason: ANY.into(), whole_landscape }
}

/// Without the name of a `promotion`, the override is for the Stage's own vector.
pub(super) fn any_override(promotion: &str, vector: &str, gate: &str) -> StageOperation {
    let (promotion, vector) = (Some(promotion.to_owned()).filter(|name| !name.is_empty()), Some(vector.to_owned()));
    StageOperation::Override { promotion, vector, gates: vec![gate.into()], reason: ANY.into(), duration: None }
}

/// Returns the operation of the dialog `name` of a rollout.
pub(super) fn steering(name: &str, rollout: &RolloutState) -> StageOperation {
    let (vector, reason) = (rollout.vector.clone(), ANY.into());
    match name {
        "continue" => StageOperation::Continue { attempt: rollout.attempt.clone(), comment: String::new() },
        "pause" => StageOperation::Pause { vector: Some(vector), reason },
        "abort" => StageOperation::Abort { vector: Some(vector), reason },
        _ => StageOperation::Retry { vector },
    }
}

/// Returns the extent of each emergency stop that holds a Stage, the narrowest first.
pub(super) fn freezes(gates: &StageGates) -> Vec<Extent> {
    let closed = gates.gates.iter().filter(|gate| !gate.is_open);
    let found: BTreeSet<_> = closed.filter_map(|gate| Some(Extent::of(&gate.frozen_target(&gates.stage)?))).collect();
    found.into_iter().collect()
}

pub(super) async fn dialog(call: &Call, stage: &Stage, gates: Option<&StageGates>) -> Answer<Option<Dialog>> {
    Ok(Some(match (call.parameter("dialog"), gates, gates.and_then(|gates| gates.rollout.as_ref())) {
        ("rollback", ..) => roll_back(call, stage).await?,
        ("freeze", ..) => freeze(call, stage, "Freeze", &[Extent::Stage, Extent::Landscape]).await?,
        ("unfreeze", ..) => freeze(call, stage, "Unfreeze", &gates.map(freezes).unwrap_or_default()).await?,
        ("override", Some(gates), _) => override_gate(call, stage, gates).await?,
        (name @ ("pause" | "continue" | "abort" | "retry"), _, Some(rollout)) => steer(call, name, rollout).await?,
        ("pause" | "continue" | "abort" | "retry", ..) => Dialog::gone("this rollout"),
        _ => return Ok(None),
    }))
}

/// Returns the dialog that begins or ends a freeze, with a choice among `extents`. The first is the default (W145).
async fn freeze(call: &Call, stage: &Stage, label: &str, extents: &[Extent]) -> Answer<Dialog> {
    let chosen = match (call.parameter("in"), stage.team()) {
        ("", _) => extents.first().cloned().unwrap_or(Extent::Stage),
        ("landscape", _) => Extent::Landscape,
        ("team", Some(team)) if label != "Freeze" => Extent::Team(team.into()),
        ("team", _) => return Ok(Dialog::gone("this freeze of a team")),
        _ => Extent::Stage,
    };
    let place = |extent: &Extent| match extent {
        Extent::Stage => stage_title(&call.part, &call.name),
        Extent::Team(team) => format!("team {team} in {}", call.part),
        Extent::Landscape => format!("all {} in {}", if is_of_app(stage) { "apps" } else { "Stages" }, call.part),
    };
    let options: Vec<_> = extents.iter().map(|extent| (extent.parameter(), place(extent))).collect();
    let has_choice = extents.iter().any(|extent| *extent != chosen);
    let body = html! { @if has_choice { (choices(call, &options, chosen.parameter())) } };
    let (title, whole_landscape) = (format!("{label} {}", place(&chosen)), chosen == Extent::Landscape);
    let fixed = match &chosen {
        Extent::Team(team) => json!({"team": team}),
        _ => json!({"wholeLandscape": whole_landscape}),
    };
    let (dialog, operation) = if label == "Freeze" {
        let stop = (PAUSED, html! { b { "No release starts" } ", and no new version gets its first traffic." });
        let dialog = Dialog::new(title, "It lasts until a gatekeeper unfreezes it.").noting([stop]);
        (dialog.asking(note("reason", "Reason", true)), any_freeze(whole_landscape))
    } else {
        (Dialog::new(title, "This ends one freeze, and leaves any other."), StageOperation::Unfreeze(chosen))
    };
    let dialog = dialog.body(body).sending(call, label, &action(call, operation), None).await?;
    Ok(dialog.fixed(fixed))
}

async fn override_gate(call: &Call, stage: &Stage, gates: &StageGates) -> Answer<Dialog> {
    let (of, gate) = (call.parameter("of"), call.parameter("in"));
    let (vector, all) = match gates.promotions.iter().chain(&gates.uncommitted).find(|it| it.name == of) {
        Some(promotion) => (&promotion.vector, &promotion.gates),
        None if of.is_empty() => (&stage.spec.vector, &gates.holding_traffic),
        None => return Ok(Dialog::gone("the release that waited for this gate")),
    };
    let named: Vec<GateState> = all.iter().filter(|it| it.name == gate).cloned().collect();
    let title = format!("Override {gate} for {} of {}", version_in(stage, vector), stage_title(&call.part, &call.name));
    let dialog = Dialog::new(title, "An override lasts an hour. It is recorded, and raises an alert.")
        .body(html! { section { @if !is_of_app(stage) { h3 { "Vector" } (reference(vector)) } (policies::list(&named, None, call.now())) } })
        .asking(note("reason", "Reason", true));
    let fixed = json!({"promotion": (!of.is_empty()).then_some(of), "vector": vector, "gates": [gate]});
    Ok(dialog.sending(call, "Override", &action(call, any_override(of, vector, gate)), None).await?.fixed(fixed))
}

async fn steer(call: &Call, name: &str, rollout: &RolloutState) -> Answer<Dialog> {
    let reason = note("reason", "Reason", true);
    let (label, lead, field) = match name {
        "continue" => ("Continue", "This ends the pause, or approves the step.", note("comment", "Comment", false)),
        "pause" => {
            ("Pause", "It keeps its share until an approver continues it. A failed check still aborts it.", reason)
        }
        "abort" => ("Abort", "The new version loses all its traffic at once.", reason),
        _ => ("Retry", "The aborted version gets another attempt.", html! {}),
    };
    let fixed =
        if name == "continue" { json!({"attempt": rollout.attempt}) } else { json!({"vector": rollout.vector}) };
    let marks = Marks::new([&*rollout.vector].into_iter().chain(rollout.active.as_deref()));
    let dialog = Dialog::new(format!("{label} {}", stage_title(&call.part, &call.name)), lead)
        .body(html! { section.stack { (rollout::state(rollout, &marks, call.now())) } })
        .asking(field);
    // A stop has no expected effects, and those of two steps are the same. The tag keeps the dialog from following the rollout.
    let tag = Some(crate::digest::digest(fixed.to_string())).filter(|_| name != "retry");
    Ok(dialog.sending(call, label, &action(call, steering(name, rollout)), tag).await?.fixed(fixed))
}

async fn roll_back(call: &Call, stage: &Stage) -> Answer<Dialog> {
    let (from, action) = (&stage.spec.vector, action(call, any_rollback(stage)));
    let (rehearsed, differences) = (action.rehearse(call).await?, Differences::of(call).await?);
    let body = html! { @if let Some(to) = rehearsed.object["spec"]["vector"].as_str() {
        @if !is_of_app(stage) { section { h3 { "Back to" } (reference(to)) } }
        (differences.section(in_git(stage).as_ref().unwrap_or(from), to))
        (differences.of_application(stage, to, &Consent::NotAsked))
    } };
    let title = format!("Roll back {}", stage_title(&call.part, &call.name));
    let dialog = Dialog::new(title, "This returns to the last release that was not itself rolled back.").body(body);
    let dialog = dialog.asking(note("reason", "Reason", true)).rehearsed("Roll back", &action, None, rehearsed);
    Ok(dialog.fixed(json!({"from": from})))
}
