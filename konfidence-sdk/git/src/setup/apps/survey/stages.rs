//! Which names are stages, and the order in which versions pass them (V65).

use std::collections::{BTreeMap, BTreeSet};

use super::history::Timeline;
use crate::settings::entry::STAGE;
use crate::setup::apps::ProposedStage;

/// The usual names of stages, from the earliest to the last.
const RANKS: [&[&str]; 6] = [
    &["sandbox", "sbox", "sbx", "lab"],
    &["dev", "develop", "development", "devel", "alpha"],
    &["test", "testing", "tst", "qa", "int", "integration", "sit", "nonprod"],
    &["staging", "stage", "stg", "stag", "uat", "acc", "acceptance", "beta", "demo"],
    &["pre", "preprod", "preproduction", "canary"],
    &["prod", "production", "prd", "live"],
];

/// The names that also count at the end of a word, as in `euprod`.
const ENDINGS: [&str; 3] = ["dev", "staging", "prod"];

pub(super) const PROD: usize = RANKS.len() - 1;

/// Minimum number of new versions from which a stage's history counts as evidence.
pub(super) const MIN_CHANGES: usize = 3;

/// The versions of one file or one component, by stage.
pub(super) type Timelines = BTreeMap<String, Timeline>;

pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(['/', '-', '_', '.'])
}

fn rank_of_word(word: &str) -> Option<usize> {
    RANKS.iter().position(|names| names.contains(&word))
}

/// Returns the position of the earliest usual stage that `name` has as a word. So `pre-prod` comes before `prod2`.
pub(super) fn rank(name: &str) -> Option<usize> {
    let stems = words(name).map(|word| word.trim_end_matches(char::is_numeric));
    stems
        .filter_map(|stem| {
            rank_of_word(stem).or_else(|| rank_of_word(ENDINGS.iter().find(|end| stem.ends_with(*end))?))
        })
        .min()
}

/// Returns `values.yaml` for `values-{stage}.yaml`, which is where some teams keep prod.
pub(super) fn without_suffix(pattern: &str) -> Option<String> {
    let plain = ['-', '.', '_'].iter().fold(pattern.to_owned(), |text, gap| text.replace(&format!("{gap}{STAGE}"), ""));
    (plain != pattern && !plain.contains(STAGE)).then_some(plain)
}

/// What the histories of several files say about their stages.
pub(super) struct Votes<'a>(pub(super) Vec<&'a Timelines>);

impl Votes<'_> {
    /// Adds `count` up over the files that both stages have.
    fn sum(&self, stage: &str, other: &str, count: impl Fn(&Timeline, &Timeline) -> usize) -> usize {
        self.0.iter().filter_map(|stages| Some(count(stages.get(stage)?, stages.get(other)?))).sum()
    }

    /// Returns whether `stage` gets its versions after `other`, by a majority of three to one.
    fn is_after(&self, stage: &str, other: &str) -> bool {
        let later = self.sum(stage, other, Timeline::later_than);
        later >= MIN_CHANGES && later >= 3 * self.sum(other, stage, Timeline::later_than)
    }

    /// Returns whether `other` has had at least half of the new versions of `stage`.
    fn is_fed_by(&self, stage: &str, other: &str) -> bool {
        let shared = self.sum(stage, other, Timeline::shared_with);
        stage != other && shared > 0 && 2 * shared >= self.sum(stage, other, |own, _| own.arrivals().count())
    }

    /// Returns the position of the nearest earlier stage that has most apps of `stage`, and nearly as many of its versions as any.
    fn source(&self, stage: &str, earlier: &[ProposedStage]) -> Option<usize> {
        let shared = |source: &ProposedStage| self.sum(stage, &source.name, Timeline::shared_with);
        let best = earlier.iter().map(shared).max()?;
        earlier.iter().rposition(|source| {
            let has_its_apps = 4 * self.sum(stage, &source.name, |_, _| 1) >= 3 * self.timelines(stage).count();
            has_its_apps && best - shared(source) <= (best / 5).max(1)
        })
    }

    /// Returns whether the names or enough promotions show that `stage` follows `source`.
    pub(super) fn supports(&self, stage: &str, source: &str) -> bool {
        let is_usual_order = rank(source).zip(rank(stage)).is_some_and(|(earlier, later)| earlier < later);
        is_usual_order || self.is_after(stage, source)
    }

    fn timelines<'a>(&'a self, stage: &'a str) -> impl Iterator<Item = &'a Timeline> {
        self.0.iter().filter_map(move |stages| stages.get(stage))
    }

    fn changes(&self, stage: &str) -> usize {
        self.timelines(stage).flat_map(Timeline::arrivals).count()
    }

    /// Returns the names that take part in promotions. If the history shows none, they are the usual names.
    fn names(&self) -> Vec<&str> {
        let mut all: BTreeSet<_> = self.0.iter().flat_map(|stages| stages.keys()).map(String::as_str).collect();
        // A stage that few apps have would be a gap for all the others.
        let most = all.iter().map(|name| self.timelines(name).count()).max().unwrap_or(0);
        all.retain(|name| {
            let is_plain_prod = RANKS[PROD].contains(name);
            is_plain_prod || 4 * self.timelines(name).count() >= most
        });
        let takes_part = |name: &&str| {
            let is_linked = all.iter().any(|other| self.is_fed_by(name, other) || self.is_fed_by(other, name));
            let pinned = self.timelines(name).filter(|own| own.versions().next().is_some()).count();
            let has_versions = 2 * pinned > self.timelines(name).count();
            rank(name) == Some(PROD) || (has_versions && (is_linked || self.changes(name) < MIN_CHANGES))
        };
        let names: Vec<_> = all.iter().copied().filter(takes_part).collect();
        if names.len() > 1 { names } else { all.into_iter().filter(|name| rank(name).is_some()).collect() }
    }

    /// Returns the stages in their order. Each follows the nearest one that could be its source.
    pub(super) fn stages(&self) -> Vec<ProposedStage> {
        let mut left = self.names();
        left.sort_by_key(|name| rank(name).unwrap_or(PROD - 1));
        let mut stages = Vec::<ProposedStage>::new();
        while !left.is_empty() {
            let next = left.iter().position(|name| !left.iter().any(|other| self.is_after(name, other)));
            let mut stage = ProposedStage::new(left.remove(next.unwrap_or(0)));
            let source = self.source(&stage.name, &stages);
            stage.from = source.filter(|index| index + 1 < stages.len()).map(|index| stages[index].name.clone());
            stages.push(stage);
        }
        stages
    }
}
