//! The list of Products, and the page of one with the graph of its stages (W76).

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::pipeline::{Conditions, Product, condition_type};
use konfidence_sdk_pipeline::{Graph, GraphStage, OpenPromotion, Pipelines, UserStep};
use maud::{Html, html};

use super::gates::{health, look_of, marks, next_preparation, queued};
use super::graph::{graph, placed};
use super::icons::icon;
use super::layout::{Block, Edge, columns, draw};
use super::parts::{
    ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, Opener, card, empty, heading, is_blank, link, nothing, paged, title,
};
use super::text::{Marks, capital, listed, plural, sentence, short};
use super::{Page, facts, order_dialogs};
use crate::act::{Action, Can, Operation};
use crate::inbox::open_promotions;
use crate::problem::Answer;
use crate::read::{Call, named, pipelines};

const WIDTH: i32 = 296;
const GUTTER: i32 = 106;
/// The heights of a column's title, of the head of an Environment's box, and of a stage without and with its gap.
const TITLE: i32 = 32;
const HEAD: i32 = 34;
const STAGE: i32 = 84;
const ROW: i32 = 92;

/// Maximum number of stages that are drawn with their edges.
const MAX_DRAWN: usize = 200;

/// Returns the worst state of a Product and its stages.
fn state(product: &Product, graph: Option<&Graph>) -> (Look, &'static str) {
    let any = |look| graph.into_iter().flat_map(stages_of).any(|stage| health(stage).0 == look);
    match product.condition(condition_type::READY).map(|ready| &*ready.status) {
        Some("False") => (FAILED, "Not ready"),
        _ if any(FAILED) => (FAILED, "Stage failed"),
        Some("True") if any(ACTIVE) => (ACTIVE, "In progress"),
        Some("True") => (DONE, "Ready"),
        _ => (ACTIVE, "Resolving"),
    }
}

pub(super) fn stages_of(graph: &Graph) -> impl Iterator<Item = &GraphStage> {
    graph.columns.iter().flat_map(|column| &column.environments).flat_map(|environment| &environment.stages)
}

fn summary(product: &Product, graph: Option<&Graph>) -> Html {
    let stages = || graph.into_iter().flat_map(stages_of);
    html! {
        "Version " (product.spec.source.version)
        @if let Some(revision) = graph.and_then(|graph| graph.revision.as_ref()) { ", revision " code { (short(revision)) } }
        "."
        @if let count @ 1.. = stages().count() {
            " It runs on " (stages().filter(|stage| stage.is_current).count()) " of " (plural(count, "stage")) "."
        }
    }
}

/// Shows a stage. Outside of the graph it also names its Environment.
fn node(project: &str, stage: &GraphStage, marks: &Marks, names_environment: bool) -> Html {
    let (look, text) = health(stage);
    let upstream = match &*stage.after_in_environment {
        [] => format!("First wave of {}", stage.environment),
        stages => format!("Runs after {}", listed(stages)),
    };
    html! { a.node data-key=(stage.order) href=(link(project, "orders", &stage.order)) {
        span.row {
            b { (stage.order) }
            @if let Some(wave) = stage.wave { span.tag.end title=(upstream) { "wave " (wave) } }
        }
        span.row {
            @match &stage.revision { Some(revision) => (marks.vector(short(revision))), None => span.dim { "No revision" } }
            @if stage.is_current { span.tag.current { "current" } }
            @if names_environment { span.small.end { (stage.environment) } }
        }
        @match stage.next.as_ref().filter(|_| look != FAILED) {
            Some(next) => span class={ "small toned " (look_of(next).tone) } title=(capital(&next.message)) {
                (look_of(next).line(&html! { (next.line) }))
            },
            None => span.small { (look.line(&text)) },
        }
    } }
}

fn tiles(project: &str, graph: &Graph, marks: &Marks) -> Html {
    html! { div.tiles { @for stage in stages_of(graph) { (node(project, stage, marks, true)) } } }
}

