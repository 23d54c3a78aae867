//! The page of a vector: its components, its signatures, its places, and its difference from another (W131).

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::versions::{StageState, Versions};
use konfidence_sdk::registry::vector::{Component, Content};
use konfidence_sdk::types::history::Release;
use konfidence_sdk::types::{SourceRef, VectorPromotion};
use konfidence_sdk_core::promotion::{is_version, split_vector};
use maud::{Html, html};

use super::Page;
use super::differences::Differences;
use super::links::{end_link, end_name};
use super::parts::{ACTIVE, DONE, FAILED, NOTE, card, here, nothing, table, title};
use super::text::{Marks, at, ends, reference, sentence};
use crate::problem::{Answer, Problem};
use crate::read::vectors::{are_related, require_known};
use crate::read::{self, Call, PlacedStage, histories, serving_vector};

/// Maximum number of places and of offered vectors.
const MAX_LISTED: usize = 50;

/// Returns the content of a vector, or a sentence that stands for it.
pub(super) fn content(call: &Call, vector: &str) -> Result<Arc<Content>, String> {
    let known =
        call.service.registries.vector(call, vector).known.ok_or("the components are being read from the registry")?;
    known.map_err(|why| format!("the components are not available: {why}"))
}

/// Shows the version of a component, and the commit that it names.
pub(super) fn component(call: &Call, vector: &str, component: &Component) -> Html {
    let commit = call.service.registries.commit(call, vector, component);
    html! {
        code { (ends(&component.version)) }
        @if let Some(commit) = commit.as_deref().and_then(Option::as_ref) {
            @let short = html! { code.small title={ "Commit " (commit.revision) } { (commit.revision[..7]) } };
            @match &commit.url { Some(url) => a.text href=(url) rel="noreferrer" { (short) }, None => span.dim { (short) } }
        }
    }
}

/// Returns the versions of a vector of any form, or a sentence that stands for them.
pub(super) fn versions(call: &Call, vector: &str) -> Result<Versions, String> {
    Versions::in_name(vector).map_or_else(|| Ok(Versions::in_content(&*content(call, vector)?)), Ok)
}

pub(super) fn versions_card(aside: &str, versions: &Versions) -> Html {
    let rows = html! { @for (name, version) in versions.iter() { tr data-key=(name) { td { b { (ends(name)) } } td { code { (version) } } } } };
    card("Components", aside, &table("Components", &["Component", "Version"], &rows))
}

pub(super) fn components(call: &Call, vector: &str) -> Html {
    if let Some(versions) = Versions::in_name(vector) {
        return versions_card("", &versions);
    }
    card(
        "Components",
        "",
        &match content(call, vector) {
            Err(why) => html! { p.body.dim { (sentence(&why)) } },
            Ok(content) => table(
                "Components",
                &["Component", "Version", "Digest"],
                &html! { @for it in &content.components { tr data-key=(it.name) {
                    td { b { (ends(&it.name)) } }
                    td { span.row { (component(call, vector, it)) } }
                    td { code.dim title=(it.digest) { (super::text::short(&it.digest.to_string())) } }
                } }
                @for (name, version) in Versions::in_content(&content).iter().filter(|(name, _)| content.component(name).is_none()) {
                    tr data-key=(name) { td { b { (ends(name)) } } td { code { (version) } } td.dim { "chart" } }
                } },
            ),
        },
    )
}

/// Lists the Stages that have or had a vector. Older releases cost a request for each Stage, so the user asks for them.
async fn places(call: &Call, stages: &[PlacedStage], vector: &str) -> Answer<Html> {
    let (mut places, mut has_older) = (Vec::new(), false);
    let mut reads_left = if call.parameter("older").is_empty() { 0 } else { MAX_LISTED };
    for placed in stages {
        let mut history = histories::recent(call, Some(&placed.landscape), &placed.stage.name_any()).await?;
        if let Some(recent) = &mut history
            && histories::may_be_cut(recent)
            // In a large project, the reads are kept for the Stages that run this application.
            && (stages.len() <= MAX_LISTED || recent.spec.releases.iter().any(|release| are_related(&release.vector, vector)))
            && recent.spec.releases.iter().all(|release| release.vector != vector)
        {
            if reads_left == 0 {
                has_older = true;
            } else {
                (*recent, reads_left) = (histories::complete(call, recent.clone()).await?, reads_left - 1);
            }
        }
        places.extend(place(call, placed, history.as_ref().map_or(&[], |it| &it.spec.releases), vector));
        if places.len() == MAX_LISTED {
            break;
        }
    }
    Ok(html! {
        @if !places.is_empty() { ul.body.effects { @for place in &places { (place) } } }
        @else if !has_older { (nothing("No Stage remembers it.")) }
        @if has_older { p.body.dim {
            "Of some Stages only the last " (histories::RECENT) " releases were searched. "
            @if call.parameter("older").is_empty() { a.text href=(here(call, &[("older", "true")])) { "Search older releases" } }
        } }
    })
}

