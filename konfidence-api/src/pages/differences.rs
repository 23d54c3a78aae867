//! What a vector changes. A page never waits for the registry, and says why a difference is not available (W17).

use std::sync::Arc;

use konfidence_sdk::ResourceExt;
use konfidence_sdk::project::versions::Versions;
use konfidence_sdk::project::versions::internal::is_through_git;
use konfidence_sdk::types::delivery::condition_type::IN_PLACE;
use konfidence_sdk::types::{Stage, VectorPromotion, condition};
use konfidence_sdk_application::impact::Direction;
use konfidence_sdk_core::registry::vector::{ConfigDifference, Difference};
use konfidence_sdk_git::project::internal::Concerns;
use konfidence_sdk_git::project::internal::LandscapeStage;
use maud::{Html, html};

use super::findings::{self, Consent};
use super::parts::table;
use super::text::{listed, plural, sentence};
use crate::problem::Answer;
use crate::read::{Call, Flow};

/// Maximum number of changes that are shown beside a candidate.
const MAX_TAGS: usize = 6;

/// A component with its version before and after.
type Change<'a> = (&'a str, Option<&'a str>, Option<&'a str>);

/// What differs between two vectors of any form.
struct Compared {
    changes: Vec<(String, Option<String>, Option<String>)>,
    config: ConfigDifference,
    /// The number of components in both together.
    total: usize,
}

impl Compared {
    fn of_contents(difference: Difference, components: usize) -> Self {
        let total = components + difference.removed.len();
        let changed = difference.changed.into_iter().map(|it| (it.name, Some(it.from.version), Some(it.to.version)));
        let added = difference.added.into_iter().map(|it| (it.name, None, Some(it.version)));
        let removed = difference.removed.into_iter().map(|it| (it.name, Some(it.version), None));
        Self { changes: changed.chain(added).chain(removed).collect(), config: difference.config, total }
    }

    fn of_versions(from: &Versions, to: &Versions) -> Self {
        let changes: Vec<_> = from.changes_to(to).into_iter().map(|it| (it.component, it.from, it.to)).collect();
        let total = to.iter().count() + changes.iter().filter(|(.., to)| to.is_none()).count();
        Self { changes, config: ConfigDifference::default(), total }
    }
}

/// The differences that one user may see.
pub(super) struct Differences<'a> {
    call: &'a Call,
    is_allowed: bool,
    git_stages: Vec<LandscapeStage>,
}

impl<'a> Differences<'a> {
    pub(super) async fn of(call: &'a Call) -> Answer<Self> {
        let git_stages = crate::read::git_stages(call, &call.project).await?;
        Ok(Self { call, git_stages, is_allowed: call.may_list::<VectorPromotion>(&call.project).await? })
    }

    /// Returns the difference, or a sentence that stands for it.
    fn between(&self, from: &str, to: &str) -> Result<Compared, String> {
        if !self.is_allowed {
            return Err("the difference is not available: it needs the permission to list vectorpromotions".to_owned());
        }
        let compared =
            if self.git_stages.is_empty() && [from, to].iter().all(|vector| Versions::in_name(vector).is_none()) {
                let read = self
                    .call
                    .service
                    .registries
                    .difference(self.call, from, to)
                    .ok_or("the difference is being read from the registry")?;
                let (difference, components) = read.map_err(|why| format!("the difference is not available: {why}"))?;
                Compared::of_contents(difference, components)
            } else {
                Compared::of_versions(&self.versions(from)?, &self.versions(to)?)
            };
        Some(compared).filter(|it| !it.changes.is_empty() || !it.config.is_empty()).ok_or("no component differs".into())
    }

    fn versions(&self, vector: &str) -> Result<Versions, String> {
        let recorded = self.git_stages.iter().find_map(|placed| placed.ledger.versions(vector));
        recorded
            .or(vector.is_empty().then(Versions::default))
            .map_or_else(|| super::vectors::versions(self.call, vector), Ok)
    }

    /// Shows the difference in a line.
    pub(super) fn tags(&self, from: &str, to: &str) -> Html {
        html! { div.row.wrap.changes { @match self.between(from, to) {
            Err(why) => span.dim.small { (sentence(&why)) },
            Ok(difference) => {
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
    pub(super) fn of_application(&self, stage: &Stage, to: &str, consent: &Consent) -> Html {
        let in_place =
            stage.status.as_ref().filter(|it| self.is_allowed && condition(&it.conditions, IN_PLACE).is_some());
        let Some(status) = in_place.filter(|_| !is_through_git(stage)) else {
            let placed = self.git_stages.iter().find(|placed| placed.stage.uid() == stage.uid());
            let source = self.git_stages.iter().find(|placed| placed.ledger.assembled.contains_key(to));
            let found = placed.map(|placed| Concerns::of(to, placed, source)).unwrap_or_default();
            let found = [found.dangers, found.warnings, found.hotfixes, found.failures].concat();
            return html! { (super::reviews::warnings(&found)) (not_examined()) };
        };
        let active = status.active().map_or("", |it| &it.vector);
        let has_run = status.vector_history.iter().any(|earlier| earlier == to);
        let direction = if has_run { Direction::Back } else { Direction::Forward };
        let change = self.call.service.registries.applications(self.call, [active, to], &stage.name_any(), direction);
        html! {
            @if let Some(Ok(change)) = &change { (findings::section(&change.impact.clone().with_changes_by_hand(stage), &change.summary, to, consent)) }
            @else { (not_examined()) }
            (manifests(change.map(|read| read.map(|change| change.lines.clone()))))
        }
    }

    /// Shows the whole difference, for a dialog.
    pub(super) fn section(&self, from: &str, to: &str) -> Html {
        html! { section data-key="changes" { @match self.between(from, to) {
            Err(why) => { h3 { "Changes" } p.dim { (sentence(&why)) } },
            Ok(difference) => {
                @let (config, count) = (&difference.config, changes(&difference).count());
                h3 { "Changes " span.dim { (count) " of " (plural(difference.total, "component")) } }
                @if count > 0 { div.card { (change_table(changes(&difference))) } }
                @for (word, paths) in [("added", &config.added), ("changed", &config.changed), ("removed", &config.removed)] {
                    @if !paths.is_empty() { p.hint { "Configuration " (word) ": " code { (listed(paths)) } } }
                }
            },
        } } }
    }
}

/// Shows in a line what a candidate of any project changes, or nothing while that is not known.
pub(super) async fn of_candidate(call: &Call, flow: &Flow, to: &str) -> Answer<Html> {
    let call = &Call { project: flow.project().into(), ..call.clone() };
    let differences = Differences::of(call).await?;
    let from = flow.summary.target_vector.as_deref().unwrap_or_default();
    Ok(html! { @if differences.between(from, to).is_ok() { (differences.tags(from, to)) } })
}

fn not_examined() -> Html {
    html! { section data-key="impact" { h3 { "Impact" } p.dim { "Not examined: no manifests were compared." } } }
}

/// Shows the lines of a difference between manifests, or why there are none.
pub(super) fn manifests(lines: Option<Result<Arc<Vec<String>>, String>>) -> Html {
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

fn changes(compared: &Compared) -> impl Iterator<Item = Change<'_>> {
    compared.changes.iter().map(|(name, from, to)| (&**name, from.as_deref(), to.as_deref()))
}

/// Returns the last element of the name of a component, without its version.
pub(super) fn short(component: &str) -> &str {
    component.rsplit('/').next().and_then(|last| last.split([':', '@']).next()).unwrap_or(component)
}

pub(super) fn change_table<'a>(changes: impl Iterator<Item = Change<'a>>) -> Html {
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