pub(super) async fn list(call: &Call) -> Answer<Page> {
    let (products, all) = (call.list::<Product>().await?, pipelines(call, &call.project).await?);
    let (shown, pager) = paged(call, &products);
    let main = html! {
        (heading("Products", "Which revision each stage runs, and what holds its next one."))
        @for product in shown {
            @let name = product.name_any();
            @let graph = all.graph(&name);
            @let (look, word) = state(product, graph.as_ref());
            section.card data-key=(name) {
                header {
                    h2 { a href=(link(&call.project, "products", &name)) { (name) } }
                    span.dim { (summary(product, graph.as_ref())) }
                    span.row.end { (look.badge(word)) }
                }
                @match graph.as_ref().filter(|graph| !graph.columns.is_empty()) {
                    Some(graph) => (tiles(&call.project, graph, &marks(&all, &name))),
                    None => (nothing("It has no Order yet. Open it to create the first.")),
                }
            }
        }
        @if products.is_empty() {
            section.card aria-label="Products" { (empty("product", "This project has no Product yet.", &html! {
                p { "Apply a Product that names a chart or manifests in a registry. You can then add its stages here." }
            })) }
        }
        (pager)
    };
    Ok(Page::list("Products", main))
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let (product, all) = (call.object::<Product>().await?, pipelines(call, &call.project).await?);
    let (graph, marks, now) = (all.graph(&call.name), marks(&all, &call.name), call.now());
    let mut open = open_promotions(call, &all).await?;
    open.retain(|promotion| promotion.product == call.name);
    let stages = || graph.iter().flat_map(stages_of);
    let first_queued = stages().find(|stage| named(&all.servings, &stage.order).and_then(queued).is_some());
    let explanation = first_queued.and_then(|stage| all.explain(&stage.order, None, now).ok());
    let next = if let Some(fact) = &explanation {
        next_preparation(call, &all, fact).await?
    } else {
        html! {}
    };
    let create = Action::new(Operation::any_order(), &call.project, "").can(call).await?;
    let dialog = order_dialogs::dialog(call, &all).await?;

    let new = Opener::new(call, "New Order", "new", &call.name).picture("plus").show(&create);
    let trouble = product.condition(condition_type::READY).filter(|ready| ready.status == "False");
    let main = html! {
        (title(&call.name, Some(state(&product, graph.as_ref())), &summary(&product, graph.as_ref()), &new))
        @if let Some(trouble) = trouble { (FAILED.callout(&html! { div.lead { "No new revision can be rendered." } (sentence(&trouble.message)) })) }
        section.card data-key="orders" {
            header { h2 { "Orders" } span.dim { "a column for each step of the pipeline" } }
            @match &graph {
                Some(graph) if stages().count() > MAX_DRAWN => (tiles(&call.project, graph, &marks)),
                Some(graph) if !graph.columns.is_empty() => (drawn(&all, graph, &marks)),
                _ => (empty("stage", "The Product has no stage yet.", &html! {
                    p { "An Order runs it in one Environment. Create the first with “New Order”." }
                })),
            }
            @if let Some(cycle) = graph.as_ref().and_then(|graph| graph.cycle.as_ref()) {
                footer { (NOTE.shape()) span.grow { (sentence(cycle)) } }
            }
        }
        @if !is_blank(&next) || !open.is_empty() {
            div.split.even[!is_blank(&next) && !open.is_empty()].single[is_blank(&next) || open.is_empty()] {
                (next)
                @if !open.is_empty() {
                    (card("Open promotions", "that wait for a person", &html! {
                        ul.items { @for promotion in &open { (open_promotion(call, promotion)) } }
                    }))
                }
            }
        }
    };
    let until = explanation.and_then(|explanation| facts::earliest(&explanation, now));
    Ok(Page { name: call.name.clone(), until, ..Page::list("Products", main) }.with(dialog))
}

fn open_promotion(call: &Call, promotion: &OpenPromotion) -> Html {
    let opener = |label, dialog| Opener::new(call, label, dialog, &promotion.preparation);
    html! { li.item data-key=(promotion.order) {
        (if promotion.is_approved { NOTE } else { BLOCKED }.shape())
        div {
            a href=(link(&call.project, "preparations", &promotion.preparation)) { b { (promotion.order) } }
            " " (super::gates::revision_of(promotion))
            p { (sentence(if promotion.is_approved { "waits to be promoted" } else { &promotion.waits_for })) }
        }
        @match promotion.step {
            Some(UserStep::Review) => (opener("Review", "approve").style("primary").show(&Can::yes())),
            Some(_) => (opener("Promote", "promote").show(&Can::yes())),
            None => {},
        }
    } }
}

