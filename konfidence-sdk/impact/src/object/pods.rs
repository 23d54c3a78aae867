//! The pods of a workload or a Job.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::images::is_known_store;
use serde_json::Value;

use super::guess;
use super::json::{count, fields, items, labels, quantity, stored_labels, text};
use super::kinds::Kind;
use crate::object::Labels;

#[derive(Clone, Debug, Default)]
pub struct Pods {
    pub labels: Labels,
    pub stored_labels: Labels,
    /// `None`: the object names no count.
    pub replicas: Option<i32>,
    /// Whether all old pods are stopped before a new one starts.
    pub are_recreated: bool,
    /// Without the init containers.
    pub containers: Vec<Container>,
    init_containers: Vec<Container>,
    /// The names of the claims that they mount.
    pub claims: Vec<String>,
    has_claim_templates: bool,
    /// The ConfigMaps and Secrets that they use.
    pub config: BTreeSet<(Kind, String)>,
    pub node: NodeUse,
}

/// What pods take from their node.
#[derive(Clone, Debug, Default)]
pub struct NodeUse {
    pub has_port: bool,
    /// The ports of the node that it declares, which are all that the scheduler knows.
    pub(crate) ports: std::collections::BTreeSet<i64>,
    pub has_folder: bool,
}

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Container {
    image: String,
    /// `None`: it runs the image's own command.
    command: Option<String>,
    arguments: String,
    name: String,
    is_known_store: bool,
    /// Whether its command runs only a client of a database.
    is_client: bool,
    has_ports: bool,
    mounts_claim: bool,
    port_names: Vec<String>,
    /// Whether a variable turns on migrations at its start.
    is_told_to_migrate: bool,
    pub has_readiness_probe: bool,
    /// By `requests.RESOURCE` and `limits.RESOURCE`.
    resources: BTreeMap<String, f64>,
}

impl Pods {
    /// Reads the `spec` of an object with a pod template. It is not changed.
    pub(super) fn parse(spec: &mut Value) -> Self {
        let mut config = BTreeSet::new();
        if let Some(pod) = spec.pointer_mut("/template/spec") {
            visit_config_names(pod, &mut |kind, name| config.extend(name.as_str().map(|name| (kind, name.to_owned()))));
        }
        let pod = &spec["template"]["spec"];
        let containers = items(&pod["containers"]);
        let volumes = items(&pod["volumes"]);
        let mut ports = containers.iter().flat_map(|container| items(&container["ports"]));
        let claims = volumes.iter().filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str());
        let of_claims = volumes.iter().filter(|volume| volume["persistentVolumeClaim"].is_object());
        let of_templates = items(&spec["volumeClaimTemplates"]).iter().map(|template| &template["metadata"]);
        let of_claims: Vec<_> = of_claims.chain(of_templates).map(|volume| &volume["name"]).collect();
        let parse = |container| Container::parse(container, &of_claims);
        Self {
            labels: labels(&spec["template"]["metadata"]["labels"]),
            stored_labels: stored_labels(&spec["template"]["metadata"]["labels"]),
            replicas: count(&spec["replicas"]),
            are_recreated: spec["strategy"]["type"] == "Recreate",
            containers: containers.iter().map(parse).collect(),
            init_containers: items(&pod["initContainers"]).iter().map(parse).collect(),
            claims: claims.map(str::to_owned).collect(),
            has_claim_templates: !items(&spec["volumeClaimTemplates"]).is_empty(),
            config,
            node: NodeUse {
                ports: ports
                    .clone()
                    .filter_map(|port| {
                        port[if pod["hostNetwork"] == true { "containerPort" } else { "hostPort" }].as_i64()
                    })
                    .filter(|port| *port > 0)
                    .collect(),
                has_port: pod["hostNetwork"] == true || ports.any(|port| port["hostPort"].as_i64() > Some(0)),
                has_folder: volumes.iter().any(|volume| volume["hostPath"].is_object()),
            },
        }
    }

    pub fn have_claim(&self) -> bool {
        !self.claims.is_empty() || self.has_claim_templates
    }

    pub fn secret_names(&self) -> impl Iterator<Item = &str> {
        self.config.iter().filter(|(kind, _)| *kind == Kind::Secret).map(|(_, name)| name.as_str())
    }

    pub(super) fn have_port(&self, name: &str) -> bool {
        let all = self.containers.iter().chain(&self.init_containers);
        all.flat_map(|container| &container.port_names).any(|port| port == name)
    }

    /// Returns whether the image or the command of a container shows that it takes work from a queue or a timer.
    pub fn run_worker(&self) -> bool {
        self.containers.iter().any(|container| {
            guess::is_name_of_worker(guess::short_name(&container.image))
                || guess::is_command_of_worker(&container.words())
        })
    }

    /// Returns where they change a schema when they start, if that shows.
    pub fn migration_at_start(&self) -> Option<&'static str> {
        let migrates_first = |container: &Container| {
            let is_named =
                [&container.name, guess::short_name(&container.image)].iter().any(|it| guess::is_name_of_migration(it));
            !guess::is_name_of_wait(&container.name) && (is_named || container.migrates())
        };
        if self.init_containers.iter().any(migrates_first) {
            return Some("in an init container");
        }
        self.containers.iter().any(Container::migrates).then_some("when its pod starts")
    }

    /// Returns whether the name of a server's image suggests a store. That is a guess, which only warns or proposes.
    pub fn may_run_store(&self) -> bool {
        self.holders().any(|container| container.serves() && guess::is_image_of_store(&container.image))
    }

    /// Returns the names of the containers that serve the very image of a known store.
    pub(super) fn known_stores(&self) -> Vec<&str> {
        let known = self.holders().filter(|container| container.serves() && container.is_known_store);
        known.map(|container| container.name.as_str()).collect()
    }

    pub(super) fn containers_with_data(&self) -> Vec<&str> {
        self.holders().map(|container| container.name.as_str()).collect()
    }

    fn mount_claim(&self) -> bool {
        #[cfg(feature = "core")]
        ablate!(OnlyTheFirstContainer => return self.containers.first().is_some_and(|first| first.mounts_claim));
        self.containers.iter().any(|container| container.mounts_claim)
    }

    /// Returns the containers that mount a claim, or else the first. A cache beside an application makes that no database.
    fn holders(&self) -> impl Iterator<Item = &Container> {
        let any_mounts = self.mount_claim();
        let considered = if any_mounts { self.containers.len() } else { 1 };
        self.containers.iter().take(considered).filter(move |container| container.mounts_claim == any_mounts)
    }
}

