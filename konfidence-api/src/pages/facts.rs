//! Explanations on a page. Facts are laid out by their topic, not printed as a tree (W63).

use konfidence_sdk::Timestamp;
use konfidence_sdk::kernel::{Fact, FactState, Remedy};
use maud::{Html, html};

use super::parts::{Look, NEXT, card, is_blank};
use super::text::{countdown, sentence};
use crate::read::encode;

/// Returns the first time after `now` at which a fact of the tree changes by itself.
pub(super) fn earliest(fact: &Fact, now: Timestamp) -> Option<Timestamp> {
    let below = fact.facts.iter().filter_map(|fact| earliest(fact, now));
    below.chain(fact.until.filter(|until| *until > now)).min()
}

/// Returns the facts directly below `root` that have one of `topics`, in the order of the topics. If the explanation is
/// incomplete, the note that says so comes last.
pub(super) fn about<'a>(root: &'a Fact, topics: &[&'static str]) -> Vec<&'a Fact> {
    let found = topics.iter().chain(&["incomplete"]).flat_map(|topic| root.about(topic));
    found.chain((root.topic == "incomplete").then_some(root)).collect()
}

/// Returns the text of a fact without the label that the command line needs before it.
pub(super) fn plain(fact: &Fact) -> &str {
    let reason = fact.details.get("reason").and_then(|reason| reason.as_str()).unwrap_or(fact.reason);
    match fact.text.split_once(": ") {
        _ if (fact.topic, fact.state, fact.reason) == ("deployed", FactState::Note, "Pending") => {
            "nothing is deployed yet"
        }
        Some((label, text)) if label == fact.topic && fact.topic != "next" => text,
        Some((label, text)) if !reason.is_empty() && label.split(' ').next() == Some(reason) => text,
        _ => &fact.text,
    }
}

/// Shows a fact with the time that is left and the remedy.
pub(super) fn statement(fact: &Fact, now: Timestamp) -> Html {
    html! {
        (sentence(plain(fact)))
        @if let Some(until) = fact.until.filter(|until| *until > now) {
            " " span.nowrap { "In " b { (countdown(until, now)) } "." }
        }
        @for remedy in &fact.remedies { (button(remedy)) }
        @for remedy in fact.about("remedy") { p.dim { (statement(remedy, now)) } }
    }
}

/// Shows the button that opens the dialog of a remedy. If the user lacks the right, the dialog says so.
fn button(remedy: &Remedy) -> Html {
    let page = |namespace: &str, kind: &str, name: &str| format!("/p/{}/{kind}/{}", encode(namespace), encode(name));
    let of_run = |run: &str| format!("/upgrade/runs/{}", encode(run));
    let (label, page, dialog, of) = match remedy {
        Remedy::ResumeTemplate { namespace, template, .. } => {
            ("Resume", page(namespace, "templates", template), "resume", "")
        }
        Remedy::RefreshTemplate { namespace, template, .. } => {
            ("Refresh", page(namespace, "templates", template), "refresh", "")
        }
        Remedy::PromoteOrder { namespace, order, preparation, .. } => {
            ("Promote", page(namespace, "orders", order), "promote", &**preparation)
        }
        Remedy::ResumeConfig { namespace, config, .. } => ("Resume", page(namespace, "flows", config), "resume", ""),
        Remedy::RetryPromotion { namespace, config, promotion, .. } => {
            ("Retry", page(namespace, "flows", config), "retry", &**promotion)
        }
        Remedy::ApproveGroup { run, group, .. } => ("Approve", of_run(run), "approve", &**group),
        Remedy::ResumeRun { run, .. } => ("Resume", of_run(run), "resume", ""),
        Remedy::CancelRun { run, .. } => ("Cancel run", of_run(run), "cancel", ""),
        other => return html! { " " code { (other.command()) } },
    };
    html! { " " a.button.quiet href={ (page) "?dialog=" (dialog) "&of=" (encode(of)) } { (label) "…" } }
}

/// Shows what an object waits for and what happens next; nothing if no fact says either.
pub(super) fn waits(name: &str, facts: &[&Fact], now: Timestamp) -> Html {
    let is_idle = |fact: &&&Fact| fact.topic == "next" && fact.state == FactState::Done;
    let items = html! { @for fact in facts.iter().filter(|fact| !is_idle(fact)) {
        (if fact.topic == "next" { NEXT } else { Look::of(fact.state) }.item(&statement(fact, now)))
    } };
    if is_blank(&items) { items } else { card(name, "", &html! { ul.body.effects { (items) } }) }
}

/// Shows the first of `facts` as the headline of the page, and the others below it.
pub(super) fn callout(facts: &[&Fact], now: Timestamp) -> Html {
    html! { @if let Some((first, others)) = facts.split_first() {
        (Look::of(first.state).callout(&html! {
            div.lead { (statement(first, now)) }
            @for fact in others { div { (statement(fact, now)) } }
        }))
    } }
}
