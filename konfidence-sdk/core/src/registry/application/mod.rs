//! A pushed application in a registry (D10): what `konfidence push` writes, and the deployer and the console read.
//!
//! ```text
//!   vector ─► component of the type ARTIFACT ─┬─ config: a `Plan` for each stage
//!                                             └─ layer:  a folder for each stage and `Part`
//! ```

pub mod layout;

use std::collections::BTreeMap;
use std::io::Read;

use flate2::read::GzDecoder;
use konfidence_types::GoDuration;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::layout::Layout;
use super::vector::Content;
use super::{Action, Descriptor, Digest, Failure, Logins, Reference, Registry, RegistryError, RegistryExt};

/// The `artifactType` of an application.
pub const ARTIFACT: &str = "application/vnd.konfidence.application.v1";
/// The type of its config.
pub const CONFIG: &str = "application/vnd.konfidence.application.config.v1+json";
/// Maximum size of the sources of an application, and of its rendered objects, in bytes.
pub const MAX_BYTES: usize = 32 << 20;
/// Maximum size of one [`Plan`] as JSON, in bytes. The deployer keeps three in one ConfigMap.
pub const MAX_PLAN_BYTES: usize = 256 << 10;
/// Maximum size of the layer after unpacking, which has the objects of all stages.
pub const MAX_LAYER_BYTES: usize = 4 * MAX_BYTES;

/// The stateless kinds, by API group. A release deletes an object that the application no longer has only if it is one of
/// these (D30).
pub const PRUNED: [(&str, &[&str]); 9] = [
    ("", &["ConfigMap", "Service", "ServiceAccount"]),
    ("apps", &["DaemonSet", "Deployment"]),
    ("autoscaling", &["HorizontalPodAutoscaler"]),
    ("batch", &["CronJob", "Job"]),
    ("gateway.networking.k8s.io", &["GRPCRoute", "HTTPRoute"]),
    ("monitoring.coreos.com", &["PodMonitor", "PrometheusRule", "ServiceMonitor"]),
    ("networking.k8s.io", &["Ingress", "NetworkPolicy"]),
    ("policy", &["PodDisruptionBudget"]),
    ("rbac.authorization.k8s.io", &["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]),
];

/// The config of an application. Unknown fields are refused at every level: a newer release may have written one that
/// changes how the application has to run.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Application {
    /// By the name of the Stage.
    pub stages: BTreeMap<String, Plan>,
}

/// How an application runs in one stage.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Plan {
    /// The namespace that it was rendered for.
    pub namespace: String,
    /// How long each migration and the update may take.
    pub timeout: GoDuration,
    /// `None`: the rendered objects are applied.
    pub chart: Option<Chart>,
    /// The images that are replaced.
    pub images: Vec<Pin>,
    /// The names of the Jobs that have to succeed before the update, in their order.
    pub migrations: Vec<String>,
    /// The objects that are never pruned, as `KIND NAME`.
    pub kept: Vec<String>,
    /// Which of its objects exist once for each vector, and how requests reach them.
    #[serde(default, skip_serializing_if = "Layout::is_empty")]
    pub layout: Layout,
}

/// A Helm release.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Chart {
    /// The chart, in the repository `chart` beside that of the application.
    pub digest: Digest,
    /// The name of the release.
    pub release: String,
    /// The values that stand in the files.
    pub values: Value,
    /// The values that come from Secrets of the landscape, by their path.
    pub secrets: BTreeMap<String, SecretKey>,
    /// Changes of single objects after Helm has rendered them.
    pub patches: Vec<Patch>,
    /// Whether upgrades need server-side apply. Without it, Helm would remove the replica count that an autoscaler has set,
    /// and fail to create a hook that exists.
    pub applies_on_server: bool,
}

/// One key of a Secret in the namespace of the stage.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SecretKey {
    /// Name of the Secret.
    pub name: String,
    /// The key that has the value.
    pub key: String,
}

/// A patch of Kustomize for one object.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Patch {
    /// Kind of the object.
    pub kind: String,
    /// Name of the object.
    pub name: String,
    /// A strategic merge patch or a JSON patch, as JSON.
    pub patch: String,
}

/// The replacement of one image.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Pin {
    /// The image as the objects name it.
    pub from: String,
    /// The image that runs.
    pub to: String,
    /// Whether a store runs it, and the replacement only adds a digest. An adoption does not restart a store for that (D24).
    pub only_pins_store: bool,
}

