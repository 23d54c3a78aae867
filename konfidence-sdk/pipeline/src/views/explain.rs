//! The explanation of a stage: what it runs, and every gate of its next Preparation (K93).

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::private::{promote_order, why_not_open};
use konfidence_sdk_core::kernel::{Fact, FactState};
use konfidence_sdk_core::store::{Key, ObjectRef};
use konfidence_types::Condition;
use konfidence_types::pipeline::condition_type::{CHECKS_PASSED, QUEUED, READY, STARVED, UPSTREAM_DEPLOYED, VERIFIED};
use konfidence_types::pipeline::{
    AccessReason, ApprovedReason, BackendReason, ChecksReason, Conditions, EvidenceReason, Mode, Order, Preparation,
    QueuedReason, Serving, ServingReason, UpstreamReason,
};
use konfidence_types::policy::Outcome;
use kube::core::ResourceExt;

use super::{Pipelines, named, waiting_with};
use crate::Refusal;
use crate::backend::Barred;
use crate::gates::candidate::{candidate, is_own, lacking, newest};
use crate::gates::{Case, Cause, Gate, Stage, State, Witness, approvals, calendar, checks, evidence, short, upstream};
use crate::records::{Found, Request};

/// The reason of a fact that only the registry can confirm.
const NOT_CHECKED: &str = "NotChecked";

/// The witness of a viewer, who does not read the registry.
struct Unasked;

impl Witness for Unasked {
    fn ask(&self, _: &Request) -> Result<Found, Gate> {
        Err(Gate::new(State::Pending, EvidenceReason::SignatureMissing, "is not checked yet"))
    }
}

impl Pipelines {
    /// Describes what an Order runs, and the gates of `preparation`, also those behind a closed one.
    ///
    /// Without a name that is the candidate, or else the newest Ready Preparation unless it is deployed. The facts below
    /// the root have the topics `order`, `deployed`, `signing`, `queue`, `outdated`, `upstream` (with a `stage` each), `checks`, `approvals`,
    /// `evidence`, `backend` and `starved`.
    ///
    /// # Errors
    /// [`Refusal::OrderNotFound`], [`Refusal::PreparationNotFound`] and [`Refusal::ForeignPreparation`].
    pub fn explain(&self, order: &str, preparation: Option<&str>, now: Timestamp) -> Result<Fact, Refusal> {
        let key = Key::new(&*self.namespace, order);
        let stage =
            self.stage(named(&self.orders, order).ok_or_else(|| Refusal::OrderNotFound { order: key.clone() })?);
        let preparation = match preparation {
            Some(name) => {
                let (preparation, found) = (Key::new(&*self.namespace, name), named(&self.preparations, name));
                let found = found.ok_or_else(|| Refusal::PreparationNotFound { preparation: preparation.clone() })?;
                Some(
                    is_own(found, &stage.order)
                        .then_some(&**found)
                        .ok_or(Refusal::ForeignPreparation { preparation, order: key })?,
                )
            }
            None => self.next(&stage).map(|(next, _)| next),
        };
        let deployed = stage.serving().and_then(|serving| serving.deployed());
        let preparation = preparation.filter(|it| deployed.is_none_or(|entry| entry.preparation_name != it.name_any()));

        let mut facts: Vec<_> = trouble_of(&stage.order).into_iter().chain([running(&stage)]).collect();
        facts.extend(self.unsigned(&stage.order).map(|(unsigned, ready)| {
            let text =
                format!("signing: {} cannot be deployed until it is signed: {}", unsigned.name_any(), ready.message);
            Fact::new("signing", FactState::Waiting, text).object(ObjectRef::of(unsigned))
        }));
        let checks =
            deployed.and_then(|entry| entry.verification.as_ref()).filter(|it| it.outcome == Outcome::Inconclusive);
        facts.extend(
            checks.map(|it| Fact::new("verification", FactState::Active, format!("verification: {}", it.message))),
        );
        facts.push(self.queue(&stage, preparation));
        let differs =
            preparation.and_then(|it| Some(format!("outdated: {} {}", it.name_any(), outdated(&stage.order, it)?)));
        facts.extend(differs.map(|text| Fact::new("outdated", FactState::Note, text)));
        facts.extend(preparation.map(|preparation| self.gates(&stage, preparation, now)).unwrap_or_default());
        let by_urgency = [FactState::Failed, FactState::Blocked, FactState::Waiting, FactState::Active];
        let worst = by_urgency.into_iter().find(|it| facts.iter().any(|fact| fact.state == *it));
        let spec = &stage.order.spec;
        let (product, environment, mode) = (&spec.product_ref.name, &spec.environment_ref.name, stage.order.mode());
        let text =
            format!("Order {}/{order} of Product {product}, in Environment {environment}, {mode:?}", self.namespace);
        let root = Fact::new("stage", worst.unwrap_or(FactState::Done), text).object(ObjectRef::of(&*stage.order));
        Ok(root.detail("preparation", preparation.map(ResourceExt::name_any)).with(facts))
    }

