//! The list of Servings, and the page of one with its history (W126, W127).

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::pipeline::{Conditions, EndReason, HistoryEntry, Serving, condition_type};
use konfidence_sdk_application::services::Origins;
use maud::{Html, html};

use super::gates::{QUEUE, marks, next_preparation, preparation_link, queued};
use super::parts::{
    ACTIVE, DONE, FAILED, Look, NOTE, SKIPPED, card, empty, heading, link, nothing, paged, table, tabs, title,
};
use super::text::{Marks, at, plural, sentence, short};
use super::{Page, facts, order_dialogs};
use crate::problem::Answer;
use crate::read::{Call, named, pipelines};

pub(super) fn state(serving: &Serving) -> (Look, &'static str) {
    match serving.condition(condition_type::READY).map(|ready| (&*ready.status, &*ready.reason)) {
        Some(("True", _)) => (DONE, "Healthy"),
        None | Some((_, "Pending")) => (NOTE, "Not deployed"),
        Some((_, "Deploying")) => (ACTIVE, "Deploying"),
        Some((_, "DeploymentFailed")) => (FAILED, "Degraded"),
        Some(_) => (FAILED, "Cannot deploy"),
    }
}

pub(super) async fn list(call: &Call) -> Answer<Page> {
    let (servings, all) = (call.list::<Serving>().await?, pipelines(call, &call.project).await?);
    let (shown, pager) = paged(call, &servings);
    let rows = html! { @for serving in shown {
        @let (name, (look, word)) = (serving.name_any(), state(serving));
        @let order = named(&all.orders, &name).map(|order| &order.spec);
        tr data-key=(name) {
            td { a href=(link(&call.project, "servings", &name)) { b { (name) } } }
            td { @if let Some(order) = order { (order.environment_ref.name) } }
            td { @if let Some(entry) = serving.deployed() { span.row {
                (marks(&all, order.map_or("", |order| &order.product_ref.name)).vector(short(&entry.product_revision)))
                (preparation_link(&call.project, &entry.preparation_name))
            } } @else { "–" } }
            td { (look.line(&html! { (word) })) }
            td { @if let Some((_, line)) = queued(serving) { (QUEUE.badge(&line)) } }
        }
    } };
    let main = html! {
        (heading("Servings", "What each stage deploys, and whether a promotion is queued for it."))
        section.card aria-label="Servings" {
            @if servings.is_empty() {
                (empty("serving", "This project has no Serving yet.", &html! {
                    p { "Each Order gets one. Open a Product to create an Order." }
                    a.button href=(link(&call.project, "products", "")) { "Go to the Products" }
                }))
            } @else { (table("Servings", &["Serving", "Environment", "Deployed", "State", "Next"], &rows)) }
        }
        (pager)
    };
    Ok(Page::list("Servings", main))
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let (serving, all) = (call.object::<Serving>().await?, pipelines(call, &call.project).await?);
    let explanation = call.explain(&*serving).await;
    let next = next_preparation(call, &all, &explanation).await?;
    let dialog = order_dialogs::dialog(call, &all).await?;

    let order = named(&all.orders, &call.name).map(|order| &order.spec);
    let lead = html! {
        "Deploys the Order " a.text href=(link(&call.project, "orders", &call.name)) { (call.name) }
        @if let Some(order) = order { " to the clusters of " (order.environment_ref.name) } "."
    };
    let (entries, lasting) = (serving.history(), crate::read::histories::whole(call, None, &call.name).await?);
    let main = html! {
        (title(&call.name, Some(state(&serving)), &lead, &html! {}))
        (tabs(call, "Views of the Serving", "tab", &[
            ("", html! { "Overview" }),
            ("history", html! { "History " span.dim { (entries.len()) } }),
        ]))
        @if call.parameter("tab") == "history" {
            @let marks = marks(&all, order.map_or("", |order| &order.product_ref.name));
            (card("Deployments", "newest first", &history(&call.project, entries, &marks)))
            @if let Some(lasting) = &lasting { (super::timeline::show(call, lasting, &Origins::default(), None)) }
        } @else {
            (facts::callout(&facts::about(&explanation, &["order", "deployed"]), call.now()))
            (next)
            (card("Clusters", "", &clusters(&serving)))
        }
    };
    Ok(Page::object(call, "Servings", &explanation, main).with(dialog))
}

fn clusters(serving: &Serving) -> Html {
    let targets = serving.status.as_ref().map_or(&[][..], |status| &status.targets);
    let counts = serving.status.as_ref().and_then(|status| status.clusters.as_ref());
    let Some(counts) = counts.filter(|counts| counts.healthy > 0 || !targets.is_empty()) else {
        return nothing("Nothing is deployed to a cluster yet.");
    };
    let selected = plural(usize::try_from(counts.selected).unwrap_or(0), "cluster");
    // The status names only the Clusters that are not healthy.
    html! { ul.items {
        (if targets.is_empty() { DONE } else { NOTE }.item(&html! { "Healthy on " b { (counts.healthy) " of " (selected) } "." }))
        @for target in targets {
            @let ready = konfidence_sdk::types::condition(&target.conditions, condition_type::READY);
            @let look = match ready.map(|ready| (&*ready.status, &*ready.reason)) {
                Some(("True", _)) => DONE,
                None | Some((_, "Progressing")) => ACTIVE,
                Some(_) => FAILED,
            };
            (look.item(&html! {
                b { (target.cluster) } @if let Some(ready) = ready { " " span.tag { (ready.reason) } p { (sentence(&ready.message)) } }
            }))
        }
    } }
}

fn history(project: &str, entries: &[HistoryEntry], marks: &Marks) -> Html {
    if entries.is_empty() {
        return nothing("Nothing has been deployed yet.");
    }
    let rows = html! { @for entry in entries {
        @let artifact = format!("{}?tab=artifact", link(project, "preparations", &entry.preparation_name));
        @let (look, word, time) = match (&entry.ended_time, &entry.healthy_time) {
            (Some(ended), _) if entry.ended(EndReason::Degraded) => (FAILED, "Degraded at ", Some(ended)),
            (Some(ended), _) => (SKIPPED, "Replaced at ", Some(ended)),
            (None, Some(healthy)) => (DONE, "Healthy since ", Some(healthy)),
            (None, None) => (ACTIVE, "Deploying", None),
        };
        tr {
            td { (preparation_link(project, &entry.preparation_name)) }
            td { (marks.vector(short(&entry.product_revision))) }
            td { (at(entry.started_time.0)) }
            td { (look.line(&html! { (word) @if let Some(time) = time { (at(time.0)) } })) }
            td { @for (kind, record) in [("Promotion", &entry.promotion_record), ("Deployment", &entry.deployment_record)] {
                @if let Some(record) = record { " " a.button.quiet href=(artifact) { (kind) " " code.dim { (short(record)) } } }
            } }
        }
    } };
    table("Deployments", &["Preparation", "Revision", "Started", "Result", "Records"], &rows)
}
