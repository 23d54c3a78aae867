//! The changed configuration as a part of a review, and as the lines that the command and a pull request show (V71).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::first_of;
use konfidence_sdk_core::marks::configuration::{Comparison, KeyChange};
use konfidence_sdk_core::text::OneLine;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Reading, Values, keys, secrets};
use crate::review::code;

/// Maximum number of characters of a value.
const MAX_VALUE: usize = 60;

/// The configuration that the source stage has changed with its newer versions, and that the target does not have.
///
/// It has no values, because its reader may not be allowed to read the repository. Its texts are not escaped.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
#[schemars(rename = "ChangedConfiguration")]
pub struct Configuration {
    /// The source's Landscape.
    pub source: String,
    /// The keys, of which a review has the first 25. Those that already differed between the stages come last.
    pub keys: Vec<ChangedKey>,
    /// The number of all keys.
    pub total: usize,
    /// Whether everything could be compared. Otherwise the review says what was not examined.
    pub is_complete: bool,
    #[serde(skip)]
    stored: Comparison,
}

/// One key or file of a [`Configuration`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ChangedKey {
    /// The key, such as `env[name=QUEUE].value`, after the kind of its object if it has one. Empty: the whole file.
    pub key: String,
    /// What the source has done with it.
    pub change: KeyChange,
    /// The source's file.
    pub source_file: String,
    /// The file in which the target would have it.
    pub target_file: String,
    /// Whether the two stages had different values before this change.
    pub has_differed: bool,
}

impl ChangedKey {
    /// Returns the key, or the name of the source's file if the change is about all of that.
    pub fn name(&self) -> String {
        if self.key.is_empty() { format!("file {}", self.source_file) } else { self.key.clone() }
    }
}

fn shortened(value: &str) -> String {
    match value.trim_end() {
        "" => "\"\"".into(),
        long if long.chars().count() > MAX_VALUE => format!("{long:.MAX_VALUE$}…"),
        value => value.into(),
    }
}

impl Configuration {
    pub(crate) fn of(stored: &Comparison) -> Self {
        let keys = stored.keys.iter().map(|key| ChangedKey {
            key: key.key.clone(),
            change: key.change,
            source_file: key.files.0.clone(),
            target_file: key.files.1.clone(),
            has_differed: key.has_differed,
        });
        Self {
            source: stored.source.clone(),
            keys: keys.collect(),
            total: stored.total,
            is_complete: stored.gap.is_none(),
            stored: stored.clone(),
        }
    }

    /// Returns the name of one of its keys, after that of the target's file if the keys are in several files.
    pub fn name_of(&self, key: &ChangedKey) -> String {
        let is_clear = self.keys.iter().all(|other| other.key.is_empty() || other.target_file == key.target_file);
        if is_clear || key.key.is_empty() {
            return key.name();
        }
        format!("{}: {}", key.target_file.rsplit('/').next().unwrap_or_default(), key.key)
    }

    /// Removes the keys that `shown` lists too.
    fn beyond(&self, shown: &Self) -> Self {
        let mut stored = self.stored.clone();
        stored.keys.retain(|own| !shown.keys.iter().any(|key| key.key == own.key && key.source_file == own.files.0));
        stored.total -= self.stored.keys.len() - stored.keys.len();
        Self::of(&stored)
    }

    /// Returns each key with its change, and with what `stage` has if that is something else than the source had.
    fn rows(&self, stage: &str, values: &[Values]) -> Vec<[String; 3]> {
        let rows = self.keys.iter().enumerate().map(|(position, key)| {
            let values = values.get(position).cloned().unwrap_or_default().map(|value| value.as_deref().map(shortened));
            let change = match &values {
                [Some(old), Some(new), _] => format!("{old} → {new}"),
                [Some(only), None, _] | [None, Some(only), _] => format!("{} {only}", key.change),
                [None, None, _] => key.change.to_string(),
            };
            let own = match values {
                _ if !key.has_differed => String::new(),
                [None, None, _] => format!("{stage} already had a different value"),
                [_, _, Some(own)] => format!("{stage} has {own}"),
                [_, _, None] => format!("{stage} does not set it"),
            };
            [self.name_of(key), change, own]
        });
        rows.collect()
    }

    fn rest(&self) -> Option<String> {
        (self.total > self.keys.len()).then(|| format!("and {} more", self.total - self.keys.len()))
    }

    /// Returns what to do in the files of `stage`. `quote` marks a name up.
    fn advice(&self, stage: &str, quote: fn(&str) -> String) -> String {
        let files = |is_deleted: bool| {
            let keys =
                self.keys.iter().filter(|it| is_deleted == (it.key.is_empty() && it.change == KeyChange::Removed));
            let files: BTreeSet<_> = keys.map(|key| quote(&key.target_file)).collect();
            (!files.is_empty()).then(|| first_of(files, 3, ", "))
        };
        let steps = [files(false).map(|it| format!("add them to {it}")), files(true).map(|it| format!("delete {it}"))];
        let steps: Vec<_> = steps.into_iter().flatten().collect();
        format!("If {} needs any of these changes, {}.", quote(stage), steps.join(", or "))
    }

