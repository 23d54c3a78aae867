//! The file `konfidence.yaml` (D1), and its JSON schema.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use konfidence_sdk::registry::Reference;
use konfidence_sdk::registry::application::SecretKey;
use konfidence_types::{GoDuration, MAX_LANDSCAPE_NAME};
use schemars::JsonSchema;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

use crate::failure::{Failure, first_line};
use crate::format::ObjectFormat;
use crate::{manifest, name};

pub(super) const FILE: &str = "konfidence.yaml";
pub(super) const SETUP: &str = "setup.yaml";
const DEFAULT_TIMEOUT: GoDuration = GoDuration::from_secs(300);
const MAX_STAGES: usize = 32;
/// Helm's limit.
const MAX_RELEASE_NAME: usize = 53;

/// An application that Konfidence releases. Paths are relative to this file.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(title = "konfidence.yaml")]
pub(super) struct Config {
    /// The namespace with the flows and policies of the application.
    pub(super) project: String,
    /// Where vectors are stored, such as `registry.example/shop`. It begins with `http://` for a local one without TLS.
    pub(super) registry: String,
    /// A Helm chart. Write either this or `manifests`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) chart: Option<ChartSource>,
    /// A file, a folder of manifests or one with a kustomization, or a list of these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) manifests: Option<Paths>,
    /// The stages, in the order in which a vector passes them.
    #[schemars(with = "BTreeMap<String, Option<Stage>>")]
    pub(super) stages: Stages,
    /// The names of the Jobs that have to succeed, one after the other, before new pods start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) migrations: Vec<String>,
    /// The names of the Deployments that exist once for each vector, so that a new version is verified beside the old one.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "names")]
    pub(super) side_by_side: Vec<String>,
    /// How long each migration and the update may take, from `10s` to `24h`. Absent: `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub(super) timeout: Option<GoDuration>,
    /// Images that are not pinned by digest, as `--image` names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) unpinned: Vec<String>,
    /// The folder of the file.
    #[serde(skip)]
    pub(super) folder: PathBuf,
}

fn names<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Vec::deserialize(from).map_err(|_| serde::de::Error::custom("`sideBySide` is a list of names, such as [cart, web]"))
}

/// A chart in a folder.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug)]
#[serde(deny_unknown_fields)]
pub(super) struct ChartSource {
    /// The folder with `Chart.yaml`.
    pub(super) path: String,
    /// The name of the Helm release, which cannot change later. Absent: that of the project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) release: Option<String>,
}

/// One path or several.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug)]
#[serde(untagged, expecting = "a path or a list of paths is expected")]
pub(super) enum Paths {
    One(String),
    Several(Vec<String>),
}

/// What differs from stage to stage.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct Stage {
    /// The namespace in which it runs. Absent: `PROJECT-STAGE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) namespace: Option<String>,
    /// The cluster in which it runs, by the name under which that has joined. Absent: that of Konfidence's controllers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) cluster: Option<String>,
    /// For manifests: what is applied in this stage, such as an overlay, relative to the folder `manifests`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) path: Option<Paths>,
    /// For a chart: files of values, of which later ones take precedence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) values: Option<Paths>,
    /// For a chart: values that take precedence over those files, nested as in a file of values.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub(super) set: Map<String, Value>,
    /// For a chart: the values that come from Secrets of the stage's namespace, by their path, such as `db.password`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) secrets: BTreeMap<String, SecretKey>,
    /// A route of the stage on a Gateway, which steps with a share of the traffic need.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) route: Option<Route>,
}

/// Where the requests of a stage arrive, and which Services get them.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct Route {
    /// The Gateway, as `NAMESPACE/NAME` or `NAMESPACE/NAME/LISTENER`.
    pub(super) gateway: String,
    /// The host names. Absent: those of the application's own Ingress or HTTPRoute.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) hosts: Vec<String>,
    /// `SERVICE` or `SERVICE:PORT` for each path prefix. Absent: those of the application's own Ingress or HTTPRoute.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) paths: BTreeMap<String, String>,
}

impl Route {
    /// Returns the namespace and the name of the Gateway, and its listener.
    pub(super) fn gateway(&self) -> Option<(&str, &str, Option<&str>)> {
        let parts: Vec<_> = self.gateway.split('/').collect();
        let is_valid = (2..=3).contains(&parts.len()) && parts.iter().all(|part| name::object(part).is_ok());
        is_valid.then(|| (parts[0], parts[1], parts.get(2).copied()))
    }
}

/// A map that keeps its order.
#[derive(Clone, Debug, Default)]
pub(super) struct Stages(pub(super) Vec<(String, Stage)>);

impl Serialize for Stages {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self.0.iter().map(|(name, stage)| (name, stage)))
    }
}

impl<'de> Deserialize<'de> for Stages {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Stages {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map of stages, such as {dev: {}, prod: {}}")
    }

    fn visit_map<M: MapAccess<'de>>(mut self, mut map: M) -> Result<Self, M::Error> {
        while let Some((name, stage)) = map.next_entry::<String, Option<Stage>>()? {
            self.0.push((name, stage.unwrap_or_default()));
        }
        Ok(self)
    }
}

impl Paths {
    pub(super) fn of(mut paths: Vec<String>) -> Option<Self> {
        if paths.len() > 1 { Some(Self::Several(paths)) } else { paths.pop().map(Self::One) }
    }

    pub(super) fn all(&self) -> &[String] {
        match self {
            Self::One(path) => std::slice::from_ref(path),
            Self::Several(paths) => paths,
        }
    }
}

// No doc comment: clap would take it for the description of the command.
#[derive(Args)]
pub(super) struct FileArgs {
    /// The description of the application, or the folder that has it
    #[arg(short, long, value_name = "PATH", default_value = FILE, value_parser = name::path, value_hint = ValueHint::AnyPath)]
    file: PathBuf,
}

