//! The page of one flow: its candidates, its history, and its two ends (W71).

use std::sync::Arc;

use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::project::versions::StageState;
use konfidence_sdk::types::{SourceRef, VectorPromotion, condition, condition_type};
use konfidence_sdk::{ResourceExt, Timestamp};
use konfidence_sdk_core::promotion::{
    FlowState, Overrule, Phase, awaits_clearance, conditions_of, needs_approval, requires_approval,
};
use maud::{Html, html};

use super::differences::Differences;
use super::facts::{about, statement};
use super::flow_parts::{end_state, failed_stage, marks, state, target_gates};
use super::links::{end_link, end_name, vector_link};
use super::parts::{
    ACTIVE, BLOCKED, DONE, FAILED, Look, Opener, SKIPPED, WAITING, card, is_blank, nothing, person, table, title,
};
use super::text::{Marks, at, plural, quoted, sentence, since};
use super::{Page, flow_dialogs, origins, policies, rollout};
use crate::act::{Action, Can, Operation};
use crate::problem::Answer;
use crate::read::{Call, Flow};

/// Maximum number of ended promotions on the page.
const MAX_HISTORY: usize = 100;

/// Maximum number of candidates whose vectors are read for the page. The dialog of any other reads its own.
const MAX_COMPARED: usize = 100;

/// A promotion that has not ended, with what the user can do about it.
struct Live<'a> {
    promotion: &'a Arc<VectorPromotion>,
    approve: Option<Can>,
    reject: Option<Can>,
    changes: Html,
    gates: Html,
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let flow = Flow::named(call).await?;
    let (mut explanation, promotions) = (call.explain(&*flow.config).await, flow.promotions());
    let can = async |operation, name: &str| Action::new(operation, &call.project, name).can(call).await;
    let (ended, unended): (Vec<_>, Vec<_>) =
        promotions.into_iter().partition(|it| Phase::of_promotion(it).is_terminal());
    let (mut live, differences) = (Vec::new(), Differences::of(call).await?);
    let mut gates = target_gates(call, &flow).await?;
    let wording = origins::reword(call, &mut explanation, gates.as_mut()).await?;
    for promotion in unended {
        let (name, is) = (promotion.name_any(), |other: &Arc<VectorPromotion>| Arc::ptr_eq(other, promotion));
        let (waits, is_candidate) = (flow.waiting().any(is), flow.summary.candidates.iter().any(is));
        let approve = if waits { Some(can(Operation::Approve(String::new()), &name).await?) } else { None };
        let reject = if is_candidate { Some(can(Operation::Reject(String::new()), &name).await?) } else { None };
        let running = flow.summary.target_vector.as_deref().unwrap_or_default();
        let changes = if live.len() < MAX_COMPARED {
            differences.tags(running, &promotion.spec.vector)
        } else {
            html! {}
        };
        let gates =
            gates.as_ref().map(|it| policies::list(it.of_promotion(&name), Some((&it.stage, &name)), call.now()));
        live.push(Live { promotion, approve, reject, changes, gates: gates.unwrap_or_default() });
    }
    let mut history = Vec::new();
    for promotion in ended.into_iter().take(MAX_HISTORY) {
        let is_retriable = !matches!(Phase::of_promotion(promotion), Phase::Succeeded | Phase::Superseded);
        history.push((
            promotion,
            if is_retriable { Some(can(Operation::Retry(String::new()), &promotion.name_any()).await?) } else { None },
        ));
    }
    let is_suspended = flow.config.spec.suspend == Some(true);
    let suspension = can(Operation::SuspendFlow(!is_suspended), &flow.name).await?;
    let promote = can(Operation::any_promotion(), &flow.name).await?;
    let release = if flow.summary.hold.is_some() { Some(can(Operation::Release, &flow.name).await?) } else { None };
    let shows_authors = call.may_list::<VectorPromotion>(&call.project).await?;
    let dialog = flow_dialogs::dialog(call, &flow).await?;

    let (now, marks, [source, target]) = (call.now(), marks(&flow).with(wording.as_ref()), flow.ends());
    let lead = html! {
        "Promotes from " (end_name(&source)) " to " (end_name(&target))
        (if requires_approval(&flow.config) { ", after approval." } else { ", automatically." })
    };
    let actions = html! {
        @if let Some(can) = &release { (Opener::new(call, "Release", "release", "").show(can)) }
        @if is_suspended { (Opener::new(call, "Resume", "resume", "").style("primary").show(&suspension)) }
        @else { (Opener::new(call, "Suspend", "suspend", "").picture("pause").show(&suspension)) }
        (Opener::new(call, "Promote another vector", "choose", "").picture("back").show(&promote))
    };
    let kept = format!("the last {} are kept", flow.config.spec.keep_last_promotions);
    let main = html! {
        (title(&flow.name, Some(state(&flow)), &lead, &actions))
        div.split.wide {
            div.stack {
                @if let Some(gates) = &gates { (policies::banner(gates)) }
                (summary(&flow, &explanation, now))
                @if let Some(gates) = &gates { (rollout::show(gates, &marks, now)) }
                @if !live.is_empty() {
                    (card("Candidates", &format!("newest first, compared with what {} runs", target.name), &html! {
                        ol.items { @for live in &live { (candidate(call, &flow, live, &explanation, &marks)) } }
                    }))
                }
                (card("History", &kept, &ended_promotions(call, &history, shows_authors, &marks)))
            }
            div.stack {
                (end(call, &flow, "Source", &source, &marks))
                (end(call, &flow, "Target", &target, &marks))
                @if let Some(gates) = &gates { (policies::cards(gates, now)) }
            }
        }
    };
    Ok(Page::object(call, "Flows", &explanation, main).with(dialog))
}

