//! The file `konfidence.yaml` of a project with apps.

use std::collections::BTreeMap;

use konfidence_sdk_base::document::{self, Mistake, read_names, read_stages};
use konfidence_sdk_base::located;
use konfidence_types::git::{GitField, GitTarget};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};

use crate::fields::{Form, path};
use crate::glob::{self, APP, MAX_WILDCARDS};
use crate::observe::Name;
use crate::project::Project;
use crate::project::config::{Names, Repository, require_name};
use crate::project::stages::{StageReader, namespace_of, stage_entry};

pub(super) const STAGE: &str = "{stage}";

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
    #[schemars(with = "Stages")]
    stages: Vec<(String, AppsStage)>,
    /// With `git`: where the apps have their versions, and what applies them.
    apps: Vec<AppsEntry>,
    /// The Helm release of Konfidence's controllers, as `NAMESPACE/RELEASE`. Absent: `konfidence-system/konfidence`.
    installation: Option<String>,
    /// Whether a version waits until a pod has run it in an earlier stage, or for an approval. Absent: no.
    #[serde(default)]
    require_running_pod: bool,
}

#[derive(JsonSchema)]
#[schemars(untagged, inline)]
#[expect(dead_code, reason = "it only describes a schema")]
enum Stages {
    Names(Vec<String>),
    Settings(BTreeMap<String, Option<AppsStage>>),
}

stage_entry!(AppsStage {
    /// The clusters with its Argo CD or Flux, as `konfidence cluster grant` names them. Absent: `in-cluster`, that of Konfidence.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    cluster: Vec<String>,
} approval: "Whether a person approves each version. Absent: yes, unless a person merges its pull request.");

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct AppsEntry {
    /// The name of its one app. Absent: each name that `{app}` stands for in its files.
    pub(super) name: Option<String>,
    /// The values in git that hold the versions.
    pub(super) fields: Vec<FieldPattern>,
    /// The Applications that apply an app, as `NAMESPACE/NAME` with `{app}` and `{stage}`.
    #[serde(default)]
    argocd: Objects,
    /// The same for objects of Flux and for workloads, as `KIND/NAMESPACE/NAME`.
    #[serde(default)]
    flux: Objects,
    /// Other objects for single apps, by `APP` or `STAGE/APP`.
    #[serde(default)]
    pub(super) names: BTreeMap<String, Objects>,
    /// The apps that are left out. A name may have `*`.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    pub(super) except: Vec<String>,
    /// Whether an app that lacks a stage is promoted across that gap.
    #[serde(default)]
    pub(super) skip_missing_stages: bool,
    /// The page with the changes of an app's source code, such as `https://github.com/acme/{app}/compare/{from}...{to}`.
    pub(super) changes: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(transparent)]
pub(super) struct Objects(
    #[serde(deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    Vec<String>,
);

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct FieldPattern {
    /// The files, from the root of the repository, with `{app}`, `{stage}`, `*` and `**`.
    pub(super) file: String,
    /// The documents in them, as `KIND/NAME`.
    pub(super) document: Option<String>,
    /// The paths in those, such as `**.image.tag`. Absent: the lines that end with `# konfidence: NAME`.
    pub(super) path: Option<String>,
    /// The form of the value, such as `*:{tag}` or `*?ref={version}`. Absent: `{tag}`.
    pub(super) value: Option<String>,
    /// The image without its tag. Absent: the one that the file names, or else the one that is seen with the version.
    pub(super) image: Option<String>,
    /// Whether a failed release is reverted automatically. Absent: yes, except for a chart, a database and an unknown image.
    pub(super) revert: Option<bool>,
}

/// A checked `konfidence.yaml` with `apps`.
pub struct Apps {
    /// Its name and its installation. It has no stages of its own.
    pub project: Project,
    /// Its stages, in the order of the file.
    pub environments: Vec<Environment>,
    pub(super) entries: Vec<AppsEntry>,
}

/// One stage of all apps, which is one Landscape.
pub struct Environment {
    /// Its name.
    pub name: String,
    /// The namespace of its Stages.
    pub namespace: String,
    /// What the targets of its apps have in common.
    pub target: GitTarget,
}

pub(in crate::project) fn has_apps(text: &str) -> bool {
    match located::parse(text.trim_start_matches('\u{feff}')) {
        Ok(documents) => documents
            .first()
            .is_some_and(|document| document.get("apps").or(document.get("git").and(document.get("app"))).is_some()),
        Err(_) => text.lines().any(|line| line.starts_with("apps:")),
    }
}

pub(super) fn fill(pattern: &str, app: &str, stage: &str) -> String {
    pattern.replace(STAGE, stage).replace(APP, app)
}

fn with_kind(object: &str) -> String {
    if object.matches('/').count() < 2 { format!("Application/{object}") } else { object.into() }
}

impl FieldPattern {
    /// Returns it for one file of one app.
    pub(super) fn in_file(&self, file: &str, app: &str, stage: &str) -> GitField {
        let filled = |text: &Option<String>| text.as_ref().map(|text| fill(text, app, stage));
        let mut field = GitField::default();
        field.file = file.into();
        field.document = filled(&self.document);
        field.path = filled(&self.path);
        field.value = filled(&self.value);
        field.image = filled(&self.image);
        field.revert = self.revert;
        field
    }

