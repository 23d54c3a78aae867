//! What the pages of pipelines share: revisions, the state of a stage, gates, and the next Preparation (W125, W126).

use konfidence_sdk::kernel::Fact;
use konfidence_sdk::types::pipeline::condition_type::QUEUED;
use konfidence_sdk::types::pipeline::{Conditions, Decision, Mode, Preparation, Serving};
use konfidence_sdk::{ResourceExt, Timestamp};
use konfidence_sdk_pipeline::{GraphStage, NextPreparation, OpenPromotion, Pipelines};
use maud::{Html, html};

use super::facts::plain;
use super::parts::{ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, Opener, link, meter};
use super::text::{Marks, at, countdown, sentence, short};
use crate::act::{Action, Operation};
use crate::problem::Answer;
use crate::read::{Call, named};

pub(super) const QUEUE: Look = Look { tone: "active", icon: "waiting" };

/// The gates in their order: the topic of each one's fact, and its name.
const GATES: [(&str, &str); 8] = [
    ("outdated", "Older gates"),
    ("upstream", "Upstream"),
    ("checks", "Checks"),
    ("approvals", "Approvals"),
    ("evidence", "Evidence"),
    ("backend", "Backend"),
    ("window", "Window"),
    ("starved", "Starved"),
];

/// Returns the marks of a Product's revisions, which show the version of each.
pub(super) fn marks(all: &Pipelines, product: &str) -> Marks {
    let own = all.preparations.iter().filter(|it| {
        named(&all.orders, &it.spec.order_name).is_some_and(|order| order.spec.product_ref.name == product)
    });
    let mut marks = Marks::new([]);
    marks.versions =
        own.filter_map(|it| Some((short(&it.spec.product_revision).into(), it.version()?.into()))).collect();
    marks
}

pub(super) fn revision_of(open: &OpenPromotion) -> Html {
    html! { @if let Some(version) = &open.version { code { (version) } " " } code.dim { (short(&open.revision)) } }
}

pub(super) fn preparation_link(project: &str, name: &str) -> Html {
    html! { a.text href=(link(project, "preparations", name)) { (name) } }
}

/// Returns the Preparation that a Serving has queued, and `Queued` with the gate that holds it.
pub(super) fn queued(serving: &Serving) -> Option<(&str, String)> {
    let name = serving.status.as_ref()?.queued_preparation_name.as_deref()?;
    let gate = serving.condition(QUEUED).map_or("", |queued| queued.reason.trim_start_matches("WaitingFor"));
    Some((name, format!("Queued · {}", gate.to_lowercase())))
}

/// Returns how the deployment of a stage is.
pub(super) fn health(stage: &GraphStage) -> (Look, Html) {
    match stage.healthy_time {
        _ if stage.is_degraded => (FAILED, html! { "Degraded" }),
        _ if stage.has_failed => (FAILED, html! { "Not ready" }),
        _ if stage.is_paused => (ACTIVE, html! { "Not healthy now" }),
        Some(time) => (DONE, html! { "Healthy since " (at(time)) }),
        None if stage.preparation.is_some() => (ACTIVE, html! { "Deploying" }),
        None => (NOTE, html! { "Not deployed" }),
    }
}

pub(super) fn look_of(next: &NextPreparation) -> Look {
    match next.line {
        "Waits for approvals" => BLOCKED,
        "Not promoted" => NOTE,
        _ => QUEUE,
    }
}

/// Shows a line for each gate, and one for each upstream stage with the end of its soak.
pub(super) fn gates(explanation: &Fact, now: Timestamp) -> Html {
    html! { ol.items { @for (topic, name) in GATES { @for gate in explanation.about(topic) {
        li.gate {
            (Look::of(gate.state).shape())
            b { (name) }
            div {
                p { (sentence(plain(gate))) }
                @for stage in gate.about("stage") { div.upstream { p { (sentence(&stage.text)) } (soak(stage, now)) } }
            }
        }
    } } } }
}

fn soak(stage: &Fact, now: Timestamp) -> Html {
    let seconds = stage.details.get("soakSeconds").and_then(serde_json::Value::as_i64).unwrap_or_default();
    html! { @if let Some(end) = stage.until.filter(|end| *end > now) {
        @let passed = seconds - end.duration_since(now).as_secs();
        (meter(&format!("{passed} of {seconds} seconds"), seconds, &[("active", passed)]))
        span.row.wrap.small.dim {
            "Soak of " (exactly(seconds))
            span.end { "ends at " (at(end)) ", in " b { (countdown(end, now)) } }
        }
    } }
}

/// Returns a duration in the largest unit that loses nothing.
pub(super) fn exactly(seconds: i64) -> String {
    let fitting = [(3600, "h"), (60, "min")].into_iter().find(|(size, _)| seconds > 0 && seconds % size == 0);
    fitting.map_or_else(|| format!("{seconds} s"), |(size, unit)| format!("{} {unit}", seconds / size))
}

/// Returns the buttons for a Preparation: Review while votes are open, and Withdraw or Promote in a `Manual` stage.
pub(super) async fn steps(call: &Call, all: &Pipelines, preparation: &Preparation, is_next: bool) -> Answer<Html> {
    let (name, order) = (preparation.name_any(), &preparation.spec.order_name);
    let serving = named(&all.servings, order);
    let can = async |operation, name: &str| Action::new(operation, &call.project, name).can(call).await;
    let is_deployed = serving.and_then(Serving::deployed).is_some_and(|entry| entry.preparation_name == name);
    let is_requested = serving.is_some_and(|serving| serving.spec.preparation_name.as_ref() == Some(&name));
    let is_manual = named(&all.orders, order).is_some_and(|order| order.mode() == Mode::Manual);
    let is_sealed = preparation.approval().is_some_and(|votes| votes.sealed_time.is_some());

    let review = if is_next && preparation.spec.promotion.approvals.is_some() && !is_sealed {
        Some(can(Operation::Vote(Decision::Approve, String::new()), &name).await?)
    } else {
        None
    };
    let is_first = is_next && review.as_ref().is_none_or(|review| !review.allowed);
    let request = match (is_manual && !is_deployed, is_requested) {
        (false, _) => html! {},
        (true, true) => Opener::new(call, "Withdraw", "withdraw", order).show(&can(Operation::Withdraw, order).await?),
        (true, false) => Opener::new(call, "Promote", "promote", &name)
            .style(if is_first { "primary" } else { "" })
            .show(&can(Operation::PromoteOrder(Some(name.clone())), order).await?),
    };
    Ok(
        html! { (request) @if let Some(can) = &review { (Opener::new(call, "Review", "approve", &name).style("primary").show(can)) } },
    )
}

/// Shows the Preparation that an explanation of a stage is about, with its gates; nothing if all is deployed.
pub(super) async fn next_preparation(call: &Call, all: &Pipelines, explanation: &Fact) -> Answer<Html> {
    let name = explanation.details.get("preparation").and_then(|name| name.as_str()).unwrap_or_default();
    let Some(preparation) = named(&all.preparations, name) else { return Ok(html! {}) };
    let queue = named(&all.servings, &preparation.spec.order_name).and_then(queued).filter(|it| it.0 == name);
    let steps = steps(call, all, preparation, true).await?;
    Ok(html! { section.card data-key="next" {
        header.wrap {
            h2 { "Next Preparation" }
            (preparation_link(&call.project, name))
            @match queue { Some((_, line)) => (QUEUE.badge(&line)), None => (NOTE.badge("Not promoted")) }
            span.row.end { (steps) }
        }
        (gates(explanation, call.now()))
    } })
}
