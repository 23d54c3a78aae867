//! The actions on an app's page. They open the dialogs of its Stages and flows there; the parameter `for` names the stage.

use konfidence_sdk::ResourceExt;
use konfidence_sdk::policy::StageGates;
use konfidence_sdk::project::versions::internal::is_read_only;
use konfidence_sdk::store::Key;
use konfidence_sdk::types::VectorPromotion;
use konfidence_sdk_git::project::internal::LandscapeStage;
use konfidence_sdk_git::project::internal::flow_of;
use maud::Markup;

use super::dialog::Dialog;
use super::parts::{Opener, here};
use super::{apps, flow_dialogs, stage_dialogs};
use crate::problem::Answer;
use crate::read::{self, Area, Call, Flow};

/// A button, with the parameters of its dialog.
#[derive(Default)]
struct Offer {
    label: String,
    dialog: &'static str,
    /// The promotion.
    of: String,
    /// The gate, or the extent of a freeze.
    part: String,
}

impl Offer {
    fn new(label: &str, dialog: &'static str) -> Self {
        Self { label: label.into(), dialog, ..Self::default() }
    }
}

/// Returns the buttons for what can be done in `stage` now.
pub(super) async fn buttons(call: &Call, stage: &LandscapeStage) -> Answer<Vec<Markup>> {
    if is_read_only(&stage.stage) {
        return Ok(Vec::new());
    }
    let mut offers = vec![Offer::new("Roll back", "rollback")];
    if let Some(gates) = read::gates(call, &call.project, &stage.landscape, &stage.stage).await? {
        offers.extend(of_gates(&gates));
    }
    if call.service.serves(Area::Policy) && offers.iter().all(|offer| offer.dialog != "unfreeze") {
        offers.push(Offer::new("Freeze", "freeze"));
    }
    offers.extend(flow_to(call, stage).await?.iter().flat_map(of_flow));

    let mut buttons = Vec::new();
    for Offer { label, dialog, of, part } in offers {
        let parameters = [("dialog", dialog), ("of", &of), ("in", &part), ("for", &stage.landscape)];
        let with_dialog =
            Call { parameters: parameters.map(|(name, value)| (name.into(), value.into())).into(), ..call.clone() };
        let opener = Opener { label: &label, href: here(call, &parameters), style: "", picture: None };
        // The dialog knows whether its action is possible, and why not.
        buttons.extend(Box::pin(dialog_in(&with_dialog, stage)).await?.map(|dialog| opener.show(&dialog.can())));
    }
    Ok(buttons)
}

fn of_gates(gates: &StageGates) -> Vec<Offer> {
    let mut offers = Vec::new();
    if let Some(frozen) =
        gates.gates.iter().filter(|gate| !gate.is_open).find_map(|gate| gate.frozen_target(&gates.stage))
    {
        let part = if frozen.stages.is_empty() { "landscape" } else { "" };
        offers.push(Offer { part: part.into(), ..Offer::new("Unfreeze", "unfreeze") });
    }
    if let Some(rollout) = &gates.rollout {
        offers.extend(rollout.is_aborted.then(|| Offer::new("Retry", "retry")));
        offers.extend(rollout.awaits_approval.then(|| Offer::new("Continue", "continue")));
        offers.extend((rollout.failure.is_none() && !rollout.is_watched).then(|| Offer::new("Abort", "abort")));
    }
    if let Some(newest) = gates.promotions.first() {
        offers.extend(newest.gates.iter().filter(|gate| !gate.passes()).map(|gate| Offer {
            label: format!("Override {}", gate.name),
            dialog: "override",
            of: newest.name.clone(),
            part: gate.name.clone(),
        }));
    }
    offers
}

fn of_flow(flow: &Flow) -> Vec<Offer> {
    let mut offers = Vec::new();
    offers.extend((flow.config.spec.suspend == Some(true)).then(|| Offer::new("Resume", "resume")));
    if flow.summary.hold.is_some() && flow.summary.source_vector != flow.summary.target_vector {
        offers.push(Offer::new("Release the hold", "release"));
    }
    if let Some(newest) = flow.promotions().first()
        && newest.status.as_ref().is_some_and(|status| status.rejection.is_some())
    {
        offers.push(Offer { of: newest.name_any(), ..Offer::new("Offer again", "retry") });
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
        None => Box::pin(apps::dialog(call, stages)).await,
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
