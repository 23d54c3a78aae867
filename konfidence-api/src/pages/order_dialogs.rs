//! The dialogs of pipelines, which each of their pages can open: the Order form, promoting, withdrawing and voting.

use konfidence_sdk::types::pipeline::{Decision, Mode, Order, Preparation, Serving};
use konfidence_sdk::{ResourceExt, json};
use konfidence_sdk_pipeline::Pipelines;
use maud::{Html, html};

use super::dialog::{Dialog, note};
use super::gates::{gates, marks};
use super::parts::{NOTE, here, link};
use super::text::{reference, short};
use crate::act::{Action, Edit, Operation, Stage};
use crate::problem::Answer;
use crate::read::{Call, named, order_tag, tag};

pub(super) async fn dialog(call: &Call, all: &Pipelines) -> Answer<Option<Dialog>> {
    let (name, of) = (call.parameter("dialog"), call.parameter("of"));
    let preparation = named(&all.preparations, of);
    let order = match name {
        "promote" | "approve" | "reject" => preparation.map_or("", |preparation| &preparation.spec.order_name),
        _ => of,
    };
    // The dialogs show the specs of these two.
    let is_readable =
        call.may_list::<Order>(&call.project).await? && call.may_list::<Preparation>(&call.project).await?;
    Ok(Some(match (name, named(&all.orders, order).filter(|_| is_readable), preparation) {
        ("new", ..) => create(call, all, of).await?,
        ("edit", Some(order), _) => edit(call, all, order).await?,
        ("withdraw", Some(order), _) => withdraw(call, all, order).await?,
        ("promote", Some(order), Some(preparation)) => promote(call, all, order, preparation).await?,
        ("approve", Some(order), Some(preparation)) => vote(call, all, order, preparation, Decision::Approve).await?,
        ("reject", Some(order), Some(preparation)) => vote(call, all, order, preparation, Decision::Reject).await?,
        ("edit" | "withdraw" | "promote" | "approve" | "reject", ..) => Dialog::gone(of),
        _ => return Ok(None),
    }))
}

fn serving<'a>(all: &'a Pipelines, order: &Order) -> Option<&'a Serving> {
    named(&all.servings, &order.name_any())
}

async fn create(call: &Call, all: &Pipelines, product: &str) -> Answer<Dialog> {
    let body = html! {
        div data-key="name" {
            label for="name" { "Name" }
            input #name name="name" required autofocus autocomplete="off" placeholder={ (product) "-prod" };
        }
        div data-key="environment" {
            label for="environment" { "Environment" }
            select #environment name="environment" required {
                option value="" { "Choose one" }
                @for environment in &all.environments { option data-key=(environment.name_any()) { (environment.name_any()) } }
            }
            p.hint {
                @if all.environments.is_empty() { "This project has none yet: ask an administrator to apply an Environment." }
                @else { "It cannot be changed later." }
            }
        }
        (stage_fields(all, product, None, &Stage { mode: Mode::Manual, after: Vec::new() }))
    };
    let dialog = Dialog::new(format!("New Order of {product}"), "An Order is one stage of the pipeline.").body(body);
    let dialog =
        dialog.sending(call, "Create the Order", &Action::new(Operation::any_order(), &call.project, ""), None).await?;
    Ok(dialog.fixed(json!({"product": product})).then(format!("{}/", link(&call.project, "orders", ""))))
}

async fn edit(call: &Call, all: &Pipelines, order: &Order) -> Answer<Dialog> {
    let stored = || Stage { mode: order.mode(), after: order.after().to_vec() };
    let stage = serde_json::from_str::<Edit>(call.parameter("with")).map_or_else(|_| stored(), Stage::from);
    let body = html! {
        div data-key="environment" {
            label for="environment" { "Environment" }
            select #environment disabled { option { (order.spec.environment_ref.name) } }
            p.hint { "It is fixed. For another Environment, create another Order." }
        }
        (stage_fields(all, &order.spec.product_ref.name, Some(order), &stage))
    };
    let dialog = Dialog::new(format!("Edit {}", order.name_any()), "No other field of the Order changes.").body(body);
    let action = Action::new(Operation::EditOrder(stage), &call.project, &order.name_any());
    Ok(dialog.sending(call, "Save", &action, Some(order_tag(order, serving(all, order)))).await?.previewing())
}

