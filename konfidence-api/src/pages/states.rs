//! The states of Stages and templates in a few words, which several pages show.

use konfidence_sdk::Timestamp;
use konfidence_sdk::project::versions::{StageState, State, Versions};
use konfidence_sdk::types::delivery::ActiveVector;
use konfidence_sdk::types::{Stage, VectorTemplate, condition, condition_type};
use maud::{Html, html};

use super::parts::{ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, PAUSED};
use super::text::{ends, since};

pub(super) fn stage_look(stage: &Stage) -> (Look, &'static str) {
    let current = StageState::of(stage);
    let look = match current.state {
        _ if current.has_failed() => FAILED,
        _ if current.awaits_adoption() => BLOCKED,
        State::Running | State::Hotfix => DONE,
        other => super::apps::look(other),
    };
    (look, current.summary)
}

/// Returns the state of a Stage in a few words.
pub(super) fn stage_state(stage: &Stage, now: Timestamp) -> (Look, Html) {
    let (look, word) = stage_look(stage);
    let active = stage.active().filter(|_| look == DONE);
    let shown = StageState::leading_vector(stage);
    let others: Vec<_> = stage.answering().into_iter().filter(|vector| *vector != shown).collect();
    let wanted = Some(&*stage.spec.vector).filter(|wanted| !["", shown].contains(wanted) && !others.contains(wanted));
    let text = html! {
        (word)
        @if let Some(time) = active.and_then(ActiveVector::since) { " for " (since(time, now)) }
        @if let Some(wanted) = wanted { ": " (version(wanted)) }
        @for other in others { "; " (version(other)) " may answer too" }
    };
    (look, text)
}

fn version(vector: &str) -> String {
    let version = konfidence_sdk_core::promotion::split_vector(vector).map_or(vector, |(_, version)| version);
    Versions::in_name(vector).map_or(version.into(), |versions| versions.to_string())
}

/// Shows a vector in a list of several applications: its version, and below it the rest.
pub(super) fn version_of(vector: &str) -> Html {
    html! { @match konfidence_sdk_core::promotion::split_vector(vector) {
        _ if Versions::in_name(vector).is_some() => code.strong title=(vector) { (version(vector)) },
        Some((component, version)) => { code.strong { (version) } code.small title=(component) { (ends(component)) } },
        None if vector.is_empty() => span.dim { "No vector" },
        None => code.strong { (vector) },
    } }
}

pub(super) fn latest(template: &VectorTemplate) -> &str {
    template.status.as_ref().and_then(|status| status.latest_vector.as_deref()).unwrap_or_default()
}

pub(super) fn template_look(template: &VectorTemplate) -> (Look, &'static str) {
    let ready = template.status.as_ref().and_then(|status| condition(&status.conditions, condition_type::READY));
    match ready.map(|ready| &*ready.status) {
        _ if konfidence_sdk::types::extension::MODE.read(&template.metadata).is_some_and(|mode| mode.is_err()) => {
            (FAILED, "Invalid mode")
        }
        _ if template.spec.suspend == Some(true) => (PAUSED, "Suspended"),
        Some("True") => (DONE, "Assembled"),
        Some("False") => (FAILED, "Not ready"),
        Some(_) => (ACTIVE, "Assembling"),
        None if latest(template).is_empty() => (NOTE, "No vector yet"),
        None => (DONE, "Published"),
    }
}

/// Returns the state of a template in a few words.
pub(super) fn template_state(template: &VectorTemplate) -> (Look, Html) {
    let (look, word) = template_look(template);
    (look, html! { (word) })
}