    fn queue(&self, stage: &Stage, preparation: Option<&Preparation>) -> Fact {
        let requested = stage.serving().and_then(|serving| serving.spec.preparation_name.as_deref());
        let candidate = candidate(&stage.order, requested, stage.history(), &self.preparations);
        let Some(preparation) = preparation else {
            return match candidate {
                Ok(it) => Fact::new("queue", FactState::Note, format!("next: {} is queued", it.name_any())),
                Err(it) if it.reason == QueuedReason::NothingQueued.as_str() => {
                    Fact::new("queue", FactState::Done, "next: nothing is queued").reason(it.reason)
                }
                Err(it) => Fact::new("queue", FactState::Blocked, format!("next: {}", it.message)).reason(it.reason),
            };
        };
        let queued = waiting_with(stage, preparation).and_then(|serving| serving.condition(QUEUED));
        let order = stage.order.name_any();
        let is_newest =
            newest(&stage.order, &self.preparations).is_some_and(|it| it.name_any() == preparation.name_any());
        let mut remedy = None;
        let (progress, text) = match (candidate.map(|it| it.metadata.name == preparation.metadata.name), queued) {
            (Ok(true), Some(it)) if it.reason == QueuedReason::Recording.as_str() => {
                (FactState::Active, format!("has passed its gates, and {}", it.message))
            }
            (Ok(true), _) if !preparation.is_ready() => (FactState::Waiting, "is queued, and is not Ready yet".into()),
            (Ok(true), _) => (FactState::Waiting, "is queued, and is deployed once its gates are open".into()),
            _ if stage.order.mode() == Mode::Automatic && is_newest => {
                (FactState::Note, "is not deployed automatically".into())
            }
            _ if stage.order.mode() == Mode::Automatic => {
                (FactState::Note, "is not the newest Ready Preparation".into())
            }
            (Err(it), _) if it.reason != QueuedReason::NothingQueued.as_str() => {
                (FactState::Blocked, format!("is not promoted; the requested {}", it.message))
            }
            _ => {
                remedy = Some(promote_order(self.namespace.clone(), order, preparation.name_any()));
                (FactState::Blocked, "is not promoted".into())
            }
        };
        let (name, revision) = (preparation.name_any(), &preparation.spec.product_revision);
        let mut fact = Fact::new("queue", progress, format!("next: {name} (revision {}) {text}", short(revision)));
        fact.remedies.extend(remedy);
        fact.reason(queued.map_or("", reason_of)).object(ObjectRef::of(preparation)).detail("revision", &**revision)
    }