/// Shows "Runs after" and the mode, with the values of `stage` (W123).
fn stage_fields(all: &Pipelines, product: &str, order: Option<&Order>, stage: &Stage) -> Html {
    let (chosen, own) = (order.map_or(&[][..], Order::after), order.map(ResourceExt::name_any));
    // Those that it runs after come first and in their order, also if they are gone: saving must not drop one unseen.
    let mut offered: Vec<_> = chosen.iter().map(|after| after.order.clone()).collect();
    let others = all.orders.iter().filter(|other| other.spec.product_ref.name == product).map(|other| other.name_any());
    let others = others.filter(|name| Some(name) != own.as_ref() && chosen.iter().all(|after| after.order != *name));
    offered.extend(others);
    let modes = [
        (Mode::Manual, "Manual", "deploys what a user promotes"),
        (Mode::Automatic, "Automatic", "deploys its newest Preparation"),
    ];
    html! {
        fieldset data-key="after" {
            legend { "Runs after " span.dim { "with a soak in seconds" } }
            @if offered.is_empty() { p.dim { "The Product has no other Order, so this is its first stage." } }
            @for name in &offered { div.row.upstream-choice data-key=(name) {
                @let soak = stage.after.iter().find(|after| after.order == *name).map(|after| after.soak_seconds);
                label.row.choice.grow {
                    input type="checkbox" name="after.order" value=(name) checked[soak.is_some()];
                    span { (name) " " span.dim { (named(&all.orders, name).map_or("not found", |it| &it.spec.environment_ref.name)) } }
                }
                input type="number" name={ "soak." (name) } value=(soak.unwrap_or(0)) min="0" max="2147483647"
                    aria-label={ "Soak after " (name) " in seconds" };
            } }
        }
        fieldset data-key="mode" {
            legend { "Mode" }
            @for (mode, word, meaning) in modes {
                label.row.choice {
                    input type="radio" name="mode" value=(word) checked[stage.mode == mode];
                    span { (word) " " span.dim { (meaning) } }
                }
            }
        }
    }
}

/// Shows which Preparation is meant, what it replaces, and its gates.
fn subject(call: &Call, all: &Pipelines, order: &Order, preparation: &Preparation) -> Html {
    let (marks, spec) = (marks(all, &order.spec.product_ref.name), &preparation.spec);
    let explanation = all.explain(&order.name_any(), Some(&preparation.name_any()), call.now()).ok();
    html! {
        section {
            h3 { "Preparation" }
            (reference(&format!("{}@{}", spec.artifact.oci_ref.split('@').next().unwrap_or_default(), spec.artifact.digest)))
            dl.pairs {
                dt { "Revision" } dd.row.wrap { (marks.vector(short(&spec.product_revision))) span.dim { (preparation.name_any()) } }
                dt { "Replaces" }
                dd.row.wrap { @match serving(all, order).and_then(Serving::deployed) {
                    Some(entry) => { (marks.vector(short(&entry.product_revision))) span.dim { (entry.preparation_name) } },
                    None => span.dim { "Nothing is deployed yet" },
                } }
                @if let Some(message) = &spec.commit_message { dt { "Message" } dd { (message) } }
            }
        }
        @if let Some(explanation) = explanation.as_ref().filter(|it| it.about("upstream").next().is_some()) {
            section data-key="gates" { h3 { "Gates" } div.card { (gates(explanation, call.now())) } }
        }
        @let deployed = serving(all, order).and_then(Serving::deployed).map_or("", |entry| &entry.oci_ref);
        (super::differences::manifests(call.service.registries.manifests(call, deployed, &spec.artifact.oci_ref)))
    }
}

async fn promote(call: &Call, all: &Pipelines, order: &Order, preparation: &Preparation) -> Answer<Dialog> {
    let (name, seen) = (preparation.name_any(), order_tag(order, serving(all, order)));
    let action = Action::new(Operation::PromoteOrder(Some(name.clone())), &call.project, &order.name_any());
    let rehearsed = Box::pin(action.rehearse(call)).await?;
    let label = if rehearsed.effects.iter().any(|it| it.topic == "wait") { "Queue the promotion" } else { "Promote" };
    let title = format!("Promote to {}", order.name_any());
    let dialog = Dialog::new(title, format!("It deploys to the Environment {}.", order.spec.environment_ref.name));
    let dialog = dialog.body(subject(call, all, order, preparation));
    Ok(dialog.rehearsed(label, &action, Some(seen), rehearsed).fixed(json!({"preparation": name})))
}

async fn withdraw(call: &Call, all: &Pipelines, order: &Order) -> Answer<Dialog> {
    let stays = html! { "Its votes stay, and you can promote it again. What is deployed stays deployed." };
    let dialog = Dialog::new(format!("Withdraw the promotion to {}", order.name_any()), "").noting([(NOTE, stays)]);
    let action = Action::new(Operation::Withdraw, &call.project, &order.name_any());
    dialog.sending(call, "Withdraw", &action, Some(order_tag(order, serving(all, order)))).await
}

async fn vote(
    call: &Call,
    all: &Pipelines,
    order: &Order,
    preparation: &Preparation,
    decision: Decision,
) -> Answer<Dialog> {
    let (name, is_approval) = (preparation.name_any(), decision == Decision::Approve);
    let (label, other) = if is_approval {
        ("Approve", ("reject", "Request changes instead"))
    } else {
        ("Request changes", ("approve", "Approve instead"))
    };
    let veto = (NOTE, html! { "It " b { "is not deployed" } " until you approve it, whatever the others vote." });
    let fields = html! {
        (note("comment", "Comment", false))
        p { a.text href=(here(call, &[("dialog", other.0), ("of", &name)])) data-opens { (other.1) } }
    };
    let dialog = Dialog::new(format!("{label} for {}", order.name_any()), "The vote covers exactly this artifact.");
    let dialog = dialog.body(subject(call, all, order, preparation)).noting((!is_approval).then_some(veto));
    let action = Action::new(Operation::Vote(decision, String::new()), &call.project, &name);
    let dialog = dialog.asking(fields).sending(call, label, &action, Some(tag(preparation))).await?;
    Ok(dialog.fixed(json!({"decision": decision})))
}
