//! The page "Flows": a graph for each set of connected flows (W69).

use std::collections::BTreeSet;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::pushes::Wording;
use konfidence_sdk::types::{SourceRef, VectorPromotionConfig, condition, condition_type};
use konfidence_sdk_core::promotion::{FlowState, Phase, awaits_clearance, conditions_of, requires_approval};
use maud::{Html, html};

use super::Page;
use super::flow_parts::{FILTERS, end_state, failed_stage, filter_of, flow_table, state, target_gates, urgency};
use super::graph::{graph, label, placed};
use super::icons::icon;
use super::layout::{Block, Edge, columns, draw};
use super::links::{end_link, end_name};
use super::parts::{ACTIVE, FAILED, Look, empty, heading, here, is_blank, link, paged, tabs};
use super::text::{Marks, plural, sentence, since};
use crate::problem::Answer;
use crate::read::{Board, Call, Flow, Set, encode};

/// Maximum number of nodes of a graph. A larger set is a table (W70).
const MAX_NODES: usize = 60;
/// Maximum number of flows of a graph, and of rows of a table that shares its page with other sets.
const MAX_EDGES: usize = 240;
const MAX_ROWS: usize = 10;

const NODE_WIDTH: i32 = 182;
const NODE_HEIGHT: i32 = 84;
const GUTTER: i32 = 124;

pub(super) async fn page(call: &Call) -> Answer<Page> {
    call.require_list::<VectorPromotionConfig>(&call.project).await?;
    let board = Board::of(&call.service, &call.project).await?;
    let filter = FILTERS.iter().position(|filter| filter.0 == call.parameter("state"));
    let fits = |flow: &Flow| filter.is_none_or(|filter| urgency(flow) == filter);
    let sets = board.sets.iter().filter(|set| ["", &set.name].contains(&call.parameter("set")));
    let sets: Vec<_> = sets.filter(|set| set.flows.iter().any(|index| fits(&board.flows[*index]))).collect();
    let (shown, pager) = if call.parameter("set").is_empty() { paged(call, &sets) } else { (&*sets, html! {}) };

    let (mut banners, mut targets) = (Vec::new(), BTreeSet::new());
    for index in shown.iter().flat_map(|set| &set.flows).take(MAX_EDGES).collect::<Vec<_>>() {
        if targets.insert(&board.flows[*index].config.spec.target) {
            banners.extend(target_gates(call, &board.flows[*index]).await?.as_ref().map(super::policies::banner));
        }
    }
    let wording = super::origins::wording(call).await?;
    let main = html! {
        (heading("Flows", "Which vector runs where, and what each promotion waits for."))
        @for banner in banners.iter().filter(|banner| !is_blank(banner)).take(MAX_ROWS) { (banner) }
        @for message in &board.unreadable { div.callout.failed { (FAILED.shape()) div { (sentence(message)) } } }
        @if board.flows.is_empty() {
            section.card aria-label="Flows" { (empty("flow", "This project has no flow yet.", &html! {
                p {
                    "A flow promotes each vector of a template or a Stage to the next Stage. Apply a VectorPromotionConfig; "
                    code { "konfidence demo --save DIR" } " writes three to start from."
                }
            })) }
        } @else {
            (filters(call, &board, filter))
            @for set in shown { (show_set(call, &board, set, &fits, wording.as_ref())) }
            @if shown.is_empty() {
                section.card aria-label="Flows" { (empty("flow", "No flow is in this state.", &html! {
                    a.button href=(call.path) { "Show all flows" }
                })) }
            }
            (pager)
        }
    };
    Ok(Page::list("Flows", main))
}

fn filters(call: &Call, board: &Board, chosen: Option<usize>) -> Html {
    let mut counts = [0; FILTERS.len()];
    for (key, count) in &board.counts {
        counts[filter_of(*key)] += count;
    }
    let used =
        FILTERS.iter().zip(counts).enumerate().filter(|(index, (_, count))| *count > 0 || chosen == Some(*index));
    let used = used
        .map(|(_, ((value, name, look), count))| (*value, html! { (look.shape()) (name) " " span.dim { (count) } }));
    let all: Vec<_> = [("", html! { "All " span.dim { (board.flows.len()) } })].into_iter().chain(used).collect();
    tabs(call, "Filter by state", "state", &all)
}

