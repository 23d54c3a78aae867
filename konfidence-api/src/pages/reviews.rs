//! The evidence for an approval through git, and the dialog that approves several after one review (V41, V43).

use std::collections::BTreeSet;

use konfidence_sdk::project::versions::{Review, Run, VersionTable};
use konfidence_sdk::store::{Key, ObjectStore};
use konfidence_sdk::types::VectorPromotion;
use konfidence_sdk_core::release::versions::abbreviated;
use konfidence_sdk_git::project::internal::{LandscapeStage, review};
use maud::{Html, html};
use serde_json::Value;

use super::apps;
use super::dialog::{Dialog, choices, note, outlook};
use super::links::vector_page;
use super::parts::{BLOCKED, DONE, FAILED, NOTE, WAITING, here};
use super::text::plural;
use crate::act::{Action, Can, Operation, Rehearsed};
use crate::digest::digest;
use crate::problem::Answer;
use crate::read::{Call, tag};
use crate::versions::{promotions_in, waiting_stages};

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
    let read = (!is_recorded(stages, &spec.vector)).then(|| {
        let in_project = Call { project: promotion.metadata.namespace.clone()?, ..call.clone() };
        super::vectors::versions(&in_project, &spec.vector).ok()
    });
    Some(review(promotion, target, &others, read.flatten(), call.now()))
}

fn is_recorded(stages: &[LandscapeStage], vector: &str) -> bool {
    stages.iter().any(|placed| placed.ledger.versions(vector).is_some())
}

/// Returns the approval that fails if the review has changed.
///
/// The SDK reads no registry, so it cannot check the code of a vector that no Stage has a record of. That one is approved by name.
pub(super) fn approval(call: &Call, stages: &[LandscapeStage], review: &Review) -> Option<Action> {
    let operation = Operation::ApproveVersion {
        landscape: review.stage.clone(),
        version: review.version.clone(),
        comment: String::new(),
    };
    is_recorded(stages, &review.vector).then(|| Action::new(operation, &call.project, &review.app))
}

pub(super) fn question(review: &Review) -> String {
    format!("Approve {} for {}", review.title, review.stage)
}

/// Shows a link that leaves the console. Its address comes from an object, so only HTTPS is followed.
pub(super) fn outward(url: Option<&String>, text: &Html) -> Html {
    html! { @if let Some(url) = url.filter(|url| url.starts_with("https://")) { a.text href=(url) rel="noreferrer" target="_blank" { (text) } } @else { (text) } }
}

pub(super) fn rollback(review: &Review) -> Html {
    html! { @if let Some(rollback) = &review.rollback { p { b { "This is a rollback. " } (rollback) } } }
}

pub(super) fn warnings(all: &[String]) -> Html {
    html! { @if !all.is_empty() {
        div.callout.blocked data-key="warnings" { (BLOCKED.shape()) ul.effects { @for warning in all { li { b { "Warning: " } (warning) "." } } } }
    } }
}

