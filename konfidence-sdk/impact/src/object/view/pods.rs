//! Workloads and their pods.

use kube::core::SelectorExt;

use super::{List, Map, Port, Quantity, Share};
use crate::object::json::selector;
use crate::object::{ImageRef, Key, Labels, Type};

views! {
    Metadata {
        name: &'a str = "name",
        uid: &'a str = "uid",
        resource_version: Option<&'a str> = "resourceVersion",
        labels: Map<'a> = "labels",
        annotations: Map<'a> = "annotations",
        finalizers: List<'a, &'a str> = "finalizers",
    }
    /// The spec of a Deployment, a StatefulSet, a DaemonSet, a Job or a CronJob.
    Workload {
        template: Template<'a> = "template",
        job: Workload<'a> = "jobTemplate" / "spec",
        service_name: &'a str = "serviceName",
        min_ready_seconds: i64 = "minReadySeconds",
        update_strategy: &'a str = "updateStrategy" / "type",
        max_surge: Option<Share> = "strategy" / "rollingUpdate" / "maxSurge",
        max_unavailable: Option<Share> = "strategy" / "rollingUpdate" / "maxUnavailable",
        claim_templates: List<'a, Claim<'a>> = "volumeClaimTemplates",
        when_scaled: &'a str = "persistentVolumeClaimRetentionPolicy" / "whenScaled",
        when_deleted: &'a str = "persistentVolumeClaimRetentionPolicy" / "whenDeleted",
    }
    Template {
        metadata: Metadata<'a> = "metadata",
        pod: Pod<'a> = "spec",
    }
    Pod {
        containers: List<'a, ContainerSpec<'a>> = "containers",
        init_containers: List<'a, ContainerSpec<'a>> = "initContainers",
        volumes: List<'a, Volume<'a>> = "volumes",
        pull_secrets: List<'a, ConfigRef<'a>> = "imagePullSecrets",
        account_name: Option<&'a str> = "serviceAccountName",
        old_account_name: Option<&'a str> = "serviceAccount",
        node_name: Option<&'a str> = "nodeName",
        node_selector: Map<'a> = "nodeSelector",
        security: Security<'a> = "securityContext",
        attractions: List<'a, Affinity<'a>> = "affinity" / "podAffinity" / "requiredDuringSchedulingIgnoredDuringExecution",
        repulsions: List<'a, Affinity<'a>> = "affinity" / "podAntiAffinity" / "requiredDuringSchedulingIgnoredDuringExecution",
    }
    Affinity {
        selector: LabelSelector<'a> = "labelSelector",
    }
    LabelSelector {
        match_labels: Map<'a> = "matchLabels",
    }
    ContainerSpec {
        name: &'a str = "name",
        image: ImageRef<'a> = "image",
        image_reference: &'a str = "image",
        pull_policy: &'a str = "imagePullPolicy",
        command: List<'a, String> = "command",
        args: List<'a, String> = "args",
        restart_policy: &'a str = "restartPolicy",
        ports: List<'a, ContainerPort<'a>> = "ports",
        env: List<'a, EnvVar<'a>> = "env",
        env_from: List<'a, EnvFrom<'a>> = "envFrom",
        mounts: List<'a, VolumeMount<'a>> = "volumeMounts",
        memory_limit: Option<Quantity<'a>> = "resources" / "limits" / "memory",
        security: Security<'a> = "securityContext",
        liveness: Option<Probe<'a>> = "livenessProbe",
        readiness: Option<Probe<'a>> = "readinessProbe",
        startup: Option<Probe<'a>> = "startupProbe",
    }
    ContainerPort {
        name: &'a str = "name",
        number: Port<'a> = "containerPort",
    }
    Probe {
        http: Option<Port<'a>> = "httpGet" / "port",
        tcp: Option<Port<'a>> = "tcpSocket" / "port",
        grpc: Option<Port<'a>> = "grpc" / "port",
        command: List<'a, &'a str> = "exec" / "command",
        initial_delay: i64 = "initialDelaySeconds",
        period: Option<i64> = "periodSeconds",
        failure_threshold: Option<i64> = "failureThreshold",
    }
    Security {
        user: Option<i64> = "runAsUser",
        fs_group: Option<i64> = "fsGroup",
        non_root: Option<bool> = "runAsNonRoot",
        read_only: Option<bool> = "readOnlyRootFilesystem",
    }
    EnvVar {
        name: &'a str = "name",
        value: Option<String> = "value",
        value_from: Option<Map<'a>> = "valueFrom",
        config_map: ConfigRef<'a> = "valueFrom" / "configMapKeyRef",
        secret: ConfigRef<'a> = "valueFrom" / "secretKeyRef",
    }
    EnvFrom {
        prefix: &'a str = "prefix",
        config_map: ConfigRef<'a> = "configMapRef",
        secret: ConfigRef<'a> = "secretRef",
    }
    /// A reference to a ConfigMap or a Secret, or to one of its keys.
    ConfigRef {
        name: Option<&'a str> = "name",
        secret_name: Option<&'a str> = "secretName",
        key: Option<&'a str> = "key",
        items: List<'a, ConfigRef<'a>> = "items",
        is_optional: bool = "optional",
    }
    Volume {
        name: &'a str = "name",
        claim: Option<&'a str> = "persistentVolumeClaim" / "claimName",
        host_path: Option<&'a str> = "hostPath" / "path",
        config_map: ConfigRef<'a> = "configMap",
        secret: ConfigRef<'a> = "secret",
        projected: List<'a, Volume<'a>> = "projected" / "sources",
    }
    VolumeMount {
        name: &'a str = "name",
        path: &'a str = "mountPath",
        sub_path: Option<&'a str> = "subPath",
        sub_path_expression: &'a str = "subPathExpr",
        is_read_only: bool = "readOnly",
    }
    /// A PVC, or a template for one.
    Claim {
        metadata: Metadata<'a> = "metadata",
        access_modes: List<'a, &'a str> = "spec" / "accessModes",
        size: Option<Quantity<'a>> = "spec" / "resources" / "requests" / "storage",
    }
}

