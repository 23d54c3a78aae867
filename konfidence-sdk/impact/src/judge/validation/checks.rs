//! The commonest checks that the server makes of its own kinds beyond their schemas. `tests/real` compares each with a real server.

use serde_json::Value;

use super::structure::{Walk, Weight, is_placeholder};
use super::syntax;
use crate::object::json::{fields, items, labels, text};
use crate::object::view::{ContainerSpec, LabelSelector, Pod, Quantity, Read, Workload};
use crate::object::{Kind, RBAC};
use crate::rules::{self, Fact};

const HANDLERS: [&str; 4] = ["exec", "httpGet", "tcpSocket", "grpc"];
const MAX_PORT: i64 = 65535;

/// One map of an object.
struct Check<'w, 'a> {
    walk: &'w mut Walk<'a>,
    value: &'a Value,
}

pub(super) fn of_object(walk: &mut Walk<'_>) {
    let object = walk.object;
    let mut check = Check { walk, value: object.json() };
    match object.kind {
        _ if [RBAC, "apiregistration.k8s.io", "certificates.k8s.io"].contains(&object.group())
            || check.has("metadata.generateName") => {}
        Kind::CronJob => check.name("metadata.name", 52, syntax::is_subdomain),
        Kind::Job => check.name("metadata.name", 63, syntax::is_subdomain),
        Kind::Service | Kind::Namespace | Kind::StatefulSet => check.name("metadata.name", 63, syntax::is_dns_label),
        _ => check.name("metadata.name", 253, syntax::is_subdomain),
    }
    if matches!(object.kind, Kind::Deployment | Kind::StatefulSet | Kind::Job | Kind::CronJob) {
        check.requires(&["spec"]);
    }
    if matches!(object.kind, Kind::ConfigMap | Kind::Secret) {
        let is_key = |key: &str| key.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.${}".contains(letter));
        check.that(fields(&object.json()["data"]).all(|(key, _)| is_key(key)), "data", || rules::bad_key("data"));
    }
}

/// `name` is that of the map's type in Go.
pub(super) fn of_type<'a>(walk: &mut Walk<'a>, name: &str, value: &'a Value) {
    let mut check = Check { walk, value };
    match name {
        "ObjectMeta" => {
            check.labels("labels");
            let is_key = |key: &String| key.contains('$') || syntax::is_label_key(&key.to_lowercase());
            check.that(fields(&value["annotations"]).all(|(key, _)| is_key(key)), "annotations", || {
                rules::bad_label("annotations")
            });
        }
        "DeploymentSpec" | "StatefulSetSpec" | "DaemonSetSpec" => check.workload(),
        "JobSpec" if check.has("template.spec") => {
            check.requires(&["template.spec.restartPolicy"]);
            check.one_of("template.spec.restartPolicy", &["Never", "OnFailure"]);
        }
        "CronJobSpec" => {
            check.requires(&["schedule", "jobTemplate"]);
            check.that(value["schedule"].as_str().is_none_or(syntax::is_schedule), "schedule", rules::no_schedule);
        }
        "PodSpec" => check.pod(),
        "Container" => check.container(),
        "ContainerPort" => {
            check.requires(&["containerPort"]);
            check.range("containerPort", 1, MAX_PORT);
            check.name("name", 15, syntax::is_port_name);
        }
        "EnvVar" => {
            check.requires(&["name"]);
            check.at_most_one(["value", "valueFrom"]);
        }
        "SecretKeySelector" | "ConfigMapKeySelector" => check.requires(&["name", "key"]),
        "ConfigMapVolumeSource" | "SecretVolumeSource" | "ProjectedVolumeSource" => {
            check.that(value["defaultMode"].as_i64() <= Some(0o777), "defaultMode", rules::decimal_mode);
        }
        "VolumeMount" => check.requires(&["name", "mountPath"]),
        "Volume" => {
            check.name("name", 63, syntax::is_dns_label);
            check.at_most_one([
                "configMap",
                "secret",
                "emptyDir",
                "hostPath",
                "persistentVolumeClaim",
                "projected",
                "nfs",
                "csi",
            ]);
        }
        "Probe" if HANDLERS.iter().any(|handler| check.has(handler)) => check.at_most_one(HANDLERS),
        "Probe" => check.requires(&["httpGet"]),
        "HTTPGetAction" | "TCPSocketAction" => {
            check.requires(&["port"]);
            check.name("port", 15, syntax::is_port_name);
        }
        "ResourceRequirements" => check.resources(),
        "ServiceSpec" => check.service(),
        "ServicePort" => {
            check.requires(&["port"]);
            check.range("port", 1, MAX_PORT);
            check.name("name", 63, syntax::is_dns_label);
            check.name("targetPort", 15, syntax::is_port_name);
        }
        "IngressRule" => check.name("host", 253, |host| syntax::is_subdomain(host.strip_prefix("*.").unwrap_or(host))),
        "HTTPIngressPath" => {
            check.requires(&["pathType", "backend"]);
            check.that(!check.has("path") || text(&value["path"]).starts_with('/'), "path", rules::relative_path);
        }
        "IngressServiceBackend" => check.requires(&["name", "port"]),
        "ServiceBackendPort" if value["number"] != 0 => check.at_most_one(["name", "number"]),
        "PersistentVolumeClaimSpec" if check.walk.object.is(Kind::Claim) => {
            check.requires(&["accessModes", "resources.requests.storage"]);
        }
        "HorizontalPodAutoscalerSpec" => {
            check.requires(&["maxReplicas"]);
            check.not_above("minReplicas", "maxReplicas");
        }
        "PodDisruptionBudgetSpec" => check.at_most_one(["minAvailable", "maxUnavailable"]),
        "PolicyRule" if check.has("resources") => check.requires(&["apiGroups", "verbs"]),
        "Subject" if value["kind"] == "ServiceAccount" && check.walk.object.kind_name() == "ClusterRoleBinding" => {
            check.requires(&["namespace"]);
        }
        _ => {}
    }
}

