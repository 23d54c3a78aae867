//! The first page of a project: for each application, a table of its components by Stage (W135).

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk::types::{SourceRef, Stage, VectorPromotion};
use maud::{Html, html};

use super::layout::columns;
use super::links::{end_link, vector_link};
use super::parts::{empty, heading, paged};
use super::states::stage_state;
use super::text::{Marks, ends, sentence};
use super::{Page, vectors};
use crate::problem::Answer;
use crate::read::{Board, Call, Flow, encode, serving_vector};

/// Maximum number of Stages of one table, and of the flows that are put in order for it.
const MAX_STAGES: usize = 30;
const MAX_FLOWS: usize = 240;

/// A column: a Stage, and the position of the one that it follows.
struct Column<'a> {
    place: SourceRef,
    stage: &'a Arc<Stage>,
    source: Option<&'a SourceRef>,
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let through_git = crate::versions::stages(call).await?;
    if !through_git.is_empty() {
        return Box::pin(super::apps::page(call, through_git)).await;
    }
    let (board, may_read) =
        (Board::of(&call.service, &call.project).await?, call.may_list::<VectorPromotion>(&call.project).await?);
    let (shown, pager) = paged(call, &board.sets);
    let main = html! {
        (heading("Versions", "What serves in each Stage. A dot marks what differs from the Stage that it follows."))
        @for set in shown {
            @let flows: Vec<_> = set.flows.iter().take(MAX_FLOWS).map(|index| &*board.flows[*index]).collect();
            @let all = in_order(&flows);
            section.card data-key=(set.name) {
                header {
                    h2 { (set.name) }
                    @if all.len() > MAX_STAGES { span.dim { "the first " (MAX_STAGES) " Stages" } }
                    a.text.end href={ "/p/" (encode(&call.project)) "?set=" (encode(&set.name)) } { "Flows" span.unseen { " of " (set.name) } }
                }
                (table(call, &set.name, &all[..all.len().min(MAX_STAGES)], may_read))
            }
        }
        @if shown.is_empty() { section.card aria-label="Versions" { (empty("stage", "This project has no flow yet.", &html! { p { "Apply a VectorPromotionConfig, and its Stages appear here." } })) } }
        (pager)
    };
    Ok(Page::list("Versions", main))
}

/// Returns the Stages of connected flows, each after its sources.
fn in_order<'a>(flows: &[&'a Flow]) -> Vec<Column<'a>> {
    let ends: Vec<_> = flows.iter().map(|flow| flow.ends()).collect();
    let places: Vec<_> = ends.iter().flatten().collect::<BTreeSet<_>>().into_iter().collect();
    let pairs: Vec<(usize, usize)> = ends
        .iter()
        .map(|ends| ends.each_ref().map(|end| places.binary_search(&end).unwrap_or_default()).into())
        .collect();
    let mut ordered: Vec<_> = columns(places.len(), &pairs).into_iter().zip(0..).collect();
    ordered.sort_unstable();
    let column = |(_, node): (_, usize)| {
        let into = pairs.iter().position(|pair| pair.1 == node);
        let flow = flows[into.or_else(|| pairs.iter().position(|pair| pair.0 == node))?];
        Some(Column {
            stage: flow.stage(places[node])?,
            place: places[node].clone(),
            source: into.map(|_| &flow.config.spec.source),
        })
    };
    ordered.into_iter().filter_map(column).collect()
}

fn table(call: &Call, name: &str, all: &[Column<'_>], may_read: bool) -> Html {
    let served: Vec<_> = all.iter().map(|column| serving_vector(column.stage)).collect();
    let read: Vec<_> =
        served.iter().map(|vector| (may_read && !vector.is_empty()).then(|| vectors::content(call, vector))).collect();
    let content = |index: usize| read[index].as_ref()?.as_ref().ok();
    let names: BTreeSet<_> =
        (0..all.len()).filter_map(content).flat_map(|it| &it.components).map(|it| &*it.name).collect();
    let before: Vec<_> =
        all.iter().map(|column| all.iter().position(|other| Some(&other.place) == column.source)).collect();
    let (marks, differs) =
        (Marks::new(served.iter().copied()), html! { span.differs role="img" aria-label="differs" {} });
    html! {
        div.scroll tabindex="0" role="group" aria-label=(name) { table.matrix {
            thead { tr {
                th { "Component" }
                @for Column { place, .. } in all { th { a.row href=(end_link(&call.project, place)) { b { (ends(&place.name)) } (ends(place.landscape.as_deref().unwrap_or_default())) } } }
            } }
            tbody {
                tr { th scope="row" { "State" } @for column in all { @let (look, text) = stage_state(column.stage, call.now()); td { (look.line(&text)) } } }
                tr { th scope="row" { "Vector" } @for (vector, before) in served.iter().zip(&before) {
                    td { span.row { (vector_link(call, &marks, vector)) @if before.is_some_and(|before| served[before] != *vector) { (differs) } } }
                } }
                @for name in names { tr data-key=(name) {
                    th scope="row" { (ends(name)) }
                    @for index in 0..all.len() { td { span.row {
                        @let digest = |index| Some(content(index)?.component(name).map(|it| it.digest));
                        @match content(index).map(|it| it.component(name)) {
                            Some(Some(component)) => (vectors::component(call, served[index], component)),
                            None if !served[index].is_empty() => span.dim { "unknown" },
                            _ => span.dim { "–" },
                        }
                        @if before[index].and_then(digest).zip(digest(index)).is_some_and(|(before, own)| before != own) { (differs) }
                    } } }
                } }
            }
        } }
        @if let Some(why) = read.iter().flatten().find_map(|it| it.as_ref().err()) { footer.dim { span { (sentence(why)) } } }
    }
}
