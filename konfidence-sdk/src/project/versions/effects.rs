//! The wording of an outlook. Each text is a clause in the present tense, so it fits before and after its operation.
//!
//! An app's users know versions and stages, so its texts have no flows and no sequence numbers.

use std::sync::Arc;

use konfidence_sdk_core::list;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::{ROLLBACK_FROM, in_git};
use konfidence_sdk_core::marks::{Marked, ROLLBACK, is_rolled_back};
use konfidence_sdk_core::policy::{GateKind, GateState, RolloutState, StageGates};
use konfidence_sdk_core::promotion::{Overrule, Phase, requires_approval};
use konfidence_sdk_core::release::eligibility::consent::version_of;
use konfidence_sdk_core::release::versions::in_words;
use konfidence_sdk_git::project::internal::{Concerns, LandscapeStage};
use konfidence_types::{SourceRef, Stage, VectorPromotion, VectorPromotionConfig};
use kube::ResourceExt;

use super::internal::{is_of_app, is_through_git};
use crate::kernel::FactState::{self, Active, Blocked, Failed, Note, Waiting};
use crate::kernel::{Fact, Remedy};
use crate::project::Place;

/// Returns a fact of an outlook. `id` identifies it, and never has a time, a comment or a count.
pub fn effect(topic: &'static str, state: FactState, id: impl Into<String>, text: impl Into<String>) -> Fact {
    Fact::new(topic, state, text).detail("id", id.into())
}

pub(super) fn note(id: impl Into<String>, text: impl Into<String>) -> Fact {
    effect("note", Note, id, text)
}

/// Returns the version of `vector` as the users of `stage` know it. An app's only component is not named.
pub fn version_in(stage: &Stage, vector: &str) -> String {
    let Some(named) = Ledger::of(stage).name(vector) else { return version_of(vector).into() };
    let own = named.strip_prefix(&format!("{} ", stage.name_any())).filter(|rest| !rest.contains(' '));
    own.unwrap_or(&named).into()
}

/// Returns a `warning` for each danger to data and each lost hotfix that the review of `vector` has. Whoever lets a
/// release start may not be the one who has approved it.
pub(super) fn risks(vector: &str, landscape: &str, stage: &Arc<Stage>, source: Option<&LandscapeStage>) -> Vec<Fact> {
    if !is_through_git(stage) {
        return Vec::new();
    }
    let Concerns { dangers, hotfixes, .. } =
        Concerns::of(vector, &LandscapeStage::new(landscape, stage.clone()), source);
    let id = format!("risk {landscape}/{}", stage.name_any());
    dangers.into_iter().chain(hotfixes).map(|text| effect("warning", Blocked, &id, text).reason("Risk")).collect()
}

/// Returns a `wait` for each closed freeze or window, which hold whatever comes to the Stage.
pub(super) fn closed_to_all(gates: &StageGates) -> Vec<Fact> {
    closed_gates(gates.gates.iter().filter(|gate| matches!(gate.kind, GateKind::Freeze | GateKind::Window)))
}

/// Returns a `wait` for each name among the `gates` that do not pass, with those gates below it.
pub(super) fn closed_gates<'a>(gates: impl IntoIterator<Item = &'a GateState>) -> Vec<Fact> {
    let mut waits = Vec::<Fact>::new();
    let closed: Vec<_> = gates.into_iter().filter(|gate| !gate.passes()).collect();
    for gate in &closed {
        let has_peer = closed.iter().any(|other| other.votes.is_some() && other.name != gate.name);
        match waits.iter_mut().find(|wait| wait.details["id"] == *gate.name) {
            Some(wait) => wait.facts.push(gate.fact()),
            None => waits.push(closed_gate(gate, has_peer)),
        }
    }
    waits
}

/// If the gate `has_peer` that counts votes too, the sentence names it, because one approval may count for both.
fn closed_gate(gate: &GateState, has_peer: bool) -> Fact {
    let awaited = match (&gate.votes, gate.kind) {
        (Some(votes), _) => {
            let place = if has_peer { format!(" at the gate {}", gate.name) } else { String::new() };
            format!("{} more approval{}{place}", votes.missing, if votes.missing == 1 { "" } else { "s" })
        }
        (_, GateKind::Freeze | GateKind::Window) => {
            let overriders = gate.overriders.as_ref().map(|them| format!(" or {them}")).unwrap_or_default();
            let until = gate.until.map(|until| format!(", or until {until:.0}")).unwrap_or_default();
            format!("a gatekeeper{overriders}{until}")
        }
        _ => format!("the gate {}", gate.name),
    };
    let opens_by_itself = gate.until.is_some() || gate.reason == "RolloutRunning" || gate.kind == GateKind::ServedIn;
    let state = if opens_by_itself { Waiting } else { Blocked };
    let mut wait = effect("wait", state, &gate.name, format!("it waits for {awaited}")).reason(gate.reason);
    wait.remedies.extend(gate.remedy.clone().filter(|_| gate.votes.is_some()));
    wait.until(gate.until).with([gate.fact()])
}