    fn gates(&self, stage: &Stage, preparation: &Preparation, now: Timestamp) -> Vec<Fact> {
        let (order, after) = (&*stage.order, &preparation.spec.promotion.after);
        let stages =
            after.iter().filter_map(|it| Some((it.order.clone(), self.stage(named(&self.orders, &it.order)?))));
        let stages: BTreeMap<_, _> = stages.collect();
        let environment = named(&self.environments, &order.spec.environment_ref.name).map(|it| &**it);
        let product = named(&self.products, &order.spec.product_ref.name).map(|it| &**it);
        let case = Case {
            order,
            history: stage.history(),
            preparation,
            product,
            environment,
            stages: &stages,
            pending: "",
            now,
        };
        let serving = waiting_with(stage, preparation);

        let evaluated = upstream::evaluate(&case, &Unasked);
        let mut whole = gate("upstream", &evaluated.gate, serving.and_then(|it| it.condition(UPSTREAM_DEPLOYED)));
        let is_verified = whole.state == FactState::Done;
        let parts = evaluated.stages.iter().map(|part| {
            let (name, soak) = (&part.after.order, part.after.soak_seconds);
            let mut fact = gate("stage", &part.gate, None);
            fact.text.clone_from(&part.gate.message);
            if part.gate.state == State::Pending {
                fact.text = format!(
                    "{name} has run the revision healthily{}",
                    if soak > 0 { format!(" for {soak}s") } else { String::new() }
                );
                if !is_verified {
                    fact.text.push_str(", by its history alone");
                }
                fact.state = if is_verified { FactState::Done } else { FactState::Note };
                fact.reason = if is_verified { UpstreamReason::Satisfied.as_str() } else { NOT_CHECKED };
            }
            let order = ObjectRef::named(&Key::<Order>::new(&*self.namespace, &**name));
            fact.object(order).until(part.until).detail("soakSeconds", soak)
        });
        whole.facts.extend(parts);
        // The stages repeat the message, unless it is about the Environment or a record.
        let summary = match whole.reason.parse() {
            _ if whole.reason == NOT_CHECKED => Some("the soaks are over, and the records are not checked yet"),
            Ok(UpstreamReason::Satisfied) if !whole.facts.is_empty() => Some("passed"),
            Ok(UpstreamReason::Soaking) => Some("waits for a soak"),
            Ok(UpstreamReason::NotDeployedUpstream) => Some("waits for a healthy deployment of the revision"),
            Ok(UpstreamReason::InvalidPipeline) => Some("the pipeline is invalid"),
            _ => None,
        };
        if whole.reason == UpstreamReason::PipelineRequired.as_str() {
            whole.text =
                whole.facts.iter().fold(whole.text.clone(), |text, part| text.replace(&format!("; {}", part.text), ""));
        }
        whole.text = summary.map_or(whole.text, |summary| format!("upstream: {summary}"));

        let mut facts = vec![
            whole.until(evaluated.until()),
            gate("checks", &checks::evaluate(&case, &Unasked).gate, serving.and_then(|it| it.condition(CHECKS_PASSED))),
            gate("approvals", &approvals::evaluate(preparation), None),
        ];
        // An attestation that cannot exist yet is no news behind the gate of approvals.
        let is_approved = approvals::evaluate(preparation).is_open();
        let unasked = || Gate::new(State::Pending, NOT_CHECKED, "");
        let signatures = if is_approved { evidence::evaluate(&case, &Unasked) } else { unasked() };
        facts.push(gate("evidence", &signatures, serving.and_then(|it| it.condition(VERIFIED))));
        facts.extend(backend(
            stage.serving().map(|it| &**it),
            environment.is_none().then_some(&order.spec.environment_ref.name),
        ));
        facts.extend(calendar(environment).verdicts(now).map(|(name, verdict)| {
            let progress = if verdict.is_open() {
                FactState::Done
            } else if verdict.until().is_some() {
                FactState::Waiting
            } else {
                FactState::Blocked
            };
            Fact::new("window", progress, format!("window: gate {name}: {}", why_not_open(&verdict).unwrap_or("open")))
                .until(verdict.until())
        }));
        let starved = serving.and_then(|it| it.condition(STARVED)).filter(|it| it.status == "True");
        facts.extend(starved.map(|it| Fact::new("starved", FactState::Blocked, format!("starved: {}", it.message))));
        facts
    }
}

/// Says how the gates of a Preparation differ from those that its Order has now, as the end of a sentence (K35).
fn outdated(order: &Order, preparation: &Preparation) -> Option<String> {
    let (now, then) = (order.gates().after, &preparation.spec.promotion.after);
    let kept = then.iter().filter(|it| !now.contains(it));
    let kept: Vec<_> = kept.map(crate::gates::candidate::as_gate).collect();
    lacking(order, preparation)
        .or_else(|| (!kept.is_empty()).then(|| format!("keeps {}, as it was rendered", kept.join(" and "))))
}

