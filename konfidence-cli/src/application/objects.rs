//! What the commands need to know about the objects of an application.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use konfidence_sdk::registry::application::{PRUNED, split_image, visit_containers};
use kube::core::{ApiResource, GroupVersionKind};
use serde_json::Value;

/// The annotation that says when Helm deletes a hook.
pub(super) const HOOK_DELETION: &str = "helm.sh/hook-delete-policy";

/// The standard kinds without a namespace. Of other kinds, those are taken for such whose name begins with `Cluster`.
const CLUSTER_KINDS: [&str; 16] = [
    "APIService",
    "CSIDriver",
    "CustomResourceDefinition",
    "FlowSchema",
    "GatewayClass",
    "IngressClass",
    "MutatingWebhookConfiguration",
    "Namespace",
    "PersistentVolume",
    "PodSecurityPolicy",
    "PriorityClass",
    "RuntimeClass",
    "StorageClass",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionPolicyBinding",
    "ValidatingWebhookConfiguration",
];

/// Words in the names of images that hold data.
const STORES: [&str; 23] = [
    "cassandra",
    "clickhouse",
    "cockroach",
    "couchdb",
    "dynamodb",
    "elasticsearch",
    "etcd",
    "influxdb",
    "kafka",
    "mariadb",
    "memcached",
    "minio",
    "mongo",
    "mongodb",
    "mssql",
    "mysql",
    "nats",
    "opensearch",
    "postgres",
    "postgresql",
    "rabbitmq",
    "redis",
    "valkey",
];

/// One object.
#[derive(Clone, Debug)]
pub(super) struct Object {
    pub(super) json: Value,
    /// The file or the template that it comes from.
    pub(super) origin: String,
    /// Whether Helm gives it other content in the cluster: a generated value, or one from a Secret or a `lookup`.
    pub(super) varies: bool,
    /// Whether that content is not merely generated, so that it cannot be told where the object differs.
    pub(super) reads_cluster: bool,
}

pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the text that a value of a Secret stands for.
pub(super) fn decoded(value: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(value).ok()?).ok()
}

/// Calls `visit` with each name by which the spec of a pod refers to a ConfigMap or a Secret of this `kind`.
pub(super) fn visit_references(value: &mut Value, kind: &str, visit: &mut dyn FnMut(&mut Value)) {
    let fields = match kind {
        "ConfigMap" => ["configMap", "configMapRef", "configMapKeyRef"],
        "Secret" => ["secret", "secretRef", "secretKeyRef"],
        _ => return,
    };
    match value {
        Value::Object(members) => {
            for (field, member) in members {
                for key in ["name", "secretName"].into_iter().filter(|_| fields.contains(&&**field)) {
                    member.get_mut(key).into_iter().for_each(&mut *visit);
                }
                visit_references(member, kind, visit);
            }
        }
        Value::Array(all) => all.iter_mut().for_each(|item| visit_references(item, kind, visit)),
        _ => {}
    }
}

/// Returns the images of all containers below `value`.
pub(super) fn images_of(value: &Value) -> BTreeSet<String> {
    let mut images = BTreeSet::new();
    visit_containers(&mut value.clone(), &mut |it| images.extend(it["image"].as_str().map(str::to_owned)));
    images.remove("");
    images
}

pub(super) fn is_image_of_store(image: &str) -> bool {
    let name = split_image(image).0.rsplit('/').next().unwrap_or_default();
    !name.contains("exporter") && name.split(['-', '_']).any(|word| STORES.contains(&word))
}

impl Object {
    pub(super) fn new(json: Value, origin: &str) -> Self {
        Self { json, origin: origin.into(), varies: false, reads_cluster: false }
    }

    pub(super) fn kind(&self) -> &str {
        text(&self.json["kind"])
    }

    pub(super) fn name(&self) -> &str {
        text(&self.json["metadata"]["name"])
    }

    pub(super) fn namespace(&self) -> Option<&str> {
        self.json["metadata"]["namespace"].as_str().filter(|name| !name.is_empty() && !self.is_cluster_wide())
    }

    pub(super) fn title(&self) -> String {
        format!("{} {}", self.kind(), self.name())
    }

    pub(super) fn group(&self) -> &str {
        text(&self.json["apiVersion"]).split_once('/').map_or("", |(group, _)| group)
    }

