//! The pages of an Order and of a Preparation (W124 to W127).

use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::pipeline::{Approval, Conditions, Decision, Mode, Order, Preparation, Serving};
use konfidence_sdk_pipeline::{Deployment, Pipelines, RecordCheck, RecordState};
use maud::{Html, html};

use super::gates::{QUEUE, exactly, gates, health, look_of, marks, next_preparation, preparation_link, queued, steps};
use super::parts::{
    ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, Opener, WAITING, card, link, nothing, paged, person, table, tabs, title,
};
use super::products::stages_of;
use super::text::{Marks, at, listed, quoted, reference, sentence, short};
use super::{Page, facts, order_dialogs};
use crate::act::{Action, Operation};
use crate::auth::Resource;
use crate::problem::Answer;
use crate::read::{Call, named, pipelines};

pub(super) async fn order(call: &Call) -> Answer<Page> {
    let (order, all) = (call.object::<Order>().await?, pipelines(call, &call.project).await?);
    let (explanation, product) = (call.explain(&*order).await, &order.spec.product_ref.name);
    let next = next_preparation(call, &all, &explanation).await?;
    let edit = Action::new(Operation::edit_of(&order), &call.project, &call.name).can(call).await?;
    let mut own: Vec<_> = all.preparations.iter().filter(|it| it.spec.order_name == call.name).collect();
    own.sort_by_key(|preparation| std::cmp::Reverse(preparation.spec.sequence));
    let (shown, pager) = paged(call, &own);
    let mut rows = Vec::new();
    for preparation in shown {
        rows.push((&***preparation, steps(call, &all, preparation, false).await?));
    }
    let dialog = order_dialogs::dialog(call, &all).await?;

    let marks = marks(&all, product);
    let after = order.after().iter().map(|after| match after.soak_seconds {
        0 => after.order.clone(),
        seconds => format!("{} (soak {})", after.order, exactly(seconds.into())),
    });
    let after = listed(&after.collect::<Vec<_>>());
    let lead = html! {
        "Runs " a.text href=(link(&call.project, "products", product)) { (product) } " in " (order.spec.environment_ref.name)
        @if !after.is_empty() { ", after " (after) }
        (if order.mode() == Mode::Manual { ". It deploys what a user promotes." } else { ". It deploys its newest Preparation." })
    };
    let actions = html! {
        a.button href=(link(&call.project, "servings", &call.name)) { "Serving" }
        (Opener::new(call, "Edit", "edit", &call.name).show(&edit))
    };
    let main = html! {
        (title(&call.name, named(&all.servings, &call.name).map(super::servings::state), &lead, &actions))
        (facts::callout(&facts::about(&explanation, &["order", "deployed"]), call.now()))
        (next)
        (card("Pipeline", &format!("the stages of {product}"), &pipeline(call, &all, product, &marks)))
        (card("Preparations", "newest first", &preparations(call, &all, &rows, &marks)))
        (pager)
    };
    Ok(Page::object(call, "Products", &explanation, main).with(dialog))
}

fn pipeline(call: &Call, all: &Pipelines, product: &str, marks: &Marks) -> Html {
    let Some(graph) = all.graph(product) else {
        return nothing("The Product does not exist. Apply it, or delete this Order.");
    };
    let rows = html! { @for stage in stages_of(&graph) {
        @let (look, text) = health(stage);
        tr data-key=(stage.order) aria-current=[(stage.order == call.name).then_some("true")] {
            td { a href=(link(&call.project, "orders", &stage.order)) { b { (stage.order) } } }
            td { (stage.environment) }
            td { @match &stage.preparation {
                Some(name) => a.text href=(link(&call.project, "preparations", name)) title=(name) {
                    (name.strip_prefix(&stage.order).and_then(|rest| rest.strip_prefix('-')).unwrap_or(name))
                },
                None => "–",
            } }
            td { span.row {
                @if let Some(revision) = &stage.revision { (marks.vector(short(revision))) }
                @if stage.is_current { span.tag.current { "current" } }
            } }
            td { (look.line(&text)) }
            td { @if let Some(next) = &stage.next { span title=(next.message) { (look_of(next).badge(next.line)) } } }
        }
    } };
    let own = stages_of(&graph).find(|stage| stage.order == call.name).and_then(|stage| stage.next.as_ref());
    html! {
        (table("Stages", &["Stage", "Environment", "Preparation", "Revision", "Health", "Next"], &rows))
        @if let Some(next) = own {
            footer { (look_of(next).shape()) span.grow { b { (next.preparation) } ": " (sentence(&next.message)) } }
        }
    }
}

