//! The message of a commit, and the description of its pull request.

use jiff::Timestamp;
use konfidence_sdk_base::first_of;
use konfidence_sdk_core::marks::{Marked, REQUESTED_BY, ROLLBACK};
use konfidence_sdk_core::release::versions::abbreviated;
use konfidence_sdk_core::text::OneLine;
use konfidence_types::Stage;
use konfidence_types::git::GitTarget;
use kube::ResourceExt;
use serde_json::json;

use crate::exchange::description::section;
use crate::fields;
use crate::load::View;
use crate::record::{Phase, Record, Release};
use crate::review::{LandscapeStage, review, without_references};

const TITLE: &str = "{stage}: {action} {versions}";
/// Begins the line that marks a commit as a release.
pub(super) const VECTOR: &str = "Vector: ";
const REASON: &str = "Reason: ";
/// Maximum length of a line. Hooks commonly reject lines of more than 72 or 100 characters.
const WIDTH: usize = 72;
const ACTIONS: [&str; 3] = ["promote", "revert to", "roll back to"];

/// Returns whether Konfidence has written `message`. A host may have indented it in a squashed commit, or kept only its title.
pub(crate) fn is_of_release(message: &str) -> bool {
    message.lines().any(|line| line.trim_start().starts_with(VECTOR) || has_action(line, &ACTIONS))
}

/// Returns whether such a message is that of a revert or a rollback.
pub(crate) fn is_of_return(message: &str) -> bool {
    message.lines().any(|line| line.starts_with(REASON) || has_action(line, &ACTIONS[1..]))
}

/// Returns whether `line` is the default title of an app's commit, with one of `actions`.
fn has_action(line: &str, actions: &[&str]) -> bool {
    let title = line.split_once(": ").filter(|(stage, _)| stage.contains('/') && !stage.contains(' '));
    title.is_some_and(|(_, rest)| actions.iter().any(|action| rest.starts_with(&format!("{action} "))))
}

pub(super) fn of(view: &View, record: &Record, release: &Release) -> String {
    let [promote, revert, roll_back] = ACTIONS;
    let action = match release.phase {
        Phase::Fencing => "withdraw",
        _ if view.is_active(&release.id) => revert,
        _ if view.is_rollback() => roll_back,
        _ => promote,
    };
    let all = &view.target.fields;
    let changed =
        fields::differing_components(all, &release.replaced, &release.values).into_iter().filter_map(|name| {
            let version = fields::version_of(all, &name, &release.values)?;
            Some((name, if version.tag.is_empty() { version.digest } else { version.tag }))
        });
    let template = view.target.message.as_deref().unwrap_or(TITLE).replace("{action}", action);
    let template = template.replace("{stage}", &super::forms::of(view).name(view));
    let mut lines = vec![format!("{VECTOR}{}", release.vector)];
    let overtaken = record.committed.as_ref().and_then(|failed| match &failed.phase {
        Phase::Overtaken { reason, .. } if view.is_active(&release.id) => Some(reason.clone()),
        _ => failed.late_failure().filter(|_| release.is_partial).cloned(),
    });
    if let Some(reason) = overtaken.or(view.abort().map(|abort| abort.to_string())) {
        lines.push(format!("{REASON}{}", without_references(&reason)));
    } else if let Some(promotion) = view.promotion.as_ref().filter(|_| release.id == view.wanted.id) {
        lines.push(format!("Promotion: {}", promotion.name_any()));
        if view.is_rollback() {
            lines.extend(promotion.value(&REQUESTED_BY).map(|user| format!("Requested-by: {user}")));
            lines.extend(promotion.value(&ROLLBACK).map(|reason| format!("{REASON}{}", without_references(&reason))));
        }
        lines.extend(view.approvers().iter().map(|approver| format!("Approved-by: {approver}")));
    }
    lines.extend(release.note.iter().map(|note| format!("Note: {note}")));
    compose(&template, &changed.collect::<Vec<_>>(), lines)
}