impl LabelSelector<'_> {
    /// One that is absent or invalid selects nothing.
    pub(crate) fn matches(self, labels: &Labels) -> bool {
        selector(self.0).is_some_and(|selector| selector.matches(labels))
    }
}

impl<'a> Pod<'a> {
    /// Returns the name of its ServiceAccount, unless that is the default.
    pub(crate) fn account(self) -> Option<&'a str> {
        self.account_name().or(self.old_account_name()).filter(|name| !["", "default"].contains(name))
    }

    pub(crate) fn volume(self, name: &str) -> Option<Volume<'a>> {
        self.volumes().find(|volume| volume.name() == name)
    }

    /// Returns whether it must not share a node or a zone with a pod that has these labels.
    pub(crate) fn repels(self, labels: &Labels) -> bool {
        self.repulsions().any(|rule| rule.selector().matches(labels))
    }

    /// Returns whether it is told to run on one node, or beside other pods.
    pub(crate) fn is_tied_to_node(self) -> bool {
        self.node_name().is_some()
            || self.node_selector().get("kubernetes.io/hostname").is_some()
            || !self.attractions().is_empty()
    }
}

impl<'a> ContainerSpec<'a> {
    /// Returns the field of each probe, with the port that it asks.
    pub(crate) fn probed_ports(self) -> [(&'static str, Option<Port<'a>>); 3] {
        [("livenessProbe", self.liveness()), ("readinessProbe", self.readiness()), ("startupProbe", self.startup())]
            .map(|(field, probe)| (field, probe.and_then(|probe| probe.http().or(probe.tcp()).or(probe.grpc()))))
    }
}

impl ContainerPort<'_> {
    pub(crate) fn is(self, port: Port<'_>) -> bool {
        port == self.number() || port == Port::Name(self.name())
    }
}

impl<'a> ConfigRef<'a> {
    /// Returns whichever of two references is set, with the object that it names.
    pub(crate) fn either(config_map: Self, secret: Self) -> Option<(Key<'a>, Self)> {
        [(Type::CONFIG_MAP, config_map), (Type::SECRET, secret)].into_iter().find_map(|(type_, reference)| {
            Some((type_.named(reference.name().or(reference.secret_name())?), reference))
        })
    }
}
