//! The file `konfidence.yaml` of a project with apps.

use std::collections::BTreeMap;

use konfidence_sdk_base::document::{self, Mistake, read_names, read_stages};
use konfidence_sdk_base::located;
use konfidence_types::git::GitTarget;
use konfidence_types::policy::{Check, StagePolicySpec};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Deserialize;
use serde_json::Value;

use super::Project;
use super::config::{Names, Repository, require_name};
use super::entry::AppsEntry;
use super::gates::{CheckEntry, Gates};
use super::stages::{StageReader, forget_pods, namespace_of, stage_entry};
use super::teams::{MAX_TEAMS, Team, TeamEntry, stage_title};
use super::windows::{self, WindowEntry};

/// A repository whose apps are each promoted by themselves.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(inline)]
struct File {
    /// The namespace with the flows and policies of the project.
    project: String,
    /// The repository that Argo CD or Flux applies.
    git: Repository,
    /// The stages, in the order in which a version passes them.
    #[serde(deserialize_with = "read_stages")]
    #[schemars(with = "BTreeMap<String, Option<AppsStage>>")]
    stages: Vec<(String, AppsStage)>,
    /// With `git`: where the apps have their versions, and what applies them.
    apps: Vec<AppsEntry>,
    /// With `apps`: the teams that own some of the apps, and have rules of their own for those.
    #[serde(default)]
    teams: BTreeMap<String, TeamEntry>,
    /// The Helm release of Konfidence's controllers, as `NAMESPACE/RELEASE`. Absent: `konfidence-system/konfidence`.
    installation: Option<String>,
    /// Whether a version waits until a pod has run it in an earlier stage, or for an approval. Absent: yes.
    require_running_pod: Option<bool>,
}

stage_entry!(AppsStage {
    /// The clusters with its Argo CD or Flux, as `konfidence cluster grant` names them. Absent: `in-cluster`, that of Konfidence.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    cluster: Vec<String>,
    /// The number of different people who have to approve a version.
    #[serde(default, deserialize_with = "read_approvals")]
    approvals: Option<i32>,
    /// The recurring period in which versions may enter, or a list of such periods.
    #[serde(default, deserialize_with = "windows::read")]
    #[schemars(with = "Option<windows::Windows>")]
    window: Vec<WindowEntry>,
    /// The checks that a version has to pass here before it becomes active.
    #[serde(default)]
    checks: Vec<CheckEntry>,
    /// Whether a version needs an approval if the source has changed configuration with it that this stage lacks.
    #[serde(default)]
    approve_configuration: bool,
} approval: "Whether each version needs an approval. Defaults to true, except in the first stage and in a stage \
    whose pull requests a person merges.");

/// Reads `approvals`. It refuses an empty value, which would otherwise mean no gate.
pub(super) fn read_approvals<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<i32>, D::Error> {
    let why = "`approvals` is the number of people who have to approve; write `approvals: 2`, or `approval: true` for one and `approval: false` for none,";
    i32::deserialize(from).map(Some).map_err(|_| serde::de::Error::custom(why))
}

/// A checked `konfidence.yaml` with `apps`.
pub struct Apps {
    /// Its name and its installation. It has no stages of its own.
    pub project: Project,
    /// Its stages, in the order of the file, with the rules for the apps in no team.
    pub environments: Vec<Environment>,
    /// Its teams, by name.
    pub teams: Vec<Team>,
    pub(crate) entries: Vec<AppsEntry>,
    /// The text from which it was read.
    pub text: String,
}

/// One stage, which is one Landscape, with the rules for the apps of one team or of none.
pub struct Environment {
    /// Its name.
    pub name: String,
    /// The namespace of its Stages.
    pub namespace: String,
    /// The team whose rules it has.
    pub team: Option<String>,
    /// What the targets of its apps have in common.
    pub target: GitTarget,
    /// Its gates and checks, if it has any.
    pub policy: Option<StagePolicySpec>,
    /// Whether its windows are only the stage's, which a team has not replaced.
    pub(super) inherits_windows: bool,
}

impl Environment {
    pub(crate) fn title(&self) -> String {
        stage_title(&self.name, self.team.as_deref())
    }
}

pub(crate) fn has_apps(text: &str) -> bool {
    match located::parse(text) {
        Ok(documents) => documents
            .first()
            .is_some_and(|document| document.get("apps").or(document.get("git").and(document.get("app"))).is_some()),
        Err(_) => text.split(document::LINE_ENDS).any(|line| line.starts_with("apps:")),
    }
}

impl AppsStage {
    /// Adds the keys to `target` that only a project with apps has.
    fn complete(&self, name: &str, target: &mut GitTarget) -> Result<(), Mistake> {
        let place = format!("stages.{name}.cluster");
        self.cluster.iter().try_for_each(|cluster| require_name(&place, cluster))?;
        if self.cluster.len() > 16 {
            return Err(Mistake::new(place, "a stage may have at most 16 clusters; split it into several stages"));
        }
        target.app.get_or_insert_default().clusters.clone_from(&self.cluster);
        let flow = target.flow.get_or_insert_default();
        flow.approve_configuration = self.approve_configuration;
        if flow.approve_configuration && flow.source.is_none() {
            let why = "the first stage has no source stage to compare its configuration with; \
                move `approveConfiguration` to a later stage";
            return Err(Mistake::new(format!("stages.{name}.approveConfiguration"), why));
        }
        Ok(())
    }
}

