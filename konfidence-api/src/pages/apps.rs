//! The first page of a project that is released through git: its apps by stage, with the decisions in their cells (V40).

use std::collections::BTreeMap;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::versions::internal::{hide_settled_apps, of_file};
use konfidence_sdk::project::versions::{Cell, Next, Note, Review, Row, State, VersionTable};
use konfidence_sdk::store::Key;
use konfidence_sdk::types::{SourceRef, VectorPromotion, VectorTemplate};
use konfidence_sdk_core::release::versions::{abbreviated, tag};
use konfidence_sdk_git::project::internal::LandscapeStage;
use maud::{Html, html};

use super::dialog::Dialog;
use super::links::end_link;
use super::parts::{ACTIVE, BLOCKED, DONE, FAILED, Look, NOTE, PAUSED, WAITING, card, here, nothing, paged, title};
use super::teams::Teams;
use super::text::{capital, plural, sentence};
use super::{Page, flow_dialogs, reviews};
use crate::problem::Answer;
use crate::read::{Call, Flow, app_page, visible};
use crate::versions;

/// Maximum number of notes on a page.
const MAX_NOTES: usize = 50;

/// By the names of their promotions.
pub(super) type Decisions<'a> = BTreeMap<&'a str, &'a Review>;

pub(super) async fn page(call: &Call, mut stages: Vec<LandscapeStage>) -> Answer<Page> {
    let mut teams = Teams::default();
    teams.add(&call.project, stages.iter().map(|placed| &*placed.stage));
    if let Some((_, apps)) = teams.chosen(call) {
        stages.retain(|placed| apps.contains(&(call.project.clone(), placed.stage.name_any())));
    }
    let stages = &*stages;
    let mut table = versions::table(call, stages).await?;
    let unapplied = visible::<VectorTemplate>(call, &call.project).await?.iter().find_map(|template| of_file(template));
    table.notes.retain(|note| Some(note) != unapplied.as_ref());
    let is_frozen =
        |column: usize| table.rows.iter().filter_map(|row| row.cells[column].as_ref()).all(|cell| cell.is_frozen);
    let frozen_columns: Vec<_> = (0..table.stages.len()).map(is_frozen).collect();
    let filter = call.parameter("filter").trim().to_lowercase();
    if !filter.is_empty() {
        versions::narrow(&mut table, &filter);
    }
    // One promotion has a dialog of its own.
    let of = call.parameter("of");
    let dialog = if call.parameter("dialog") == "approve" && (of.is_empty() || of.contains(',')) {
        Some(Box::pin(reviews::several(call, stages, &table)).await?)
    } else {
        Box::pin(dialog(call)).await?
    };
    let review_all = review_all(call, &table);
    let VersionTable { stages: columns, mut rows, notes, decisions, .. } = table;
    let total = rows.len();
    let shows_all = !filter.is_empty() || !call.parameter("all").is_empty();
    let has_own_freeze = |row: &mut Row| {
        row.cells
            .iter()
            .zip(&frozen_columns)
            .any(|(cell, whole)| !whole && cell.as_ref().is_some_and(|cell| cell.is_frozen))
    };
    let frozen_rows: Vec<_> = rows.extract_if(.., has_own_freeze).collect();
    let hidden = if shows_all { 0 } else { hide_settled_apps(&mut rows) };
    rows.splice(..0, frozen_rows);
    rows.sort_by_key(|row| std::cmp::Reverse(row.state()));
    let (shown, pager) = paged(call, &rows);
    let by_name: Decisions<'_> = decisions.iter().map(|review| (&*review.promotion, review)).collect();
    let has_apps = stages.iter().any(|stage| stage.app().is_some());
    let lead = if call.may_list::<VectorPromotion>(&call.project).await? {
        "What runs in each stage. An arrow leads to a version that is not there yet."
    } else {
        "What runs in each stage. What waits was not examined, because you may not list vectorpromotions."
    };
    let main = html! {
        (title("Versions", None, &html! { (lead) }, &review_all))
        @if let Some(note) = &unapplied { div.callout.blocked role="status" data-key="file" {
            (BLOCKED.shape())
            div { div.lead { "The file in git is not applied." } div { (sentence(&note.text)) } }
        } }
        (teams.choice(call))
        form.row.filter action=(call.path) data-instant {
            @if let Some((team, _)) = teams.chosen(call) { input type="hidden" name="team" value=(team); }
            input name="filter" aria-label="Filter by app, version or state" placeholder="Filter by app, version or state" value=(call.parameter("filter"));
        }
        section.card aria-label="Versions" {
            @if total == 0 { (nothing("No app fits this filter.")) }
            @if !shown.is_empty() { div.scroll tabindex="0" role="group" aria-label="Apps" { table.matrix.apps {
                thead { tr { th { "App" } @for (stage, is_frozen) in columns.iter().zip(&frozen_columns) { th { b { (stage) } @if *is_frozen { " " (frozen()) } } } } }
                tbody { @for row in shown { tr data-key=(row.name) {
                    @let own_page = has_apps.then(|| app_page(&call.project, row.app()));
                    th scope="row" { @if let Some(page) = &own_page { a.text href=(page) { b { (row.name) } } } @else { (row.name) } }
                    @for (stage, content) in columns.iter().zip(&row.cells) { td data-stage=(stage) {
                        @if let Some(content) = content {
                            @let page = own_page.clone().unwrap_or_else(|| end_link(&call.project, &SourceRef::stage(stage, &content.stage_name)));
                            (cell(call, Some(&page), content, &by_name))
                        } @else { span.dim { "not in this stage" } }
                    } }
                } } }
            } } }
            @if hidden > 0 { footer {
                (DONE.shape()) span.grow { (plural(hidden, "app")) (if hidden == 1 { " is" } else { " are" }) " the same in all stages." }
                @for (stage, _) in columns.iter().zip(&frozen_columns).filter(|it| *it.1) { (PAUSED.badge(&format!("{stage} is frozen"))) }
                a.text href=(here(call, &[("all", "true")])) { "Show all" }
            } }
        }
        (pager)
        @if !notes.is_empty() { (reasons(&notes)) }
    };
    Ok(Page::list("Versions", main).with(dialog))
}

