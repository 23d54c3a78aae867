//! The history of a Stage or an Order on a page: its four figures, and its releases (W132).

use konfidence_sdk::SignedDuration;
use konfidence_sdk::project::pushes::Wording;
use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::types::history::{Release, StageHistory};
use konfidence_sdk_application::services::Origins;
use konfidence_sdk_history::{self as history, totals};
use maud::{Html, html};

use super::links::{vector_link, vector_page};
use super::parts::{BLOCKED, DONE, FAILED, Look, NOTE, card, is_blank, paged};
use super::text::{Marks, at, listed, quoted, span};
use crate::read::Call;

/// The time that the figures cover.
const MONTH: SignedDuration = SignedDuration::from_hours(30 * 24);
/// Maximum number of lifted policies that are listed.
const MAX_LIFTS: usize = 10;

pub(super) fn outcome(releases: &[Release], index: usize) -> (Look, &'static str) {
    match history::outcome(releases, index) {
        "Served" => (DONE, "Served"),
        "RolledBack" => (FAILED, "Rolled back"),
        word @ ("Aborted" | "Failed") => (FAILED, word),
        word => (NOTE, word),
    }
}

/// Shows the release at `index` under `name`, with who has decided what.
pub(super) fn item(
    releases: &[Release],
    index: usize,
    name: &Html,
    origins: &Origins,
    wording: Option<&Wording>,
) -> Html {
    let (release, (look, word)) = (&releases[index], outcome(releases, index));
    let (reason, comments) = history::written(release);
    look.item(&html! {
        div.row.wrap {
            (name) b { (word) }
            @if release.rollback { span.tag { "rollback" } }
            @if let Some(time) = &release.promoted_at { span.dim { (at(time.0)) } }
        }
        p {
            @if !release.requested_by.is_empty() { "Asked for by " (release.requested_by) ". " }
            @else if !release.promotion.is_empty() && Versions::in_name(&release.vector).is_none() { "From " (release.promotion) ". " }
            @if !release.approved_by.is_empty() { "Approved by " (listed(&release.approved_by)) ". " }
            @if !release.merged_by.is_empty() { "Merged by " (release.merged_by) ". " }
            @if let Some(time) = &release.served_at { "Served from " (at(time.0)) "." }
        }
        @if let Some(push) = origins.provenance(&release.vector, &release.previous) { p { "It was " (super::origins::pushed(&push)) } }
        @if release.link.starts_with("https://") { p { a href=(release.link) rel="noreferrer" { "Its commit or pull request" } } }
        @if let Some(reason) = reason { p { b { @if release.requested_by.is_empty() { "Reason" } @else { (release.requested_by) " gave the reason" } } ": " (quoted(reason)) } }
        @for it in comments { p { b { (it.by) " commented" } ": " (quoted(&it.text)) } }
        @for it in &release.overrides { p { b { (it.by) " overrode " (it.gates.join(", ")) } ": " (quoted(&it.reason)) } }
        @for change in &release.changed_by_hand { p { "It was " (change.to_string()) "." } }
        @if !release.failure.is_empty() { p { (super::origins::message(wording, &release.failure)) } }
        @if !release.gap.is_empty() { p { (BLOCKED.line(&html! { "Gap: " (release.gap) "." })) } }
    })
}

pub(super) fn show(call: &Call, history: &StageHistory, origins: &Origins, wording: Option<&Wording>) -> Html {
    let releases = &history.spec.releases;
    let (sums, marks) = (
        totals(releases, call.now().saturating_sub(MONTH).unwrap_or_default()),
        Marks::new(releases.iter().map(|it| &*it.vector)).with(wording),
    );
    let figures = [
        ("Deployments", Some(sums.changes.to_string())),
        ("Lead time", sums.lead_seconds.checked_div(sums.lead_count).map(span)),
        ("Change failure rate", (100 * sums.failures).checked_div(sums.changes).map(|rate| format!("{rate}%"))),
        ("Time to restore", sums.restore_seconds.checked_div(sums.restore_count).map(span)),
    ];
    let numbered: Vec<_> = releases.iter().enumerate().collect();
    let ((shown, pager), is_order) = (paged(call, &numbered), history.spec.stage.starts_with("Order/"));
    card(
        "Timeline",
        "with the count and the means of the last 30 days",
        &html! {
            dl.figures { @for (name, value) in figures { div { dt.dim.small { (name) } dd { (value.as_deref().unwrap_or("–")) } } } }
            ol.items { @for (index, release) in shown {
                @let name = html! {
                    @if is_order { (marks.vector(&release.vector)) } @else if release.changes.is_empty() { (vector_link(call, &marks, &release.vector)) }
                    @else { a href=(vector_page(call, &release.vector)) title=(release.vector) { code { (release.changes) } } }
                };
                (item(releases, *index, &name, origins, wording))
            } }
            @if !history.spec.lifts.is_empty() { ol.items aria-label="Lifted policies" { @for lift in history.spec.lifts.iter().take(MAX_LIFTS) {
                (BLOCKED.item(&html! { p { (lift) @if let Some(time) = &lift.time { " " span.dim { (at(time.0)) } } } }))
            } } }
            @if !is_blank(&pager) { footer { (pager) } }
        },
    )
}