/// The stages of one Environment, or one stage of a graph whose Environments form a cycle.
struct Group<'a> {
    column: usize,
    /// Empty for a single stage, which has no box.
    environment: &'a str,
    stages: Vec<&'a GraphStage>,
}

impl Group<'_> {
    /// Returns how far below its top the stage at `index` ends.
    fn bottom(&self, index: usize) -> i32 {
        if self.environment.is_empty() { STAGE } else { HEAD + ROW * i32::try_from(index).unwrap_or(0) + STAGE }
    }

    fn block(&self) -> Block {
        let margin = if self.environment.is_empty() { 0 } else { ROW - STAGE };
        Block { column: self.column, height: self.bottom(self.stages.len().saturating_sub(1)) + margin }
    }
}

fn groups(graph: &Graph) -> Vec<Group<'_>> {
    if graph.cycle.is_none() {
        let columns = graph.columns.iter().enumerate();
        let all = columns.flat_map(|(column, it)| it.environments.iter().map(move |environment| (column, environment)));
        return all
            .map(|(column, it)| Group { column, environment: &it.name, stages: it.stages.iter().collect() })
            .collect();
    }
    // The stages themselves may form a cycle too, and an edge must not lead to an earlier column.
    let stages: Vec<_> = stages_of(graph).collect();
    let position = |order: &str| stages.iter().position(|stage| stage.order == order);
    let edges: Vec<_> = graph.edges.iter().filter_map(|edge| position(&edge.from).zip(position(&edge.to))).collect();
    let placed = columns(stages.len(), &edges).into_iter().zip(&stages);
    placed.map(|(column, stage)| Group { column, environment: "", stages: vec![*stage] }).collect()
}

fn drawn(all: &Pipelines, shown: &Graph, marks: &Marks) -> Html {
    let groups = groups(shown);
    let find = |order: &str| {
        groups.iter().enumerate().find_map(|(number, group)| {
            let index = group.stages.iter().position(|stage| stage.order == order)?;
            Some((number, group.bottom(index) - STAGE / 2, group.stages[index]))
        })
    };
    let edges = shown.edges.iter().filter_map(|edge| {
        let ((from, exit, _), (to, entry, stage)) = find(&edge.from).zip(find(&edge.to))?;
        let waits = stage.next.as_ref().is_some_and(|next| next.line.ends_with("upstream"));
        Some((Edge { from, to, offsets: Some((exit, entry)) }, if waits { "active" } else { "" }))
    });
    let (edges, tones): (Vec<_>, Vec<_>) = edges.unzip();
    let drawing = draw(&groups.iter().map(Group::block).collect::<Vec<_>>(), &edges, WIDTH, GUTTER);
    let content = html! { @for (number, (group, place)) in groups.iter().zip(&drawing.blocks).enumerate() {
        @let is_first = groups[..number].iter().all(|other| other.column != group.column);
        @if let Some(column) = shown.columns.get(group.column).filter(|it| is_first && !it.title.is_empty()) {
            (placed(place.x, -TITLE, WIDTH, 20, &html! { h3 { (column.title) } }))
        }
        @let nodes = html! { @for stage in &group.stages { (node(&all.namespace, stage, marks, group.environment.is_empty())) } };
        @let clusters = named(&all.environments, group.environment).map(|it| it.status.as_ref().and_then(|it| it.clusters.as_ref()));
        (placed(place.x, place.y, WIDTH, place.height, &if group.environment.is_empty() { nodes } else { html! {
            div.environment {
                span.row {
                    (icon("globe")) (group.environment)
                    span.end { @match clusters {
                        None => "not found",
                        Some(Some(clusters)) => (plural(usize::try_from(clusters.selected).unwrap_or(0), "cluster")),
                        Some(None) => {},
                    } }
                }
                (nodes)
            }
        } }))
    } };
    graph(&shown.product, &drawing, if shown.cycle.is_none() { TITLE } else { 0 }, &tones, &content)
}