/// The Stage that an outlook is about.
pub(super) struct Destination<'a> {
    place: Place<'a>,
    /// `None`: it does not exist.
    stage: Option<&'a Stage>,
    is_app: bool,
}

impl<'a> Destination<'a> {
    pub(super) fn new(place: Place<'a>, stage: Option<&'a Stage>) -> Self {
        Self { place, stage, is_app: stage.is_some_and(is_of_app) }
    }

    fn version(&self, vector: &str) -> String {
        self.stage.map_or_else(|| version_of(vector).into(), |stage| version_in(stage, vector))
    }

    fn title(&self) -> String {
        let Place { landscape, name } = self.place;
        if landscape == name { name.into() } else { format!("{name} in {landscape}") }
    }

    fn source<'s>(&self, source: &'s SourceRef) -> &'s str {
        source.landscape.as_deref().filter(|_| self.is_app).unwrap_or(&source.name)
    }

    fn release(&self, vector: &str) -> String {
        let (Place { landscape, name }, version) = (self.place, self.version(vector));
        if self.is_app {
            format!("the release of {name} {version} to {landscape}")
        } else {
            format!("the release of {version} to {}", self.title())
        }
    }

    fn about(&self, topic: &'static str, state: FactState, vector: &str, text: String) -> Fact {
        effect(topic, state, format!("{} {vector}", self.place), text).detail("vector", vector)
    }

    /// Says what `vector` replaces: `from`, or else what the Stage has.
    fn change(&self, verb: &str, from: Option<String>, vector: &str) -> String {
        let from = from.or_else(|| self.stage.map(|stage| in_git(stage).unwrap_or_else(|| stage.spec.vector.clone())));
        let from = from.filter(|from| !from.is_empty() && from != vector);
        let from = from.map(|from| format!(" from {}", self.version(&from))).unwrap_or_default();
        format!("{} {verb}{from} to {}", self.title(), self.version(vector))
    }

    pub(super) fn target(&self, promotion: &VectorPromotion) -> Fact {
        let (spec, verb) = (&promotion.spec, if promotion.has(&ROLLBACK) { "goes back" } else { "goes" });
        let change = self.change(verb, promotion.value(&ROLLBACK_FROM), &spec.vector);
        let text = match promotion.status {
            _ if self.is_app => change,
            Some(_) => format!("{change}, with promotion #{}", spec.sequence),
            None => format!("{change}; the promotion becomes #{}", spec.sequence),
        };
        self.about("target", Note, &spec.vector, text)
    }

    pub(super) fn rollout(&self, vector: &str) -> Fact {
        self.about("target", Note, vector, format!("{} asks for {}", self.title(), self.version(vector)))
    }

    pub(super) fn start(&self, vector: &str) -> Fact {
        self.about("start", Active, vector, format!("{} starts at once", self.release(vector)))
    }

    pub(super) fn after_source(&self, promotion: &VectorPromotion) -> Fact {
        let (vector, source) = (&promotion.spec.vector, self.source(&promotion.spec.source));
        self.about(
            "note",
            Note,
            vector,
            format!("{} starts once it has run long enough in {source}", self.release(vector)),
        )
    }

    /// Says whose `warning` it is, for a list of several Stages.
    pub(super) fn naming(&self, mut warning: Fact) -> Fact {
        warning.text = format!("for {}, {}", self.title(), warning.text);
        warning
    }

    pub(super) fn offered(&self, vector: &str) -> Fact {
        self.about("note", Note, vector, format!("{} starts once its gates are open", self.release(vector)))
    }

    /// Describes the promotion that `config` has yet to create. Its gates are not known before that.
    pub(super) fn creation(&self, config: &VectorPromotionConfig, vector: &str) -> Vec<Fact> {
        let next = if requires_approval(config) {
            effect("wait", Blocked, "Approval", "it waits for approval").reason("Approval")
        } else {
            self.offered(vector)
        };
        let warning = self.stage.filter(|stage| is_rolled_back(stage, vector)).map(|_| {
            effect("warning", Blocked, "RolledBack", format!("{} was rolled back here", self.version(vector)))
        });
        [self.about("target", Note, vector, self.change("goes", None, vector)), next]
            .into_iter()
            .chain(warning)
            .collect()
    }

    pub(super) fn follows(&self, source: &SourceRef, is_held: bool) -> Fact {
        let (subject, source) = (if self.is_app { self.title() } else { "the flow".into() }, self.source(source));
        if is_held {
            note("hold", format!("{subject} stays held until {source} has a new version, or the hold is released"))
        } else {
            note("follows", format!("{subject} follows {source} again"))
        }
    }

    /// Returns what `promotion` waits for according to its `explanation`, apart from the gates of policies.
    pub(super) fn waits(&self, promotion: &VectorPromotion, explanation: &Fact) -> Vec<Fact> {
        let replaced = || effect("wait", Failed, "Newer", "a newer promotion replaces it").reason("Newer");
        match Phase::of_promotion(promotion) {
            Phase::Succeeded => Vec::new(),
            _ if explanation.details.contains_key("supersededBy") => vec![replaced()],
            Phase::Superseded => vec![replaced()],
            phase if phase.is_terminal() => vec![effect("wait", Failed, "Ended", "it has ended without effect")],
            _ => explanation.about("wait").filter(|wait| wait.reason != "Policy").map(|it| self.wait(it)).collect(),
        }
    }

    fn wait(&self, wait: &Fact) -> Fact {
        let text = match wait.reason {
            "Approval" if !wait.remedies.iter().any(|it| matches!(it, Remedy::Reject { .. })) => {
                "waits for approval".into()
            }
            "Rollback" => "waits for a rollback, which goes first".into(),
            "Resume" => format!("waits until promotion to {} is resumed", self.title()),
            "InProgress" => "waits for the promotion that is in progress".into(),
            _ => in_words(&wait.text, &|_| None),
        };
        let mut own = effect("wait", wait.state, wait.reason, format!("it {text}")).reason(wait.reason);
        own.remedies.extend(wait.remedies.iter().filter(|_| wait.reason == "Approval").cloned());
        own.until(wait.until)
    }

    /// Names the newest of the `others` that has arrived after `promotion`, and still waits.
    pub(super) fn newer<'p>(
        &self,
        promotion: &VectorPromotion,
        others: impl Iterator<Item = &'p Arc<VectorPromotion>>,
    ) -> Option<Fact> {
        let is_open = |it: &VectorPromotion| !it.has(&ROLLBACK) && !Phase::of_promotion(it).is_terminal();
        let newest = others.filter(|other| is_open(other)).max_by_key(|other| other.spec.sequence)?;
        let (own, other) = (&promotion.spec, &newest.spec);
        (is_open(promotion) && other.sequence > own.sequence && other.vector != own.vector)
            .then(|| note("newer", format!("a newer version has arrived: {}", self.version(&other.vector))))
    }

    pub(super) fn supersedes(&self, vector: &str, mut superseded: Vec<&Arc<VectorPromotion>>) -> Option<Fact> {
        // An app's users cannot tell two promotions of one version apart.
        superseded.retain(|other| !self.is_app || self.version(&other.spec.vector) != self.version(vector));
        superseded.sort_by_key(|other| other.spec.sequence);
        let name = |other: &&Arc<VectorPromotion>| {
            if self.is_app { self.version(&other.spec.vector) } else { format!("#{}", other.spec.sequence) }
        };
        let names = list(&superseded.iter().map(name).collect::<Vec<_>>(), ", ");
        let text = match superseded.len() {
            0 => return None,
            _ if !self.is_app => format!("its start supersedes {names}"),
            1 => format!("it replaces {names}, which waits"),
            _ => format!("it replaces {names}, which wait"),
        };
        Some(note("supersedes", text))
    }

    /// Says which hold begins with `promotion`, or else that the `earlier` one ends.
    pub(super) fn hold(&self, promotion: &VectorPromotion, earlier: Option<(String, Overrule)>) -> Option<Fact> {
        let (source, version) = (self.source(&promotion.spec.source), self.version(&promotion.spec.vector));
        let text = match Overrule::of(promotion) {
            Some(_) if self.is_app => {
                format!("{} stays at {version} until {source} has a new version", self.place.name)
            }
            Some(_) => format!("it holds the flow until {source} has a new vector, or until you release the hold"),
            None => format!("it ends the hold by {}", earlier?.1.by),
        };
        Some(note("hold", text))
    }

    pub(super) fn next_step(&self, rollout: &RolloutState) -> Option<Fact> {
        if rollout.failure.is_some() || rollout.is_watched {
            return None;
        }
        if rollout.awaits_approval {
            return Some(effect("wait", Blocked, "Continue", "it waits for an approver to continue it"));
        }
        let share = rollout.steps.get(usize::try_from(rollout.step).unwrap_or(0)).map_or(100, |step| step.traffic);
        let text = format!("once this step has passed, {} gets {share}% of the traffic", self.version(&rollout.vector));
        (!rollout.is_in_place && !self.is_app).then(|| note("step", text))
    }
}
