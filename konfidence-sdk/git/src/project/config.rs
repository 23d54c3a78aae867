//! The file `konfidence.yaml` of a project that is released through git.

use std::collections::BTreeMap;

use konfidence_sdk_base::{located, yaml};
use konfidence_sdk_core::registry::Reference;
use konfidence_types::git::{GitField, GitTarget};
use serde::Deserialize;
use serde_json::{Value, json};

use super::naming::is_unversioned;
use crate::{access, fields};

/// Stands in `components` for a chart whose version CI or a person names.
pub(super) const CHART: &str = "chart";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    project: String,
    registry: String,
    git: Repository,
    components: BTreeMap<String, String>,
    stages: BTreeMap<String, Value>,
    installation: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Repository {
    url: String,
    branch: Option<String>,
    provider: Option<String>,
    author: Option<String>,
    message: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
struct StageEntry {
    argocd: Value,
    flux: Value,
    fields: Vec<BTreeMap<String, Value>>,
    branch: Option<String>,
    from: Option<String>,
    approval: Option<bool>,
    pull_request: bool,
    auto_merge: bool,
    timeout: Value,
}

/// A checked `konfidence.yaml`.
pub struct Project {
    /// The project's namespace.
    pub name: String,
    /// Its stages, in the order of the file.
    pub stages: Vec<Stage>,
    /// The namespace and the Helm release of the controllers.
    pub installation: (String, String),
    /// The API for pull requests, or nothing.
    pub provider: String,
    pub(super) registry: String,
    pub(super) components: BTreeMap<String, String>,
}

/// One stage of a [`Project`].
pub struct Stage {
    /// Its name, which is also that of its Landscape.
    pub name: String,
    /// Its place in git.
    pub target: GitTarget,
    pub(super) source: Option<String>,
    pub(super) needs_approval: bool,
}

impl Stage {
    /// Returns the objects that it observes, and none of the other `stages`.
    pub(super) fn own_objects<'a>(&'a self, stages: &'a [Self]) -> impl Iterator<Item = &'a String> {
        let others = move || stages.iter().filter(|other| other.name != self.name);
        self.target.observe.iter().filter(move |name| others().all(|other| !other.target.observe.contains(name)))
    }
}

fn require_name(name: &str) -> Result<(), String> {
    let is_plain = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    if is_plain && (1..=49).contains(&name.len()) && name.trim_matches('-') == name {
        return Ok(());
    }
    Err(format!("the name {name:?} may have only lower-case letters, digits and dashes, and at most 49"))
}

fn one_or_several(names: &Value) -> impl Iterator<Item = &str> {
    names.as_array().map_or(std::slice::from_ref(names), Vec::as_slice).iter().filter_map(Value::as_str)
}

impl File {
    fn field(&self, entry: &BTreeMap<String, Value>) -> Result<GitField, String> {
        let mut field = GitField::deserialize(json!(entry)).map_err(|why| format!("a field is invalid: {why}"))?;
        if let Some(key) = entry.keys().find(|key| json!(field).get(key).is_none()) {
            return Err(format!(
                "a field has the unknown key {key}; use component, file, document, path, value, image or revert"
            ));
        }
        let name = &field.component;
        let component =
            self.components.get(name).ok_or_else(|| format!("a field names {name}; add that to `components`"))?;
        if component == CHART {
            field.value.get_or_insert("{version}".into());
        } else {
            let reference = component
                .parse::<Reference>()
                .map_err(|why| format!("write the image of {name} with its registry: {why}"))?;
            field.image.get_or_insert(reference.repository().to_string());
        }
        Ok(field)
    }

    fn stage(&self, name: &str, earlier: &[Stage]) -> Result<Stage, String> {
        let entry =
            StageEntry::deserialize(self.stages.get(name).unwrap_or(&Value::Null)).map_err(|why| why.to_string())?;
        if let Some(source) = entry.from.as_ref().filter(|source| earlier.iter().all(|stage| stage.name != **source)) {
            return Err(format!("`from` names {source}, which is no stage above it"));
        }
        let mut target = GitTarget::default();
        target.url.clone_from(&self.git.url);
        target.branch = entry.branch.or(self.git.branch.clone()).unwrap_or("main".into());
        target.author.clone_from(&self.git.author);
        target.message.clone_from(&self.git.message);
        target.pull_request = entry.pull_request || entry.auto_merge;
        target.auto_merge = entry.auto_merge;
        target.timeout = serde_json::from_value(entry.timeout)
            .map_err(|_| "`timeout` needs a duration with its unit, such as 10m")?;
        target.observe.extend(one_or_several(&entry.argocd).map(|name| format!("Application/{name}")));
        target.observe.extend(one_or_several(&entry.flux).map(str::to_owned));
        target.fields = entry.fields.iter().map(|field| self.field(field)).collect::<Result<_, _>>()?;
        access::validate(&target)?;
        for other in earlier {
            if let Some(shared) = access::shared_field(&target, &other.target).map(fields::key) {
                return Err(format!("it shares `{shared}` with {}; give each stage a value of its own", other.name));
            }
        }
        let source = entry.from.or(earlier.last().map(|last| last.name.clone()));
        Ok(Stage { name: name.into(), target, needs_approval: entry.approval.unwrap_or(source.is_some()), source })
    }
}

impl Project {
    /// Reads the text of a `konfidence.yaml`. `None`: it has no key `git`, and describes a pushed application.
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        let documents = match yaml::parse(text) {
            Ok(documents) => documents,
            Err(why) => return text.lines().any(|line| line.starts_with("git:")).then_some(Err(why)),
        };
        let document = documents.into_iter().next().filter(|document| document.get("git").is_some())?;
        let nodes = located::parse(text).ok()?;
        let names = nodes
            .first()?
            .get("stages")
            .into_iter()
            .flat_map(located::Node::entries)
            .filter_map(|[name, _]| name.text());
        Some(File::deserialize(document).map_err(|why| why.to_string()).and_then(|file| Self::new(file, names)))
    }

    fn new<'a>(file: File, names: impl Iterator<Item = &'a str>) -> Result<Self, String> {
        file.components
            .keys()
            .chain(file.stages.keys())
            .chain([&file.project])
            .try_for_each(|name| require_name(name))?;
        let mut stages = Vec::new();
        for name in names {
            stages.push(file.stage(name, &stages).map_err(|why| format!("stage {name}: {why}"))?);
        }
        if let Some(stage) = stages.iter().find(|stage| stage.own_objects(&stages).next().is_none()) {
            let name = &stage.name;
            return Err(format!(
                "stage {name} observes only what another stage observes too; name an object of its own"
            ));
        }
        let first = stages.first().ok_or("it needs a stage")?;
        if let Some(unused) =
            file.components.keys().find(|name| first.target.fields.iter().all(|field| field.component != **name))
        {
            return Err(format!("stage {} has no field for {unused}; add one, or remove that component", first.name));
        }
        if file.components.values().all(|component| component == CHART) {
            return Err("a vector needs an image, or a chart in an OCI registry; add one to `components`".into());
        }
        let installation = file.installation.as_deref().unwrap_or("konfidence-system/konfidence").split_once('/');
        let (namespace, release) = installation.ok_or("write `installation` as NAMESPACE/RELEASE")?;
        Ok(Self {
            installation: (namespace.into(), release.into()),
            name: file.project,
            stages,
            provider: file.git.provider.unwrap_or_default(),
            registry: file.registry,
            components: file.components,
        })
    }

    /// Returns whether CI names the versions of a component, because it has no tag or range to follow.
    pub fn is_named(&self, component: &str) -> bool {
        self.components.get(component).is_some_and(|it| it == CHART || is_unversioned(it))
    }
}