impl<'a> Check<'_, 'a> {
    fn at(&self, field: &str) -> &'a Value {
        field.split('.').fold(self.value, |value, name| &value[name])
    }

    fn has(&self, field: &str) -> bool {
        let value = self.at(field);
        !value.is_null() && value != ""
    }

    fn that(&mut self, holds: bool, field: &str, fact: impl FnOnce() -> Fact) {
        if !holds && !is_placeholder(self.at(field)) {
            self.walk.add(field, Weight::Certain, fact());
        }
    }

    fn requires(&mut self, required: &[&str]) {
        for field in required {
            if !self.has(field) {
                self.walk.add(field, Weight::Missing, rules::required(field));
            }
        }
    }

    fn name(&mut self, field: &str, limit: usize, is_valid: fn(&str) -> bool) {
        let name = text(self.at(field));
        self.that(name.is_empty() || (name.len() <= limit && is_valid(name)), field, || {
            if name.parse::<u16>().is_ok() {
                rules::wrong_type(field, "string", "integer")
            } else {
                rules::bad_name(field, limit)
            }
        });
    }

    fn range(&mut self, field: &str, least: i64, most: i64) {
        self.that(self.at(field).as_i64().is_none_or(|number| (least..=most).contains(&number)), field, || {
            rules::out_of_range(field, least, most)
        });
    }

    fn one_of(&mut self, field: &str, values: &[&str]) {
        self.that(!self.has(field) || values.contains(&text(self.at(field))), field, || {
            rules::not_one_of(field, values.join(", "))
        });
    }

    fn at_most_one<const N: usize>(&mut self, fields: [&str; N]) {
        let mut set = fields.into_iter().filter(|field| self.has(field));
        if let Some((one, other)) = set.next().zip(set.next()) {
            self.that(false, other, || rules::exclusive(one, other));
        }
    }

    fn not_above(&mut self, field: &str, limit: &str) {
        let amounts = Quantity::read(self.at(field)).zip(Quantity::read(self.at(limit)));
        // Floats make `700m` a little more than `0.7`.
        self.that(amounts.is_none_or(|(own, limit)| own.amount <= limit.amount * (1.0 + 1e-12)), field, || {
            rules::exceeds(field, limit)
        });
    }

    fn unique(&mut self, list: &str, key: &str) {
        let mut keys: Vec<_> =
            items(self.at(list)).iter().map(|entry| text(&entry[key])).filter(|key| !key.is_empty()).collect();
        keys.sort_unstable();
        if keys.windows(2).any(|pair| pair[0] == pair[1]) {
            // A client-side patch may merge the two.
            self.walk.add(list, Weight::Doubtful, rules::repeated(list, key));
        }
    }

    fn labels(&mut self, field: &str) {
        let is_valid = |(key, value): (&String, &Value)| {
            (syntax::is_label_key(key) || key.contains('$'))
                && (syntax::is_label_value(text(value)) || is_placeholder(value))
        };
        self.that(fields(self.at(field)).all(is_valid), field, || rules::bad_label(field));
    }

    fn workload(&mut self) {
        self.requires(&["selector", "template"]);
        self.range("replicas", 0, i32::MAX.into());
        self.one_of("template.spec.restartPolicy", &["Always"]);
        let own = self.at("template.metadata.labels");
        let matches = own == self.at("selector.matchLabels")
            || LabelSelector::read(self.at("selector")).is_none_or(|selector| selector.matches(&labels(own)));
        self.that(matches || !self.has("template.spec"), "selector", rules::selector_mismatch);
        let is_mixed = self.at("strategy.type") == "Recreate" && self.has("strategy.rollingUpdate");
        self.that(!is_mixed, "strategy", || rules::exclusive("type: Recreate", "rollingUpdate"));
    }

    fn pod(&mut self) {
        self.requires(&["containers"]);
        self.labels("nodeSelector");
        for list in ["containers", "initContainers", "volumes"] {
            self.unique(list, "name");
        }
        let pod = Pod(self.value);
        let workload: Workload<'_> = self.walk.object.spec();
        for name in pod
            .containers()
            .chain(pod.init_containers())
            .flat_map(ContainerSpec::mounts)
            .map(crate::object::view::VolumeMount::name)
        {
            let exists = pod.volume(name).is_some()
                || workload.claim_templates().any(|template| template.metadata().name() == name);
            self.that(exists, "containers.volumeMounts", || rules::no_such_volume(name));
        }
    }

    fn container(&mut self) {
        self.requires(&["name", "image"]);
        self.name("name", 63, syntax::is_dns_label);
        self.unique("ports", "name");
        self.unique("volumeMounts", "mountPath");
        let mut names = std::collections::BTreeSet::new();
        if !items(self.at("env")).iter().all(|variable| names.insert(text(&variable["name"]))) {
            self.walk.add("env", Weight::RepeatedEntry, rules::repeated("env", "name"));
        }
        self.range("livenessProbe.successThreshold", 0, 1);
        self.range("startupProbe.successThreshold", 0, 1);
    }

    fn resources(&mut self) {
        const KNOWN: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
        self.not_above("requests.cpu", "limits.cpu");
        self.not_above("requests.memory", "limits.memory");
        for side in ["requests", "limits"] {
            let is_known = |name: &str| KNOWN.contains(&name) || name.contains('/') || name.starts_with("hugepages-");
            self.that(fields(self.at(side)).all(|(name, _)| is_known(name)), side, || {
                rules::not_one_of(side, KNOWN.join(", "))
            });
        }
    }

    fn service(&mut self) {
        let ports = items(self.at("ports"));
        let is_exposed = ["NodePort", "LoadBalancer"].contains(&text(self.at("type")));
        if self.at("type") != "ExternalName" && self.at("clusterIP") != "None" {
            self.requires(&["ports"]);
        }
        self.labels("selector");
        self.unique("ports", "name");
        self.that(ports.len() < 2 || ports.iter().all(|port| !text(&port["name"]).is_empty()), "ports", || {
            rules::required("ports.name")
        });
        self.that(!is_exposed || self.at("clusterIP") != "None", "clusterIP", || {
            rules::exclusive("clusterIP: None", "type")
        });
        // The server drops the node ports of a Service that has had them.
        if !is_exposed
            && !is_placeholder(self.at("type"))
            && ports.iter().any(|port| port["nodePort"].as_i64() > Some(0))
        {
            self.walk.add("ports", Weight::Doubtful, rules::exclusive("type: ClusterIP", "nodePort"));
        }
    }
}
