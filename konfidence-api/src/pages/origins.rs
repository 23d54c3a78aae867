//! Who pushed a vector and each image that it changes, with links to the run and to the comparison (D141, D156).

use konfidence_sdk::ResourceExt;
use konfidence_sdk::kernel::Fact;
use konfidence_sdk::policy::StageGates;
use konfidence_sdk::project::pushes::Wording;
use konfidence_sdk::project::versions::internal::version_in;
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_sdk::types::pushes::Origin;
use konfidence_sdk::types::{Stage, VectorTemplate};
use konfidence_sdk_application::config::is_template_of_pushes;
use konfidence_sdk_application::services::{Origins, Provenance};
use konfidence_sdk_core::release::ids::vector_id;
use maud::{Html, html};

use super::text::sentence;
use crate::problem::Answer;
use crate::read::{Area, Call};

/// Returns the origins of the project, if the user may read its templates.
pub(super) async fn read(call: &Call) -> Answer<Origins> {
    stored(call, &call.project).await.map(Origins::new)
}

/// Returns how the messages about the project are shown, if it has had a push or is released through git.
pub(super) async fn wording(call: &Call) -> Answer<Option<Wording>> {
    wording_of(call, &call.project).await
}

/// Like [`wording`], for a page that spans projects.
pub(super) async fn wording_of(call: &Call, project: &str) -> Answer<Option<Wording>> {
    let stages = crate::read::git_stages(call, project).await?;
    if !stages.is_empty() {
        return Ok(Some(Wording::through_git(project, stages.iter().map(|placed| &*placed.stage))));
    }
    Ok(Wording::of(project, &stored(call, project).await?))
}

/// Shows a stored message as a sentence, in the team's terms.
pub(super) fn message(wording: Option<&Wording>, text: &str) -> Html {
    wording.map_or_else(|| sentence(text), |wording| sentence(&wording.text(text)))
}

/// Has the messages of a page name vectors and commands as the team does (D172, D173).
pub(super) async fn reword(call: &Call, fact: &mut Fact, gates: Option<&mut StageGates>) -> Answer<Option<Wording>> {
    let Some(wording) = wording(call).await? else { return Ok(None) };
    wording.reword(fact);
    if let Some(gates) = gates {
        reword_gates(&wording, gates);
    }
    Ok(Some(wording))
}

/// Has the explanation of `stage` name its wanted and its active vector by their versions, where it has their ids.
pub(super) fn name_versions(explanation: &mut Fact, stage: &Stage) {
    fn replace(fact: &mut Fact, id: &str, version: &str) {
        fact.text = fact.text.replace(id, version);
        fact.facts.iter_mut().for_each(|below| replace(below, id, version));
    }
    let wanted = explanation.about("wanted").find_map(|fact| fact.details.get("id")?.as_str());
    let wanted = wanted.map(|id| (id.to_owned(), &stage.spec.vector));
    let active = stage.active().map(|it| (vector_id(&stage.name_any(), &it.vector, it.stage_generation), &it.vector));
    for (id, vector) in wanted.into_iter().chain(active) {
        replace(explanation, &format!("vector {id}"), &format!("vector {}", version_in(stage, vector)));
    }
}

fn reword_gates(wording: &Wording, gates: &mut StageGates) {
    let StageGates { rollout, promotions, holding_traffic, .. } = gates;
    let of_rollout = rollout.iter_mut().flat_map(|rollout| [&mut rollout.failure, &mut rollout.waits_for]).flatten();
    let closed = promotions.iter_mut().flat_map(|promotion| &mut promotion.gates).chain(holding_traffic);
    for text in of_rollout.chain(closed.map(|gate| &mut gate.message)) {
        *text = wording.text(text);
    }
}

async fn stored(call: &Call, project: &str) -> Answer<Vec<Origin>> {
    if !call.service.serves(Area::Promotion) || !call.may_list::<VectorTemplate>(project).await? {
        return Ok(Vec::new());
    }
    let templates = call.service.store.list_live(&Query::<VectorTemplate>::within(project)).await?.items;
    let of_pushes = templates.iter().filter(|template| is_template_of_pushes(&template.name_any()));
    Ok(of_pushes.flat_map(|template| template.status.clone().unwrap_or_default().origins).collect())
}

/// Shows where `vector` came from, and the images that it would change in `stage`.
pub(super) fn section(origins: &Origins, stage: &Stage, vector: &str) -> Html {
    let active = stage.active().map_or("", |it| &it.vector);
    let own = origins.provenance(vector, active);
    let changes = origins.changes_in(stage, vector);
    let hotfixes = origins.lost_hotfixes(stage, &[], vector);
    html! { @if own.is_some() || !changes.is_empty() || !hotfixes.is_empty() { section data-key="origin" {
        h3 { "Origin" }
        @if let Some(own) = &own { p { "The vector was " (pushed(own)) } }
        @for hotfix in &hotfixes {
            p { span.badge.failed { "Ends a hotfix" } " It is not known to have " code { (hotfix) } ". An approval has to name that in its comment." }
        }
        @if let Some(files) = origins.files_rolled_back(stage, vector) {
            p { span.badge.failed { "Rolled back here" } " Its files were " (pushed(&files)) }
        }
        @for change in &changes {
            p {
                @if change.was_rolled_back { span.badge.failed { "Rolled back here" } " " }
                b { (change.name) } " " code { (change.image.split('@').next().unwrap_or_default()) } " was " (pushed(&change.provenance))
            }
        }
    } } }
}

pub(super) fn pushed(push: &Provenance) -> Html {
    html! {
        "pushed"
        @if !push.by.is_empty() { " by " (push.by) }
        @if !push.commit.is_empty() { " from commit " code { (push.commit) } }
        @for (address, label) in [(&push.run, "CI run"), (&push.comparison, "Compare")] {
            @if let Some(address) = address { " · " a href=(address) rel="noreferrer" { (label) } }
        }
    }
}