/// The folders of a stage in the layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Part {
    /// All objects of the application.
    All,
    /// What has to exist before the migrations.
    Stores,
    /// The Job at this index of [`Plan::jobs`], with its config.
    Migration(usize),
    /// The Services of the copy, whose addresses its pods need.
    CopyServices,
    /// All objects of the copy.
    Copy,
}

impl Application {
    /// Returns one with these plans, by the name of the Stage.
    pub fn new(stages: BTreeMap<String, Plan>) -> Self {
        Self { stages }
    }
}

impl Plan {
    /// Returns one for manifests without pins and migrations.
    pub fn new(namespace: String, timeout: GoDuration) -> Self {
        Self { namespace, timeout, ..Self::default() }
    }

    /// Returns the migrations, and then the hooks that run as migrations.
    pub fn jobs(&self) -> impl Iterator<Item = &String> {
        self.migrations.iter().chain(self.layout.copy.iter().flat_map(|copy| &copy.hooks))
    }

    /// Returns an object that the copy needs, that `active` lacks, and that only an upgrade of Helm can create (D59).
    pub fn needs_helm_for(&self, active: &Self) -> Option<&String> {
        let mut needs = self.layout.copy.iter().flat_map(|copy| &copy.needs);
        needs.find(|it| !active.layout.generated.contains(*it) && !active.kept.contains(it))
    }

    /// Returns what an approver has to know about a release that follows `active`, and cannot see in its objects.
    pub fn remarks(&self, active: Option<&Self>) -> Vec<String> {
        let Some(active) = active else { return Vec::new() };
        let [before, after] = [active, self].map(|plan| plan.layout.copy.as_ref().map(layout::Copy::names));
        let changed = (before != after).then(|| {
            let [before, after] = [before, after].map(|names| names.unwrap_or_else(|| "nothing".into()));
            format!("it changes what runs side by side from {before} to {after}, so versions can mix for a moment")
        });
        let early = self.needs_helm_for(active).map(|object| {
            format!(
                "it goes in place, because only Helm can create the new {object}; a step with less than all traffic \
                 then needs an override of `steps`"
            )
        });
        changed.into_iter().chain(early).collect()
    }
}

impl Chart {
    /// Returns one without patches.
    pub fn new(digest: Digest, release: String, values: Value, secrets: BTreeMap<String, SecretKey>) -> Self {
        Self { digest, release, values, secrets, patches: Vec::new(), applies_on_server: false }
    }
}

impl SecretKey {
    /// Returns the key `key` of the Secret `name`.
    pub fn new(name: String, key: String) -> Self {
        Self { name, key }
    }
}

impl Patch {
    /// Returns a patch for the object of this kind whose name matches the pattern `name`.
    pub fn new(kind: &str, name: &str, patch: &Value) -> Self {
        Self { kind: kind.into(), name: name.into(), patch: patch.to_string() }
    }
}

impl Pin {
    /// Returns the replacement of `from` by `to`.
    pub fn new(from: String, to: String, only_pins_store: bool) -> Self {
        Self { from, to, only_pins_store }
    }
}

impl Part {
    /// Returns the path of the folder.
    pub fn folder(self, stage: &str) -> String {
        match self {
            Self::All => format!("{stage}/all"),
            Self::Stores => format!("{stage}/stores"),
            Self::Migration(index) => format!("{stage}/migration-{}", index + 1),
            Self::CopyServices => format!("{stage}/copy-services"),
            Self::Copy => format!("{stage}/copy"),
        }
    }

    /// Returns the path of its one file, which has a line `---` and a line of JSON for each object.
    pub fn file(self, stage: &str) -> String {
        format!("{}/objects.yaml", self.folder(stage))
    }
}

/// Splits an image into its repository, its tag and its digest.
pub fn split_image(image: &str) -> (&str, Option<&str>, Option<&str>) {
    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    match name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')) {
        Some((repository, tag)) => (repository, Some(tag), digest),
        None => (name, None, digest),
    }
}

