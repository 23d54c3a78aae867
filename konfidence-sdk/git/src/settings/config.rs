//! The file `konfidence.yaml` of a project that is released through git.

use std::collections::BTreeMap;

use konfidence_sdk_base::document::{self, Mistake, read_names, read_stages};
use konfidence_sdk_core::registry::Reference;
use konfidence_types::git::{GitField, GitTarget};
use konfidence_types::policy::StagePolicySpec;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Deserialize;
use serde_json::{Value, json};

use super::gates::Gates;
use super::stages::{StageReader, forget_pods, stage_entry};
use crate::{access, fields};

pub(crate) const DEFAULT_INSTALLATION: &str = "konfidence-system/konfidence";
/// Stands in `components` for a chart whose version CI or a person names.
pub(crate) const CHART: &str = "chart";
/// The values of `git.provider`. Forgejo has the API of Gitea.
const PROVIDERS: [&str; 4] = ["github", "gitlab", "gitea", "forgejo"];

/// A project that is released by commits to its own repository.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(inline)]
struct File {
    /// The namespace with the flows and policies of the project.
    project: String,
    /// Where vectors are stored, such as `registry.example/shop`.
    registry: String,
    /// The repository that Argo CD or Flux applies. With this key, the project is released by commits.
    git: Repository,
    /// With `git`: the image of each component, with an optional range of tags, or `chart`.
    components: BTreeMap<String, String>,
    /// The stages, in the order in which a vector passes them.
    #[serde(deserialize_with = "read_stages")]
    #[schemars(with = "BTreeMap<String, GitStage>")]
    stages: Vec<(String, GitStage)>,
    /// The Helm release of Konfidence's controllers, as `NAMESPACE/RELEASE`. Absent: `konfidence-system/konfidence`.
    installation: Option<String>,
    /// The users who may push besides the account `konfidence-pusher`, such as the OpenID subjects of CI jobs.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    pushers: Vec<String>,
    /// Whether a version waits until a pod has run it in an earlier stage, or for an approval. Absent: yes.
    require_running_pod: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Repository {
    /// Its HTTPS URL, without credentials.
    url: String,
    /// Whether credentials may be sent to an `http://` URL that is not on the loopback interface. Absent: no.
    #[serde(default)]
    plain_http: bool,
    /// The branch that is written. Absent: `main`.
    branch: Option<String>,
    /// The API for pull requests: `github`, `gitlab` or `gitea`. github.com and gitlab.com need none.
    #[schemars(extend("enum" = PROVIDERS))]
    provider: Option<String>,
    /// The author of the commits, as `Name <address>`.
    author: Option<String>,
    /// Their title and further lines, such as `Signed-off-by:`, with `{action}`, `{stage}` and `{versions}`.
    message: Option<String>,
    /// Whether everyone's pull requests get the status `konfidence/gates`. Absent: only those of Konfidence do.
    #[serde(default)]
    gate_all_pull_requests: bool,
}

impl Repository {
    /// Returns a target in this repository that has no fields yet.
    pub(crate) fn target(&self, branch: Option<&String>) -> GitTarget {
        let mut target = GitTarget::default();
        target.url.clone_from(&self.url);
        target.branch = branch.or(self.branch.as_ref()).map_or("main", String::as_str).into();
        target.plain_http = self.plain_http;
        target.author.clone_from(&self.author);
        target.message.clone_from(&self.message);
        target.gate_all_pull_requests = self.gate_all_pull_requests;
        target
    }
}

/// One name, or several.
#[derive(JsonSchema)]
#[schemars(untagged, inline)]
#[expect(dead_code, reason = "it only describes a schema")]
pub(crate) enum Names {
    One(String),
    Several(Vec<String>),
    None,
}

stage_entry!(GitStage {
    /// The Applications that apply it, as `NAMESPACE/NAME`.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    argocd: Vec<String>,
    /// The objects of Flux that apply it, and workloads to observe, as `KIND/NAMESPACE/NAME`.
    #[serde(default, deserialize_with = "read_names")]
    #[schemars(with = "Names")]
    flux: Vec<String>,
    /// The values in git that hold its versions.
    #[serde(default)]
    #[schemars(with = "Vec<GitField>")]
    fields: Vec<BTreeMap<String, Value>>,
} approval: "Whether each vector needs an approval. Defaults to true, except in the first stage.");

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
    pub(crate) registry: String,
    pub(crate) components: BTreeMap<String, String>,
    pub(crate) pushers: Vec<String>,
}

