//! The actions on an app's page. They open the dialogs of its Stages and flows there; the parameter `for` names the stage.

use std::collections::BTreeSet;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::policy::StageGates;
use konfidence_sdk::project::Place;
use konfidence_sdk::project::versions::internal::{is_read_only, version_in};
use konfidence_sdk::store::Key;
use konfidence_sdk::types::{Stage, VectorPromotion};
use konfidence_sdk_git::project::internal::{LandscapeStage, flow_of};
use maud::Html;

use super::dialog::Dialog;
use super::parts::{Opener, here};
use super::stage_dialogs::{self, action, any_freeze, any_override, any_rollback, steering};
use super::{apps, flow_dialogs};
use crate::act::{Action, Extent, Operation, StageOperation};
use crate::problem::Answer;
use crate::read::{self, Area, Call, Flow};

/// Returns the button that opens `dialog` for `action`. `about` has the parameters `of`, `in` and `for`.
async fn button(call: &Call, label: &str, dialog: &str, about: [&str; 3], action: Action) -> Answer<Html> {
    let href = here(call, &[("dialog", dialog), ("of", about[0]), ("in", about[1]), ("for", about[2])]);
    Ok(Opener { label, href, style: "", picture: None }.show(&Box::pin(action.can(call)).await?))
}

/// Returns the buttons for what can be done in `stage` now.
pub(super) async fn buttons(call: &Call, stage: &LandscapeStage) -> Answer<Vec<Html>> {
    if is_read_only(&stage.stage) {
        return Ok(Vec::new());
    }
    let (landscape, call) = (&*stage.landscape, &Call { part: stage.landscape.clone(), ..call.clone() });
    let gates = read::gates(call, &call.project, landscape, &stage.stage).await?;
    let freezes = gates.as_ref().map(stage_dialogs::freezes).unwrap_or_default();
    let mut offers = vec![("Roll back", "rollback", "", any_rollback(&stage.stage))];
    if let Some(first) = freezes.first() {
        offers.push(("Unfreeze", "unfreeze", first.parameter(), StageOperation::Unfreeze(first.clone())));
    }
    if call.service.serves(Area::Policy) && !freezes.contains(&Extent::Stage) {
        offers.push(("Freeze", "freeze", "", any_freeze(false)));
    }
    if let Some(rollout) = gates.as_ref().and_then(|gates| gates.rollout.as_ref()) {
        let all = [
            ("Retry", "retry", rollout.is_aborted),
            ("Continue", "continue", rollout.awaits_approval),
            ("Abort", "abort", rollout.failure.is_none() && !rollout.is_watched),
        ];
        offers.extend(
            all.into_iter().filter(|it| it.2).map(|(label, name, _)| (label, name, "", steering(name, rollout))),
        );
    }
    let mut buttons = Vec::new();
    for (label, dialog, part, operation) in offers {
        buttons.push(button(call, label, dialog, ["", part, landscape], action(call, operation)).await?);
    }
    buttons.extend(overrides(call, &stage.stage, gates.as_ref(), landscape).await?);
    for (label, dialog, of, action) in flow_to(call, stage).await?.as_ref().map(of_flow).unwrap_or_default() {
        buttons.push(button(call, label, dialog, [&of, "", landscape], action).await?);
    }
    Ok(buttons)
}

/// Returns a button for each gate that holds the first of the held promotions (W144). `column` is the parameter `for`.
pub(super) async fn overrides(
    call: &Call,
    stage: &Stage,
    gates: Option<&StageGates>,
    column: &str,
) -> Answer<Vec<Html>> {
    let mut buttons = Vec::new();
    if gates.is_some_and(|gates| !gates.promotions.is_empty() || !gates.uncommitted.is_empty())
        && let Some(held) = call.cached_project().held(Place { landscape: &call.part, name: &call.name }).await?.first()
    {
        let closed = held.gates.iter().filter(|gate| !gate.passes());
        let closed: BTreeSet<_> = closed.map(|gate| &*gate.name).collect();
        for gate in closed {
            let label = format!("Override {gate} for {}", version_in(stage, &held.vector));
            let action = action(call, any_override(&held.name, &held.vector, gate));
            buttons.push(button(call, &label, "override", [&held.name, gate, column], action).await?);
        }
    }
    Ok(buttons)
}

/// Returns the label, the dialog, the promotion and the action of each button.
fn of_flow(flow: &Flow) -> Vec<(&'static str, &'static str, String, Action)> {
    let (mut offers, action) = (Vec::new(), |operation, name: &str| Action::new(operation, flow.project(), name));
    if flow.config.spec.suspend == Some(true) {
        offers.push(("Resume", "resume", String::new(), action(Operation::SuspendFlow(false), &flow.name)));
    }
    if flow.summary.hold.is_some() && flow.summary.source_vector != flow.summary.target_vector {
        offers.push(("Release the hold", "release", String::new(), action(Operation::Release, &flow.name)));
    }
    if let Some(newest) = flow.promotions().first()
        && newest.status.as_ref().is_some_and(|status| status.rejection.is_some())
    {
        offers.push((
            "Offer again",
            "retry",
            newest.name_any(),
            action(Operation::Retry(String::new()), &newest.name_any()),
        ));
    }
    offers
}

/// Returns the flow that brings the app to `stage`, if the user may read its promotions.
async fn flow_to(call: &Call, stage: &LandscapeStage) -> Answer<Option<Flow>> {
    if !call.may_list::<VectorPromotion>(&call.project).await? {
        return Ok(None);
    }
    Flow::load(&call.service, &Key::new(&*call.project, flow_of(&call.name, &stage.landscape))).await
}

pub(super) async fn dialog(call: &Call, stages: &[LandscapeStage]) -> Answer<Option<Dialog>> {
    match stages.iter().find(|stage| stage.landscape == call.parameter("for")) {
        Some(stage) => Box::pin(dialog_in(call, stage)).await,
        None => Box::pin(apps::dialog(call)).await,
    }
}

async fn dialog_in(call: &Call, stage: &LandscapeStage) -> Answer<Option<Dialog>> {
    let name = call.parameter("dialog");
    let is_about_flow = matches!(name, "release" | "resume") || (name == "retry" && !call.parameter("of").is_empty());
    if !is_about_flow {
        let gates = read::gates(call, &call.project, &stage.landscape, &stage.stage).await?;
        let in_stage = Call { part: stage.landscape.clone(), ..call.clone() };
        return Box::pin(stage_dialogs::dialog(&in_stage, &stage.stage, gates.as_ref())).await;
    }
    let Some(flow) = flow_to(call, stage).await? else { return Ok(None) };
    Box::pin(flow_dialogs::dialog(call, &flow)).await
}
