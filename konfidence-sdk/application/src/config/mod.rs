//! The file `konfidence.yaml` (D1). The comments of its fields are also the descriptions in its JSON schema.

mod cluster;
mod forms;
mod from_ci;
mod lines;
mod namespaces;

use std::collections::BTreeMap;
use std::fmt;

use konfidence_sdk_core::document;
use konfidence_sdk_core::naming::{check_cluster_name, check_namespace_name, check_object_name};
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_impact::object::ApplicationError;
use konfidence_sdk_impact::rules::Rule;
use konfidence_types::delivery::RegistryLogin;
use konfidence_types::{GoDuration, MAX_LANDSCAPE_NAME};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

pub use self::cluster::{Capabilities, ClusterObjects, PodSecurity};
use self::forms::{
    Names, ShortOr, read_names, read_optional_names, read_short, read_side_by_side, read_stages, write_stages,
};
pub use self::from_ci::{CI_VALUES, FromCi};
pub(crate) use self::from_ci::{Piece, WATCHED_BY_FLUX, pieces};
pub(crate) use self::lines::PUSHER;
pub use self::lines::{TEMPLATE, is_template_of_pushes, template_of};
use crate::format::SecretKey;

/// The name of the file.
pub const FILE: &str = "konfidence.yaml";
/// The name of the file beside it that an admin applies.
pub const SETUP_FILE: &str = "setup.yaml";

const THROUGH_GIT: &str = "it has the key `git`, so Argo CD or Flux renders this project from your repository: `konfidence push \
    --image COMPONENT=TAG` releases a version, `konfidence diff` shows what a promotion commits, and `konfidence impact` compares \
    what you have rendered";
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
    /// The identity in a cloud with which Flux logs in to that registry. Absent: it uses the Secret `registry-login`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registry_login: Option<RegistryLogin>,
    /// A Helm chart, or its path alone. Write either this or `manifests`.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "read_short")]
    #[schemars(with = "Option<ShortOr<ChartSource>>")]
    pub chart: Option<ChartSource>,
    /// A file, a folder of manifests or one with a kustomization, or a list of these.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifests: Option<Paths>,
    /// The stages, or their names alone, in the order in which a vector passes them.
    #[schemars(with = "BTreeMap<String, Option<Stage>>")]
    #[serde(serialize_with = "write_stages", deserialize_with = "read_stages")]
    pub stages: Vec<(String, Stage)>,
    /// The names of the Jobs that have to succeed, one after the other, before new pods start.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_names")]
    #[schemars(with = "Option<Names>")]
    pub migrations: Vec<String>,
    /// The names of the Deployments that exist once for each vector, so that a new version is verified beside the old one.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_side_by_side")]
    pub side_by_side: Vec<String>,
    /// The names of the workloads that are databases. Absent: those with a claim and the image of a known store.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "read_optional_names")]
    #[schemars(with = "Option<Names>")]
    pub databases: Option<Vec<String>>,
    /// The rules of the impact that stop no release, by the object as `KIND NAME`. Their findings are shown as waived.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub waivers: BTreeMap<String, Vec<Rule>>,
    /// The names of the Secrets that may reach the registry unencrypted. A push with any other is refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_names")]
    #[schemars(with = "Option<Names>")]
    pub plain_secrets: Vec<String>,
    /// Objects that migrations or new pods need, as `KIND NAME`. One that does not exist is created before them.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_names")]
    #[schemars(with = "Option<Names>")]
    pub needed_early: Vec<String>,
    /// Who applies the objects outside of a stage's namespace, and a chart's folder `crds`. Absent: `release`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_objects: Option<ClusterObjects>,
    /// For a chart: the version and the APIs of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Capabilities>,
    /// How long each migration and the update may take, from `10s` to `24h`. Absent: `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    #[serde(deserialize_with = "konfidence_sdk_core::clock::durations::read_or_null")]
    pub timeout: Option<GoDuration>,
    /// Whether Flux undoes changes by hand within ten minutes. With `false`, they stay until the next release. Absent: `true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drift_correction: Option<bool>,
    /// Images that are not pinned by digest, as `--image` names them.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_names")]
    #[schemars(with = "Option<Names>")]
    pub unpinned: Vec<String>,
    /// The Helm release of Konfidence's controllers, as `NAMESPACE/RELEASE`. Absent: `konfidence-system/konfidence`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installation: Option<String>,
    /// The users who may push besides the account `konfidence-push`, such as the OpenID subjects of CI jobs.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_names")]
    #[schemars(with = "Option<Names>")]
    pub pushers: Vec<String>,
    /// Whether it is one line of a file that has further stages.
    #[serde(skip)]
    pub(crate) lacks_stages: bool,
}

