//! A rollout on a page: its steps, the shares, and a plot of each query against its limits.

use konfidence_sdk::Timestamp;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::types::policy::{Outcome, PREVIEW_HEADER};
use konfidence_sdk_core::policy::{Reading, RolloutState, StageGates};
use maud::{Html, html};

use super::parts::{ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, WAITING, card, meter};
use super::policies::{self, stage_link};
use super::text::{Marks, at, countdown, sentence, span};

pub(super) fn show(gates: &StageGates, marks: &Marks, now: Timestamp) -> Html {
    let dialog = |name: &str| format!("{}?dialog={name}", stage_link(&gates.stage));
    html! {
        @if !gates.holding_traffic.is_empty() {
            (card("Waits for traffic", "the vector is deployed", &html! { div.body { (policies::list(&gates.holding_traffic, Some((&gates.stage, "")), now)) } }))
        }
        @if let Some(rollout) = &gates.rollout { (card("Rollout", &gates.stage.to_string(), &html! {
            div.body.stack { (state(rollout, marks, now)) }
            footer {
                @if rollout.ends.is_some() && !rollout.is_in_place && !rollout.is_watched { span.grow.dim.small { "Preview with " code { (preview(gates, rollout)) } } } @else { span.grow {} }
                @if rollout.is_aborted { a.button href=(dialog("retry")) { "Retry…" } }
                @if rollout.failure.is_none() && !rollout.is_watched {
                    @if rollout.pause.is_none() && rollout.steps.len() >= usize::try_from(rollout.step).unwrap_or(0) {
                        a.button href=(dialog("pause")) { "Pause…" }
                    }
                    a.button href=(dialog("abort")) { "Abort…" }
                }
                @if rollout.awaits_approval { a.button.primary href=(dialog("continue")) { "Continue…" } }
            }
        })) }
    }
}

fn preview(gates: &StageGates, rollout: &RolloutState) -> String {
    if rollout.is_blue_green {
        return format!("konfidence preview stage/{} -n {}", gates.stage, gates.stage.project);
    }
    format!("{PREVIEW_HEADER}: {}", rollout.preview.as_ref().unwrap_or(&rollout.id))
}

/// Shows the five steps of a release that runs side by side, and its workloads (D66).
pub(super) fn release(release: &Fact) -> Html {
    let now = release.facts.iter().find(|step| matches!(step.state, FactState::Active | FactState::Failed));
    card(
        "Release",
        &release.text,
        &html! { div.body.stack {
            ol.row.wrap aria-label="Steps of the release" { @for step in &release.facts {
                @let name = step.details.get("name").and_then(|name| name.as_str()).unwrap_or_default();
                li aria-current=[(Some(step) == now).then_some("step")] { (Look::of(step.state).badge(name)) }
            } }
            p { (sentence(&now.map_or("all steps are done".into(), |step| format!("step {}", step.text)))) }
        } },
    )
}

pub(super) fn state(rollout: &RolloutState, marks: &Marks, now: Timestamp) -> Html {
    let look = if rollout.failure.is_some() {
        FAILED
    } else if rollout.awaits_approval {
        BLOCKED
    } else {
        ACTIVE
    };
    html! {
        ol.row.wrap aria-label="Steps" { @for (number, step) in (1..).zip(&rollout.steps) {
            @let look = match rollout.step - number { 1.. => DONE, 0 => look, _ => NOTE };
            li aria-current=[(number == rollout.step).then_some("step")] { (look.badge(&if step.traffic == 0 { "Preview".into() } else { format!("{}%", step.traffic) })) }
        } }
        @if rollout.is_unobserved && rollout.failure.is_none() {
            p { (marks.vector(&rollout.vector)) " " (rollout.position()) "." }
        } @else {
            div {
                div.row.wrap.shares {
                    (marks.vector(&rollout.vector)) b { (rollout.traffic) "%" }
                    @if let Some(active) = &rollout.active { span.end.row { (marks.vector(active)) b { (100 - rollout.traffic) "%" } } }
                }
                (meter("Share of the new vector", 100, &[("active", rollout.traffic.into())]))
            }
        }
        p {
            @if let Some(text) = rollout.failure.as_ref().or(rollout.waits_for.as_ref()) { (sentence(text)) " " }
            @if let Some(end) = rollout.ends.filter(|end| *end > now) { (if rollout.is_watched { "The vector is active, and its checks go on for " } else { "The step lasts another " }) b { (countdown(end, now)) } ". " }
            @if let Some(pause) = &rollout.pause { (sentence(pause)) " " }
            @if rollout.awaits_approval { "It needs an approver. " }
            @if let Some(deadline) = rollout.deadline { span.dim { "It times out at " (at(deadline)) "." } }
        }
        @if !rollout.checks.is_empty() { ul.effects aria-label="Checks" { @for check in &rollout.checks {
            @let look = match check.outcome { Outcome::Passed => DONE, Outcome::Failed => FAILED, _ => WAITING };
            @let is_said = check.outcome == Outcome::Failed && rollout.failure.as_ref().is_some_and(|it| it.contains(&check.message));
            (look.item(&html! { b { (check.name) } @if !is_said { p { (sentence(&check.message)) } } (plot(check)) }))
        } } }
    }
}

fn plot(check: &Reading) -> Html {
    let (Some(first), Some(last)) = (check.points.first(), check.points.last()) else { return html! {} };
    let values = check.points.iter().map(|point| point.1).chain(check.min).chain(check.max);
    let (low, high) = values.fold((0.0_f64, f64::MIN_POSITIVE), |(low, high), value| (low.min(value), high.max(value)));
    let y = |value: f64| format!("{:.1}", 90.0 - 80.0 * (value - low) / (high - low));
    let x = |time: i64| 990 - (last.0 - time) * 980 / (last.0 - first.0).max(1);
    let points: Vec<_> = check.points.iter().map(|(time, value)| format!("{},{}", x(*time), y(*value))).collect();
    let limits = [("at least", check.min), ("at most", check.max)]
        .into_iter()
        .filter_map(|(word, limit)| Some(format!("{word} {}", limit?)));
    let caption = format!("Last value {}; it has to be {}", last.1, limits.collect::<Vec<_>>().join(" and "));
    let (top, length) = (if high > f64::MIN_POSITIVE { high } else { 0.0 }, span(last.0 - first.0));
    html! { div.axes {
        div.values.dim.small aria-hidden="true" { span { (rounded(top)) } span { (rounded(low)) } }
        svg.plot viewBox="0 0 1000 100" preserveAspectRatio="none" role="img" aria-label=(caption) {
            @for limit in check.min.into_iter().chain(check.max) { path.limit d={ "M0," (y(limit)) "H1000" } {} }
            path d={ "M" (points.join("L")) } {}
            path.dots d={ "M" (points.join("h0M")) "h0" } {}
        }
        div.times.dim.small aria-hidden="true" { span { @if first.0 < last.0 { (length) " earlier" } } span { "last value" } }
        }
        p.dim.small aria-hidden="true" { (caption) "." }
    }
}

/// Returns a value with three significant digits.
fn rounded(value: f64) -> f64 {
    format!("{value:.2e}").parse().unwrap_or(value)
}
