//! The file `konfidence.yaml` of a project with apps.

use std::collections::BTreeMap;

use konfidence_sdk_base::document::{self, Mistake, read_names, read_stages};
use konfidence_sdk_base::located;
use konfidence_types::git::GitTarget;
use konfidence_types::policy::{Check, StagePolicySpec};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Deserialize;

use super::Project;
use super::config::{Names, Repository, require_name};
use super::entry::AppsEntry;
use super::gates::{CheckEntry, Gates};
use super::stages::{StageReader, forget_pods, namespace_of, stage_entry};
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
fn read_approvals<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Option<i32>, D::Error> {
    let why = "`approvals` is the number of people who have to approve; write `approvals: 2`, or `approval: true` for one and `approval: false` for none,";
    i32::deserialize(from).map(Some).map_err(|_| serde::de::Error::custom(why))
}

/// A checked `konfidence.yaml` with `apps`.
pub struct Apps {
    /// Its name and its installation. It has no stages of its own.
    pub project: Project,
    /// Its stages, in the order of the file.
    pub environments: Vec<Environment>,
    pub(crate) entries: Vec<AppsEntry>,
    /// The text from which it was read.
    pub text: String,
}

/// One stage of all apps, which is one Landscape.
pub struct Environment {
    /// Its name.
    pub name: String,
    /// The namespace of its Stages.
    pub namespace: String,
    /// What the targets of its apps have in common.
    pub target: GitTarget,
    /// Its gates and checks, if it has any.
    pub policy: Option<StagePolicySpec>,
}

pub(crate) fn has_apps(text: &str) -> bool {
    match located::parse(text) {
        Ok(documents) => documents
            .first()
            .is_some_and(|document| document.get("apps").or(document.get("git").and(document.get("app"))).is_some()),
        Err(_) => text.lines().any(|line| line.starts_with("apps:")),
    }
}

impl File {
    fn environment(&self, name: &str, stage: &AppsStage, mut target: GitTarget) -> Result<Environment, Mistake> {
        let place = format!("stages.{name}.cluster");
        stage.cluster.iter().try_for_each(|cluster| require_name(&place, cluster))?;
        if stage.cluster.len() > 16 {
            return Err(Mistake::new(place, "a stage may have at most 16 clusters; split it into several stages"));
        }
        target.app.get_or_insert_default().clusters.clone_from(&stage.cluster);
        let flow = target.flow.get_or_insert_default();
        flow.approve_configuration = stage.approve_configuration;
        if flow.approve_configuration && flow.source.is_none() {
            let why = "the first stage has no source stage to compare its configuration with; \
                move `approveConfiguration` to a later stage";
            return Err(Mistake::new(format!("stages.{name}.approveConfiguration"), why));
        }
        let gates = Gates { approvals: stage.approvals, windows: &stage.window, checks: &stage.checks };
        let policy = gates.policy(name, &target)?;
        Ok(Environment { name: name.into(), namespace: namespace_of(&self.project, name), target, policy })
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
        self.environments.iter_mut().for_each(|stage| forget_pods(&mut stage.target));
        self
    }

    /// Returns the JSON schema of such a file.
    pub fn schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<File>()
    }

    /// Refuses the first check in which `mistake_in` finds a mistake. That rule belongs to the domain `policy`.
    pub fn validate_checks(&self, mistake_in: fn(&Check) -> Option<String>) -> Result<(), String> {
        for stage in &self.environments {
            for (index, check) in stage.checks().iter().enumerate() {
                if let Some(why) = mistake_in(check) {
                    return Err(Mistake::new(format!("stages.{}.checks[{index}]", stage.name), why).in_text(&self.text));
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
        let mut environments = Vec::new();
        let mut reader = StageReader {
            project: &file.project,
            git: &file.git,
            requires_running_pod: file.require_running_pod.unwrap_or(true),
            merge_is_approval: true,
            earlier: Vec::new(),
        };
        for (name, stage) in &file.stages {
            environments.push(file.environment(name, stage, reader.read(name, &stage.settings())?)?);
        }
        file.apps.iter().enumerate().try_for_each(|(index, entry)| entry.check(&format!("apps[{index}]")))?;
        let project = Project::without_stages(file.project, &file.git, file.installation.as_deref())?;
        Ok(Self { project, environments, entries: file.apps, text: text.into() })
    }
}