/// One stage of a [`Project`].
pub struct Stage {
    /// Its name, which is also that of its Landscape.
    pub name: String,
    /// Its place in git.
    pub target: GitTarget,
    /// The policy for its soak, if it has one.
    pub policy: Option<StagePolicySpec>,
}

impl Stage {
    /// Returns the objects that it observes, and none of the other `stages`.
    pub(crate) fn own_objects<'a>(&'a self, stages: &'a [Self]) -> impl Iterator<Item = &'a String> {
        let others = move || stages.iter().filter(|other| other.name != self.name);
        self.target.observe.iter().filter(move |name| others().all(|other| !other.target.observe.contains(name)))
    }
}

pub(crate) fn require_name(field: &str, name: &str) -> Result<(), Mistake> {
    let is_plain = name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    if is_plain && (1..=49).contains(&name.len()) && name.trim_matches('-') == name {
        return Ok(());
    }
    let folder =
        "; for a folder with such a name, give the stage a valid one, and name its files in the fields' `fileIn`";
    let remedy = if field == "stages" { folder } else { "" };
    Err(Mistake::new(
        field,
        format!(
            "the name {name:?} must consist of 1 to 49 lower-case letters, digits and dashes, and must not \
             begin or end with a dash{remedy}"
        ),
    ))
}

impl File {
    fn field(&self, place: &str, entry: &BTreeMap<String, Value>) -> Result<GitField, Mistake> {
        let mut field = GitField::deserialize(json!(entry)).map_err(|why| Mistake::new(place, why))?;
        if let Some(key) = entry.keys().find(|key| json!(field).get(key).is_none()) {
            let remedy = "the valid keys are component, file, document, path, value, image and revert";
            return Err(Mistake::new(place, format!("a field has the unknown key {key}; {remedy}")));
        }
        let name = &field.component;
        let lacking =
            || Mistake::new(place, format!("a field refers to the unknown component {name}; add it to `components`"));
        let component = self.components.get(name).ok_or_else(lacking)?;
        if component == CHART {
            field.value.get_or_insert("{version}".into());
        } else {
            let reference = component.parse::<Reference>().map_err(|why| {
                Mistake::new(
                    format!("components.{name}"),
                    format!("the component {name} needs a valid image reference that includes the registry: {why}"),
                )
            })?;
            field.image.get_or_insert(reference.repository().to_string());
        }
        Ok(field)
    }

    fn stage(&self, name: &str, entry: &GitStage, mut target: GitTarget, earlier: &[Stage]) -> Result<Stage, Mistake> {
        let place = format!("stages.{name}");
        target.observe.extend(entry.argocd.iter().map(|name| format!("Application/{name}")));
        target.observe.extend(entry.flux.clone());
        for (index, field) in entry.fields.iter().enumerate() {
            target.fields.push(self.field(&format!("{place}.fields[{index}]"), field)?);
        }
        access::validate(&target).map_err(|fault| Mistake::new(&place, fault))?;
        for other in earlier {
            if let Some(shared) = access::shared_field(&target, &other.target).map(fields::key) {
                let why = format!(
                    "this stage writes the same field `{shared}` as the stage {}; \
                     give each stage a separate value in git",
                    other.name
                );
                return Err(Mistake::new(place, why));
            }
        }
        Ok(Stage { name: name.into(), policy: Gates::default().policy(name, &target)?, target })
    }
}

impl Project {
    /// Reads the text of a `konfidence.yaml`. `None`: it has no key `git`, and describes a pushed application.
    pub fn parse(text: &str) -> Option<Result<Self, String>> {
        if super::apps::has_apps(text) {
            return Some(Err("a project with `apps` in konfidence.yaml is released only through git; \
                to release a version, commit it to the first stage's file"
                .into()));
        }
        let read = || Self::new(document::parse(text).map_err(|it| it.to_string())?).map_err(|it| it.in_text(text));
        document::is_through_git(text).then(read)
    }

