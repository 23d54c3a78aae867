//! The list of Stages, and the page of one: what it asks for, what it serves, and where (W122).

use konfidence_sdk::ResourceExt;
use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::policy::StageGates;
use konfidence_sdk::project::pushes::Wording;
use konfidence_sdk::project::versions::internal::is_read_only;
use konfidence_sdk::project::versions::{StageState, Versions};
use konfidence_sdk::types::history::StageHistory;
use konfidence_sdk::types::{SourceRef, Stage, VectorPromotion};
use konfidence_sdk_application::services::Origins;
use maud::{Html, html};

use super::flow_parts::flows_at;
use super::icons::icon;
use super::links::{end_link, vector_link};
use super::parts::{DONE, NOTE, Opener, card, empty, heading, nothing, paged, table, title};
use super::states::{stage_look, stage_state, version_of};
use super::text::{Marks, at, ends, plural, reference, sentence};
use super::{Page, app_actions, facts, origins, policies, rollout, stage_dialogs, timeline, vectors};
use crate::problem::{Answer, Problem};
use crate::read::{self, Area, Call};

pub(super) async fn list(call: &Call) -> Answer<Page> {
    let stages = read::stages(call, &call.project).await?;
    let stages = stages.ok_or_else(|| Problem::not_found(format!("the list of stages of project {}", call.project)))?;
    let ((shown, pager), wording) = (paged(call, &stages), origins::wording(call).await?);
    let main = html! {
        (heading("Stages", "The places where vectors run, by Landscape."))
        @for landscape in shown.chunk_by(|a, b| a.landscape == b.landscape) {
            (card(&landscape[0].landscape, &plural(landscape.len(), "Stage"), &html! { div.tiles {
                @for placed in landscape { (tile(call, &placed.landscape, &placed.stage, wording.as_ref())) }
            } }))
        }
        @if stages.is_empty() {
            section.card aria-label="Stages" { (empty("stage", "This project has no Stage yet.", &html! {
                p { "Apply a Landscape, and then a Stage in the namespace that the Landscape manages." }
            })) }
        }
        (pager)
    };
    Ok(Page::list("Stages", main))
}

fn tile(call: &Call, landscape: &str, stage: &Stage, wording: Option<&Wording>) -> Html {
    let ((look, text), vector) = (stage_state(stage, call.now()), StageState::leading_vector(stage));
    html! { a.node data-key=(stage.name_any()) href=(end_link(&call.project, &SourceRef::stage(landscape, stage.name_any()))) {
        span.row { span.row.dim { (icon("stage")) } b { (ends(&stage.name_any())) } }
        @if wording.is_some_and(|wording| wording.subjects().contains_key(vector)) { (Marks::new([vector]).with(wording).vector(vector)) }
        @else { (version_of(vector)) }
        span.small { (look.line(&text)) }
    } }
}

/// Shows what is left of a Stage that was deleted, or that the user may not read.
fn history_alone(call: &Call, history: &StageHistory) -> Page {
    let lead = html! { "The Landscape " (call.part) " has no such Stage that you may read. This is its history." };
    let main = html! { (title(&call.name, None, &lead, &html! {})) (timeline::show(call, history, &Origins::default(), None)) };
    Page { name: call.name.clone(), ..Page::list("Stages", main) }
}

/// Shows the active vector, and above it those that may answer unless that is the same (D96).
fn serving_rows(call: &Call, marks: &Marks, stage: &Stage) -> Html {
    let active = stage.active();
    let answering = stage.answering();
    let is_edited = StageState::of(stage).awaits_adoption();
    let is_displaced = answering.iter().any(|vector| active.is_none_or(|active| active.vector != *vector));
    html! {
        @if is_displaced {
            dt { "Serving" }
            dd.row.wrap { @for (place, vector) in answering.iter().enumerate() {
                @if place > 0 { span.dim { "or" } }
                (vector_link(call, marks, vector))
            } }
        }
        @if let Some(active) = active {
            dt { (if is_edited { "Before the hotfix" } else if is_displaced { "Active" } else { "Serving" }) }
            dd.row.wrap { (vector_link(call, marks, &active.vector)) @if let Some(time) = active.since() { span.dim { "since " (at(time)) } } }
        }
    }
}

/// Returns the facts that say how a Stage is doing. One that does not serve often waits for the same thing, which is said once.
fn headlines(explanation: &Fact) -> Vec<&Fact> {
    let mut said = facts::about(explanation, &["held", "wait", "serving", "reported", "withheld", "next"]);
    let waits: Vec<_> = explanation.about("wait").map(facts::plain).collect();
    said.retain(|fact| fact.topic != "serving" || waits.iter().all(|wait| !fact.text.ends_with(wait)));
    said
}

