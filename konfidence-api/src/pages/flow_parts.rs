//! What several pages show of a flow: its state, its ends, and its row in a table.

use konfidence_sdk::Timestamp;
use konfidence_sdk::policy::StageGates;
use konfidence_sdk::project::versions::StageState;
use konfidence_sdk::types::{SourceRef, VectorPromotionConfig};
use konfidence_sdk_core::promotion::FlowState;
use maud::{Html, html};

use super::links::{end_link, end_name};
use super::parts::{ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, PAUSED, WAITING, card, link, nothing, table};
use super::states::{latest, stage_state, template_state};
use super::text::Marks;
use crate::problem::Answer;
use crate::read::{Area, Board, Call, Flow};

/// Maximum number of flows on the page of a Stage or a template.
const MAX_FLOWS: usize = 50;

/// The tabs, the most urgent first: the value of `state` in the URL, the name and the look.
pub(super) const FILTERS: [(&str, &str, Look); 7] = [
    ("failed", "Failed or not ready", FAILED),
    ("approval", "Needs approval", BLOCKED),
    ("progress", "In progress", ACTIVE),
    ("waiting", "Waiting", WAITING),
    ("held", "Held or suspended", PAUSED),
    ("differs", "Idle or different", NOTE),
    ("sync", "In sync", DONE),
];

/// Returns the position in [`FILTERS`] of a flow by the worst of its own state and that of its Stages.
pub(super) fn filter_of((state, needs_approval, of_stage): (FlowState, bool, Option<StageState>)) -> usize {
    match state {
        _ if of_stage.is_some_and(StageState::has_failed) => 0,
        FlowState::NotReady | FlowState::Blocked | FlowState::Failed => 0,
        FlowState::Waiting if needs_approval => 1,
        FlowState::InSync if of_stage.is_some_and(StageState::is_unsettled) => 2,
        FlowState::InSync if of_stage.is_some_and(StageState::awaits_adoption) => 4,
        FlowState::InProgress | FlowState::Ready => 2,
        FlowState::Waiting => 3,
        FlowState::Held | FlowState::Suspended => 4,
        FlowState::InSync => 6,
        _ => 5,
    }
}

pub(super) fn urgency(flow: &Flow) -> usize {
    filter_of((flow.summary.state, flow.summary.waiting > 0, flow.stage_state))
}

/// Returns the look and the word for the state of a flow.
pub(super) fn state(flow: &Flow) -> (Look, &'static str) {
    let (_, name, look) = FILTERS[urgency(flow)];
    let word = match flow.summary.state {
        _ if failed_stage(flow).is_some_and(|end| end == flow.config.spec.source) => "Source failed",
        _ if flow.has_failed_stage() => "Stage failed",
        FlowState::InSync if flow.stage_state.is_some_and(StageState::awaits_adoption) => "Hotfix in git",
        FlowState::NotReady => "Not ready",
        FlowState::Ready => "Starting",
        FlowState::Waiting | FlowState::InProgress | FlowState::InSync => name,
        other => other.into(),
    };
    (look, word)
}

/// Returns the vector and the state of the source or the target of a flow.
pub(super) fn end_state<'a>(flow: &'a Flow, end: &SourceRef, now: Timestamp) -> (&'a str, Look, Html) {
    let found = match (flow.stage(end), flow.snapshot.template.present().filter(|_| end.landscape.is_none())) {
        (Some(stage), _) => Some((StageState::leading_vector(stage), stage_state(stage, now))),
        (_, Some(template)) => Some((latest(template), template_state(template))),
        _ => None,
    };
    found.map_or_else(|| ("", FAILED, html! { "Not found" }), |(vector, (look, text))| (vector, look, text))
}

/// Returns the target of a flow if that has failed, or else its source if that has.
pub(super) fn failed_stage(flow: &Flow) -> Option<SourceRef> {
    flow.ends().into_iter().rfind(|end| flow.stage(end).is_some_and(|stage| StageState::of(stage).has_failed()))
}

/// Returns the marks of a flow, which its page and its dialogs share.
pub(super) fn marks(flow: &Flow) -> Marks {
    let known = [&flow.summary.source_vector, &flow.summary.target_vector].into_iter().flatten().map(String::as_str);
    Marks::new(known.chain(flow.promotions().into_iter().map(|promotion| &*promotion.spec.vector)))
}

pub(super) async fn target_gates(call: &Call, flow: &Flow) -> Answer<Option<StageGates>> {
    let Some(stage) = flow.stage(&flow.ends()[1]) else { return Ok(None) };
    crate::read::gates(call, flow.project(), &flow.config.spec.target.landscape, stage).await
}

/// Lists flows with their ends, the vector of their target and their state.
pub(super) fn flow_table(name: &str, flows: &[&Flow]) -> Html {
    let marks = Marks::new(flows.iter().filter_map(|flow| flow.summary.source_vector.as_deref()).take(1));
    let rows = html! { @for flow in flows {
        @let (look, word) = state(flow);
        tr data-key=(flow.name) {
            td { a href=(link(flow.project(), "flows", &flow.name)) { b { (flow.name) } } }
            @for end in &flow.ends() { td { a href=(end_link(flow.project(), end)) { (end_name(end)) } } }
            td { (marks.vector(flow.stage(&flow.ends()[1]).map_or("", |stage| StageState::leading_vector(stage)))) }
            td { (look.badge(word)) }
        }
    } };
    table(&format!("Flows of {name}"), &["Flow", "From", "To", "Target's vector", "State"], &rows)
}

/// Lists the flows that begin or end at a Stage or a template, if the user may read flows.
pub(super) async fn flows_at(call: &Call, end: &SourceRef) -> Answer<Html> {
    if !call.service.serves(Area::Promotion) || !call.may_list::<VectorPromotionConfig>(&call.project).await? {
        return Ok(html! {});
    }
    let board = Board::of(&call.service, &call.project).await?;
    let flows: Vec<&Flow> = board.flows.iter().map(|flow| &**flow).filter(|flow| flow.ends().contains(end)).collect();
    let body = match &flows[..flows.len().min(MAX_FLOWS)] {
        [] => nothing("No flow names it. Apply a VectorPromotionConfig to promote its vectors."),
        shown => flow_table(&end.name, shown),
    };
    Ok(card("Flows", &flows.len().to_string(), &body))
}
