//! The dialogs of a Stage. Each sends what it has shown, and stops offering its action when that changes (W64).

use konfidence_sdk::policy::{RolloutState, StageGates};
use konfidence_sdk::project::versions::internal::is_of_app;
use konfidence_sdk::types::Stage;
use konfidence_sdk_core::marks::rollbacks::in_git;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::dialog::{Dialog, effects, note};
use super::differences::Differences;
use super::findings::Consent;
use super::parts::{BLOCKED, NEXT, NOTE, PAUSED};
use super::text::{Marks, reference};
use super::{policies, rollout};
use crate::act::{Action, StageOperation};
use crate::digest::digest;
use crate::problem::Answer;
use crate::read::Call;

/// What predictions have in place of the user's reason.
const ANY: &str = "any";

pub(super) fn action(call: &Call, operation: StageOperation) -> Action {
    Action::new(operation.within(&call.part), &call.project, &call.name)
}

pub(super) fn any_rollback(stage: &Stage) -> StageOperation {
    StageOperation::RollBack { from: stage.spec.vector.clone(), to: None, reason: ANY.into() }
}

pub(super) fn any_freeze() -> StageOperation {
    StageOperation::Freeze { reason: ANY.into(), whole_landscape: false }
}

async fn asking(
    call: &Call,
    (label, lead): (&str, &str),
    operation: StageOperation,
    fixed: Value,
    body: Markup,
) -> Answer<Dialog> {
    let dialog = Dialog::new(format!("{label} {}", crate::read::stage_title(&call.part, &call.name)), lead).body(body);
    Ok(dialog.sending(call, label, &action(call, operation), Some(digest(fixed.to_string()))).await?.fixed(fixed))
}

pub(super) async fn dialog(call: &Call, stage: &Stage, gates: Option<&StageGates>) -> Answer<Option<Dialog>> {
    let (reason, (of, part)) = (note("reason", "Reason", true), (call.parameter("of"), call.parameter("in")));
    Ok(Some(match (call.parameter("dialog"), gates, gates.and_then(|gates| gates.rollout.as_ref())) {
        ("rollback", ..) => roll_back(call, stage).await?,
        ("freeze", ..) => {
            let body = html! {
                (effects([
                    (PAUSED, html! { b { "No promotion starts" } ", and no new vector gets its first traffic." }),
                    (NOTE, html! { "A rollout that has traffic goes on. Abort it if it must not." }),
                ]))
                label.row.choice { input type="checkbox" name="wholeLandscape"; (if is_of_app(stage) { "All apps in " } else { "All Stages of " }) (call.part) }
                (reason)
            };
            asking(call, ("Freeze", "It lasts until a gatekeeper unfreezes it."), any_freeze(), json!({}), body).await?
        }
        ("unfreeze", ..) => {
            let whole_landscape = !part.is_empty();
            let lead = if whole_landscape {
                "This ends the stop of the whole landscape."
            } else {
                "This ends the emergency stop."
            };
            let body = effects([(
                NEXT,
                html! { "The newest promotion whose other gates are open " b { "starts at once" } "." },
            )]);
            asking(
                call,
                ("Unfreeze", lead),
                StageOperation::Unfreeze { whole_landscape },
                json!({"wholeLandscape": whole_landscape}),
                body,
            )
            .await?
        }
        ("override", Some(gates), _) => {
            let promotion = gates.promotions.iter().find(|promotion| promotion.name == of);
            let (vector, all) =
                promotion.map_or((&stage.spec.vector, &gates.holding_traffic), |it| (&it.vector, &it.gates));
            let body = html! {
                section { h3 { "Vector" } (reference(vector)) (policies::list(all, None, call.now())) }
                (effects([(BLOCKED, html! { "For one hour this vector " b { "passes the gate " (part) } ", although that is closed." })]))
                (reason)
            };
            let (promotion, gates) = (Some(of.to_owned()).filter(|name| !name.is_empty()), vec![part.to_owned()]);
            let fixed = json!({"promotion": promotion, "gates": gates});
            let operation = StageOperation::Override { promotion, gates, reason: ANY.into(), duration: None };
            asking(call, ("Override", "An override is recorded, and raises an alert."), operation, fixed, body).await?
        }
        (name @ ("pause" | "continue" | "abort" | "retry"), _, Some(rollout)) => steer(call, name, rollout).await?,
        ("pause" | "continue" | "abort" | "retry", ..) => Dialog::gone("this rollout"),
        _ => return Ok(None),
    }))
}

async fn steer(call: &Call, name: &str, rollout: &RolloutState) -> Answer<Dialog> {
    let (vector, attempt) = (rollout.vector.clone(), rollout.attempt.clone());
    let next = rollout.steps.get(usize::try_from(rollout.step).unwrap_or(0)).map_or(100, |step| step.traffic);
    let continuing = match rollout.pause {
        Some(_) => "This ends the pause.".into(),
        None => format!("Once this step has passed, the vector gets {next}% of the traffic."),
    };
    let (words, fixed, operation, field) = match name {
        "continue" => (
            ("Continue", &*continuing),
            json!({"attempt": attempt}),
            StageOperation::Continue { attempt, comment: String::new() },
            note("comment", "Comment", false),
        ),
        "pause" => (
            ("Pause", "The vector keeps its share until an approver continues it. A failed check still aborts it."),
            json!({}),
            StageOperation::Pause { reason: ANY.into() },
            note("reason", "Reason", true),
        ),
        "abort" => (
            ("Abort", "The new vector loses all its traffic at once."),
            json!({"vector": vector}),
            StageOperation::Abort { vector: Some(vector), reason: ANY.into() },
            note("reason", "Reason", true),
        ),
        _ => (
            ("Retry", "The rollout begins again at its first step."),
            json!({"vector": vector}),
            StageOperation::Retry { vector },
            html! {},
        ),
    };
    let state = rollout::state(
        rollout,
        &Marks::new([&*rollout.vector].into_iter().chain(rollout.active.as_deref())),
        call.now(),
    );
    asking(call, words, operation, fixed, html! { section.stack { (state) } (field) }).await
}

async fn roll_back(call: &Call, stage: &Stage) -> Answer<Dialog> {
    let (from, created) =
        (&stage.spec.vector, action(call, any_rollback(stage)).can(call).await?.creates.unwrap_or_default());
    let differences = Differences::of(call).await?;
    let body = html! {
        @if let Some(to) = created["spec"]["vector"].as_str() {
            @if !is_of_app(stage) { section { h3 { "Back to" } (reference(to)) } }
            (differences.section(in_git(stage).as_ref().unwrap_or(from), to))
            (differences.of_application(stage, to, &Consent::NotAsked))
        }
        (effects([
            (NEXT, html! { "You " b { "approve it and override its gates" } ", as far as you may. " (if is_of_app(stage) { "The app's page" } else { "The flow" }) " shows what is still missing." }),
            (PAUSED, if is_of_app(stage) {
                html! { "The app " b { "stays at that version" } " until the stage before has a new one." }
            } else {
                html! { "It " b { "holds the flow" } " until its source has a new vector." }
            }),
        ]))
        (note("reason", "Reason", true))
    };
    asking(
        call,
        ("Roll back", "This returns to the last release that was not itself rolled back."),
        any_rollback(stage),
        json!({"from": from}),
        body,
    )
    .await
}
