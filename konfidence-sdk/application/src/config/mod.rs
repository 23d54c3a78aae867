//! The file `konfidence.yaml` (D1). The comments of its fields are also the descriptions in its JSON schema.

mod cluster;

use std::collections::BTreeMap;
use std::fmt;

use konfidence_sdk_core::naming::{check_cluster_name, check_namespace_name, check_object_name};
use konfidence_sdk_core::registry::Reference;
use konfidence_types::{GoDuration, MAX_LANDSCAPE_NAME};
use schemars::JsonSchema;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value};

pub use self::cluster::Capabilities;
use crate::error::ApplicationError;
use crate::format::SecretKey;

/// The name of the file.
pub const FILE: &str = "konfidence.yaml";
/// The name of the file beside it that an admin applies.
pub const SETUP_FILE: &str = "setup.yaml";

const DEFAULT_TIMEOUT: GoDuration = GoDuration::from_secs(300);
const MAX_STAGES: usize = 32;
const MAX_NAMESPACE_NAME: usize = 63;
/// Helm's limit.
const MAX_RELEASE_NAME: usize = 53;

/// An application that Konfidence releases. Paths are relative to this file.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(title = "konfidence.yaml")]
#[non_exhaustive]
pub struct Config {
    /// The namespace with the flows and policies of the application.
    pub project: String,
    /// Where vectors are stored, such as `registry.example/shop`. It begins with `http://` for a local one without TLS.
    pub registry: String,
    /// A Helm chart. Write either this or `manifests`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chart: Option<ChartSource>,
    /// A file, a folder of manifests or one with a kustomization, or a list of these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifests: Option<Paths>,
    /// The stages, in the order in which a vector passes them.
    #[schemars(with = "BTreeMap<String, Option<Stage>>")]
    #[serde(serialize_with = "write_stages", deserialize_with = "read_stages")]
    pub stages: Vec<(String, Stage)>,
    /// The names of the Jobs that have to succeed, one after the other, before new pods start.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub migrations: Vec<String>,
    /// The names of the Deployments that exist once for each vector, so that a new version is verified beside the old one.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_side_by_side")]
    pub side_by_side: Vec<String>,
    /// Objects that migrations or new pods need, as `KIND NAME`. One that does not exist is created before them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub needed_early: Vec<String>,
    /// For a chart: the version and the APIs of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Capabilities>,
    /// How long each migration and the update may take, from `10s` to `24h`. Absent: `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub timeout: Option<GoDuration>,
    /// Images that are not pinned by digest, as `--image` names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unpinned: Vec<String>,
    /// The Helm release of Konfidence's controllers, as `NAMESPACE/RELEASE`. Absent: `konfidence-system/konfidence`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installation: Option<String>,
}

/// A chart in a folder.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ChartSource {
    /// The folder with `Chart.yaml`.
    pub path: String,
    /// The name of the Helm release, which cannot change later. Absent: that of the project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
}

/// One path or several.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug)]
#[serde(untagged, expecting = "a path or a list of paths is expected")]
#[non_exhaustive]
pub enum Paths {
    /// A file or a folder.
    One(String),
    /// Files and folders, in their order.
    Several(Vec<String>),
}

/// What differs from stage to stage.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Stage {
    /// The namespace in which it runs. Absent: `PROJECT-STAGE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The cluster in which it runs, by the name under which that has joined. Absent: that of Konfidence's controllers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// The Helm release of that cluster's agent, as `NAMESPACE/RELEASE`. Absent: `konfidence-system/konfidence-agent`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installation: Option<String>,
    /// For manifests: what is applied in this stage, such as an overlay, relative to the folder `manifests`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path: Option<Paths>,
    /// For a chart: files of values, of which later ones take precedence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub values: Option<Paths>,
    /// For a chart: values that take precedence over those files, nested as in a file of values.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub set: Map<String, Value>,
    /// For a chart: the values that come from Secrets of the stage's namespace, by their path, such as `db.password`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, SecretKey>,
    /// For a chart: the version and the APIs of its cluster, in place of those for all stages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Capabilities>,
    /// A route of the stage on a Gateway, which steps with a share of the traffic need.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route: Option<Route>,
}

