//! The `teams` of `konfidence.yaml`: their apps, their approvers, and the keys that replace those of a stage (V153, V154).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::document::{Mistake, read_names};
use konfidence_types::GoDuration;
use konfidence_types::git::GitTarget;
use schemars::JsonSchema;
use serde::de::Error;
use serde::{Deserialize, Deserializer};

use super::apps::read_approvals;
use super::config::{Names, require_name};
use super::gates::{CheckEntry, Gates};
use super::stages::{Settings, read_approval};
use super::windows::{self, WindowEntry};
use super::{Apps, Environment};
use crate::glob::{self, MAX_WILDCARDS};

// The limits of a StagePolicy. While a set-up runs, a stage's policy lists both the old teams and the new ones.
pub(super) const MAX_TEAMS: usize = 64;
const MAX_GROUPS: usize = 32;
const MAX_GROUP_LENGTH: usize = 253;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TeamEntry {
    /// The names of its apps. A name may have `*`.
    #[serde(deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    apps: Vec<String>,
    /// The groups whose members may approve and promote its apps. Absent: all approvers of the project.
    #[serde(default, deserialize_with = "read_groups")]
    #[schemars(with = "Option<Names>")]
    approvers: Option<Vec<String>>,
    /// By stage, the keys that replace the stage's own for its apps.
    #[serde(default)]
    stages: BTreeMap<String, Option<TeamStage>>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct TeamStage {
    /// Whether each version needs an approval. `false` also drops the stage's `approvals`.
    #[serde(default, deserialize_with = "read_given_approval")]
    approval: Option<bool>,
    /// The number of different people who have to approve a version.
    #[serde(default, deserialize_with = "read_approvals")]
    approvals: Option<i32>,
    /// How long a version has to run in the source stage before it enters this one, such as `1h`.
    #[serde(default, deserialize_with = "konfidence_sdk_core::clock::durations::read")]
    #[schemars(with = "Option<String>")]
    soak: Option<GoDuration>,
    /// How long after its activation a release is still reverted if its pods keep crashing.
    #[serde(default, deserialize_with = "konfidence_sdk_core::clock::durations::read")]
    #[schemars(with = "Option<String>")]
    watch: Option<GoDuration>,
    /// The recurring period in which versions may enter, or a list of such periods. `[]`: at any time.
    #[serde(default, deserialize_with = "windows::read_of_team")]
    #[schemars(with = "Option<windows::Windows>")]
    window: Option<Vec<WindowEntry>>,
    /// The checks that a version has to pass here before it becomes active. `[]`: none.
    #[serde(default, deserialize_with = "read_given")]
    checks: Option<Vec<CheckEntry>>,
    /// Whether a release is a pull request, and no direct commit. `false` also drops the stage's `autoMerge`.
    #[serde(default, deserialize_with = "read_given")]
    pull_request: Option<bool>,
    /// Whether Konfidence merges that pull request when the host allows it.
    #[serde(default, deserialize_with = "read_given")]
    auto_merge: Option<bool>,
}

/// Refuses an empty value, which could mean either the stage's rule or none.
fn given<T, E: Error>(value: Option<T>) -> Result<Option<T>, E> {
    value
        .map(Some)
        .ok_or_else(|| E::custom("this key has no value; give it one, or remove it to keep the stage's rule,"))
}

fn read_given<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Option<T>, D::Error> {
    given(Option::deserialize(from)?)
}

fn read_given_approval<'de, D: Deserializer<'de>>(from: D) -> Result<Option<bool>, D::Error> {
    given(read_approval(from)?)
}

fn read_groups<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<String>>, D::Error> {
    read_names(from).map(Some)
}

/// The owners of some apps, and the rules of those apps.
pub struct Team {
    /// Its name, which the Stages of its apps have as a label.
    pub name: String,
    /// The patterns of its apps.
    pub apps: Vec<String>,
    /// The groups whose members may approve and promote them. Empty: all approvers of the project.
    pub approvers: Vec<String>,
    /// Each stage of the file, with the team's keys in place of the stage's.
    pub environments: Vec<Environment>,
}

impl TeamEntry {
    /// Returns the team, still without its environments. `stages` are those of the file.
    pub(super) fn read(&self, name: &str, stages: &[Environment]) -> Result<Team, Mistake> {
        let refuse = |key: &str, why: String| Err(Mistake::new(format!("teams.{name}.{key}"), why));
        require_name(&format!("teams.{name}"), name)?;
        if self.apps.is_empty() {
            return refuse("apps", "a team needs at least one app; list names or patterns such as \"pay-*\"".into());
        }
        if let Some(pattern) = self.apps.iter().find(|it| it.contains('{') || it.matches('*').count() > MAX_WILDCARDS) {
            let why = format!(
                "{pattern:?} is not a valid pattern; write an app's name with at most {MAX_WILDCARDS} `*` wildcards, \
                 and without placeholders"
            );
            return refuse("apps", why);
        }
        let mut approvers = self.approvers.clone().unwrap_or_default();
        approvers.sort();
        approvers.dedup();
        let is_usable = (1..=MAX_GROUPS).contains(&approvers.len())
            && approvers.iter().all(|group| (1..=MAX_GROUP_LENGTH).contains(&group.len()));
        if self.approvers.is_some() && !is_usable {
            let why = format!(
                "list 1 to {MAX_GROUPS} groups of 1 to {MAX_GROUP_LENGTH} characters, or remove the key to let all \
                 approvers of the project approve"
            );
            return refuse("approvers", why);
        }
        let known: Vec<_> = stages.iter().map(|stage| stage.name.as_str()).collect();
        if let Some(unknown) = self.stages.keys().find(|stage| !known.contains(&stage.as_str())) {
            let why = format!("the project has no stage {unknown}; name one of {}", known.join(", "));
            return refuse(&format!("stages.{unknown}"), why);
        }
        Ok(Team { name: name.into(), apps: self.apps.clone(), approvers, environments: Vec::new() })
    }

    fn keys_of(&self, stage: &str) -> Option<&TeamStage> {
        self.stages.get(stage)?.as_ref()
    }

    /// Returns whether it gives `stage` windows of its own.
    pub(super) fn has_windows(&self, stage: &str) -> bool {
        self.keys_of(stage).is_some_and(|keys| keys.window.is_some())
    }

    /// Replaces those of the `settings` and `gates` of `stage` for which the team has a key.
    pub(super) fn replace<'a>(&'a self, stage: &str, settings: &mut Settings<'_>, gates: &mut Gates<'a>) {
        let Some(keys) = self.keys_of(stage) else { return };
        settings.approval = keys.approval.or(settings.approval);
        settings.soak = keys.soak.or(settings.soak);
        settings.watch = keys.watch.or(settings.watch);
        // A stage's `autoMerge` implies pull requests, and a team that only turns it off keeps those.
        settings.pull_request = keys.pull_request.unwrap_or(settings.pull_request || settings.auto_merge);
        settings.auto_merge = keys.auto_merge.unwrap_or(settings.auto_merge && settings.pull_request);
        gates.approvals = keys.approvals.or(gates.approvals.filter(|_| keys.approval != Some(false)));
        gates.windows = keys.window.as_deref().unwrap_or(gates.windows);
        gates.checks = keys.checks.as_deref().unwrap_or(gates.checks);
    }
}