/// A chart in a folder, an archive, a registry or a repository.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct ChartSource {
    /// The folder with `Chart.yaml`, a packed chart, an address that begins with `oci://`, or a name in `repository`.
    pub path: String,
    /// The address of the chart repository that has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repository: Option<String>,
    /// The version of a chart in a registry or a repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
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
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Stage {
    /// The earlier stage whose vectors it gets, or `push` if it takes its own pushes. Absent: the stage before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// With `from: push`: the users who may push to it besides the account `konfidence-push-STAGE`.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_names")]
    #[schemars(with = "Option<Names>")]
    pub pushers: Vec<String>,
    /// For a chart: the name of its Helm release, which cannot change later. Absent: `chart.release`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// The namespace in which it runs. Absent: `PROJECT-STAGE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// A namespace for its Stage, its route and Flux's objects. With it, other applications can share `namespace`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub landscape_namespace: Option<String>,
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
    /// For a chart: values that take precedence over those files, nested or by paths such as `image.tag`.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub set: Map<String, Value>,
    /// For a chart: the values that come from Secrets of the stage's namespace, by their path, such as `db.password`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, SecretKey>,
    /// The values and the keys of Secrets that `konfidence secrets` takes from the variables of a CI job.
    #[serde(default, skip_serializing_if = "FromCi::is_empty")]
    pub from_ci: FromCi,
    /// The values of the command line.
    #[serde(skip)]
    pub(crate) given: Map<String, Value>,
    /// For a chart: the version and the APIs of its cluster, in place of those for all stages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Capabilities>,
    /// The host names that it has in place of those in the files. The key `*` stands for a rule without a host.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub hosts: BTreeMap<String, String>,
    /// The level of Pod Security that its namespace enforces. Absent: `baseline` where that fits, unless `namespace` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pod_security: Option<PodSecurity>,
    /// For manifests: the Secret of its namespace with the keys by which Flux decrypts what SOPS has encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sops_secret: Option<String>,
    /// A route of the stage on a Gateway, or that Gateway alone. Steps with a share of the traffic need one.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "read_short")]
    #[schemars(with = "Option<ShortOr<Route>>")]
    pub route: Option<Route>,
}

/// Where the requests of a stage arrive, and which Services get them.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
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
    /// The Gateway's listener for plain HTTP, on which the hosts get a redirect to HTTPS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http_listener: Option<String>,
    /// The annotations of the application's Ingress that the route can do without, such as `enable-modsecurity`.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "read_names")]
    #[schemars(with = "Option<Names>")]
    pub without: Vec<String>,
}

