//! The sentences below the table: why something has failed or waits, each said once (V40).

use konfidence_sdk_core::internal::first_of;
use konfidence_sdk_core::internal::marks::Abort;
use konfidence_sdk_core::internal::versions::in_words;
use konfidence_types::condition_type::{READY, SERVING};
use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, REMARKS, RETURNED};
use konfidence_types::git::UNREADY;
use serde::Serialize;

use super::LandscapeStage;
use super::cells::{self, State, reported};
use crate::kernel::{Fact, Remedy};
use crate::policy::{GateKind, StageGates};
use crate::project::commands::with_project;

/// One thing that has failed or waits in a stage.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Note {
    /// The apps or components that it is about. Empty: the whole stage.
    pub apps: Vec<String>,
    /// The Landscape. Empty: the whole project.
    pub stage: String,
    /// The state that it explains.
    pub state: State,
    /// The statement, with its commands in backquotes. It is not escaped.
    pub text: String,
}

impl Note {
    /// Returns what it is about, such as `cart in prod`.
    pub fn subject(&self) -> String {
        match (&*self.apps, &*self.stage) {
            ([], "") => "project".into(),
            ([], stage) => stage.into(),
            (apps, stage) => format!("{} in {stage}", first_of(apps, 3, ", ")),
        }
    }

    pub(super) fn new(
        project: &str,
        landscape_stage: &LandscapeStage,
        apps: &[String],
        state: State,
        text: &str,
    ) -> Self {
        let text = with_project(&in_words(text, &|vector| landscape_stage.ledger.name(vector)), project);
        Self { apps: apps.into(), stage: landscape_stage.landscape.clone(), state, text }
    }
}

/// Returns all that a Stage says about itself, as one note.
pub fn summary(project: &str, landscape_stage: &LandscapeStage) -> Note {
    let (state, apps) = affected(landscape_stage);
    let mut texts = of_conditions(landscape_stage, state);
    texts.extend(crate::policy::failed_watch(&landscape_stage.stage, &landscape_stage.stage.spec.vector));
    Note::new(project, landscape_stage, &apps, state, &texts.join("; "))
}

/// Returns the worst state in a Stage, and its app or else the components that have this state.
pub(super) fn affected(landscape_stage: &LandscapeStage) -> (State, Vec<String>) {
    let mut cells = cells::of(landscape_stage);
    let worst = cells.values().map(cells::Cell::urgency).max().unwrap_or(State::Running);
    cells.retain(|_, cell| cell.urgency() == worst && worst != State::Running);
    (worst, landscape_stage.app().map_or_else(|| cells.into_keys().collect(), |app| vec![app.into()]))
}

/// Returns what the conditions of a Stage whose cells have the state `worst` say. Several of them repeat one cause.
pub(super) fn of_conditions(landscape_stage: &LandscapeStage, worst: State) -> Vec<String> {
    let stage = &*landscape_stage.stage;
    if let Some(edit) = cells::edit(stage) {
        return vec![format!("{}; until then, the pods are not examined", edit.message)];
    }
    let unmet = |type_| reported(stage, type_).filter(|condition| condition.status != "True");
    let cause = reported(stage, CHANGED_BY_HAND).or(reported(stage, UNREADY)).or(unmet(READY));
    let is_aborted = Abort::of(stage, &stage.spec.vector).is_some();
    // A Stage also fails when its files cannot be read, which is not the fault of its version's commit.
    let commit = landscape_stage
        .ledger
        .entry(&stage.spec.vector)
        .filter(|entry| is_aborted || entry.failing.is_some())
        .and_then(|entry| entry.arrival.as_ref()?.commits.first());
    let since = commit.filter(|_| worst == State::Failed).map(|commit| format!("since commit {}, ", commit.id));
    let mut texts = Vec::from_iter(cause.map(|cause| since.unwrap_or_default() + &cause.message));

    let aftermath = unmet(RETURNED).or(unmet(SERVING).filter(|_| is_aborted));
    texts.extend(aftermath.map(|condition| condition.message.clone()));
    texts.extend(reported(stage, REMARKS).map(|remarks| remarks.message.clone()));
    texts
}

/// Returns what the policies of a Stage say about the vector that is on its way, and a freeze that the next one will meet.
pub(super) fn of_policies(gates: &StageGates) -> Vec<String> {
    let is_checked = gates.rollout.as_ref().is_some_and(|rollout| !rollout.is_aborted && rollout.step > 0);
    let mut texts = Vec::new();
    for fact in gates.facts() {
        if ["policy", "traffic"].contains(&fact.topic) || (fact.topic == "rollout" && is_checked) {
            texts.push([&fact].into_iter().chain(&fact.facts).map(of_fact).collect::<Vec<_>>().join("; "));
        }
    }
    let frozen = gates.gates.iter().filter(|gate| gate.kind == GateKind::Freeze && !gate.passes());
    texts.extend(frozen.map(|gate| of_fact(&gate.fact())));
    texts
}

pub(super) fn of_fact(fact: &Fact) -> String {
    with_remedy(&fact.text, fact.remedies.first())
}

/// Appends the command of `remedy`. That of an approval stands with its decision.
pub(super) fn with_remedy(text: &str, remedy: Option<&Remedy>) -> String {
    let remedy = remedy.filter(|remedy| !matches!(remedy, Remedy::Approve { .. }));
    remedy.map_or(text.into(), |remedy| format!("{text}: `{}`", remedy.command()))
}

/// Joins the notes that say the same about several apps, and puts the most urgent first.
pub(super) fn merge(notes: &mut Vec<Note>) {
    notes.sort_by(|one, other| (&one.stage, &one.text).cmp(&(&other.stage, &other.text)));
    notes.dedup_by(|later, first| {
        let is_same = later.stage == first.stage && later.text == first.text;
        if is_same {
            first.apps.append(&mut later.apps);
            first.apps.dedup();
        }
        is_same
    });
    notes.sort_by(|one, other| (other.state, &one.apps).cmp(&(one.state, &other.apps)));
}