/// Returns the dialog about the promotion that the URL names.
pub(super) async fn dialog(call: &Call) -> Answer<Option<Dialog>> {
    let of = call.parameter("of");
    if !matches!(call.parameter("dialog"), "approve" | "reject") {
        return Ok(None);
    }
    let promotions = call.list::<VectorPromotion>().await?;
    if let Some(promotion) = promotions.iter().find(|promotion| promotion.name_any() == of)
        && let Some(flow) =
            Flow::load(&call.service, &Key::new(&*call.project, &*promotion.spec.vector_promotion_config_name)).await?
    {
        return flow_dialogs::dialog(call, &flow).await;
    }
    Ok(Some(Dialog::gone(&format!("the promotion {of}"))))
}

fn review_all(call: &Call, table: &VersionTable) -> Html {
    html! { @if let Some((stage, number)) = versions::waiting_stages(table).last() {
        a.button.primary href=(here(call, &[("dialog", "approve"), ("in", stage)])) data-opens {
            "Review " (plural(*number, "release")) " for " (stage) "…"
        }
    } }
}

pub(super) fn frozen() -> Html {
    PAUSED.badge("Frozen")
}

pub(super) fn look(state: State) -> Look {
    match state {
        State::Failed | State::NotReady | State::Unknown => FAILED,
        State::WaitsForApproval | State::WaitsForMerge => BLOCKED,
        State::WaitsForGates | State::WaitsForSource => WAITING,
        State::Held | State::Aborted => PAUSED,
        State::Deploying => ACTIVE,
        _ => NOTE,
    }
}

fn badge(state: State) -> Html {
    look(state).badge(capital(&state.to_string()).trim_end_matches('.'))
}

pub(super) fn cell(call: &Call, page: Option<&str>, shown: &Cell, decisions: &Decisions<'_>) -> Html {
    html! { div.row.wrap {
        @let version = html! { code title=(shown.version) { b { (abbreviated(tag(&shown.version))) } } };
        @if let Some(page) = page { a href=(page) { (version) } } @else { (version) }
        @if shown.state != State::Running { (badge(shown.state)) }
        @if shown.is_frozen { (frozen()) }
        @for version in &shown.next { (next(call, version, decisions)) }
    } }
}

fn next(call: &Call, next: &Next, decisions: &Decisions<'_>) -> Html {
    let version = abbreviated(&next.version);
    html! {
        @match next.state {
            State::Failed => (FAILED.badge(&format!("{version} failed and was reverted"))),
            State::Aborted if next.is_rollback => (PAUSED.badge(&format!("the rollback to {version} was aborted"))),
            State::Aborted => (PAUSED.badge(&format!("{version} was aborted"))),
            state => { code title=(next.version) { "→ " @if next.is_rollback { "rollback to " } (version) } (reviews::outward(next.link.as_ref(), &badge(state))) },
        }
        @if let Some(review) = next.promotion.as_deref().and_then(|name| decisions.get(name)) {
            a.button href=(here(call, &[("dialog", "approve"), ("of", &review.promotion)])) data-opens {
                "Review…" span.unseen { " " (review.app) " for " (review.stage) }
            }
            @if !review.warnings.is_empty() { span.toned.blocked.small title=(review.warnings.join("; ")) { (plural(review.warnings.len(), "warning")) } }
        }
    }
}

fn reasons(notes: &[Note]) -> Html {
    let aside =
        if notes.len() > MAX_NOTES { format!("the first {MAX_NOTES} of {}", notes.len()) } else { String::new() };
    let items = html! { ol.items { @for note in notes.iter().take(MAX_NOTES) {
        (look(note.state).item(&html! { b { (note.subject()) } p { (sentence(&note.text)) } }))
    } } };
    card("What fails or is held, and why", &aside, &items)
}
