//! The sentences below the table: why something has failed or waits, each said once (V40).

use std::collections::BTreeSet;

use konfidence_sdk_core::first_of;
use konfidence_sdk_core::marks::Abort;
use konfidence_sdk_core::marks::apps::InGit;
use konfidence_sdk_core::release::versions::in_words;
use konfidence_sdk_git::project::internal::{APPS_JOINED, describe_grant_expiry, flow_of};
use konfidence_types::condition_type::{READY, SERVING};
use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, REMARKS, RETURNED};
use konfidence_types::git::{FILE_APPLIED, UNREADY};
use konfidence_types::{VectorTemplate, condition};
use schemars::JsonSchema;
use serde::Serialize;

use super::LandscapeStage;
use super::cells::{self, State, reported};
use crate::kernel::{Fact, Remedy};
use crate::policy::{GateKind, StageGates};
use crate::project::commands::with_project;

/// A message below the version table that explains why a version has failed or is waiting.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
#[schemars(rename = "VersionNote")]
pub struct Note {
    /// The apps or components that the note is about. The list is empty if the note is about the whole stage.
    pub apps: Vec<String>,
    /// The name of the Landscape that the note is about. The name is empty if the note is about the whole project.
    pub stage: String,
    /// The state in the version table that this note explains, such as failed or held.
    pub state: State,
    /// The note's message, with any suggested commands in backticks. Escape it before you display it in HTML or a
    /// terminal.
    pub text: String,
}

impl Note {
    /// Returns a label for the apps and the stage that the note is about, such as `cart in prod`.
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
        let text = match landscape_stage.app() {
            Some(app) => by_app(&text, app, &landscape_stage.landscape),
            None => text,
        };
        Self { apps: apps.into(), stage: landscape_stage.landscape.clone(), state, text }
    }
}

