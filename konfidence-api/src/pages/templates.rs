//! The list of templates, and the page of one: its components, its latest vector and what that changed (W122).

use konfidence_sdk::ResourceExt;
use konfidence_sdk::types::{Changes, SourceRef, VectorTemplate};
use maud::{Html, html};

use super::dialog::{Dialog, effects};
use super::differences::{change_table, short};
use super::flow_parts::flows_at;
use super::icons::icon;
use super::parts::{Look, NEXT, NOTE, Opener, PAUSED, card, empty, heading, link, nothing, paged, title};
use super::states::{latest, template_look, template_state, version_of};
use super::text::{path, plural, reference};
use super::{Page, facts};
use crate::act::{Action, Operation};
use crate::problem::Answer;
use crate::read::{Area, Call, tag};

pub(super) async fn list(call: &Call) -> Answer<Page> {
    let templates = call.list::<VectorTemplate>().await?;
    let (shown, pager) = paged(call, &templates);
    let main = html! {
        (heading("Templates", "Each says which components make up an application, and names its latest vector."))
        section.card aria-label="Templates" {
            @if templates.is_empty() {
                (empty("template", "This project has no template yet.", &html! {
                    p { "Apply a VectorTemplate that lists the components of your application." }
                }))
            } @else { div.tiles { @for template in shown {
                @let (name, (look, text)) = (template.name_any(), template_state(template));
                a.node data-key=(name) href=(link(&call.project, "templates", &name)) {
                    span.row {
                        span.row.dim { (icon("template")) }
                        b { (name) }
                        span.small.end { (plural(template.spec.components.len(), "component")) }
                    }
                    (version_of(latest(template)))
                    span.small { (look.line(&text)) }
                }
            } } }
        }
        (pager)
    };
    Ok(Page::list("Templates", main))
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let template = call.object::<VectorTemplate>().await?;
    let flows = flows_at(call, &SourceRef::template(&*call.name)).await?;
    let (spec, status) = (&template.spec, template.status.as_ref());
    let assembly = konfidence_sdk_assembly::explain(&template).filter(|_| call.service.serves(Area::Assembly));
    let details = assembly.iter().flat_map(|it| &it.facts).filter(|fact| !matches!(fact.topic, "remedy" | "vector"));
    let said: Vec<_> = assembly.iter().chain(details).collect();
    let can = async |operation| Action::new(operation, &call.project, &call.name).can(call).await;
    let actions = match assembly.as_ref().filter(|fact| fact.reason != "External") {
        None => html! {},
        Some(_) if spec.suspend == Some(true) => Opener::new(call, "Resume", "resume", "")
            .style("primary")
            .show(&can(Operation::SuspendTemplate(false)).await?),
        Some(_) => {
            let (suspend, refresh) = (can(Operation::SuspendTemplate(true)).await?, can(Operation::Refresh).await?);
            html! {
                (Opener::new(call, "Suspend", "suspend", "").picture("pause").show(&suspend))
                (Opener::new(call, "Refresh", "refresh", "").show(&refresh))
            }
        }
    };
    let dialog = dialog(call, &template).await?;

    let lead = html! { "Its vectors are stored as " code { (spec.upload_target) } "." };
    let main = html! {
        (title(&call.name, Some(template_look(&template)), &lead, &actions))
        div.split.wide {
            div.stack {
                @if said.is_empty() {
                    (NOTE.callout(&html! {
                        div.lead { "Konfidence does not assemble this template." }
                        div { "A build names each new vector with " code { "konfidence publish" } "." }
                    }))
                } @else { (facts::callout(&said, call.now())) }
                (card("Latest vector", "", &match latest(&template) {
                    "" => nothing("There is none yet."),
                    vector => html! { div.body { (reference(vector)) } },
                }))
                @if let Some(changes) = status.and_then(|status| status.changes.as_ref()) { (last_changes(changes)) }
                (flows)
            }
            (card("Components", &spec.components.len().to_string(), &html! { ul.items {
                @if let Some(base) = &spec.base {
                    (Look::plain("template").item(&html! {
                        "All of " a.text href=(link(&call.project, "templates", &base.name)) { (base.name) }
                    }))
                }
                @for component in &spec.components {
                    (Look::plain("product").item(&html! {
                        b { (component.as_.as_deref().unwrap_or(short(&component.name))) }
                        p { code { (path(&component.name)) } }
                    }))
                }
            } }))
        }
    };
    Ok(Page { name: call.name.clone(), ..Page::list("Templates", main) }.with(dialog))
}

async fn dialog(call: &Call, template: &VectorTemplate) -> Answer<Option<Dialog>> {
    let promoted =
        (NOTE, html! { "A new vector is promoted by the flows that begin here, through their usual gates." });
    let (label, operation, consequences) = match call.parameter("dialog") {
        _ if !call.service.serves(Area::Assembly) => return Ok(None),
        "refresh" => {
            let read = html! { "Its components are " b { "read from their registries now" } ". If one has changed, a new vector is assembled." };
            ("Refresh", Operation::Refresh, vec![(NEXT, read), promoted])
        }
        "resume" => (
            "Resume",
            Operation::SuspendTemplate(false),
            vec![(NEXT, html! { "Changed components " b { "become vectors again" } "." }), promoted],
        ),
        "suspend" => {
            let halted =
                html! { b { "No vector is assembled" } " until the template is resumed. Its latest vector stays." };
            ("Suspend", Operation::SuspendTemplate(true), vec![(PAUSED, halted)])
        }
        _ => return Ok(None),
    };
    let seen = operation.needs_tag().then(|| tag(template));
    let dialog = Dialog::new(format!("{label} {}", call.name), "").body(effects(consequences));
    dialog.sending(call, label, &Action::new(operation, &call.project, &call.name), seen).await.map(Some)
}

fn last_changes(changes: &Changes) -> Html {
    let aside = format!("{} added, {} changed, {} removed", changes.added, changes.changed, changes.removed);
    let entries = changes.entries.iter().map(|entry| (&*entry.name, entry.from.as_deref(), entry.to.as_deref()));
    card(
        "Last changes",
        &aside,
        &html! {
            @if changes.entries.is_empty() { (nothing("No component has changed.")) } @else { (change_table(entries)) }
            @if changes.config_changed { footer { "The configuration has changed." } }
        },
    )
}