/// Says what the flow waits for and what happens next.
fn summary(flow: &Flow, explanation: &Fact, now: Timestamp) -> Html {
    let ([source, target], waiting) = (flow.ends(), flow.summary.waiting);
    let headline = match flow.summary.state {
        FlowState::Waiting if waiting == 1 => "1 promotion waits for approval.".to_owned(),
        FlowState::Waiting if waiting > 1 => format!("{} wait for approval.", plural(waiting, "promotion")),
        FlowState::Waiting if flow.summary.candidates.iter().any(|it| awaits_clearance(it)) => {
            format!("A promotion waits for the gates of {}.", target.name)
        }
        FlowState::Waiting => format!("A promotion waits until {} has served its vector.", source.name),
        FlowState::NotReady => "The flow is not ready.".to_owned(),
        FlowState::Blocked => "A promotion cannot reach its target.".to_owned(),
        FlowState::InProgress | FlowState::Ready => format!("A vector is on its way to {}.", target.name),
        FlowState::Suspended => "The flow is suspended.".to_owned(),
        FlowState::Failed => "The newest promotion has failed.".to_owned(),
        FlowState::Held => "The flow is held.".to_owned(),
        FlowState::Idle => "There is nothing to promote yet.".to_owned(),
        FlowState::InSync if flow.stage_state.is_some_and(StageState::is_unsettled) => {
            format!("{} asks for the vector of {}.", end_name(&target), end_name(&source))
        }
        FlowState::InSync => format!("{} has the vector of {}.", end_name(&target), end_name(&source)),
        _ => format!("{} does not have the vector of {}.", end_name(&target), end_name(&source)),
    };
    // The headline and the list of candidates say these already.
    let is_news = |fact: &&Fact| fact.state != FactState::Done && fact.reason != "Pinned";
    let facts: Vec<_> = about(explanation, &["drift", "refused", "next"]).into_iter().filter(is_news).collect();
    state(flow).0.callout(&html! {
        @if let Some(end) = failed_stage(flow) {
            div.lead { a.text href=(end_link(flow.project(), &end)) { (end_name(&end)) } " has failed." }
        }
        div.lead { (headline) }
        @for fact in &facts { div { @match flow.summary.hold.as_ref().filter(|_| fact.reason == "Held") {
            Some((_, overrule)) => {
                "Held by " (overrule.by) ", who chose another vector than that of " (source.name) ". The flow follows "
                (source.name) " again when you release it, or when " (source.name) " has a new vector."
            },
            None => (statement(fact, now)),
        } } }
        @if flow.summary.state == FlowState::Waiting && waiting > 1 {
            div { "The one that you approve supersedes the older ones when it starts." }
        } @else if flow.summary.state == FlowState::InSync && facts.is_empty() {
            div { "The next vector of " (source.name) " creates the next promotion." }
        }
    })
}