fn changes(review: &Review) -> Html {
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

/// Lists the keys that came with the version. Their values stay in git, which this user may not be allowed to read.
fn configuration(review: &Review) -> Html {
    let Some(list) = review.configuration.as_ref().filter(|list| !list.keys.is_empty()) else { return html! {} };
    let files: BTreeSet<_> = list.keys.iter().map(|key| &key.target_file).collect();
    html! { section data-key="configuration" {
        h3 { "Configuration that " (review.stage) " does not have" }
        p.dim { "Changed in " (list.source) " with this version:" }
        ul.effects.keys.reference {
            @for key in &list.keys { li {
                code { b { (list.name_of(key)) } } " " span.nowrap { (key.change) }
                @if key.has_differed { " " span.tag { (review.stage) " differed before" } }
            } }
            @if list.total > list.keys.len() { li { "and " (list.total - list.keys.len()) " more" } }
        }
        p { "Add what " (review.stage) " needs to " @for (position, file) in files.iter().enumerate() { @if position > 0 { ", " } code { (file) } } "." }
        p.hint { "To see the values, run " code { "konfidence diff " (review.app) " --to " (review.stage) } " in a checkout." }
    } }
}

fn runs(all: &[Run]) -> Html {
    html! { ul.effects {
        @for run in all {
            @let look = if run.has_failed { FAILED } else if !run.has_run { WAITING } else if run.checks.is_empty() { NOTE } else { DONE };
            (look.item(&html! {
                p { "In " b { (run.stage) } ", this version " (run) "." }
                @for commit in &run.commits {
                    p.small { (outward(commit.link.as_ref(), &html! { code { (commit.id) } })) " by " bdi { (commit.author) } ": " q { (commit.subject) } }
                }
            }))
        }
        @if all.is_empty() { (WAITING.item(&html! { "No other stage has a record of this version." })) }
    } }
}

fn not_examined(review: &Review) -> Html {
    html! { p.dim { b { "Not examined: " } (review.not_examined.join("; ")) "." } }
}

pub(super) fn show(call: &Call, review: &Review) -> Html {
    html! {
        (rollback(review)) (warnings(&review.warnings))
        section data-key="changes" {
            h3 { "What changes in " (review.stage) }
            (changes(review))
            p.hint { a.text href=(vector_page(call, &review.vector)) { "Show the vector" } }
        }
        (configuration(review))
        section data-key="runs" { h3 { "Where it has run" } (runs(&review.runs)) }
        (not_examined(review))
    }
}

/// Returns the dialog for the decisions of `table` in one stage. The script sends one approval for each box that is ticked.
pub(super) async fn several(call: &Call, stages: &[LandscapeStage], table: &VersionTable) -> Answer<Dialog> {
    let (waiting, asked) = (waiting_stages(table), call.parameter("in"));
    let Some(&(stage, number)) = waiting.iter().rfind(|(stage, _)| asked.is_empty() || *stage == asked) else {
        return Ok(Dialog::gone("what you wanted to review"));
    };
    let whole = call.cached_project().review_stage(stage, &[]).await?;
    let is_shown = |review: &&Review| table.decisions.iter().any(|shown| shown.promotion == review.promotion);
    let offered: Vec<_> = whole.reviews.iter().filter(is_shown).map(|review| (review, None)).collect();
    let is_among = |review: &Review| stages.iter().any(|placed| placed.app().is_none_or(|app| app == review.app));
    let left_out = whole.left_out.iter().filter(|it| is_among(&it.review)).map(|it| (&it.review, Some(&*it.reason)));
    let frozen = promotions_in(&table.rows, |cell| cell.is_frozen);
    let (mut sections, mut keys) = (Vec::new(), String::new());
    for (review, reason) in offered.iter().copied().take(MAX_REVIEWED).chain(left_out.take(MAX_REVIEWED)) {
        let key = Key::<VectorPromotion>::new(&*call.project, &*review.promotion);
        let Some(promotion) = call.service.store.get(&key).await? else { continue };
        // The SDK has also read the Stages that this user may not.
        let Some(review) = of(call, stages, &promotion) else { continue };
        let is_frozen = frozen.contains(&*review.promotion);
        let (key, section) = Box::pin(reviewed(call, stages, (&review, &promotion), reason, is_frozen)).await?;
        keys.push_str(&key);
        sections.push(section);
    }
    let options: Vec<_> = waiting.iter().map(|(stage, number)| (*stage, format!("{stage} ({number})"))).collect();
    let body = html! {
        @if options.len() > 1 { (choices(call, &options, stage)) }
        @for section in &sections { (section) }
        @if offered.len() > MAX_REVIEWED { p.dim { "Approve these to see " (offered.len() - MAX_REVIEWED) " more." } }
    };
    let any = Action::new(Operation::Approve(String::new()), &call.project, "");
    let can = any.lacking(call).await?.map_or_else(Can::yes, Can::not);
    let rehearsed = Rehearsed { can, object: Value::Null, effects: Vec::new(), expect: None };
    let title = format!("Review {} for {stage}", plural(number, "release"));
    let dialog =
        Dialog::new(title, "Those with a warning are not ticked.").body(body).asking(note("comment", "Comment", false));
    Ok(dialog.rehearsed("Approve the ticked", &any, Some(digest(keys)), rehearsed))
}

/// Shows one of several with its box, which is disabled if there is a `reason` to leave it out. Also returns a key of what it shows.
async fn reviewed(
    call: &Call,
    stages: &[LandscapeStage],
    (review, promotion): (&Review, &VectorPromotion),
    reason: Option<&str>,
    is_frozen: bool,
) -> Answer<(String, Html)> {
    let by_version = approval(call, stages, review);
    let version = by_version.is_some().then_some(&review.version);
    let action =
        by_version.unwrap_or_else(|| Action::new(Operation::Approve(String::new()), &call.project, &review.promotion));
    let Rehearsed { can, mut effects, expect, .. } = action.rehearse(call).await?;
    let because = reason.or(can.because.as_deref());
    // The box names the target, and the review has the warnings.
    effects.retain(|effect| because.is_none() && !matches!(effect.topic, "target" | "warning"));
    let key = format!("{} {} {expect:?}", tag(promotion), review.version);
    // With this key, a tick does not survive a new warning.
    let section = html! { section.reviewed data-key={ (key) (review.warnings.len()) (because.is_some()) } {
        label.row.wrap.choice {
            input type="checkbox" name="each.promotion" value=(action.path()) data-etag=(tag(promotion)) data-version=[version]
                data-expect=[&expect] data-name=(review.title) data-because=[because]
                checked[because.is_none() && review.warnings.is_empty()] disabled[because.is_some()];
            b { (review.app) " to " (review.stage) }
            @if is_frozen { (apps::frozen()) }
        }
        @if let Some(why) = because { p {
            b { "Left out: " } (why) ". "
            @if reason.is_some() { a.text href=(here(call, &[("dialog", "approve"), ("of", &review.promotion)])) data-opens { "Review it alone…" } }
        } }
        (changes(review)) (rollback(review)) (warnings(&review.warnings)) (outlook(&effects))
        (configuration(review)) (runs(&review.runs)) (not_examined(review))
    } };
    Ok((key, section))
}