/// Returns where a Preparation stands in its stage.
fn state(all: &Pipelines, preparation: &Preparation) -> (Look, String) {
    let (name, serving) = (preparation.name_any(), named(&all.servings, &preparation.spec.order_name));
    let history = serving.map_or(&[][..], Serving::history);
    match serving.and_then(queued).filter(|(queued, _)| *queued == name) {
        Some((_, line)) => (QUEUE, line),
        None if serving.and_then(Serving::deployed).is_some_and(|it| it.preparation_name == name) => {
            (DONE, "Deployed".into())
        }
        None if history.iter().any(|entry| entry.preparation_name == name) => (NOTE, "Ran before".into()),
        None if preparation.is_ready() => (NOTE, "Not promoted".into()),
        None => (WAITING, "Not ready".into()),
    }
}

fn preparations(call: &Call, all: &Pipelines, shown: &[(&Preparation, Html)], marks: &Marks) -> Html {
    if shown.is_empty() {
        return nothing("Nothing has been rendered yet. The explanation above says why.");
    }
    let rows = html! { @for (preparation, steps) in shown {
        @let (look, word) = state(all, preparation);
        tr data-key=(preparation.name_any()) {
            td { (preparation_link(&call.project, &preparation.name_any())) }
            td { (marks.vector(short(&preparation.spec.product_revision))) }
            td { @if let Some(created) = preparation.creation_timestamp() { (at(created.0)) } }
            td { (look.badge(&word)) }
            td { (steps) }
        }
    } };
    table("Preparations", &["Preparation", "Revision", "Rendered", "State", "Action"], &rows)
}

pub(super) async fn preparation(call: &Call) -> Answer<Page> {
    let (preparation, all) = (call.object::<Preparation>().await?, pipelines(call, &call.project).await?);
    let (explanation, spec, now) = (call.explain(&*preparation).await, &preparation.spec, call.now());
    let has_gates = explanation.about("upstream").next().is_some();
    let steps = steps(call, &all, &preparation, has_gates).await?;
    let artifact = if call.parameter("tab") == "artifact" { Some(artifact(call, &preparation).await) } else { None };
    // A comment is part of a spec, which only those may see who may list its kind (W43).
    let approvals = if call.may_list::<Approval>(&call.project).await? { call.list().await? } else { Vec::new() };
    let dialog = order_dialogs::dialog(call, &all).await?;

    let (look, word) = state(&all, &preparation);
    let lead = html! {
        @if let Some(version) = &spec.source.version { "Version " code { (version) } ". " }
        "Revision " code { (short(&spec.product_revision)) } ", rendered for "
        a.text href=(link(&call.project, "orders", &spec.order_name)) { (spec.order_name) }
        @if let Some(created) = preparation.creation_timestamp() { " at " (at(created.0)) } "."
        @if let Some(message) = &spec.commit_message { " " (quoted(message)) }
    };
    let main = html! {
        (title(&call.name, Some((look, &word)), &lead, &steps))
        (tabs(call, "Views of the Preparation", "tab", &[("", html! { "Overview" }), ("artifact", html! { "Artifact" })]))
        @if let Some(artifact) = artifact { (artifact) } @else {
            (facts::callout(&facts::about(&explanation, if has_gates { &["queue", "deployed"] } else { &["deployed"] }), now))
            div.split.wide.single[!has_gates] {
                @if has_gates { (card("Gates", "in the order in which they are passed", &gates(&explanation, now))) }
                (votes(&preparation, &approvals))
            }
        }
    };
    Ok(Page::object(call, "Products", &explanation, main).with(dialog))
}