fn candidate(call: &Call, flow: &Flow, live: &Live<'_>, explanation: &Fact, marks: &Marks) -> Html {
    let (promotion, name, now) = (live.promotion, live.promotion.name_any(), call.now());
    let (look, word) = match Phase::of_promotion(promotion) {
        _ if live.approve.is_some() => (BLOCKED, "waits for"),
        Phase::InProgress | Phase::Ready => (ACTIVE, "under way, created"),
        Phase::Waiting => (WAITING, "waits for"),
        _ => (FAILED, "stuck, created"),
    };
    let facts = explanation.about("promotion").filter(|fact| fact.object.as_ref().is_some_and(|it| it.name == name));
    let waits = facts
        .flat_map(|fact| fact.about("wait"))
        .filter(|wait| wait.reason != "Approval" && (wait.reason != "Policy" || is_blank(&live.gates)));
    let is_first = flow.waiting().next().is_some_and(|first| Arc::ptr_eq(first, promotion));
    let approver = promotion.status.as_ref().and_then(|status| status.approval.as_ref());
    html! { li.item data-key=(name) aria-current=[is_first.then_some("true")] {
        (look.shape())
        div {
            div.row.wrap {
                b title=(name) { "#" (promotion.spec.sequence) }
                (marks.vector(&promotion.spec.vector))
                @if let Some(created) = promotion.creation_timestamp() {
                    span.dim { (word) " " (since(created.0, now)) @if word.ends_with("created") { " ago" } }
                }
                @if flow.summary.source_vector.as_ref() == Some(&promotion.spec.vector) {
                    span.tag { "on " (flow.config.spec.source.name) }
                }
                @if let Some(overrule) = Overrule::of(promotion) { span.tag { "chosen by " (overrule.by) } }
                @if approver.is_some() { span.tag { "approved" } }
            }
            (live.changes)
            @for wait in waits { p { (statement(wait, now)) } }
            (live.gates)
        }
        div.row {
            @if let Some(can) = &live.reject { (Opener::new(call, "Reject", "reject", &name).style("quiet").show(can)) }
            @if let Some(can) = &live.approve {
                (Opener::new(call, "Approve", "approve", &name).style(if is_first { "primary" } else { "" }).show(can))
            }
        }
    } }
}

/// Returns who approved or rejected a promotion, and their comment or reason.
fn decision(promotion: &VectorPromotion) -> Option<(&str, &str)> {
    let status = promotion.status.as_ref()?;
    if let Some(rejection) = &status.rejection {
        return Some((&rejection.rejected_by, &rejection.reason));
    }
    Some((
        &status.approval.as_ref()?.approved_by,
        konfidence_sdk_core::promotion::approval_comment(promotion).unwrap_or_default(),
    ))
}

fn ended_promotions(
    call: &Call,
    history: &[(&Arc<VectorPromotion>, Option<Can>)],
    shows_authors: bool,
    marks: &Marks,
) -> Html {
    if history.is_empty() {
        return nothing("No promotion has ended yet.");
    }
    let rows = html! { @for (promotion, retry) in history {
        @let ended = condition(conditions_of(promotion), condition_type::SUCCEEDED);
        @let decided = decision(promotion).filter(|_| shows_authors);
        @let (look, word) = result(promotion);
        tr data-key=(promotion.name_any()) {
            td { b title=(promotion.name_any()) { "#" (promotion.spec.sequence) } }
            td { (marks.vector(&promotion.spec.vector)) }
            td.wraps {
                span.row {
                    (look.line(&html! { (word) }))
                    @if let Some(can) = retry { (Opener::new(call, "Retry", "retry", &promotion.name_any()).style("quiet").show(can)) }
                }
                @match (decided, ended) {
                    (_, Some(ended)) if look == FAILED && word != "Rejected" => p.comment { (sentence(&ended.message)) },
                    (Some((_, comment)), _) if !comment.is_empty() => p.comment { (quoted(comment)) },
                    _ => {},
                }
            }
            td { @match (decided, Overrule::of(promotion)) {
                (Some((author, _)), _) => (person(author)),
                (None, Some(overrule)) if shows_authors => (person(&overrule.by)),
                (None, None) if is_automatic(promotion) => span.dim { "automatic" },
                _ => span.dim { "–" },
            } }
            td { @if let Some(ended) = ended { (at(ended.last_transition_time.0)) } }
        }
    } };
    table("Ended promotions", &["No.", "Vector", "Result", "Decided by", "Ended"], &rows)
}

fn is_automatic(promotion: &VectorPromotion) -> bool {
    !needs_approval(promotion) && !promotion.annotations().contains_key(konfidence_sdk::types::annotation::RETRIES)
}

fn result(promotion: &VectorPromotion) -> (Look, String) {
    let successor = promotion.status.as_ref().and_then(|status| status.superseded_by.as_deref()?.rsplit('-').next());
    match Phase::of_promotion(promotion) {
        Phase::Succeeded => (DONE, "Succeeded".into()),
        Phase::Superseded => (SKIPPED, successor.map_or("Superseded".into(), |it| format!("Superseded by #{it}"))),
        Phase::Rejected => (FAILED, "Rejected".into()),
        Phase::TimedOut => (FAILED, "Timed out".into()),
        _ => (FAILED, "Failed".into()),
    }
}

fn end(call: &Call, flow: &Flow, role: &str, end: &SourceRef, marks: &Marks) -> Html {
    let (vector, look, text) = end_state(flow, end, call.now());
    html! { section.card {
        header {
            h2 { (role) }
            a.text href=(end_link(&call.project, end)) {
                (if end.landscape.is_some() { "Stage " } else { "Template " }) (end_name(end))
            }
        }
        dl.body.pairs {
            dt { "Vector" } dd { (vector_link(call, marks, vector)) }
            dt { "State" } dd { (look.line(&text)) }
        }
    } }
}