/// Returns the title, the template's body, and one block of trailers: ours, and then those of the template (V115).
///
/// Git and the checks of `Signed-off-by:` look for trailers only in the last paragraph.
pub(super) fn compose(template: &str, versions: &[(String, String)], mut trailers: Vec<String>) -> String {
    let all = versions.iter().map(|(name, version)| format!("{name} {version}")).collect::<Vec<_>>().join(", ");
    let fill = |line: &str| OneLine(line.trim_end().replace("{versions}", &all)).to_string();
    let lines: Vec<_> = template.trim().lines().collect();
    let (first, rest) = lines.split_first().unwrap_or((&"", &[]));
    let mut title = fill(first);
    if title.chars().count() > WIDTH && first.contains("{versions}") {
        title = short_title(first, versions);
        trailers.insert(0, format!("Versions: {all}"));
    }
    let (body, own_trailers) =
        rest.split_at(rest.iter().rposition(|line| !is_trailer(line)).map_or(0, |last| last + 1));
    let body: Vec<_> = body.iter().map(|line| wrap(&fill(line), "")).collect();
    let trailers = trailers.iter().map(|line| wrap(&OneLine(line).to_string(), " "));
    // A check compares a trailer such as `Signed-off-by:` with the author, so it stays on one line.
    let own_trailers =
        own_trailers.iter().map(|it| if it.contains("{versions}") { wrap(&fill(it), " ") } else { fill(it) });
    let trailers = trailers.chain(own_trailers).collect::<Vec<_>>().join("\n");
    let body = body.join("\n");
    let body = Some(body.trim_matches('\n')).filter(|body| !body.is_empty());
    [Some(&*title), body, Some(&*trailers)].into_iter().flatten().collect::<Vec<_>>().join("\n\n")
}

fn is_trailer(line: &str) -> bool {
    let is_token = |token: &str| token.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-');
    line.split_once(": ").is_some_and(|(token, _)| is_token(token))
}

/// Returns a title with as many abbreviated versions as fit, and at least one.
fn short_title(template: &str, versions: &[(String, String)]) -> String {
    let title = |count| {
        let named = versions.iter().map(|(name, version)| format!("{name} {:.32}", abbreviated(version)));
        OneLine(template.trim_end().replace("{versions}", &first_of(named, count, ", "))).to_string()
    };
    (2..=versions.len()).rev().map(title).find(|title| title.chars().count() <= WIDTH).unwrap_or_else(|| title(1))
}

/// Breaks `text` into lines, at a space or a comma if it can. Git reads a line with an `indent` as the rest of a trailer.
fn wrap(text: &str, indent: &str) -> String {
    let (mut wrapped, mut rest, mut width) = (String::new(), text, WIDTH);
    while let Some((limit, _)) = rest.char_indices().nth(width) {
        // The key of a trailer is recognized only with its space, so the value begins on the same line.
        let key = rest[..limit].find(": ").filter(|_| wrapped.is_empty() && is_trailer(rest)).map_or(0, |end| end + 2);
        let gap = [' ', ','].into_iter().find_map(|gap| rest[key..limit].rfind(gap).filter(|end| *end > 0));
        let (line, after) = rest.split_at(gap.map_or(limit, |end| key + end + 1));
        wrapped.extend([line.trim_end(), "\n", indent]);
        (rest, width) = (after.trim_start(), WIDTH - indent.len());
    }
    wrapped + rest
}

/// Returns messages like those of a release, a revert and a rollback in `stage`, for the rules of a host (V121).
pub(crate) fn samples(stage: &str, target: &GitTarget) -> Vec<String> {
    let stage = if target.app.is_some() { format!("{stage}/app") } else { stage.into() };
    let template = target.message.as_deref().unwrap_or(TITLE).replace("{stage}", &stage);
    let versions = [("app".into(), "1.0.0".into())];
    let sample = |action| compose(&template.replace("{action}", action), &versions, vec![format!("{VECTOR}app=1.0.0")]);
    ACTIONS.map(sample).into()
}

/// Returns the evidence for a pull request (V42). A revert has its reason instead.
pub(super) fn description(view: &View, record: &Record, release: &Release, now: Timestamp) -> Option<String> {
    if release.phase != Phase::Proposing || view.is_active(&release.id) {
        return None;
    }
    let place = |landscape: &str, stage: &Stage| {
        Some(LandscapeStage::new(
            landscape,
            serde_json::from_value::<konfidence_types::Stage>(json!(stage)).ok()?.into(),
        ))
    };
    let mut target = place(super::forms::of(view).name(view).split('/').next()?, &view.stage)?;
    target.ledger = super::ledger::updated(view, record, None, now)?;
    let others: Vec<_> =
        view.siblings.iter().filter_map(|sibling| place(&sibling.name, sibling.stage.as_ref()?)).collect();
    let mut review = review(view.promotion.as_ref()?, &target, &Vec::from_iter(&others), None, now);
    if view.source.sides.as_ref().is_none_or(|sides| !sides.compares_keys) || release.goes_back {
        return Some(review.markdown());
    }
    review.drop_configuration(&target);
    Some(format!("{}\n\n{}", section(""), review.markdown()))
}
