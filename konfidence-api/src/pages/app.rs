//! The page of one app: its stages side by side, what waits and why, and its recent releases (W137).

use std::cmp::Reverse;

use konfidence_sdk::project::versions::internal::is_read_only;
use konfidence_sdk::project::versions::{State, VersionTable, Versions};
use konfidence_sdk::types::VectorPromotion;
use konfidence_sdk::types::delivery::ActiveVector;
use konfidence_sdk_application::services::Origins;
use konfidence_sdk_git::project::internal::LandscapeStage;
use maud::{Html, html};

use super::apps::{self, Decisions};
use super::parts::{BLOCKED, card, nothing, title};
use super::text::{at, sentence};
use super::{Page, app_actions, timeline};
use crate::problem::{Answer, Problem};
use crate::read::{Call, encode, histories};
use crate::versions;

/// Maximum number of releases that are listed, over all stages.
const MAX_RELEASES: usize = 12;

pub(super) async fn page(call: &Call) -> Answer<Page> {
    let mut stages = versions::stages_of_app(call).await?;
    if stages.is_empty() {
        return Err(Problem::not_found(format!("the app {} of project {}", call.name, call.project)));
    }
    let table = versions::table(call, &stages).await?;
    stages.sort_by_key(|stage| table.stages.iter().position(|name| *name == stage.landscape));
    let mut cards = Vec::new();
    for (column, stage) in stages.iter().enumerate() {
        let buttons = Box::pin(app_actions::buttons(call, stage)).await?;
        cards.push(stage_card(call, &table, column, stage, &buttons));
    }
    let may_see_candidates = call.may_list::<VectorPromotion>(&call.project).await?;
    let releases = releases(call, &table.stages).await?;
    let team = html! { @if let Some(team) = stages.iter().find_map(|placed| placed.stage.team()) {
        a.text href={ "/p/" (encode(&call.project)) "/versions?team=" (encode(team)) } { "Team " (team) }
    } };
    let lead = html! { "What runs in each stage. An arrow leads to a version that is not there yet." };
    let main = html! {
        (title(&call.name, None, &lead, &team))
        div.stages { @for stage in cards { (stage) } }
        (card("What waits, and why", "", &waits(&table, may_see_candidates)))
        (card("Recent releases", "", &releases))
    };
    let dialog = Box::pin(app_actions::dialog(call, &stages)).await?;
    Ok(Page { name: call.name.clone(), ..Page::list("Versions", main) }.with(dialog))
}

fn stage_card(call: &Call, table: &VersionTable, column: usize, stage: &LandscapeStage, buttons: &[Html]) -> Html {
    let decisions: Decisions<'_> = table.decisions.iter().map(|review| (&*review.promotion, review)).collect();
    let active = stage.stage.active();
    let body = html! {
        div.body.stack {
            @for row in &table.rows { @if let Some(Some(cell)) = row.cells.get(column) { div data-key=(row.name) {
                @if table.rows.len() > 1 { p.dim.small { (row.name) } }
                (apps::cell(call, None, cell, &decisions))
            } } }
            @if let Some(time) = active.and_then(ActiveVector::since) { p.dim.small { "Last successful release: " (at(time)) } }
        }
        @if !buttons.is_empty() { footer { @for button in buttons { (button) } } }
    };
    card(&stage.landscape, if is_read_only(&stage.stage) { "read-only" } else { "" }, &body)
}

fn waits(table: &VersionTable, may_see_candidates: bool) -> Html {
    let mut items = Vec::new();
    for review in &table.decisions {
        items.push(BLOCKED.item(&html! {
            b { (review.stage) }
            p { @if review.rollback.is_some() { "The rollback " } (review.title) " waits for approval." }
            @for warning in &review.warnings { div.toned.blocked { "Warning: " (warning) "." } }
        }));
    }
    for (stage, cell) in table.rows.iter().flat_map(|row| table.stages.iter().zip(&row.cells)) {
        let coming = cell.iter().flat_map(|cell| &cell.next);
        // Approvals are listed above, and failures and holds have notes.
        for next in coming
            .filter(|next| matches!(next.state, State::WaitsForSource | State::WaitsForGates | State::WaitsForMerge))
        {
            items.push(apps::look(next.state).item(&html! { b { (stage) } p { (next.version) " " (next.state) "." } }));
        }
    }
    // A note without a stage is about the project, such as another app that has not joined.
    for note in table.notes.iter().filter(|note| !note.stage.is_empty()) {
        items.push(apps::look(note.state).item(&html! { b { (note.stage) } p { (sentence(&note.text)) } }));
    }
    html! {
        @if !items.is_empty() { ol.items { @for item in &items { (item) } } }
        @if !may_see_candidates { (nothing("What waits was not examined, because you may not list vectorpromotions.")) }
        @else if items.is_empty() { (nothing("Nothing waits.")) }
    }
}

/// Lists the newest releases of all stages together.
async fn releases(call: &Call, stages: &[String]) -> Answer<Html> {
    let mut items = Vec::new();
    // Times have whole seconds. Within one second, the later stage has the newer release.
    for stage in stages.iter().rev() {
        let Some(history) = histories::recent(call, Some(stage), &call.name).await? else { continue };
        let all = &history.spec.releases;
        for (index, release) in all.iter().enumerate() {
            let versions = Versions::in_name(&release.vector).unwrap_or_default();
            let name = html! { b { (stage) } code { @if release.changes.is_empty() { (versions) } @else { (release.changes) } } };
            let time = release.promoted_at.as_ref().map(|time| time.0);
            items.push((time, timeline::item(all, index, &name, &Origins::default(), None)));
        }
    }
    if items.is_empty() {
        return Ok(nothing("No release is on record, or you may not list stagehistories."));
    }
    items.sort_by_key(|(time, _)| Reverse(*time));
    Ok(html! { ol.items { @for (_, item) in items.iter().take(MAX_RELEASES) { (item) } } })
}
