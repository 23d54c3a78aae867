//! What a vector changes. A page never waits for the registry, and says why a difference is not available (W17).

use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::application::impact::Direction;
use konfidence_sdk::registry::vector::Difference;
use konfidence_sdk::types::delivery::condition_type::IN_PLACE;
use konfidence_sdk::types::{Stage, VectorPromotion, condition};
use maud::{Markup, html};

use super::findings::{self, Consent};
use super::parts::table;
use super::text::{listed, plural, sentence};
use crate::problem::Answer;
use crate::read::Call;

/// Maximum number of changes that are shown beside a candidate.
const MAX_TAGS: usize = 6;

/// A component with its version before and after.
type Change<'a> = (&'a str, Option<&'a str>, Option<&'a str>);

/// The differences that one user may see.
#[derive(Clone, Copy)]
pub(super) struct Differences<'a> {
    call: &'a Call,
    is_allowed: bool,
}

impl<'a> Differences<'a> {
    pub(super) async fn of(call: &'a Call) -> Answer<Self> {
        Ok(Self { call, is_allowed: call.may_list::<VectorPromotion>(&call.project).await? })
    }

    /// Returns the difference with the number of components, or a sentence that stands for it.
    fn between(self, from: &str, to: &str) -> Result<(Difference, usize), String> {
        if !self.is_allowed {
            return Err("the difference is not available: it needs the permission to list vectorpromotions".to_owned());
        }
        match self.call.service.registries.difference(self.call, from, to) {
            None => Err("the difference is being read from the registry".to_owned()),
            Some(Ok((difference, _))) if difference.is_empty() => Err("no component differs".to_owned()),
            Some(read) => read.map_err(|why| format!("the difference is not available: {why}")),
        }
    }

    /// Shows the difference in a line.
    pub(super) fn tags(self, from: &str, to: &str) -> Markup {
        html! { div.row.wrap.changes { @match self.between(from, to) {
            Err(why) => span.dim.small { (sentence(&why)) },
            Ok((difference, _)) => {
                @for (name, from, to) in changes(&difference).take(MAX_TAGS) {
                    span.tag title=(name) { (super::text::ends(short(name))) " " @match (from, to) {
                        (Some(from), Some(to)) if from != to => code { span.dim { (from) " →" } " " (to) },
                        (Some(_), Some(_)) => code { "rebuilt" },
                        (None, to) => code.toned.done { "+ " (to.unwrap_or_default()) },
                        (_, None) => code.toned.failed { "removed" },
                    } }
                }
                @if let more @ 1.. = changes(&difference).skip(MAX_TAGS).count() { span.dim.small { "and " (more) " more" } }
                @if !difference.config.is_empty() { span.tag { "configuration" } }
            },
        } } }
    }

    /// Shows what `to` would change in `stage`, and its impact, if that has a pushed application (D14, D107).
    pub(super) fn of_application(self, stage: &Stage, to: &str, consent: &Consent) -> Markup {
        let in_place =
            stage.status.as_ref().filter(|it| self.is_allowed && condition(&it.conditions, IN_PLACE).is_some());
        let Some(status) = in_place else { return html! {} };
        let active = status.active.as_ref().map_or("", |it| &it.vector);
        let has_run = status.vector_history.iter().any(|earlier| earlier == to);
        let direction = if has_run { Direction::Back } else { Direction::Forward };
        let change = self.call.service.registries.applications(self.call, [active, to], &stage.name_any(), direction);
        html! {
            @if let Some(Ok(change)) = &change { (findings::section(&change.impact.clone().with_changes_by_hand(stage), &change.summary, to, consent)) }
            (manifests(change.map(|read| read.map(|change| change.lines.clone()))))
        }
    }

    /// Shows the whole difference, for a dialog.
    pub(super) fn section(self, from: &str, to: &str) -> Markup {
        html! { section data-key="changes" { @match self.between(from, to) {
            Err(why) => { h3 { "Changes" } p.dim { (sentence(&why)) } },
            Ok((difference, components)) => {
                @let (config, count) = (&difference.config, changes(&difference).count());
                h3 { "Changes " span.dim { (count) " of " (plural(components + difference.removed.len(), "component")) } }
                @if count > 0 { div.card { (change_table(changes(&difference))) } }
                @for (word, paths) in [("added", &config.added), ("changed", &config.changed), ("removed", &config.removed)] {
                    @if !paths.is_empty() { p.hint { "Configuration " (word) ": " code { (listed(paths)) } } }
                }
            },
        } } }
    }
}

/// Shows the lines of a difference between manifests, or why there are none.
pub(super) fn manifests(lines: Option<Result<Arc<Vec<String>>, String>>) -> Markup {
    html! { section data-key="manifests" {
        h3 { "Changes in the manifests" }
        @match lines {
            None => p.dim { "They are being read from the registry." },
            Some(Err(why)) => p.dim { "They are not available: " (why) },
            Some(Ok(lines)) if lines.is_empty() => p.dim { "No object differs." },
            Some(Ok(lines)) => div.lines { @for line in &*lines { @match line.chars().next() {
                Some('+') => ins { (line) },
                Some('-') => del { (line) },
                Some(' ') => span.dim { (line) },
                _ => b { (line) },
            } } },
        }
    } }
}

fn changes(difference: &Difference) -> impl Iterator<Item = Change<'_>> {
    let changed = difference.changed.iter().map(|it| (&*it.name, Some(&*it.from.version), Some(&*it.to.version)));
    let added = difference.added.iter().map(|it| (&*it.name, None, Some(&*it.version)));
    changed.chain(added).chain(difference.removed.iter().map(|it| (&*it.name, Some(&*it.version), None)))
}

/// Returns the last element of the name of a component, without its version.
pub(super) fn short(component: &str) -> &str {
    component.rsplit('/').next().and_then(|last| last.split([':', '@']).next()).unwrap_or(component)
}

pub(super) fn change_table<'a>(changes: impl Iterator<Item = Change<'a>>) -> Markup {
    let rows = html! { @for (name, from, to) in changes {
        tr {
            td { b title=(name) { (short(name)) } }
            td { code.dim { (from.unwrap_or("–")) } }
            td { code { b { (to.unwrap_or("–")) } } }
            td { @match (from, to) {
                (None, _) => span.badge.done { "Added" },
                (_, None) => span.badge.failed { "Removed" },
                _ => span.badge.active { (if from == to { "Rebuilt" } else { "Changed" }) },
            } }
        }
    } };
    table("Changes", &["Component", "From", "To", "Change"], &rows)
}