/// Describes a gate. If only the registry can tell, `stored` is what it last told the Serving.
fn gate(topic: &'static str, gate: &Gate, stored: Option<&Condition>) -> Fact {
    // A condition from before the end of a soak says nothing about the records.
    let history = [UpstreamReason::Soaking, UpstreamReason::NotDeployedUpstream, UpstreamReason::PipelineRequired];
    let stored = stored.filter(|it| history.iter().all(|reason| reason.as_str() != it.reason));
    let (status, reason, message) = match (gate.state, stored) {
        (State::Pending, None) => {
            let text = format!("{topic}: not checked yet; the Serving reads the registry when it gets there");
            return Fact::new(topic, FactState::Note, text).reason(NOT_CHECKED);
        }
        (State::Pending, Some(it)) => {
            ((it.status != "Unknown").then(|| it.status == "True"), reason_of(it), &it.message)
        }
        _ => (gate.status(), gate.reason, &gate.message),
    };
    let passes_by_itself = [
        UpstreamReason::Soaking.as_str(),
        UpstreamReason::NotDeployedUpstream.as_str(),
        ApprovedReason::SealingApprovals.as_str(),
    ];
    let state = match status {
        Some(true) => FactState::Done,
        Some(false) if !passes_by_itself.contains(&reason) && gate.cause != Some(Cause::Unwritten) => {
            FactState::Blocked
        }
        _ => FactState::Waiting,
    };
    Fact::new(topic, state, format!("{topic}: {message}")).reason(reason)
}

fn backend(serving: Option<&Serving>, missing_environment: Option<&String>) -> Option<Fact> {
    let stored = serving.and_then(|serving| serving.condition(READY));
    let stored =
        stored.and_then(|ready| Some(Barred { reason: ready.reason.parse().ok()?, message: ready.message.clone() }));
    let barred = missing_environment.map(|name| Barred::without_environment(name)).or(stored)?;
    Some(
        Fact::new("backend", FactState::Blocked, format!("backend: {}", barred.message)).reason(barred.reason.as_str()),
    )
}

/// Describes why an Order renders nothing.
fn trouble_of(order: &Order) -> Option<Fact> {
    let ready = order.condition(READY).filter(|ready| ready.status != "True")?;
    let state = if ready.status == "False" { FactState::Blocked } else { FactState::Active };
    let reason =
        ready.reason.parse().map_or_else(|_| reason_of(ready), konfidence_types::pipeline::OrderReason::as_str);
    Some(Fact::new("order", state, format!("rendering: {}", ready.message)).reason(reason))
}

fn running(stage: &Stage) -> Fact {
    let Some((serving, entry)) = stage.serving().and_then(|serving| Some((serving, serving.deployed()?))) else {
        return Fact::new("deployed", FactState::Note, "deployed: nothing yet").reason(ServingReason::Pending.as_str());
    };
    let name = format!("{} (revision {})", entry.preparation_name, short(&entry.product_revision));
    let (progress, text) = match serving.condition(READY) {
        Some(ready) if ready.reason.parse::<BackendReason>().is_ok() => {
            (FactState::Blocked, format!("{name}; {}", ready.message))
        }
        Some(ready) if ready.status == "True" => (FactState::Done, ready.message.clone()),
        Some(ready) if ready.status == "False" => (FactState::Failed, ready.message.clone()),
        ready => (FactState::Active, ready.map_or(name, |ready| ready.message.clone())),
    };
    Fact::new("deployed", progress, format!("deployed: {text}"))
        .reason(serving.condition(READY).map_or("", reason_of))
        .object(ObjectRef::of(&**serving))
        .detail("preparation", &*entry.preparation_name)
        .detail("revision", &*entry.product_revision)
        .detail("healthyTime", entry.healthy_time.as_ref().map(|time| time.0.to_string()))
}

/// Returns the reason of a Serving's condition, or nothing for one that this version does not know.
fn reason_of(condition: &Condition) -> &'static str {
    let reason = &condition.reason;
    (reason.parse().map(UpstreamReason::as_str))
        .or_else(|_| reason.parse().map(ChecksReason::as_str))
        .or_else(|_| reason.parse().map(EvidenceReason::as_str))
        .or_else(|_| reason.parse().map(AccessReason::as_str))
        .or_else(|_| reason.parse().map(QueuedReason::as_str))
        .or_else(|_| reason.parse().map(ServingReason::as_str))
        .or_else(|_| reason.parse().map(BackendReason::as_str))
        .unwrap_or_default()
}
