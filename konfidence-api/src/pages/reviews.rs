//! The evidence for an approval through git, and the dialog that approves several after one review (V41, V43).

use konfidence_sdk::project::versions::internal::{LandscapeStage, abbreviated, review};
use konfidence_sdk::project::versions::{Review, Run};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::VectorPromotion;
use maud::{Markup, html};

use super::dialog::{Dialog, note};
use super::links::vector_page;
use super::parts::{BLOCKED, DONE, FAILED, NOTE, WAITING};
use super::text::plural;
use crate::act::{Action, Can, Operation};
use crate::digest::digest;
use crate::problem::Answer;
use crate::read::{Call, tag};

/// Maximum number of promotions in one dialog.
pub(super) const MAX_REVIEWED: usize = 50;

/// Returns the review of a promotion whose target is among `stages`.
pub(super) fn of(call: &Call, stages: &[LandscapeStage], promotion: &VectorPromotion) -> Option<Review> {
    let spec = &promotion.spec;
    let is_target = |placed: &&LandscapeStage| {
        placed.landscape == spec.target.landscape && placed.stage.metadata.name.as_ref() == Some(&spec.target.name)
    };
    let target = stages.iter().find(is_target)?;
    let others: Vec<_> =
        stages.iter().filter(|other| other.landscape != target.landscape && other.app() == target.app()).collect();
    let is_recorded = stages.iter().any(|placed| placed.ledger.versions(&spec.vector).is_some());
    let read = (!is_recorded).then(|| {
        let in_project = Call { project: promotion.metadata.namespace.clone()?, ..call.clone() };
        super::vectors::versions(&in_project, &spec.vector).ok()
    });
    Some(review(promotion, target, &others, read.flatten(), call.now()))
}

pub(super) fn question(review: &Review) -> String {
    format!("Approve {} for {}", review.title, review.stage)
}

/// Shows a link that leaves the console. Its address comes from an object, so only HTTPS is followed.
pub(super) fn outward(url: Option<&String>, text: &Markup) -> Markup {
    html! { @if let Some(url) = url.filter(|url| url.starts_with("https://")) { a.text href=(url) rel="noreferrer" target="_blank" { (text) } } @else { (text) } }
}

pub(super) fn warnings(all: &[String]) -> Markup {
    html! { @if !all.is_empty() {
        div.callout.blocked data-key="warnings" { (BLOCKED.shape()) ul.effects { @for warning in all { li { b { "Warning: " } (warning) "." } } } }
    } }
}

fn changes(review: &Review) -> Markup {
    html! { ul.effects {
        @for change in review.changes.iter().flatten() { li.row.wrap {
            @let [from, to] = [&change.from, &change.to].map(|version| version.as_deref().unwrap_or_default());
            b { (change.component) }
            code title={ (from) " → " (to) } { (abbreviated(from)) " → " b { (abbreviated(to)) } }
            @if change.link.is_some() { span.end { (outward(change.link.as_ref(), &html! { "Source changes" })) } }
        } }
        @if review.changes.as_ref().is_none_or(Vec::is_empty) { li { (if review.changes.is_some() { "No version differs." } else { "Not examined." }) } }
    } }
}

fn runs(all: &[Run]) -> Markup {
    html! { ul.effects {
        @for run in all {
            @let look = if run.has_failed { FAILED } else if !run.has_run { WAITING } else if run.checks.is_empty() { NOTE } else { DONE };
            (look.item(&html! {
                p { "In " b { (run.stage) } ", it " (run) "." }
                @for commit in &run.commits {
                    p.small { (outward(commit.link.as_ref(), &html! { code { (commit.id) } })) " by " bdi { (commit.author) } ": " q { (commit.subject) } }
                }
            }))
        }
        @if all.is_empty() { (WAITING.item(&html! { "No other stage has a record of it." })) }
    } }
}

fn not_examined(review: &Review) -> Markup {
    html! { p.dim { b { "Not examined: " } (review.not_examined.join("; ")) "." } }
}

pub(super) fn show(call: &Call, review: &Review) -> Markup {
    html! {
        (warnings(&review.warnings))
        section data-key="changes" {
            h3 { "What changes in " (review.stage) }
            (changes(review))
            p.hint { a.text href=(vector_page(call, &review.vector)) { "Show the vector" } }
        }
        section data-key="runs" { h3 { "Where it has run" } (runs(&review.runs)) }
        (not_examined(review))
    }
}

/// Returns the dialog for the promotions that the URL names. The script sends one approval for each box that is ticked.
pub(super) async fn several(call: &Call, stages: &[LandscapeStage]) -> Answer<Dialog> {
    let mut items = Vec::new();
    for name in call.parameter("of").split(',').take(MAX_REVIEWED) {
        let Some(promotion) = call.service.store.get(&Key::<VectorPromotion>::new(&*call.project, name)).await? else {
            continue;
        };
        let action = Action::new(Operation::Approve(String::new()), &call.project, name);
        let can = action.can(call).await?;
        items.extend(of(call, stages, &promotion).map(|review| (review, action, tag(&*promotion), can)));
    }
    let Some((_, first, ..)) = items.first() else { return Ok(Dialog::gone("what you wanted to review")) };
    let body = html! {
        @for (review, action, tag, can) in &items {
            // With this key, a tick does not survive a new warning.
            section.reviewed data-key={ (tag) (review.warnings.len()) (can.allowed) } {
                label.row.choice {
                    input type="checkbox" name="each.promotion" value=(action.path()) data-etag=(tag)
                        checked[can.allowed && review.warnings.is_empty()] disabled[!can.allowed];
                    b { (review.app) " to " (review.stage) }
                }
                @if let Some(why) = &can.because { p.dim { (super::text::sentence(why)) } }
                (changes(review)) (warnings(&review.warnings)) (runs(&review.runs)) (not_examined(review))
            }
        }
        (note("comment", "Comment", false))
    };
    let shown = digest(items.iter().map(|(review, _, tag, _)| [&**tag, &review.version].concat()).collect::<String>());
    let can = first.lacking(call).await?.map_or_else(Can::yes, Can::not);
    let dialog = Dialog::new(
        format!("Review {}", plural(items.len(), "release")),
        "Those with a warning are not ticked. Each still has to pass its gates.",
    );
    Ok(dialog.body(body).predicted("Approve the ticked", first, Some(shown), can))
}