fn show_set(call: &Call, board: &Board, set: &Set, fits: &dyn Fn(&Flow) -> bool, wording: Option<&Wording>) -> Html {
    let flows: Vec<_> = set.flows.iter().map(|index| &*board.flows[*index]).collect();
    let urgent = flows.iter().copied().filter(|flow| fits(flow)).min_by_key(|flow| urgency(flow));
    html! { section.card data-key=(set.name) {
        header {
            h2 { (set.name) }
            span.dim { (plural(flows.len(), "flow")) }
            @if let Some((look, word)) = urgent.map(state) { span.end.row { (look.badge(word)) } }
        }
        @if set.nodes <= MAX_NODES && flows.len() <= MAX_EDGES {
            (drawn(call, &set.name, &flows, wording))
        } @else {
            (tabled(call, &set.name, &flows.iter().copied().filter(|flow| fits(flow)).collect::<Vec<_>>()))
        }
        @if let Some(line) = urgent.and_then(|flow| attention(call, flow)) { footer { (line) } }
    } }
}

fn drawn(call: &Call, name: &str, flows: &[&Flow], wording: Option<&Wording>) -> Html {
    let ends: Vec<_> = flows.iter().map(|flow| flow.ends()).collect();
    let nodes: Vec<_> = ends.iter().flatten().collect::<BTreeSet<_>>().into_iter().collect();
    let position = |end: &SourceRef| nodes.binary_search(&end).unwrap_or_default();
    let pairs: Vec<_> = ends.iter().map(|[source, target]| (position(source), position(target))).collect();
    let blocks: Vec<_> =
        columns(nodes.len(), &pairs).into_iter().map(|column| Block { column, height: NODE_HEIGHT }).collect();
    let edges: Vec<_> = pairs.iter().map(|&(from, to)| Edge { from, to, offsets: None }).collect();
    let drawing = draw(&blocks, &edges, NODE_WIDTH, GUTTER);

    // In reading order, each node after the flows that lead to it: that is the order of the keyboard, too.
    let mut order: Vec<_> = (0..nodes.len()).collect();
    order.sort_by_key(|node| (drawing.blocks[*node].x, drawing.blocks[*node].y));
    let states = order.iter().filter_map(|&node| {
        let flow = pairs.iter().position(|pair| pair.0 == node || pair.1 == node)?;
        Some((node, end_state(flows[flow], nodes[node], call.now())))
    });
    let states: Vec<_> = states.collect();
    let marks = Marks::new(states.iter().map(|(_, state)| state.0)).with(wording);
    let content = html! { @for (node, (vector, look, text)) in &states {
        @for edge in (0..pairs.len()).filter(|edge| pairs[*edge].1 == *node) {
            (label(&drawing, &drawing.lines[edge], &edge_label(flows[edge])))
        }
        @let (end, place) = (nodes[*node], drawing.blocks[*node]);
        (placed(place.x, place.y, NODE_WIDTH, place.height, &html! { a.node href=(end_link(&call.project, end)) {
            span.row {
                span.row.dim { (icon(if end.landscape.is_some() { "stage" } else { "template" })) }
                b title=(end.name) { (super::text::ends(&end.name)) }
                span.small.end { (end.landscape.as_deref().unwrap_or("template")) }
            }
            (marks.vector(vector))
            span.small { (look.line(text)) }
        } }))
    } };
    let tones: Vec<_> = flows.iter().map(|flow| if urgency(flow) < 5 { state(flow).0.tone } else { "" }).collect();
    graph(name, &drawing, 0, &tones, &content)
}