    /// Looks the values up in a checkout. `None`: it lacks one of the commits.
    fn values(&self, stage: &str, checkout: &ReadFile<'_>, shows_all: bool) -> Option<Vec<Values>> {
        let [old, new, own] = self.stored.commits.as_ref()?;
        let mut parsed = BTreeMap::new();
        let mut all = Vec::new();
        for key in &self.stored.keys {
            let (source_file, target_file) = &key.files;
            let places =
                [(old, source_file, &*self.source), (new, source_file, &self.source), (own, target_file, stage)];
            let mut values = Values::default();
            for (value, place @ (commit, file, stage)) in values.iter_mut().zip(places) {
                let has_both_stages = source_file == target_file && new == own;
                let keys = parsed
                    .entry(place)
                    .or_insert_with(|| Some(keys::of(file, &checkout(commit, file)?, stage, has_both_stages)));
                *value = keys.as_ref()?.get(&key.key).cloned();
            }
            let is_public = key.is_public && values.iter().flatten().all(|value| secrets::is_plain(value));
            all.push(if is_public || shows_all { values } else { Values::default() });
        }
        Some(all)
    }
}

/// Returns the text of a file in a commit, which is empty if the commit has no such file. `None`: the commit is not at hand.
pub(crate) type ReadFile<'a> = dyn Fn(&str, &str) -> Option<String> + 'a;

/// Returns the list for `stage` as escaped lines, with the values if `checkout` has them. Unless it `shows_all`, those are the
/// ones that a pull request may show.
pub fn configuration_lines(
    configuration: &Configuration,
    stage: &str,
    checkout: &ReadFile<'_>,
    shows_all: bool,
) -> Vec<String> {
    let heading = format!(
        "{source} changed this configuration along with the version, and {stage} does not have these changes:",
        source = configuration.source
    );
    list(heading, configuration, stage, checkout, shows_all)
}

/// Does the same for all that the source has gained. After a review, it has only the keys that the `reviewed` list lacks.
pub fn lacking_lines(
    lacking: &Configuration,
    reviewed: Option<&Configuration>,
    stage: &str,
    checkout: &ReadFile<'_>,
    shows_all: bool,
) -> Vec<String> {
    let (source, commit) = (&lacking.source, lacking.stored.commits.as_ref().map_or("", |commits| &commits[1]));
    let rest = reviewed.map_or_else(|| lacking.clone(), |reviewed| lacking.beyond(reviewed));
    let when = if reviewed.is_some() { " earlier" } else { "" };
    let heading = format!("{source} gained this configuration{when}, and {stage} lacks it at commit {commit:.7}:");
    let mut lines = list(heading, &rest, stage, checkout, shows_all);
    if lines.is_empty() && reviewed.is_some() {
        return lines;
    }
    let mut add = |line: String| lines.push(OneLine(&line).to_string());
    if rest.keys.is_empty() {
        add(format!("{stage} lacks no configuration that {source} has gained, at commit {commit:.7}"));
    }
    lacking.stored.gap.iter().for_each(|gap| add(format!("not examined: {gap}")));
    lines
}

fn list(
    heading: String,
    configuration: &Configuration,
    stage: &str,
    checkout: &ReadFile<'_>,
    shows_all: bool,
) -> Vec<String> {
    if configuration.keys.is_empty() {
        return Vec::new();
    }
    let values = configuration.values(stage, checkout, shows_all);
    let rows = configuration.rows(stage, values.as_deref().unwrap_or_default());
    let [key_width, change_width] = [0, 1].map(|column| {
        rows.iter().map(|row| row[column].chars().count()).filter(|width| *width <= MAX_VALUE).max().unwrap_or(0)
    });
    let mut lines = vec![heading];
    // A CI system would take a line that begins with `::` for a command.
    lines.extend(rows.iter().map(|[key, change, own]| {
        format!("  {:key_width$}   {change:change_width$}   {own}", key.trim_start_matches([':', '#', ' ']))
    }));
    lines.extend(configuration.rest().map(|rest| format!("  {rest}")));
    lines.push(configuration.advice(stage, str::to_owned));
    let hides_some = !shows_all && values.iter().flatten().any(|values| *values == Values::default());
    lines.extend(hides_some.then(|| "`konfidence diff` prints the other values with --show-values.".into()));
    lines.extend(values.is_none().then(|| {
        "To see the values of these keys, run this command again in a \
         checkout of the repository, after `git fetch`."
            .into()
    }));
    lines.iter().map(|line| OneLine(line.trim_end()).to_string()).collect()
}

impl Reading {
    /// Returns the list with its plain values, for a pull request. It is empty if the stage lacks nothing.
    pub(crate) fn markdown(&self) -> String {
        let stage = &self.sides.target.stage;
        let Some(stored) = self.comparison.as_ref().filter(|stored| stored.warning(stage).is_some()) else {
            return String::new();
        };
        let configuration = Configuration::of(stored);
        let mut lines = vec![format!(
            "### Configuration that changed in {source} along with this \
             version, and that {target} does not have\n",
            source = code(&stored.source),
            target = code(stage)
        )];
        for [key, change, own] in configuration.rows(stage, &self.values) {
            let own = if own.is_empty() { own } else { format!(", {}", code(&own)) };
            lines.push(format!("* {}: {}{own}", code(&key), code(&change)));
        }
        lines.extend(configuration.rest().map(|rest| format!("* {rest}")));
        if stored.total > 0 {
            lines.push(format!("\n{}", configuration.advice(stage, code)));
        }
        lines.extend(stored.gap.iter().map(|gap| format!("\nThis list may be incomplete: {}", code(gap))));
        lines.join("\n") + "\n"
    }
}