async fn actions(call: &Call, stage: &Stage, gates: Option<&StageGates>) -> Answer<Html> {
    let can = async |operation| stage_dialogs::action(call, operation).can(call).await;
    let freeze =
        if call.service.serves(Area::Policy) { Some(can(stage_dialogs::any_freeze(false)).await?) } else { None };
    let rollback = can(stage_dialogs::any_rollback(stage)).await?;
    let overrides = app_actions::overrides(call, stage, gates, "").await?;
    Ok(html! {
        @for button in overrides { (button) }
        @if let Some(can) = &freeze { (Opener::new(call, "Freeze", "freeze", "").picture("pause").show(can)) }
        @if !is_read_only(stage) { (Opener::new(call, "Roll back", "rollback", "").picture("back").show(&rollback)) }
    })
}

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let history = read::histories::whole(call, Some(&call.part), &call.name).await?;
    let stage = match (read::stage(call).await, &history) {
        (Err(problem), Some(history)) if problem.status == 404 => return Ok(history_alone(call, history)),
        (found, _) => found?,
    };
    let mut explanation = call.explain(&*stage).await;
    origins::name_versions(&mut explanation, &stage);
    let flows = flows_at(call, &SourceRef::stage(&*call.part, &*call.name)).await?;
    let mut gates = read::gates(call, &call.project, &call.part, &stage).await?;
    let wording = origins::reword(call, &mut explanation, gates.as_mut()).await?;
    let may_read = call.may_list::<VectorPromotion>(&call.project).await?;
    let serving = Some(read::serving_vector(&stage)).filter(|vector| may_read && !vector.is_empty());
    let dialog = Box::pin(stage_dialogs::dialog(call, &stage, gates.as_ref())).await?;
    let actions = Box::pin(actions(call, &stage, gates.as_ref())).await?;
    let (status, now, wanted) = (stage.status.clone().unwrap_or_default(), call.now(), &*stage.spec.vector);
    let active = status.active().map(|active| &*active.vector);
    let others = stage.answering().into_iter().chain(status.vector_history.iter().map(String::as_str));
    let marks = Marks::new([wanted].into_iter().chain(active).chain(others)).with(wording.as_ref());
    let (failures, mut reports): (Vec<_>, Vec<_>) = ["return", "active", "impact", "remarks"]
        .into_iter()
        .flat_map(|topic| explanation.about(topic))
        .partition(|report| report.state == FactState::Failed);
    let gateway = explanation.about("serving").find_map(|serving| serving.details.get("gateway")?.as_str());
    let mut said = headlines(&explanation);
    let is_delivered = StageState::of(&stage).is_deployed && !wanted.is_empty() || status.active.is_some();
    said.retain(|fact| is_delivered && (fact.topic != "next" || fact.state == FactState::Active));
    let spared = status.active().filter(|_| StageState::is_served_after_failure(&stage));
    // The card of the rollout has the cause.
    let has_cause = gates.as_ref().and_then(|gates| gates.rollout.as_ref()).is_some_and(|it| it.failure.is_some());
    said.retain(|fact| spared.is_none() || !has_cause && fact.topic == "wait");

    // Its other conditions only repeat the hotfix.
    if StageState::of(&stage).awaits_adoption() {
        said = std::mem::take(&mut reports);
    }
    let cluster = explanation.about("cluster").next();
    said.extend(cluster.filter(|fact| fact.state != FactState::Done));

    let lead = html! { "A Stage of the Landscape " (call.part) ", in the namespace " (stage.namespace().unwrap_or_default()) "." };
    let main = html! {
        (title(&call.name, Some(stage_look(&stage)), &lead, &actions))
        div.split.wide {
            div.stack {
                (facts::callout(&failures, now))
                @if let Some(active) = spared {
                    (DONE.callout(&html! {
                        div.lead { "Users are served by " (marks.vector(&active.vector)) "." }
                        div { (marks.vector(wanted)) " has not become active, and has no traffic." }
                    }))
                }
                @for release in explanation.about("side-by-side") { (rollout::release(release)) }
                @if let Some(gates) = &gates { (policies::banner(gates)) (rollout::show(gates, &marks, now)) }
                @if said.is_empty() && spared.is_none() {
                    (NOTE.callout(&html! {
                        div.lead { (if wanted.is_empty() { "No vector has been promoted here yet." } else { "Nothing reports what it serves." }) }
                        div { "A deployer runs the vector that a Stage asks for, and the domain delivery switches traffic to it." }
                    }))
                } @else { (facts::callout(&said, now)) }
                (facts::waits("Application", &reports, now))
                (card("Vector", "", &html! { div.body {
                    @if !wanted.is_empty() { (reference(wanted)) }
                    dl.pairs {
                        dt { "Wanted" } dd { (vector_link(call, &marks, wanted)) }
                        (serving_rows(call, &marks, &stage))
                        @if let Some(cluster) = cluster {
                            dt { "Cluster" }
                            dd {
                                code { (cluster.details["cluster"].as_str().unwrap_or_default()) }
                                // A lack of contact is shown in the callout above.
                                @if cluster.state == FactState::Done { div.dim { (sentence(&cluster.text)) } }
                            }
                        }
                        @if let Some(gateway) = gateway { dt { "Gateway" } dd { code { (gateway) } } }
                    }
                } }))
                @if let Some(versions) = Versions::in_git(&stage) { (vectors::versions_card("as git has them", &versions)) }
                @else if let Some(vector) = serving { (vectors::components(call, vector)) }
                @if let Some(history) = &history { (timeline::show(call, history, &origins::read(call).await?, wording.as_ref())) }
                @if let Some(active) = status.active().filter(|active| !active.rules.is_empty()) {
                    (card("Paths", "where requests go", &table("Paths", &["Path", "Component", "Service"], &html! {
                        @for rule in &active.rules {
                            tr {
                                td { code { b { (rule.path()) } } }
                                td { (rule.component) }
                                td { code { (rule.service) ":" (rule.port) } }
                            }
                        }
                    })))
                }
                (flows)
            }
            div.stack {
                @if let Some(gates) = &gates { (policies::cards(gates, now)) }
                (card("History", "vectors that were active", &html! {
                    @if status.vector_history.is_empty() { (nothing("No vector has been active yet.")) }
                    @else { ol.items { @for vector in &status.vector_history { li { (vector_link(call, &marks, vector)) } } } }
                }))
                (facts::waits("Kept versions", &explanation.about("kept").collect::<Vec<_>>(), now))
            }
        }
    };
    Ok(Page::object(call, "Stages", &explanation, main).with(dialog))
}