impl Config {
    /// Reads the text of the file, and checks it.
    ///
    /// # Errors
    /// The first mistake, with its remedy. A file with the key `git` describes no pushed application.
    pub fn parse(text: &str) -> Result<Self, ApplicationError> {
        if document::is_through_git(text) {
            return Err(String::from(THROUGH_GIT).into());
        }
        let config: Self = document::parse(text).map_err(|mistake| mistake.to_string())?;
        config.check().map_err(|why| document::with_line(text, why.into()))?;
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
        self.chart.iter().try_for_each(ChartSource::check)?;
        for release in self.stages.iter().filter_map(|(_, stage)| self.release_of(stage)) {
            check_name("the release", release, MAX_RELEASE_NAME)?;
        }
        if !(1..=MAX_STAGES).contains(&self.stages.len()) {
            return Err(format!("write 1 to {MAX_STAGES} stages").into());
        }
        if !(10..=24 * 3600).contains(&self.timeout().as_signed_duration().as_secs()) {
            return Err("write a timeout from 10s to 24h".to_owned().into());
        }
        if let Some((twice, _)) =
            self.stages.iter().find(|(name, _)| self.stages.iter().filter(|it| it.0 == *name).count() > 1)
        {
            return Err(format!("`stages` has {twice} twice: remove one").into());
        }
        for (name, stage) in &self.stages {
            check_name("the stage", name, MAX_LANDSCAPE_NAME)?;
            stage.check(name, self.chart.is_some())?;
            stage.check_from_ci(name, self.chart.is_some())?;
            self.check_cluster_of(name, stage)?;
        }
        self.check_lines()?;
        Ok(self.check_namespaces()?)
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

    /// Returns the name of the Helm release of `stage`, or `None` for manifests.
    pub(crate) fn release_of<'a>(&'a self, stage: &'a Stage) -> Option<&'a str> {
        let of_chart = self.chart.as_ref()?.release.as_ref();
        Some(stage.release.as_ref().or(of_chart).unwrap_or(&self.project))
    }

    /// Returns whether the objects outside of a stage's namespace are left to the set-up files.
    pub(crate) fn leaves_to_admin(&self) -> bool {
        self.cluster_objects == Some(ClusterObjects::Setup)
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

impl Stage {
    fn check(&self, name: &str, is_chart: bool) -> Result<(), String> {
        if let Some(cluster) = &self.cluster {
            check_cluster_name(cluster).map_err(|why| format!("stages.{name}.cluster is invalid: {why}"))?;
        }
        if let Some(route) = self.route.as_ref().filter(|route| route.gateway().is_none()) {
            return Err(format!("the Gateway {:?} of stage {name} is invalid: write NAMESPACE/NAME", route.gateway));
        }
        if self.route.as_ref().is_some_and(|route| !route.has_distinct_listeners()) {
            let remedy = "write `route.gateway` as NAMESPACE/NAME/LISTENER with the one for HTTPS";
            return Err(format!("stages.{name}.route.httpListener needs another listener for the route: {remedy}"));
        }
        if let Some(host) = self.hosts.values().find(|host| check_object_name(host.trim_start_matches("*.")).is_err()) {
            return Err(format!("stages.{name}.hosts has {host:?}: write a host name in lower case, without a port"));
        }
        if is_chart && self.path.is_some() {
            return Err(format!("stages.{name}.path is for manifests: remove it"));
        }
        if !is_chart && self.release.is_some() {
            return Err(format!("stages.{name}.release is for a chart: remove it"));
        }
        if let Some(secret) = &self.sops_secret {
            check_object_name(secret).map_err(|why| format!("stages.{name}.sopsSecret is invalid: {why}"))?;
            if is_chart {
                return Err(format!("stages.{name}.sopsSecret is for manifests: name a chart's values in `secrets`"));
            }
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
        Self { release: Some(release.into()), ..Self::from(path.to_owned()) }
    }

    /// Returns whether Helm has to fetch it.
    pub fn is_remote(&self) -> bool {
        self.repository.is_some() || self.path.contains("://")
    }

    fn check(&self) -> Result<(), String> {
        let name = self.path.rsplit('/').next().unwrap_or_default();
        let names_version = name.contains([':', '@']) || name.contains(".tgz");
        match &self.version {
            None if self.is_remote() && !names_version => Err(format!(
                "the chart {} needs a version, so that the same files give the same vector: write chart.version \
                 (`init --chart-version`)",
                self.path
            )),
            Some(_) if !self.is_remote() => {
                Err("chart.version is for a chart in a registry or a repository: remove it".into())
            }
            _ => Ok(()),
        }
    }
}

impl From<String> for ChartSource {
    fn from(path: String) -> Self {
        Self { path, repository: None, version: None, release: None }
    }
}

impl From<String> for Route {
    fn from(gateway: String) -> Self {
        Self { gateway, ..Self::default() }
    }
}

impl Route {
    /// Returns a route on `gateway` with the hosts and paths of the application.
    pub fn on(gateway: &str) -> Self {
        Self { gateway: gateway.into(), ..Self::default() }
    }

    /// On one listener, the redirect to HTTPS would compete with the route.
    fn has_distinct_listeners(&self) -> bool {
        let own = self.gateway().and_then(|(.., listener)| listener);
        self.http_listener.as_ref().is_none_or(|plain| own.is_some_and(|own| own != plain))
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