/// Lists the votes, each with the comment that its Approval among `approvals` has.
fn votes(preparation: &Preparation, approvals: &[Arc<Approval>]) -> Html {
    let Some(policy) = &preparation.spec.promotion.approvals else {
        return card("Votes", "", &nothing("This stage needs no approvals."));
    };
    let votes = preparation.approval().map_or(&[][..], |state| &state.votes);
    card(
        "Votes",
        &format!("{} needed from {}", policy.required_approvals, listed(&policy.allowed_groups)),
        &html! {
            @if votes.is_empty() { (nothing("Nobody has voted yet.")) } @else { ul.items { @for vote in votes {
                li.row.wrap {
                    (person(vote.username.as_ref().unwrap_or(&vote.subject)))
                    @if vote.decision == Decision::Approve { (DONE.badge("Approved")) } @else { (BLOCKED.badge("Changes requested")) }
                    @if vote.result != "Counted" { span.tag { "not counted: " (vote.result) } }
                    @if let Some(time) = &vote.submitted_time { span.dim.end { (at(time.0)) } }
                    @let approval = approvals.iter().find(|it| it.metadata.name.as_ref() == Some(&vote.approval_name));
                    @if let Some(comment) = approval.and_then(|it| it.spec.comment.as_ref()) { p.comment { (quoted(comment)) } }
                }
            } } }
        },
    )
}

/// Shows the artifact, and its records as the registry has them.
async fn artifact(call: &Call, preparation: &Preparation) -> Html {
    let (spec, name) = (&preparation.spec, preparation.name_any());
    let reading = call.service.registries.verified(call, &spec.order_name, Resource::of::<Preparation>()).await;
    let records = match reading.map_or_else(|problem| Some(Err(problem.detail)), |reading| reading.known) {
        None => html! { div.body { (ACTIVE.line(&html! { "The records are being read from the registry." })) } },
        Some(Err(why)) => {
            html! { div.body { (NOTE.line(&sentence(&format!("the records are not available: {why}")))) } }
        }
        Some(Ok(history)) => {
            let own: Vec<_> = history.entries.iter().filter(|it| it.entry.preparation_name == name).collect();
            html! {
                @if own.is_empty() { (nothing("It has not been deployed, so it has no records yet.")) }
                @else { ul.items { @for deployment in own { (records(deployment)) } } }
            }
        }
    };
    html! { div.stack {
        (card("Records", "checked against the keys of the Kitchen", &records))
        (card("Artifact", "", &html! { div.body {
            (reference(&spec.artifact.oci_ref))
            dl.pairs {
                @if !spec.artifact.oci_ref.ends_with(&spec.artifact.digest) { dt { "Digest" } dd { code { (spec.artifact.digest) } } }
                dt { "Source" } dd { code { (spec.source.url) } }
                dt { "Namespace" } dd { (spec.target_namespace) }
                @if !spec.images.is_empty() { dt { "Images" } dd { @for image in &spec.images { p { code { (image.reference) } } } } }
            }
        } }))
    } }
}

fn records(deployment: &Deployment) -> Html {
    let entry = &deployment.entry;
    let record = |kind: &str, check: &Option<RecordCheck>, digest: &Option<String>, time| {
        html! { @if let Some(check) = check {
            @let look = match check.state { RecordState::Verified => DONE, RecordState::Missing => BLOCKED, _ => FAILED };
            li.item {
                (look.shape())
                div {
                    b { (kind) " record" } @if let Some(time) = time { " " span.dim { (at(time)) } }
                    @if let Some(digest) = digest { p { code { (digest) } } }
                    @if !check.message.is_empty() { p { "It " (check.message) "." } }
                }
                (look.badge(&check.state.to_string()))
            }
        } }
    };
    html! {
        (record("Promotion", &deployment.promotion, &entry.promotion_record, Some(entry.started_time.0)))
        (record("Deployment", &deployment.deployment, &entry.deployment_record, entry.healthy_time.as_ref().map(|time| time.0)))
    }
}