impl Container {
    /// `of_claims` are the names of the pod's volumes that are claims.
    fn parse(container: &Value, of_claims: &[&Value]) -> Self {
        let mut resources = BTreeMap::new();
        for (side, amounts) in fields(&container["resources"]) {
            for (resource, amount) in fields(amounts) {
                let amount = amount.as_f64().or_else(|| quantity(text(amount)));
                resources.extend(amount.map(|amount| (format!("{side}.{resource}"), amount)));
            }
        }
        let command = &container["command"];
        let mut parsed = Self {
            is_client: false,
            image: text(&container["image"]).to_owned(),
            command: (!command.is_null()).then(|| command.to_string()),
            arguments: container["args"].to_string(),
            name: text(&container["name"]).to_owned(),
            is_known_store: is_known_store(text(&container["image"])),
            has_ports: !container["ports"].is_null(),
            mounts_claim: items(&container["volumeMounts"]).iter().any(|mount| of_claims.contains(&&mount["name"])),
            port_names: items(&container["ports"]).iter().map(|port| text(&port["name"]).to_owned()).collect(),
            is_told_to_migrate: items(&container["env"])
                .iter()
                .any(|variable| guess::turns_on_migrations(text(&variable["name"]), text(&variable["value"]))),
            has_readiness_probe: !container["readinessProbe"].is_null(),
            resources,
        };
        parsed.is_client = parsed.is_known_store && !parsed.has_ports && guess::is_command_of_client(&parsed.words());
        parsed
    }

    /// Returns whether it may be a server. The image of a store also has its clients, which run by a command and without a port.
    fn serves(&self) -> bool {
        (self.command.is_none() || self.has_ports || self.has_readiness_probe) && !self.is_client
    }

    pub fn mentions_migration(&self) -> bool {
        [&self.image, &self.arguments].into_iter().chain(&self.command).any(|text| guess::mentions_migration(text))
            || self.migrates()
    }

    fn migrates(&self) -> bool {
        self.is_told_to_migrate || guess::is_command_of_migration(&self.words())
    }

    /// Returns the words of its command and its arguments, also of a script among them.
    fn words(&self) -> Vec<&str> {
        let lines = self.command.iter().chain([&self.arguments]).flat_map(|json| json.split("\\n"));
        let words =
            lines.flat_map(|line| line.split(|letter: char| letter.is_whitespace() || "[]\"',;&|\\".contains(letter)));
        words.filter(|word| !word.is_empty()).collect()
    }

    /// Returns how much it takes of a quota's resource, such as `cpu` or `limits.memory`. A request is its limit by default.
    pub fn amount(&self, resource: &str) -> Option<f64> {
        let (side, name) = resource.split_once('.').unwrap_or(("requests", resource));
        [side, "limits"].iter().find_map(|side| self.resources.get(&format!("{side}.{name}"))).copied()
    }
}

/// Calls `visit` with each name by which the spec of a pod refers to a ConfigMap or a Secret.
pub fn visit_config_names(value: &mut Value, visit: &mut dyn FnMut(Kind, &mut Value)) {
    match value {
        Value::Object(members) => {
            for (field, member) in members {
                let kind = match field.as_str() {
                    "configMap" | "configMapRef" | "configMapKeyRef" => Some(Kind::ConfigMap),
                    "secret" | "secretRef" | "secretKeyRef" => Some(Kind::Secret),
                    _ => None,
                };
                for key in ["name", "secretName"] {
                    if let Some((kind, name)) = kind.zip(member.get_mut(key)) {
                        visit(kind, name);
                    }
                }
                visit_config_names(member, visit);
            }
        }
        Value::Array(all) => all.iter_mut().for_each(|item| visit_config_names(item, visit)),
        _ => {}
    }
}