impl File {
    /// Returns the stages with the rules of a team, or with their own.
    fn environments(&self, team: Option<(&Team, &TeamEntry)>) -> Result<Vec<Environment>, Mistake> {
        let approvers = team.map_or(&[][..], |(team, _)| &team.approvers);
        let team_name = team.map(|(team, _)| team.name.clone());
        let mut reader = StageReader {
            project: &self.project,
            git: &self.git,
            requires_running_pod: self.require_running_pod.unwrap_or(true),
            // A merge does not show the groups of the person who made it.
            merge_is_approval: approvers.is_empty(),
            earlier: Vec::new(),
        };
        let mut environments = Vec::new();
        for (name, stage) in &self.stages {
            let mut settings = stage.settings();
            let mut gates =
                Gates { approvals: stage.approvals, approvers, windows: &stage.window, checks: &stage.checks };
            if let Some((_, entry)) = team {
                entry.replace(name, &mut settings, &mut gates);
            }
            let mut target = reader.read(name, &settings)?;
            stage.complete(name, &mut target)?;
            target.app.get_or_insert_default().team.clone_from(&team_name);
            let mut policy = gates.policy(name, &target)?;
            // Only one policy of the file covers a Stage, and an unknown label gives it the stage's own.
            if let Some(policy) = &mut policy {
                match &team_name {
                    Some(team) => policy.target.team = Some(team.clone()),
                    None => policy.target.except_teams = self.teams.keys().cloned().collect(),
                }
            }
            environments.push(Environment {
                name: name.clone(),
                namespace: namespace_of(&self.project, name),
                team: team_name.clone(),
                target,
                policy,
                inherits_windows: team.is_some_and(|(_, entry)| !entry.has_windows(name)),
            });
        }
        Ok(environments)
    }

    fn team(&self, name: &str, entry: &TeamEntry, stages: &[Environment]) -> Result<Team, Mistake> {
        let team = entry.read(name, stages)?;
        // The stages have no mistake of their own, so any mistake here is in the team's keys.
        let environments = self
            .environments(Some((&team, entry)))
            .map_err(|mistake| Mistake::new(format!("teams.{name}.{}", mistake.field), mistake.why))?;
        Ok(Team { environments, ..team })
    }
}

impl Apps {
    /// Reads the text of a `konfidence.yaml`. `None`: it has no key `apps`.
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        let hint = if located::parse(text).is_err() {
            "; in YAML, put quotes around a string that contains `*` or `{`"
        } else {
            ""
        };
        has_apps(text).then(|| {
            Self::new(document::parse(text).map_err(|it| format!("{it}{hint}"))?, text).map_err(|it| it.in_text(text))
        })
    }

    /// Returns the same project for controllers that may not read pods.
    #[must_use]
    pub fn without_pods(mut self) -> Self {
        let of_teams = self.teams.iter_mut().flat_map(|team| &mut team.environments);
        self.environments.iter_mut().chain(of_teams).for_each(|stage| forget_pods(&mut stage.target));
        self
    }

    /// Returns whether two files differ at most in their comments, their layout and the order of keys other than stages.
    pub fn is_same_as(&self, other: &Self) -> bool {
        let content = |apps: &Self| {
            let order: Vec<_> = apps.environments.iter().map(|stage| stage.name.clone()).collect();
            Some((document::parse::<Value>(&apps.text).ok()?, order))
        };
        self.text == other.text || content(self).is_some_and(|own| Some(own) == content(other))
    }

    /// Returns the JSON schema of such a file.
    pub fn schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<File>()
    }

    /// Refuses the first check in which `mistake_in` finds a mistake. That rule belongs to the domain `policy`.
    pub fn validate_checks(&self, mistake_in: fn(&Check) -> Option<String>) -> Result<(), String> {
        for stage in self.all_environments() {
            for (index, check) in stage.checks().iter().enumerate() {
                if let Some(why) = mistake_in(check) {
                    let team = stage.team.as_ref().map(|team| format!("teams.{team}.")).unwrap_or_default();
                    let place = format!("{team}stages.{}.checks[{index}]", stage.name);
                    return Err(Mistake::new(place, why).in_text(&self.text));
                }
            }
        }
        Ok(())
    }

    fn new(file: File, text: &str) -> Result<Self, Mistake> {
        require_name("project", &file.project)?;
        if file.stages.is_empty() || file.apps.is_empty() {
            return Err(Mistake::new(
                if file.apps.is_empty() { "apps" } else { "stages" },
                "this key must not be empty; add at least one entry",
            ));
        }
        if file.teams.len() > MAX_TEAMS {
            let why = format!("a project may have at most {MAX_TEAMS} teams; split it into several projects");
            return Err(Mistake::new("teams", why));
        }
        let environments = file.environments(None)?;
        let teams = file.teams.iter().map(|(name, entry)| file.team(name, entry, &environments));
        let teams = teams.collect::<Result<_, _>>()?;
        file.apps.iter().enumerate().try_for_each(|(index, entry)| entry.check(&format!("apps[{index}]")))?;
        let project = Project::without_stages(file.project, &file.git, file.installation.as_deref())?;
        Ok(Self { project, environments, teams, entries: file.apps, text: text.into() })
    }
}