fn place(
    call: &Call,
    PlacedStage { landscape, stage }: &PlacedStage,
    releases: &[Release],
    vector: &str,
) -> Option<Html> {
    let recorded = releases.iter().position(|release| release.vector == vector);
    let (look, word) = match recorded {
        _ if serving_vector(stage) == vector || stage.answering().contains(&vector) => (DONE, "Is here"),
        _ if stage.spec.vector == vector && StageState::of(stage).has_failed() => (FAILED, "Has failed"),
        _ if stage.spec.vector == vector => (ACTIVE, "Is on its way"),
        Some(index) => super::timeline::outcome(releases, index),
        None if stage.status.iter().any(|status| status.vector_history.iter().any(|it| it == vector)) => {
            (NOTE, "Was here")
        }
        None => return None,
    };
    let end = SourceRef::stage(landscape, stage.name_any());
    Some(look.item(&html! {
        a href=(end_link(&call.project, &end)) { b { (end_name(&end)) } }
        p { (word) @if let Some(time) = recorded.and_then(|index| releases[index].promoted_at.as_ref()) { ", promoted " (at(time.0)) } }
    }))
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    call.require_list::<VectorPromotion>(&call.project).await?;
    let vector = Some(call.parameter("name"))
        .filter(|it| !it.is_empty())
        .ok_or_else(|| Problem::not_found("a vector without a name"))?;
    let (application, version) = split_vector(vector).unwrap_or(("", vector));
    let named = Versions::in_name(vector);
    let version = &*named.as_ref().map_or(version.into(), ToString::to_string);
    let stages = read::stages(call, &call.project).await?.unwrap_or_default();
    require_known(call, &stages, vector).await?;
    let places = places(call, &stages, vector).await?;
    let served = stages.iter().map(|it| serving_vector(&it.stage));
    let others: BTreeSet<_> = served.filter(|it| !it.is_empty() && *it != vector && are_related(it, vector)).collect();
    let from = call.parameter("from").trim();
    let from = if is_version(from) { format!("{application}:{from}") } else { from.into() };
    let (marks, differences) = (Marks::new([vector]), Differences::of(call).await?);
    let main = html! {
        (title(version, None, &html! { "A vector: one immutable version of an application." }, &html! {}))
        (reference(vector))
        div.split.wide {
            div.stack {
                (components(call, vector))
                (card("Difference", "from another vector to this one", &html! { div.body.stack {
                    div.row.wrap { @for other in others.iter().take(MAX_LISTED) { a.button href=(here(call, &[("from", other)])) { (marks.vector(other)) } } }
                    form.row.filter action=(call.path) {
                        input type="hidden" name="name" value=(vector);
                        input name="from" aria-label="Other vector" placeholder="A version, or a whole vector" value=(call.parameter("from"));
                        button.button { "Compare" }
                    }
                    @if !from.is_empty() { (differences.section(&from, vector)) }
                } }))
            }
            div.stack {
                (card("Stages", "where it is and has been", &places))
                (card("Signatures", "stored with it, not verified", &match call.service.registries.signatures(call, vector) {
                    _ if named.is_some() => nothing("It stands only in git, and has no signature."),
                    None => nothing("They are being read from the registry."),
                    Some(Err(why)) => html! { p.body.dim { (sentence(&why)) } },
                    Some(Ok(found)) if found.is_empty() => nothing("It is not signed."),
                    Some(Ok(found)) => html! { ul.body.effects { @for it in &*found { li { (ends(it)) } } li.dim { code { "konfidence vector verify" } " checks them." } } },
                }))
            }
        }
    };
    Ok(Page { name: version.into(), ..Page::list("Versions", main) })
}