    /// Returns its kind, with the plural that such a name usually has.
    pub(super) fn resource(&self) -> ApiResource {
        let version = text(&self.json["apiVersion"]).rsplit('/').next().unwrap_or_default();
        ApiResource::from_gvk(&GroupVersionKind::gvk(self.group(), version, self.kind()))
    }

    pub(super) fn is(&self, group: &str, kinds: &[&str]) -> bool {
        self.group() == group && kinds.contains(&self.kind())
    }

    pub(super) fn is_cluster_wide(&self) -> bool {
        CLUSTER_KINDS.contains(&self.kind()) || self.kind().strip_prefix("Cluster").is_some_and(|rest| !rest.is_empty())
    }

    pub(super) fn is_pruned(&self) -> bool {
        PRUNED.iter().any(|(group, kinds)| self.is(group, kinds))
    }

    /// Returns the phases in which Helm runs it, if it is a hook.
    pub(super) fn hook(&self) -> Option<&str> {
        self.json["metadata"]["annotations"]["helm.sh/hook"].as_str()
    }

    /// Returns whether it keeps pods running.
    pub(super) fn is_workload(&self) -> bool {
        self.is("apps", &["Deployment", "StatefulSet", "DaemonSet"])
    }

    pub(super) fn is_job(&self) -> bool {
        self.is("batch", &["Job"])
    }

    /// Returns the spec of the pods of a workload or a Job, and otherwise null.
    pub(super) fn pod(&self) -> &Value {
        &self.json["spec"]["template"]["spec"]
    }

    pub(super) fn claims(&self) -> impl Iterator<Item = &str> {
        items(&self.pod()["volumes"]).iter().filter_map(|volume| volume["persistentVolumeClaim"]["claimName"].as_str())
    }

    /// Returns whether this is a hook that Helm may delete: a stateless one, or a Secret that exists only while hooks run.
    pub(super) fn is_disposable_hook(&self) -> bool {
        let is_temporary = text(&self.json["metadata"]["annotations"][HOOK_DELETION]).contains("hook-succeeded");
        self.hook().is_some()
            && (self.is_pruned() || self.is("", &["Pod"]) || (self.is("", &["Secret"]) && is_temporary))
    }

    pub(super) fn has_claim(&self) -> bool {
        self.claims().next().is_some() || !items(&self.json["spec"]["volumeClaimTemplates"]).is_empty()
    }

    /// The image of a store also has its clients, which a workload runs by a command of its own and without a port.
    pub(super) fn runs_known_store(&self) -> bool {
        let serves = |main: &Value| {
            main["command"].is_null() || ["ports", "readinessProbe"].iter().any(|it| !main[it].is_null())
        };
        items(&self.pod()["containers"])
            .first()
            .is_some_and(|main| is_image_of_store(text(&main["image"])) && serves(main))
    }

    pub(super) fn is_store(&self) -> bool {
        self.is_workload() && (self.kind() == "StatefulSet" || self.has_claim() || self.runs_known_store())
    }

    pub(super) fn pod_labels(&self) -> &Value {
        &self.json["spec"]["template"]["metadata"]["labels"]
    }

    /// Returns whether this Service selects the pods of `workload`.
    pub(super) fn selects(&self, workload: &Self) -> bool {
        let selector = self.json["spec"]["selector"].as_object().filter(|all| !all.is_empty());
        selector.is_some_and(|all| all.iter().all(|(name, value)| workload.pod_labels()[name] == *value))
    }

    /// Returns whether one of `objects` is an autoscaler of this workload.
    pub(super) fn is_scaled_by(&self, objects: &[Self]) -> bool {
        let scalers = objects.iter().filter(|it| matches!(it.kind(), "HorizontalPodAutoscaler" | "ScaledObject"));
        let mut targets = scalers.map(|scaler| &scaler.json["spec"]["scaleTargetRef"]);
        targets.any(|it| it["name"] == self.name() && it["kind"].as_str().unwrap_or("Deployment") == self.kind())
    }

    /// Returns whether the pods of this object use `config`, which is a ConfigMap or a Secret.
    pub(super) fn uses(&self, config: &Self) -> bool {
        let mut is_used = false;
        visit_references(&mut self.pod().clone(), config.kind(), &mut |name| is_used |= name == config.name());
        is_used && config.group().is_empty()
    }
}