impl Apps {
    /// Returns the team of an app, if it has one.
    ///
    /// # Errors
    /// If the app is in two teams.
    pub fn team_of(&self, app: &str) -> Result<Option<&Team>, String> {
        let mut teams = self.teams.iter().filter(|team| team.apps.iter().any(|pattern| glob::fits(pattern, app)));
        match (teams.next(), teams.next()) {
            (Some(one), Some(other)) => {
                let why = format!(
                    "the app {app} is in the teams {} and {}, but may have only one; change the `apps` of one of them",
                    one.name, other.name
                );
                Err(Mistake::new(format!("teams.{}.apps", other.name), why).in_text(&self.text))
            }
            (team, _) => Ok(team),
        }
    }

    /// Returns the stages with their own rules, and then each team's.
    pub fn all_environments(&self) -> impl Iterator<Item = &Environment> {
        self.environments.iter().chain(self.teams.iter().flat_map(|team| &team.environments))
    }

    /// Returns the name and the target of each stage, and then of each further way in which a team writes to one.
    pub fn ways_of_writing(&self) -> Vec<(&str, &GitTarget)> {
        let mut known = BTreeSet::new();
        let all = self.all_environments().map(|stage| (stage.name.as_str(), &stage.target));
        all.filter(|(name, target)| known.insert((*name, target.pull_request, target.auto_merge))).collect()
    }

    /// Returns a sentence about each pattern of a team that fits none of `apps`.
    pub(crate) fn idle_patterns(&self, apps: &[&str]) -> Vec<String> {
        let patterns = self.teams.iter().flat_map(|team| team.apps.iter().map(move |pattern| (&team.name, pattern)));
        let idle = patterns.filter(|(_, pattern)| !apps.iter().any(|app| glob::fits(pattern, app)));
        idle.map(|(team, pattern)| {
            format!("the pattern {pattern} of the team {team} matches no app; correct it in `teams.{team}.apps`, or remove it")
        })
        .collect()
    }
}

/// Returns the name by which messages refer to a stage, or to a team's rules in it.
pub(crate) fn stage_title(stage: &str, team: Option<&str>) -> String {
    team.map_or_else(|| stage.into(), |team| format!("{stage} of the team {team}"))
}
