//! What happens next to a Preparation: whether it is deployed at once, or what it waits for (K126).

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::FactState::{self, Active, Blocked, Note, Waiting};
use konfidence_sdk_core::kernel::{Fact, Reader};
use konfidence_sdk_core::store::{Key, Query};
use konfidence_types::pipeline::{Approval, ApprovedReason, Conditions, Mode, Order, Preparation};
use kube::core::ResourceExt;

use super::open::setback;
use super::{Pipelines, ViewStore, named};
use crate::gates::candidate::fallback;
use crate::gates::{Stage, approvals, short};
use crate::{Refusal, indexes};

/// The topics of the gates in an explanation, each with what a Preparation waits for while it is closed.
const GATES: [(&str, &str); 6] = [
    ("upstream", "the stages before it"),
    ("checks", "its checks"),
    ("approvals", "approval"),
    ("evidence", "its signed records"),
    ("backend", "its Environment"),
    ("window", "a window or the end of a freeze"),
];

/// Says what happens next to a Preparation of `order`, by default its candidate. Only reads.
///
/// The facts are a `target`, a `start` or each `wait`, and each `note` and `warning`, all with an `id` among their
/// details. There are none if no Preparation is named and there is no candidate.
///
/// # Errors
/// As [`Pipelines::explain`], and any error of the store.
pub async fn outlook<S: ViewStore + ?Sized>(
    store: &S,
    order: &Key<Order>,
    preparation: Option<&str>,
    now: Timestamp,
) -> Result<Vec<Fact>, Refusal> {
    let (read, namespace) = (Reader::cached(store), order.namespace());
    let mut all = Pipelines::load(&read, namespace).await?;
    let found = named(&all.orders, order.name()).ok_or_else(|| Refusal::OrderNotFound { order: order.clone() })?;
    let stage = all.stage(found);
    let candidate = all.next(&stage).filter(|(_, is_candidate)| *is_candidate).map(|(next, _)| next.name_any());
    let Some(name) = preparation.or(candidate.as_deref()) else { return Ok(Vec::new()) };
    let absent = || Refusal::PreparationNotFound { preparation: Key::new(namespace, name) };
    let mut counted = Preparation::clone(named(&all.preparations, name).ok_or_else(absent)?);

    // A vote that has just been cast is not in the status yet.
    let votes = read.list(&Query::<Approval>::within(namespace).by(indexes::APPROVALS_BY_PREPARATION, name)).await?;
    let tally = approvals::tally(Some(&counted), &votes.items);
    counted.status.get_or_insert_default().approval = tally.state;
    let counted = Arc::new(counted);
    // The first object of a name is the one that a view finds.
    all.preparations.insert(0, Arc::clone(&counted));
    let explanation = all.explain(order.name(), Some(name), now)?;

    let id = format!("Order/{} {name}", order.name());
    let version = counted.version().unwrap_or_else(|| short(&counted.spec.product_revision));
    let deployed = stage.serving().and_then(|it| it.deployed());
    let text = match deployed.filter(|entry| entry.sequence > counted.spec.sequence) {
        Some(newer) => format!("{} goes back from {} to {name} ({version})", order.name(), newer.preparation_name),
        None => format!("{name} ({version}) goes to {}", order.name()),
    };
    let target = fact("target", Note, &id, text);
    if deployed.is_some_and(|entry| entry.preparation_name == name) {
        return Ok(vec![target, fact("start", Active, &id, "it is deployed")]);
    }
    let is_candidate = candidate.as_deref() == Some(name);
    let mut facts = vec![target];
    facts.extend(all.closed_gates(&stage, &counted, &explanation));
    facts.extend(explanation.about("queue").filter(|_| !is_candidate).map(|queue| {
        if queue.remedies.is_empty() {
            fact("wait", Blocked, "queue", "it is not deployed").with([queue.clone()])
        } else {
            fact("wait", Blocked, "queue", "it waits to be promoted")
        }
    }));
    if facts.len() == 1 {
        facts.push(fact("start", Active, &id, "it is deployed at once"));
    } else if is_candidate && stage.order.mode() == Mode::Manual {
        facts.push(fact("note", Note, "queued", "it is queued, and can be withdrawn until it is deployed"));
    }
    let queued = stage.serving().and_then(|it| it.status.as_ref()?.queued_preparation_name.as_deref());
    let replaced = queued.filter(|other| is_candidate && *other != name);
    facts.extend(replaced.map(|other| fact("note", Note, "replaced", format!("it replaces {other} in the queue"))));
    facts.extend(setback(stage.history(), &counted).map(|text| fact("warning", Blocked, "setback", text)));
    facts.extend(explanation.about("outdated").map(|outdated| {
        let text = format!("the Preparation {}; only a newer one has the Order's present gates", outdated.statement());
        fact("warning", Blocked, "outdated", text)
    }));
    Ok(facts)
}

fn fact(topic: &'static str, state: FactState, id: &str, text: impl Into<String>) -> Fact {
    Fact::new(topic, state, text).detail("id", id)
}

impl Pipelines {
    /// Returns a `wait` for each gate of the explanation that holds the Preparation.
    fn closed_gates(&self, stage: &Stage, preparation: &Preparation, explanation: &Fact) -> Vec<Fact> {
        let goes_back = fallback(stage.history(), &self.preparations).is_some();
        // The controller seals the votes within a moment.
        let holds = |gate: &&Fact| {
            matches!(gate.state, Waiting | Blocked) && gate.reason != ApprovedReason::SealingApprovals.as_str()
        };
        let gates = GATES.into_iter().filter(|(topic, _)| !(goes_back && *topic == "window"));
        let closed = gates.filter_map(|(topic, what)| {
            let gate = explanation.about(topic).find(holds)?;
            let votes = || approvals::stored_verdict(preparation).message;
            let text = match gate.reason.parse() {
                Ok(ApprovedReason::AwaitingApprovals) => format!("it waits for {}", votes()),
                Ok(ApprovedReason::ChangesRequested) => format!("it waits for the {}", votes()),
                _ => format!("it waits for {what}"),
            };
            Some(fact("wait", gate.state, topic, text).until(gate.until))
        });
        let unready = (!preparation.is_ready()).then(|| fact("wait", Waiting, "ready", "it waits until it is Ready"));
        unready.into_iter().chain(closed).collect()
    }
}