/// Rewrites the commands in `text`, which name a Stage or a config, so that they name the app and the stage.
fn by_app(text: &str, app: &str, stage: &str) -> String {
    let spellings = [format!("stage/{stage}/{app}"), format!("stage/{app}"), flow_of(app, stage)];
    let parts = text.split('`').map(|part| match part.splitn(4, ' ').collect::<Vec<_>>()[..] {
        ["konfidence", verb, object, rest]
            if spellings.iter().any(|old| old == object) && !rest.split(' ').any(|word| word == "--to") =>
        {
            format!("konfidence {verb} {app} --to {stage} {rest}")
        }
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("`")
}

/// Returns a note for each new app that has not joined (V60).
pub(super) fn of_new_apps(template: &VectorTemplate) -> Vec<Note> {
    let joined = template.status.as_ref().and_then(|status| condition(&status.conditions, APPS_JOINED));
    let lines = joined.into_iter().flat_map(|joined| joined.message.lines());
    lines.map(|line| Note { apps: Vec::new(), stage: String::new(), state: State::Held, text: line.into() }).collect()
}

/// Returns a note if `konfidence.yaml` on the project's branch is not the applied one (V171).
pub fn of_file(template: &VectorTemplate) -> Option<Note> {
    let applied = condition(&template.status.as_ref()?.conditions, FILE_APPLIED).filter(|it| it.status == "False")?;
    Some(Note { apps: Vec::new(), stage: String::new(), state: State::Held, text: applied.message.clone() })
}

/// Returns a note if the token of the project's repository expires soon (V83).
pub(super) fn of_token(stages: &[LandscapeStage]) -> Option<Note> {
    let (repository, end) = stages.iter().find_map(|stage| stage.ledger.token_expiry.as_ref())?;
    let text = format!(
        "the git token for {repository} expires on {}; have an admin run `konfidence setup` with a new one",
        end.strftime("%F")
    );
    Some(Note { apps: Vec::new(), stage: String::new(), state: State::Running, text })
}

/// Returns a note for each other cluster whose token expires soon (V118).
pub(super) fn of_grants(stages: &[LandscapeStage]) -> Vec<Note> {
    let ending: BTreeSet<_> = stages.iter().filter_map(|stage| stage.ledger.grant_expiry.as_ref()).collect();
    let texts = ending.into_iter().map(|(cluster, end)| describe_grant_expiry(cluster, *end));
    texts.map(|text| Note { apps: Vec::new(), stage: String::new(), state: State::Running, text }).collect()
}

/// Combines the problems and remarks that a Stage reports, mainly in its conditions, into a single note.
pub fn summary(project: &str, landscape_stage: &LandscapeStage) -> Note {
    let (state, apps) = affected(landscape_stage);
    let mut texts = of_conditions(landscape_stage, state);
    texts.extend(konfidence_sdk_core::policy::failed_watch(&landscape_stage.stage, &landscape_stage.stage.spec.vector));
    Note::new(project, landscape_stage, &apps, state, &texts.join("; "))
}

/// Returns the worst state in a Stage, and its app or else the components that have this state.
pub(super) fn affected(landscape_stage: &LandscapeStage) -> (State, Vec<String>) {
    let mut cells = cells::of(&landscape_stage.stage, &landscape_stage.ledger);
    let worst = cells::worst(&cells);
    cells.retain(|_, cell| cell.urgency() == worst && worst != State::Running);
    (worst, landscape_stage.app().map_or_else(|| cells.into_keys().collect(), |app| vec![app.into()]))
}

/// Returns what the conditions of a Stage whose cells have the state `worst` say. Several of them repeat one cause.
pub(super) fn of_conditions(landscape_stage: &LandscapeStage, worst: State) -> Vec<String> {
    let stage = &*landscape_stage.stage;
    if let Some(edit) = cells::edit(stage) {
        return vec![format!(
            "{problem_in_git}; Konfidence does not check this stage's pods until the problem with the stage's files \
             in git is resolved",
            problem_in_git = edit.message
        )];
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
    let mut texts = Vec::from_iter(cause.map(|cause| match commit {
        Some(commit) if worst == State::Failed => {
            format!("since commit {commit}, {failure}", commit = commit.id, failure = cause.message)
        }
        _ => cause.message.clone(),
    }));

    let aftermath = unmet(RETURNED).or(unmet(SERVING).filter(|_| is_aborted));
    texts.extend(aftermath.map(|condition| condition.message.clone()));
    texts.extend(reported(stage, REMARKS).map(|remarks| remarks.message.clone()));
    texts.extend(landscape_stage.ledger.leftovers.iter().map(|link| {
        format!(
            "the pull request {link} takes a version back, and Konfidence no longer follows it, for example after a \
             restore; merge it, or close it"
        )
    }));
    if InGit::of(stage).is_read_only {
        let text = "read-only: another tool updates this stage's versions in git, so Konfidence applies no gates and \
                    cannot roll back";
        texts.push(text.into());
    }
    texts
}

/// Returns what the policies of a Stage say about the vector that is on its way, and a freeze that the next one will meet.
pub(super) fn of_policies(gates: &StageGates) -> Vec<String> {
    let is_checked = gates.rollout.as_ref().is_some_and(|rollout| !rollout.is_aborted && rollout.step > 0);
    let mut texts = Vec::new();
    for fact in gates.facts() {
        if fact.topic == "policy"
            || (fact.topic == "traffic" && gates.uncommitted.is_empty())
            || (fact.topic == "rollout" && is_checked)
        {
            texts.push([&fact].into_iter().chain(&fact.facts).map(of_fact).collect::<Vec<_>>().join("; "));
        }
    }
    for release in &gates.uncommitted {
        let closed = release.gates.iter().filter(|gate| !gate.is_open);
        texts.extend(closed.map(|gate| format!("for {}, {}", release.vector, of_fact(&gate.fact()))));
    }
    let is_named = |name: &str| gates.uncommitted.iter().flat_map(|it| &it.gates).any(|gate| gate.name == name);
    let frozen =
        gates.gates.iter().filter(|gate| gate.kind == GateKind::Freeze && !gate.passes() && !is_named(&gate.name));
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
        }
        is_same
    });
    for note in notes.iter_mut() {
        note.apps.dedup();
    }
    notes.sort_by(|one, other| (other.state, &one.apps).cmp(&(one.state, &other.apps)));
}

#[cfg(test)]
mod tests {
    #[test]
    fn v40_a_command_names_the_app_and_the_stage() {
        for (text, expected) in [
            ("run `konfidence retry stage/prod/cart -n shop`", "run `konfidence retry cart --to prod -n shop`"),
            ("`konfidence resume cart-to-prod -n shop`", "`konfidence resume cart --to prod -n shop`"),
            ("`konfidence retry stage/prod/cart-db -n shop`", "`konfidence retry stage/prod/cart-db -n shop`"),
            ("`konfidence rollback stage/prod/cart --to v1`", "`konfidence rollback stage/prod/cart --to v1`"),
        ] {
            assert_eq!(super::by_app(text, "cart", "prod"), expected);
        }
    }
}