impl FileArgs {
    pub(super) fn path(&self) -> PathBuf {
        if self.file.is_dir() { self.file.join(FILE) } else { self.file.clone() }
    }

    /// Returns whether no file was named, and the working folder has none.
    pub(super) fn is_absent(&self) -> bool {
        self.file == Path::new(FILE) && !self.file.exists()
    }

    pub(super) fn load(&self) -> Result<Config, Failure> {
        Config::load(&self.path())
    }
}

impl Config {
    pub(super) fn load(path: &Path) -> Result<Self, Failure> {
        let failed = |why: &str| Failure::Other(format!("{}: {why}", path.display()));
        if !path.exists() {
            return Err(failed("it does not exist: `konfidence init` writes it, and --file names another"));
        }
        let options = serde_saphyr::options! { legacy_octal_numbers: true, with_snippet: false };
        let mut config: Self =
            serde_saphyr::from_str_with_options(&manifest::read_text(path)?, options).map_err(|error| {
                let why = error.render_with_formatter(&serde_saphyr::UserMessageFormatter);
                failed(&format!("{}; correct it, `konfidence schema` describes the fields", first_line(&why)))
            })?;
        config.folder = path.parent().map(Path::to_path_buf).unwrap_or_default();
        config.check().map_err(|why| failed(&why))?;
        Ok(config)
    }

    /// Returns the first mistake, with its remedy.
    pub(super) fn check(&self) -> Result<(), String> {
        let label = |field: &str, text: &str, limit: usize| match name::namespace(text) {
            Ok(_) if text.len() > limit => {
                Err(format!("{field} {text:?} has more than {limit} characters: shorten it"))
            }
            checked => checked.map(drop).map_err(|why| format!("{field} {text:?} is not a valid name: {why}")),
        };
        label("project", &self.project, 63)?;
        self.repository("vector")?;
        if self.chart.is_some() == self.manifests.is_some() {
            return Err("write exactly one of chart and manifests".into());
        }
        self.release().iter().try_for_each(|release| label("the release", release, MAX_RELEASE_NAME))?;
        if !(1..=MAX_STAGES).contains(&self.stages.0.len()) {
            return Err(format!("write 1 to {MAX_STAGES} stages"));
        }
        if !(10..=24 * 3600).contains(&self.timeout().as_signed_duration().as_secs()) {
            return Err("write a timeout from 10s to 24h".into());
        }
        let mut owners = BTreeMap::from([(self.project.clone(), "the project".to_owned())]);
        for (name, stage) in &self.stages.0 {
            let namespace = self.namespace(name, stage);
            label("the stage", name, MAX_LANDSCAPE_NAME)?;
            label("the namespace", &namespace, 63)?;
            let remedy = format!("give the stage another (stages.{name}.namespace, or `init --namespace {name}=NAME`)");
            if namespace == "default" || namespace.starts_with("kube-") {
                return Err(format!("the namespace {namespace} belongs to Kubernetes: {remedy}"));
            }
            if let Some(other) = owners.insert(namespace.clone(), format!("stage {name}")) {
                return Err(format!("stage {name} and {other} both have the namespace {namespace}: {remedy}"));
            }
            if let Some(Err(why)) = stage.cluster.as_deref().map(crate::agents::cluster_name) {
                return Err(format!("stages.{name}.cluster is invalid: {why}"));
            }
            if let Some(route) = stage.route.as_ref().filter(|route| route.gateway().is_none()) {
                return Err(format!(
                    "the Gateway {:?} of stage {name} is invalid: write NAMESPACE/NAME",
                    route.gateway
                ));
            }
            let is_for_chart = stage.values.is_some() || !stage.set.is_empty() || !stage.secrets.is_empty();
            match &self.chart {
                Some(_) if stage.path.is_some() => {
                    return Err(format!("stages.{name}.path is for manifests: remove it"));
                }
                None if is_for_chart => {
                    return Err(format!("values, set and secrets are for a chart: remove them from stage {name}"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns a repository below the registry.
    pub(super) fn repository(&self, name: &str) -> Result<Reference, String> {
        let invalid = |why: &dyn fmt::Display| {
            format!(
                "the registry is invalid ({why}): write a host and a path without a tag, such as registry.example/shop"
            )
        };
        let reference: Reference =
            format!("{}/{name}", self.registry.trim_end_matches('/')).parse().map_err(|why| invalid(&why))?;
        let is_plain = reference.version().is_none() && reference.component().is_none();
        if is_plain { Ok(reference) } else { Err(invalid(&"it has a version or `//`")) }
    }

    pub(super) fn release(&self) -> Option<String> {
        Some(self.chart.as_ref()?.release.clone().unwrap_or_else(|| self.project.clone()))
    }

    pub(super) fn namespace(&self, name: &str, stage: &Stage) -> String {
        stage.namespace.clone().unwrap_or_else(|| format!("{}-{name}", self.project))
    }

    pub(super) fn timeout(&self) -> GoDuration {
        self.timeout.unwrap_or(DEFAULT_TIMEOUT)
    }

    /// Returns where a path of the file is. Backslashes are read as on Windows, where the file may have been written.
    pub(super) fn locate(&self, path: &str) -> PathBuf {
        self.folder.join(path.replace('\\', "/"))
    }
}

/// Print the JSON schema of konfidence.yaml, for editors
#[derive(Args)]
pub(crate) struct Schema {}

impl Schema {
    pub(crate) fn run() -> Result<(), Failure> {
        // Editors know this draft best.
        let generator = schemars::generate::SchemaSettings::draft07().into_generator();
        ObjectFormat::Json.print(&generator.into_root_schema_for::<Config>())
    }
}