/// Calls `visit` with each container below `value`. As for Kustomize, those are the items of any list of that name.
pub fn visit_containers(value: &mut Value, visit: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Object(fields) if fields.get("kind").is_some_and(|kind| kind == "CustomResourceDefinition") => {}
        Value::Object(fields) => {
            for (name, field) in fields {
                match (&**name, field) {
                    ("containers" | "initContainers", Value::Array(items)) => items.iter_mut().for_each(&mut *visit),
                    (_, field) => visit_containers(field, visit),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| visit_containers(item, visit)),
        _ => {}
    }
}

/// Replaces the images of `object`, as Flux does with the same pins.
pub fn pin_images(object: &mut Value, pins: &[Pin]) {
    visit_containers(object, &mut |container| {
        if let Some(pin) = pins.iter().find(|pin| container["image"] == pin.from) {
            container["image"] = pin.to.as_str().into();
        }
    });
}

/// Returns the application among the components of the vector at `vector`, if it has exactly one.
pub fn find(content: &Content, vector: &Reference) -> Option<Reference> {
    let mut found = content.components.iter().filter(|it| it.artifact_type.as_deref() == Some(ARTIFACT));
    found.next().filter(|_| found.next().is_none())?.reference(vector)
}

/// Reads the config of the application at `reference`, and returns it with the layer.
pub async fn read(
    registry: &dyn Registry,
    logins: &dyn Logins,
    reference: &Reference,
) -> Result<(Application, Descriptor), Failure> {
    let at = logins.location(reference);
    let invalid = |why: &dyn std::fmt::Display| {
        let remedy = "push it again with `konfidence push`, or upgrade Konfidence";
        RegistryError::invalid(format_args!("is no application that this release knows ({why}); {remedy}")).during(
            Action::Pull,
            &at,
            "",
        )
    };
    let target = reference.target().ok_or_else(|| invalid(&"it has no digest"))?;
    let (_, mut manifest) = registry.read_manifest(&at, &target).await?;
    let (Some(config), Some(layer)) = (manifest.config.filter(|it| it.media_type == CONFIG), manifest.layers.pop())
    else {
        return Err(invalid(&"it lacks its config or its layer"));
    };
    Ok((serde_json::from_slice(&registry.read_blob(&at, &config).await?).map_err(|error| invalid(&error))?, layer))
}

/// Returns the plan of one stage of the application at `reference`, and all its objects with their images as they run. There
/// are none if it lacks that stage.
pub async fn read_objects(
    registry: &dyn Registry,
    logins: &dyn Logins,
    reference: &Reference,
    stage: &str,
) -> Result<(Option<Plan>, Vec<Value>), Failure> {
    let ((application, layer), at) = (read(registry, logins, reference).await?, logins.location(reference));
    let Some(plan) = application.stages.get(stage) else { return Ok((None, Vec::new())) };
    let packed = registry.read_blob_within(&at, &layer, MAX_BYTES as u64).await?;
    let files: Vec<_> =
        (0..plan.migrations.len()).map(Part::Migration).chain([Part::All]).map(|it| it.file(stage)).collect();
    let mut objects = unpack(&packed, &files).map_err(|why| {
        RegistryError::invalid(format_args!("its layer cannot be read: {why}")).during(Action::Pull, &at, layer.digest)
    })?;
    for object in &mut objects {
        pin_images(object, &plan.images);
    }
    Ok((Some(plan.clone()), objects))
}

/// Returns each object as YAML, by `KIND NAME`, for showing a difference.
pub fn texts(objects: &[Value]) -> BTreeMap<String, String> {
    let mut texts = BTreeMap::<_, String>::new();
    for object in objects {
        let [kind, name] = [&object["kind"], &object["metadata"]["name"]].map(|it| it.as_str().unwrap_or_default());
        texts
            .entry(format!("{kind} {name}"))
            .or_default()
            .push_str(&serde_saphyr::to_string(object).unwrap_or_default());
    }
    texts
}

/// Returns the objects of `files`, each once: the folder of a migration repeats the config that its Job uses.
fn unpack(packed: &[u8], files: &[String]) -> std::io::Result<Vec<Value>> {
    let mut objects = Vec::new();
    for entry in tar::Archive::new(GzDecoder::new(packed).take(MAX_LAYER_BYTES as u64)).entries()? {
        let entry = entry?;
        if files.iter().any(|file| *entry.path_bytes() == *file.as_bytes()) {
            for line in std::io::read_to_string(entry)?.lines().filter(|line| *line != "---") {
                let object: Value = serde_json::from_str(line)?;
                if object.is_object() && !objects.contains(&object) {
                    objects.push(object);
                }
            }
        }
    }
    Ok(objects)
}