fn edge_label(flow: &Flow) -> Html {
    let (look, word) = match (flow.summary.state, state(flow)) {
        (_, (look, word)) if flow.has_failed_stage() => (look, word.to_owned()),
        (FlowState::InSync, (look, _)) if look == ACTIVE => (ACTIVE, "Deploying".to_owned()),
        (FlowState::Waiting, (look, _)) if flow.summary.waiting > 0 => {
            (look, format!("{} waiting", flow.summary.waiting))
        }
        (FlowState::InProgress, (look, _)) => (look, "Running".to_owned()),
        (FlowState::InSync | FlowState::Idle, _) if requires_approval(&flow.config) => {
            (Look::plain("person"), "Manual".into())
        }
        (FlowState::InSync | FlowState::Idle, _) => (Look::plain("bolt"), "Auto".to_owned()),
        (_, (look, word)) => (look, word.to_owned()),
    };
    html! { a class={ "badge " (look.tone) } href=(link(flow.project(), "flows", &flow.name)) title=(flow.name) {
        (icon(look.icon)) span.unseen { (flow.name) ": " } (word)
    } }
}

fn tabled(call: &Call, name: &str, flows: &[&Flow]) -> Html {
    let (shown, more) = if call.parameter("set").is_empty() {
        let all = html! { a.button href=(here(call, &[("set", name), ("page", "")])) { "Show all " (flows.len()) } };
        (&flows[..flows.len().min(MAX_ROWS)], html! { @if flows.len() > MAX_ROWS { (all) } })
    } else {
        paged(call, flows)
    };
    html! {
        (flow_table(name, shown))
        @if !is_blank(&more) { footer { (more) } }
    }
}

/// Names what a flow needs, unless it is at rest.
fn attention(call: &Call, flow: &Flow) -> Option<Html> {
    let (page, summary, newest) = (link(flow.project(), "flows", &flow.name), &flow.summary, flow.promotions());
    let dialog = |dialog: &str, of: String| format!("{page}?dialog={dialog}&of={}", encode(&of));
    let in_phase = |fits: fn(Phase) -> bool| newest.iter().find(|it| fits(Phase::of_promotion(it)));
    let message = |conditions, type_| condition(conditions, type_).map(|it| sentence(&it.message)).unwrap_or_default();
    let open = |text: Html| (text, "Open", page.clone());
    let failed = failed_stage(flow);
    let (text, step, href) = match summary.state {
        _ if failed.is_some() => {
            let end = failed?;
            (html! { " has a Stage that has failed: " (end_name(&end)) "." }, "Open", end_link(flow.project(), &end))
        }
        FlowState::Waiting if summary.waiting > 0 => {
            let first = flow.waiting().next()?;
            let age = since(first.creation_timestamp()?.0, call.now());
            let text = html! {
                @if summary.waiting == 1 { " has a candidate that has waited for approval for " (age) "." }
                @else { " has " (summary.waiting) " candidates that wait for approval, the newest for " (age) "." }
            };
            (text, "Review…", dialog("approve", first.name_any()))
        }
        FlowState::Failed => {
            let failed = newest.first()?;
            let text = html! { " has failed. " (message(conditions_of(failed), condition_type::SUCCEEDED)) };
            (text, "Retry…", dialog("retry", failed.name_any()))
        }
        FlowState::NotReady => {
            let conditions = flow.config.status.as_ref().map_or(&[][..], |status| &status.conditions);
            open(html! { " is not ready. " (message(conditions, condition_type::READY)) })
        }
        FlowState::Blocked => {
            let blocked = in_phase(|phase| phase == Phase::Blocked)?;
            open(html! { " is blocked. " (message(conditions_of(blocked), condition_type::SUCCEEDED)) })
        }
        FlowState::InProgress => {
            open(html! { " is promoting #" (in_phase(|phase| phase == Phase::InProgress)?.spec.sequence) "." })
        }
        FlowState::Waiting if summary.candidates.iter().any(|it| awaits_clearance(it)) => {
            open(html! { " waits for the gates of its target." })
        }
        FlowState::Waiting => open(html! { " waits until its source has served the vector." }),
        FlowState::Held => {
            open(html! { " is held by " (summary.hold.as_ref()?.1.by) ", and does not follow its source." })
        }
        FlowState::Suspended => open(html! { " is suspended." }),
        _ => return None,
    };
    Some(html! {
        (state(flow).0.shape())
        span.grow { b { (flow.name) } (text) }
        a.button.primary[urgency(flow) == 1] href=(href) { (step) }
    })
}