    /// Returns the JSON schema of such a file.
    #[doc(hidden)]
    pub fn schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<File>()
    }

    fn new(file: File) -> Result<Self, Mistake> {
        require_name("project", &file.project)?;
        file.components.keys().try_for_each(|name| require_name("components", name))?;
        let mut stages = Vec::new();
        let mut reader = StageReader {
            project: &file.project,
            git: &file.git,
            requires_running_pod: file.require_running_pod.unwrap_or(true),
            merge_is_approval: false,
            earlier: Vec::new(),
        };
        for (name, entry) in &file.stages {
            stages.push(file.stage(name, entry, reader.read(name, &entry.settings())?, &stages)?);
        }
        if let Some(stage) = stages.iter().find(|stage| stage.own_objects(&stages).next().is_none()) {
            let why = "every object in this stage's `argocd` and `flux` also belongs to another stage, so none shows \
                what this stage runs; add an object that only this stage uses";
            return Err(Mistake::new(format!("stages.{}", stage.name), why));
        }
        let first =
            stages.first().ok_or_else(|| Mistake::new("stages", "the project needs at least one stage; add one"))?;
        if let Some(unused) =
            file.components.keys().find(|name| first.target.fields.iter().all(|field| field.component != **name))
        {
            let why = format!(
                "the stage {} has no field for the component {unused}; add a field, or remove the component",
                first.name
            );
            return Err(Mistake::new(format!("components.{unused}"), why));
        }
        if file.components.values().all(|component| component == CHART) {
            return Err(Mistake::new(
                "components",
                "a vector needs at least one image, or a chart in an OCI registry; add one to `components`",
            ));
        }
        let empty = Self::without_stages(file.project, &file.git, file.installation.as_deref())?;
        Ok(Self { stages, registry: file.registry, components: file.components, pushers: file.pushers, ..empty })
    }

    pub(crate) fn without_stages(name: String, git: &Repository, installation: Option<&str>) -> Result<Self, Mistake> {
        let installation = installation.unwrap_or(DEFAULT_INSTALLATION).split_once('/');
        let (namespace, release) = installation.ok_or_else(|| {
            Mistake::new("installation", "write the Helm release of Konfidence's controllers as NAMESPACE/RELEASE")
        })?;
        Ok(Self {
            installation: (namespace.into(), release.into()),
            name,
            stages: Vec::new(),
            provider: git.provider.clone().unwrap_or_default(),
            registry: String::new(),
            components: BTreeMap::new(),
            pushers: Vec::new(),
        })
    }

    /// Returns the same project for controllers that may not read pods.
    #[must_use]
    pub fn without_pods(mut self) -> Self {
        self.stages.iter_mut().for_each(|stage| forget_pods(&mut stage.target));
        self
    }

    /// Refuses a `git.provider` whose API Konfidence does not have (V133). `text` is that of the file.
    ///
    /// The reader accepts any, because the controllers also read the files that earlier releases have set up.
    #[doc(hidden)]
    pub fn require_known_provider(&self, text: &str) -> Result<(), String> {
        if self.provider.is_empty() || PROVIDERS.contains(&self.provider.as_str()) {
            return Ok(());
        }
        let why = format!(
            "Konfidence has no API for {:?}; write github, gitlab or gitea, or remove the key, because direct commits \
             work with any git host",
            self.provider
        );
        Err(Mistake::new("git.provider", why).in_text(text))
    }

    /// Returns whether CI names the versions of a component, because it has no tag or range to follow.
    pub fn is_named(&self, component: &str) -> bool {
        self.components.get(component).is_some_and(|it| it == CHART || is_unversioned(it))
    }
}

/// Returns whether `image` is a valid reference without a tag or a digest.
pub(crate) fn is_unversioned(image: &str) -> bool {
    image.parse::<Reference>().is_ok_and(|image| image.unversioned() == image)
}
