//! The gates of a Stage on a page: their list with the votes, the banner of a freeze, and the coming week.

use konfidence_sdk::Timestamp;
use konfidence_sdk::policy::{GateKind, GateState, StageGates, StageName};
use konfidence_sdk::types::SourceRef;
use maud::{Html, html};

use super::links::end_link;
use super::parts::{BLOCKED, DONE, Look, NOTE, SKIPPED, WAITING, card, nothing, person};
use super::text::{at, countdown, quoted, sentence};
use crate::read::encode;

const WEEK: i64 = 7 * 24 * 3600;
/// Maximum number of open times that are listed below their picture.
const MAX_TIMES: usize = 7;

pub(super) fn stage_link(stage: &StageName) -> String {
    end_link(&stage.project, &SourceRef::stage(&stage.landscape, &stage.name))
}

fn look(gate: &GateState) -> (Look, &'static str) {
    match gate.until {
        _ if gate.is_open => (DONE, "open"),
        _ if gate.overridden.is_some() => (SKIPPED, "closed, overridden"),
        Some(_) => (WAITING, "closed"),
        None => (BLOCKED, "closed"),
    }
}

/// Lists gates. With `subject`, a Stage and a promotion, each closed one offers its override.
pub(super) fn list(gates: &[GateState], subject: Option<(&StageName, &str)>, now: Timestamp) -> Html {
    html! { @if !gates.is_empty() { ul.effects.gates aria-label="Gates" { @for gate in gates {
        @let (look, word) = look(gate);
        (look.item(&html! {
            div.row.wrap {
                b { (gate.name) } span.dim { (word) }
                @for voter in gate.votes.iter().flat_map(|votes| &votes.voters) { (person(voter)) }
                @if let Some((stage, promotion)) = subject.filter(|_| !gate.passes()) {
                    a.text href={ (stage_link(stage)) "?dialog=override&of=" (encode(promotion)) "&in=" (encode(&gate.name)) } {
                        "Override…" span.unseen { " " (gate.name) }
                    }
                }
            }
            p {
                (sentence(&gate.message))
                @if let Some(until) = gate.until.filter(|until| *until > now) { " " span.nowrap { "In " b { (countdown(until, now)) } "." } }
                @if let Some(overriders) = gate.overriders.as_ref().filter(|_| !gate.passes()) { " It can be overridden by " (overriders) "." }
            }
            @if let Some(it) = &gate.overridden { p.comment { (it.by) ", until " (at(it.until)) ": " (quoted(&it.reason)) } }
        }))
    } } } }
}

/// Shows what closes a Stage for everyone: a freeze, or a policy that is missing or invalid.
pub(super) fn banner(gates: &StageGates) -> Html {
    let stage = &gates.stage;
    html! { @for gate in gates.gates.iter().filter(|gate| !gate.is_open && matches!(gate.kind, GateKind::Freeze | GateKind::BuiltIn)) {
        div.callout.blocked role="status" data-key={ "banner " (stage) (gate.policy) (gate.name) } {
            (BLOCKED.shape())
            div {
                div.lead { (crate::read::stage_title(&stage.landscape, &stage.name)) (if gate.reason == "Frozen" { " is frozen." } else { " is closed." }) }
                div {
                    (sentence(&gate.message))
                    @if let Some(target) = gate.frozen_target(stage) {
                        " " a.button.quiet href={ (stage_link(stage)) "?dialog=unfreeze&in=" (crate::act::Extent::of(&target).parameter()) } { "Unfreeze…" }
                    }
                    @if let Some(remedy) = &gate.remedy { " " code { (remedy.command()) } }
                }
            }
        }
    } }
}

/// Shows what the policies of a Stage ask for, and when its windows are open.
pub(super) fn cards(gates: &StageGates, now: Timestamp) -> Html {
    let (timed, others): (Vec<_>, Vec<_>) =
        gates.gates.iter().cloned().partition(|it| matches!(it.kind, GateKind::Window | GateKind::Freeze));
    let second = |time: Timestamp| time.as_second() - now.as_second();
    html! {
        @if !gates.gates.is_empty() { (card("Gates", &gates.policies.join(", "), &html! { div.body {
            @if !gates.is_enforced { p { (WAITING.line(&html! { "The controller has not enforced this yet." })) } }
            (list(&timed, None, now))
            @if !others.is_empty() { ul.effects.gates { @for gate in &others { (NOTE.item(&html! { b { (gate.name) } p { (sentence(&gate.message)) } })) } } }
        } })) }
        @if !timed.is_empty() { (card("Coming week", "when changes are allowed", &html! {
            @if gates.open_times.is_empty() { (nothing("No change is allowed in the next seven days.")) } @else { div.body {
                svg.meter.done viewBox={ "0 0 " (WEEK) " 1" } preserveAspectRatio="none" aria-hidden="true" {
                    @for (from, until) in &gates.open_times { rect x=(second(*from)) width=(second(*until) - second(*from)) {} }
                }
                ul.effects.gates { @for (from, until) in gates.open_times.iter().take(MAX_TIMES) { li {
                    @if *from <= now { "Now" } @else { (at(*from)) }
                    @if second(*until) < WEEK - 1 { " to " (at(*until)) } @else { " and onwards" }
                } } }
            } }
        })) }
    }
}