/// Where the requests of a stage arrive, and which Services get them.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Route {
    /// The Gateway, as `NAMESPACE/NAME` or `NAMESPACE/NAME/LISTENER`.
    pub gateway: String,
    /// The host names. Absent: those of the application's own Ingress or HTTPRoute.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hosts: Vec<String>,
    /// `SERVICE` or `SERVICE:PORT` for each path prefix. Absent: those of the application's own Ingress or HTTPRoute.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub paths: BTreeMap<String, String>,
}

impl Config {
    /// Reads the text of the file, and checks it.
    ///
    /// # Errors
    /// The first mistake, with its remedy.
    pub fn parse(text: &str) -> Result<Self, ApplicationError> {
        let options = serde_saphyr::options! { legacy_octal_numbers: true, with_snippet: false };
        let config: Self = serde_saphyr::from_str_with_options(text, options).map_err(|error| {
            let why = error.render_with_formatter(&serde_saphyr::UserMessageFormatter);
            format!("{}; correct it, `konfidence schema` describes the fields", why.lines().next().unwrap_or_default())
        })?;
        config.check()?;
        Ok(config)
    }

    /// Checks the names, the limits, and that the fields fit together.
    ///
    /// # Errors
    /// The first mistake, with its remedy.
    pub fn check(&self) -> Result<(), ApplicationError> {
        check_name("project", &self.project, MAX_NAMESPACE_NAME)?;
        self.repository("vector")?;
        if self.chart.is_some() == self.manifests.is_some() {
            return Err("write exactly one of chart and manifests".to_owned().into());
        }
        if let Some(release) = self.release() {
            check_name("the release", release, MAX_RELEASE_NAME)?;
        }
        if !(1..=MAX_STAGES).contains(&self.stages.len()) {
            return Err(format!("write 1 to {MAX_STAGES} stages").into());
        }
        if !(10..=24 * 3600).contains(&self.timeout().as_signed_duration().as_secs()) {
            return Err("write a timeout from 10s to 24h".to_owned().into());
        }
        let mut owners = BTreeMap::from([(self.project.clone(), "the project".to_owned())]);
        for (name, stage) in &self.stages {
            check_name("the stage", name, MAX_LANDSCAPE_NAME)?;
            claim_namespace(&mut owners, name, self.namespace(name, stage))?;
            stage.check(name, self.chart.is_some())?;
            self.check_cluster_of(name, stage)?;
        }
        Ok(())
    }

    /// Returns the repository `name` below the registry.
    ///
    /// # Errors
    /// If the registry is not a host with a path.
    pub fn repository(&self, name: &str) -> Result<Reference, ApplicationError> {
        let invalid = |why: &dyn fmt::Display| {
            let remedy = "write a host and a path without a tag, such as registry.example/shop";
            format!("the registry is invalid ({why}): {remedy}")
        };
        let text = format!("{}/{name}", self.registry.trim_end_matches('/'));
        let reference: Reference = text.parse().map_err(|why| invalid(&why))?;
        if reference.version().is_some() || reference.component().is_some() {
            return Err(invalid(&"it has a version or `//`").into());
        }
        Ok(reference)
    }

    /// Returns the last part of the registry's path, which names the application.
    pub fn application_name(&self) -> &str {
        self.registry.trim_end_matches('/').rsplit('/').next().unwrap_or_default()
    }

    /// Returns the entry of a stage.
    pub(crate) fn stage(&self, name: &str) -> Result<&Stage, String> {
        let found = self.stages.iter().find(|(other, _)| other == name);
        found.map(|(_, stage)| stage).ok_or_else(|| format!("there is no stage {name}: add it to `stages`"))
    }

    pub(crate) fn release(&self) -> Option<&str> {
        Some(self.chart.as_ref()?.release.as_ref().unwrap_or(&self.project))
    }

    pub(crate) fn namespace(&self, name: &str, stage: &Stage) -> String {
        stage.namespace.clone().unwrap_or_else(|| format!("{}-{name}", self.project))
    }

    pub(crate) fn timeout(&self) -> GoDuration {
        self.timeout.unwrap_or(DEFAULT_TIMEOUT)
    }
}

fn check_name(field: &str, name: &str, limit: usize) -> Result<(), String> {
    check_namespace_name(name).map_err(|why| format!("{field} {name:?} is not a valid name: {why}"))?;
    if name.len() > limit {
        return Err(format!("{field} {name:?} has more than {limit} characters: shorten it"));
    }
    Ok(())
}