    fn check(&self, is_named: bool) -> Result<(), String> {
        let file = &self.file;
        if !is_named && !file.contains(APP) {
            return Err(format!("{file} has no {APP}; add that, or give the entry a `name`"));
        }
        if fill(file, "", "").contains('{') {
            return Err(format!("{file} has an unknown placeholder; use {APP} and {STAGE}"));
        }
        if [Some(file), self.path.as_ref()].into_iter().flatten().any(|text| text.matches('*').count() > MAX_WILDCARDS)
        {
            return Err(format!("a pattern may have at most {MAX_WILDCARDS} stars; write several fields"));
        }
        if let Some(path) = self.path.as_ref().filter(|text| path::parse(text).is_none()) {
            return Err(format!("`{path}` is no path; write one like **.image.tag or images[name=*].newTag"));
        }
        Ok(Form::of(&self.in_file(file, "app", "stage")).map(drop)?)
    }
}

impl AppsEntry {
    /// Returns the pattern of a field's files in one stage.
    pub(super) fn files_of(&self, field: &FieldPattern, stage: &str) -> String {
        fill(field.file.trim_start_matches("./"), self.name.as_deref().unwrap_or(APP), stage)
    }

    pub(super) fn excludes(&self, app: &str) -> bool {
        self.except.iter().any(|name| glob::fits(name, app))
    }

    pub(super) fn observed(&self, app: &str, stage: &str) -> Vec<String> {
        let own = self.names.get(&format!("{stage}/{app}")).or(self.names.get(app));
        let objects =
            own.map_or(vec![&self.argocd, &self.flux], |own| vec![own]).into_iter().flat_map(|objects| &objects.0);
        objects.map(|object| fill(&with_kind(object), app, stage)).collect()
    }

    fn check(&self, place: &str) -> Result<(), Mistake> {
        self.name.iter().try_for_each(|name| require_name(&format!("{place}.name"), name))?;
        if self.fields.is_empty() || (self.argocd.0.is_empty() && self.flux.0.is_empty()) {
            return Err(Mistake::new(
                place,
                "an entry needs `fields`, and `argocd` or `flux`, as in argocd: \"argocd/{app}-{stage}\"",
            ));
        }
        if self
            .changes
            .as_ref()
            .is_some_and(|url| crate::review::filled_url(&fill(url, "app", "{"), "a", "1", "2").is_none())
        {
            let remedy = "write an https:// URL of at most 400 characters, with no other placeholder than {app}, {component}, {from} and {to}";
            return Err(Mistake::new(format!("{place}.changes"), remedy));
        }
        for (index, field) in self.fields.iter().enumerate() {
            field.check(self.name.is_some()).map_err(|why| Mistake::new(format!("{place}.fields[{index}]"), why))?;
        }
        for object in [&self.argocd, &self.flux].into_iter().chain(self.names.values()).flat_map(|objects| &objects.0) {
            let remedy = "write NAMESPACE/NAME for an Application, or KIND/NAMESPACE/NAME with HelmRelease, Kustomization, Deployment or StatefulSet, \
                          and no other placeholder than {app} and {stage}";
            Name::parse(&fill(&with_kind(object), "app", "stage"))
                .map_err(|_| Mistake::new(place, format!("{object:?} cannot be observed; {remedy}")))?;
        }
        Ok(())
    }
}

impl File {
    fn environment(&self, name: &str, stage: &AppsStage, mut target: GitTarget) -> Result<Environment, Mistake> {
        let place = format!("stages.{name}.cluster");
        stage.cluster.iter().try_for_each(|cluster| require_name(&place, cluster))?;
        if stage.cluster.len() > 16 {
            return Err(Mistake::new(place, "a stage may have 16 clusters; split it"));
        }
        target.app.get_or_insert_default().clusters.clone_from(&stage.cluster);
        Ok(Environment { name: name.into(), namespace: namespace_of(&self.project, name), target })
    }
}

impl Apps {
    /// Reads the text of a `konfidence.yaml`. `None`: it has no key `apps`.
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        let hint = if located::parse(text).is_err() { "; a text with `*` or `{` needs quotes" } else { "" };
        has_apps(text).then(|| {
            Self::new(document::parse(text).map_err(|it| format!("{it}{hint}"))?).map_err(|it| it.in_text(text))
        })
    }

    /// Returns the JSON schema of such a file.
    pub fn schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<File>()
    }

    fn new(file: File) -> Result<Self, Mistake> {
        require_name("project", &file.project)?;
        if file.stages.is_empty() || file.apps.is_empty() {
            return Err(Mistake::new(if file.apps.is_empty() { "apps" } else { "stages" }, "write at least one entry"));
        }
        let mut environments = Vec::new();
        let mut reader = StageReader {
            project: &file.project,
            git: &file.git,
            requires_running_pod: file.require_running_pod,
            merge_is_approval: true,
            earlier: Vec::new(),
        };
        for (name, stage) in &file.stages {
            environments.push(file.environment(name, stage, reader.read(name, &stage.settings())?)?);
        }
        file.apps.iter().enumerate().try_for_each(|(index, entry)| entry.check(&format!("apps[{index}]")))?;
        let project = Project::without_stages(file.project, &file.git, file.installation.as_deref())?;
        Ok(Self { project, environments, entries: file.apps })
    }
}
