//! The table of what each kind means for a release. A kind without a row belongs to an operator, and may hold data.

use std::collections::BTreeMap;

use Property::{ClusterWide, Early, Exposes, Granted, Stateless};

/// A kind that a rule names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Autoscaler,
    Claim,
    ConfigMap,
    CronJob,
    DaemonSet,
    Deployment,
    DisruptionBudget,
    HttpRoute,
    Ingress,
    Job,
    Namespace,
    Pod,
    Role,
    RoleBinding,
    ScaledObject,
    Secret,
    Service,
    ServiceAccount,
    StatefulSet,
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Property {
    /// It holds no data, so a release deletes an object that the application no longer has (D30).
    Stateless,
    /// The account of every stage may write it, so that an application can gain it without an admin (D36).
    Granted,
    /// It is created before the migrations and the pods of a copy, which may need it (D27).
    Early,
    /// It has no namespace.
    ClusterWide,
    /// It brings requests from outside the cluster.
    Exposes,
}

/// Stands for the group of a kind that several projects define, or that has changed its group.
const ANY: &str = "*";
const ADMISSION: &str = "admissionregistration.k8s.io";
const GATEWAY: &str = "gateway.networking.k8s.io";
const MONITORING: &str = "monitoring.coreos.com";
const NETWORKING: &str = "networking.k8s.io";
pub(crate) const RBAC: &str = "rbac.authorization.k8s.io";

/// The groups in which only a workload can be a store.
const BUILT_IN_GROUPS: [&str; 6] = ["", "apps", "autoscaling", "batch", NETWORKING, "policy"];

/// The group, the name and the meaning of each kind. Within a group, the order is that of the patches for Flux.
const TABLE: &[(&str, &str, Kind, &[Property])] = &[
    ("", "ConfigMap", Kind::ConfigMap, &[Stateless, Granted, Early]),
    ("", "Namespace", Kind::Namespace, &[ClusterWide]),
    ("", "PersistentVolume", Kind::Other, &[ClusterWide, Early]),
    ("", "PersistentVolumeClaim", Kind::Claim, &[Granted]),
    ("", "Pod", Kind::Pod, &[]),
    ("", "Secret", Kind::Secret, &[Granted, Early]),
    ("", "Service", Kind::Service, &[Stateless, Granted]),
    ("", "ServiceAccount", Kind::ServiceAccount, &[Stateless, Granted, Early]),
    (ADMISSION, "MutatingWebhookConfiguration", Kind::Other, &[ClusterWide]),
    (ADMISSION, "ValidatingAdmissionPolicy", Kind::Other, &[ClusterWide]),
    (ADMISSION, "ValidatingAdmissionPolicyBinding", Kind::Other, &[ClusterWide]),
    (ADMISSION, "ValidatingWebhookConfiguration", Kind::Other, &[ClusterWide]),
    ("apiextensions.k8s.io", "CustomResourceDefinition", Kind::Other, &[ClusterWide]),
    ("apiregistration.k8s.io", "APIService", Kind::Other, &[ClusterWide]),
    ("apps", "DaemonSet", Kind::DaemonSet, &[Stateless, Granted]),
    ("apps", "Deployment", Kind::Deployment, &[Stateless, Granted]),
    ("apps", "StatefulSet", Kind::StatefulSet, &[Granted]),
    ("autoscaling", "HorizontalPodAutoscaler", Kind::Autoscaler, &[Stateless, Granted]),
    ("batch", "CronJob", Kind::CronJob, &[Stateless, Granted]),
    ("batch", "Job", Kind::Job, &[Stateless, Granted]),
    ("flowcontrol.apiserver.k8s.io", "FlowSchema", Kind::Other, &[ClusterWide]),
    (GATEWAY, "GRPCRoute", Kind::Other, &[Stateless, Granted, Exposes]),
    (GATEWAY, "GatewayClass", Kind::Other, &[ClusterWide]),
    (GATEWAY, "HTTPRoute", Kind::HttpRoute, &[Stateless, Granted, Exposes]),
    (MONITORING, "PodMonitor", Kind::Other, &[Stateless]),
    (MONITORING, "PrometheusRule", Kind::Other, &[Stateless]),
    (MONITORING, "ServiceMonitor", Kind::Other, &[Stateless]),
    (NETWORKING, "Ingress", Kind::Ingress, &[Stateless, Granted, Exposes]),
    (NETWORKING, "IngressClass", Kind::Other, &[ClusterWide]),
    (NETWORKING, "NetworkPolicy", Kind::Other, &[Stateless, Granted]),
    ("node.k8s.io", "RuntimeClass", Kind::Other, &[ClusterWide]),
    ("policy", "PodDisruptionBudget", Kind::DisruptionBudget, &[Stateless, Granted]),
    ("policy", "PodSecurityPolicy", Kind::Other, &[ClusterWide]),
    (RBAC, "ClusterRole", Kind::Other, &[Stateless, Early, ClusterWide]),
    (RBAC, "ClusterRoleBinding", Kind::Other, &[Stateless, Early, ClusterWide]),
    (RBAC, "Role", Kind::Role, &[Stateless, Early]),
    (RBAC, "RoleBinding", Kind::RoleBinding, &[Stateless, Early]),
    ("scheduling.k8s.io", "PriorityClass", Kind::Other, &[ClusterWide]),
    ("storage.k8s.io", "CSIDriver", Kind::Other, &[ClusterWide]),
    ("storage.k8s.io", "StorageClass", Kind::Other, &[ClusterWide]),
    (ANY, "IngressRoute", Kind::Other, &[Exposes]),
    (ANY, "Route", Kind::Other, &[Exposes]),
    (ANY, "ScaledObject", Kind::ScaledObject, &[]),
    (ANY, "VirtualService", Kind::Other, &[Exposes]),
];

/// Returns the meaning of the kind with this group and name.
pub(super) fn look_up(group: &str, name: &str) -> (Kind, Vec<Property>) {
    match TABLE.iter().find(|(_, known, ..)| *known == name) {
        Some((known_group, _, kind, properties)) if [group, ANY].contains(known_group) => (*kind, properties.to_vec()),
        // An old or a foreign group with the same name, such as the Ingress of `extensions`, most likely has the same reach.
        Some((.., properties)) => {
            let of_reach = properties.iter().filter(|property| matches!(property, ClusterWide | Exposes));
            (Kind::Other, of_reach.copied().collect())
        }
        None if name.starts_with("Cluster") && name != "Cluster" => (Kind::Other, vec![ClusterWide]),
        None => (Kind::Other, Vec::new()),
    }
}

pub(super) fn is_built_in(group: &str) -> bool {
    BUILT_IN_GROUPS.contains(&group)
}

/// Returns the names of the kinds that have `property`, by their group.
pub(crate) fn kinds_with(property: Property) -> BTreeMap<&'static str, Vec<&'static str>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (group, name, _, properties) in TABLE {
        if properties.contains(&property) {
            groups.entry(*group).or_default().push(*name);
        }
    }
    groups
}

impl Kind {
    /// Returns whether it keeps pods running.
    pub(crate) fn is_workload(self) -> bool {
        matches!(self, Self::Deployment | Self::StatefulSet | Self::DaemonSet)
    }
}