/// Enters a stage as the owner of its namespace, which it cannot share.
fn claim_namespace(owners: &mut BTreeMap<String, String>, stage: &str, namespace: String) -> Result<(), String> {
    check_name("the namespace", &namespace, MAX_NAMESPACE_NAME)?;
    let remedy = format!("give the stage another (stages.{stage}.namespace, or `init --namespace {stage}=NAME`)");
    if namespace == "default" || namespace.starts_with("kube-") {
        return Err(format!("the namespace {namespace} belongs to Kubernetes: {remedy}"));
    }
    if let Some(other) = owners.get(&namespace) {
        return Err(format!("stage {stage} and {other} both have the namespace {namespace}: {remedy}"));
    }
    owners.insert(namespace, format!("stage {stage}"));
    Ok(())
}

impl Stage {
    fn check(&self, name: &str, is_chart: bool) -> Result<(), String> {
        if let Some(cluster) = &self.cluster {
            check_cluster_name(cluster).map_err(|why| format!("stages.{name}.cluster is invalid: {why}"))?;
        }
        if let Some(route) = self.route.as_ref().filter(|route| route.gateway().is_none()) {
            return Err(format!("the Gateway {:?} of stage {name} is invalid: write NAMESPACE/NAME", route.gateway));
        }
        if is_chart && self.path.is_some() {
            return Err(format!("stages.{name}.path is for manifests: remove it"));
        }
        let has_values = self.values.is_some() || !self.set.is_empty() || !self.secrets.is_empty();
        if !is_chart && has_values {
            return Err(format!("values, set and secrets are for a chart: remove them from stage {name}"));
        }
        Ok(())
    }
}

impl ChartSource {
    /// Returns the chart in the folder `path`, to be installed as `release`.
    pub fn new(path: &str, release: &str) -> Self {
        Self { path: path.into(), release: Some(release.into()) }
    }
}

impl Route {
    /// Returns a route on `gateway` with the hosts and paths of the application.
    pub fn on(gateway: &str) -> Self {
        Self { gateway: gateway.into(), ..Self::default() }
    }

    /// Returns the namespace and the name of the Gateway, and its listener. Returns `None` if those are invalid.
    pub fn gateway(&self) -> Option<(&str, &str, Option<&str>)> {
        let parts: Vec<_> = self.gateway.split('/').collect();
        match parts[..] {
            _ if parts.iter().any(|part| check_object_name(part).is_err()) => None,
            [namespace, name] => Some((namespace, name, None)),
            [namespace, name, listener] => Some((namespace, name, Some(listener))),
            _ => None,
        }
    }
}

impl Paths {
    /// Returns the shortest form of `paths`, or `None` if there is none.
    pub fn of(mut paths: Vec<String>) -> Option<Self> {
        if paths.len() > 1 { Some(Self::Several(paths)) } else { paths.pop().map(Self::One) }
    }

    /// Returns them as a list.
    pub fn all(&self) -> &[String] {
        match self {
            Self::One(path) => std::slice::from_ref(path),
            Self::Several(paths) => paths,
        }
    }
}

fn read_side_by_side<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    Vec::deserialize(from).map_err(|_| serde::de::Error::custom("`sideBySide` is a list of names, such as [cart, web]"))
}

fn write_stages<S: Serializer>(stages: &[(String, Stage)], to: S) -> Result<S::Ok, S::Error> {
    to.collect_map(stages.iter().map(|(name, stage)| (name, stage)))
}

/// Reads a map of stages, and keeps its order.
fn read_stages<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<(String, Stage)>, D::Error> {
    struct InOrder;

    impl<'de> Visitor<'de> for InOrder {
        type Value = Vec<(String, Stage)>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a map of stages, such as {dev: {}, prod: {}}")
        }

        fn visit_map<M: MapAccess<'de>>(self, mut map: M) -> Result<Self::Value, M::Error> {
            let mut stages = Vec::new();
            while let Some((name, stage)) = map.next_entry::<String, Option<Stage>>()? {
                stages.push((name, stage.unwrap_or_default()));
            }
            Ok(stages)
        }
    }
    from.deserialize_map(InOrder)
}
