//! The table of what each kind means for a release: in which step it is applied, whether it is pruned, and whether it returns.
//!
//! | an object whose kind is | is applied | is pruned | after an abort or a rollback |
//! |---|---|---|---|
//! | [`Early`] | before the migrations if it is new, and else with the update | | |
//! | [`Stateless`] | | when a release lacks it | |
//! | [`Disposable`] | | by the deployer, when a release lacks it | |
//! | [`HoldsData`] | | | it keeps its data, and a new size or version |
//! | none of these, or without a row | with the update, which side by side is the settle | never | it is applied as it was |
//!
//! Each of Kubernetes' own kinds that a team can apply has a row. Those that are neither stateless nor disposable hold data, or
//! are used by other namespaces. A kind without a row belongs to an operator. It may hold data, and it may act on the pods that serve (D88).

use std::collections::BTreeMap;

use Property::{ClusterWide, Disposable, Early, Exposes, Granted, HoldsData, Stateless};

/// A kind that a rule names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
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
    NetworkPolicy,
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
pub enum Property {
    /// It holds no data, so a release deletes an object that the application no longer has (D30).
    Stateless,
    /// It holds no data either, but the account of an earlier set-up may not delete it, and Flux would fail on that. So the
    /// deployer deletes it, and reports a refusal (D162).
    Disposable,
    /// The account of every stage may write it, so that an application can gain it without an admin (D36).
    Granted,
    /// It is created before the migrations and the pods of a copy, which may need it. A new one changes nothing for the pods
    /// that serve (D27, D88).
    Early,
    /// It stands for data, which no return takes back.
    HoldsData,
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
pub const RBAC: &str = "rbac.authorization.k8s.io";

/// The groups in which only a workload can be a store.
const BUILT_IN_GROUPS: [&str; 6] = ["", "apps", "autoscaling", "batch", NETWORKING, "policy"];

/// The group, the name and the meaning of each kind. Within a group, the order is that of the patches for Flux.
const TABLE: &[(&str, &str, Kind, &[Property])] = &[
    ("", "ConfigMap", Kind::ConfigMap, &[Stateless, Granted, Early]),
    ("", "Endpoints", Kind::Other, &[Disposable]),
    ("", "Event", Kind::Other, &[Disposable]),
    ("", "LimitRange", Kind::Other, &[Disposable]),
    ("", "Namespace", Kind::Namespace, &[ClusterWide]),
    ("", "PersistentVolume", Kind::Other, &[ClusterWide, Early, HoldsData]),
    ("", "PersistentVolumeClaim", Kind::Claim, &[Granted, HoldsData]),
    ("", "Pod", Kind::Pod, &[Disposable]),
    ("", "PodTemplate", Kind::Other, &[Disposable]),
    ("", "ReplicationController", Kind::Other, &[Disposable]),
    ("", "ResourceQuota", Kind::Other, &[Disposable]),
    ("", "Secret", Kind::Secret, &[Granted, Early]),
    ("", "Service", Kind::Service, &[Stateless, Granted]),
    ("", "ServiceAccount", Kind::ServiceAccount, &[Stateless, Granted, Early]),
    (ADMISSION, "MutatingAdmissionPolicy", Kind::Other, &[ClusterWide, Disposable]),
    (ADMISSION, "MutatingAdmissionPolicyBinding", Kind::Other, &[ClusterWide, Disposable]),
    (ADMISSION, "MutatingWebhookConfiguration", Kind::Other, &[ClusterWide, Disposable]),
    (ADMISSION, "ValidatingAdmissionPolicy", Kind::Other, &[ClusterWide, Disposable]),
    (ADMISSION, "ValidatingAdmissionPolicyBinding", Kind::Other, &[ClusterWide, Disposable]),
    (ADMISSION, "ValidatingWebhookConfiguration", Kind::Other, &[ClusterWide, Disposable]),
    ("apiextensions.k8s.io", "CustomResourceDefinition", Kind::Other, &[ClusterWide, Early]),
    ("apiregistration.k8s.io", "APIService", Kind::Other, &[ClusterWide, Disposable]),
    ("apps", "ControllerRevision", Kind::Other, &[Disposable]),
    ("apps", "DaemonSet", Kind::DaemonSet, &[Stateless, Granted]),
    ("apps", "Deployment", Kind::Deployment, &[Stateless, Granted]),
    ("apps", "ReplicaSet", Kind::Other, &[Disposable]),
    ("apps", "StatefulSet", Kind::StatefulSet, &[Granted]),
    ("autoscaling", "HorizontalPodAutoscaler", Kind::Autoscaler, &[Stateless, Granted]),
    ("batch", "CronJob", Kind::CronJob, &[Stateless, Granted]),
    ("batch", "Job", Kind::Job, &[Stateless, Granted]),
    ("certificates.k8s.io", "CertificateSigningRequest", Kind::Other, &[ClusterWide, Disposable]),
    ("coordination.k8s.io", "Lease", Kind::Other, &[Disposable]),
    ("discovery.k8s.io", "EndpointSlice", Kind::Other, &[Disposable]),
    ("flowcontrol.apiserver.k8s.io", "PriorityLevelConfiguration", Kind::Other, &[ClusterWide]),
    ("flowcontrol.apiserver.k8s.io", "FlowSchema", Kind::Other, &[ClusterWide, Disposable]),
    (GATEWAY, "GRPCRoute", Kind::Other, &[Stateless, Granted, Exposes]),
    (GATEWAY, "GatewayClass", Kind::Other, &[ClusterWide]),
    (GATEWAY, "HTTPRoute", Kind::HttpRoute, &[Stateless, Granted, Exposes]),
    (MONITORING, "PodMonitor", Kind::Other, &[Stateless]),
    (MONITORING, "PrometheusRule", Kind::Other, &[Stateless]),
    (MONITORING, "ServiceMonitor", Kind::Other, &[Stateless]),
    (NETWORKING, "IPAddress", Kind::Other, &[ClusterWide]),
    (NETWORKING, "ServiceCIDR", Kind::Other, &[ClusterWide]),
    (NETWORKING, "Ingress", Kind::Ingress, &[Stateless, Granted, Exposes]),
    (NETWORKING, "IngressClass", Kind::Other, &[ClusterWide]),
    (NETWORKING, "NetworkPolicy", Kind::NetworkPolicy, &[Stateless, Granted]),
    ("node.k8s.io", "RuntimeClass", Kind::Other, &[ClusterWide, Early]),
    ("policy", "PodDisruptionBudget", Kind::DisruptionBudget, &[Stateless, Granted]),
    ("policy", "PodSecurityPolicy", Kind::Other, &[ClusterWide]),
    (RBAC, "ClusterRole", Kind::Other, &[Stateless, Early, ClusterWide]),
    (RBAC, "ClusterRoleBinding", Kind::Other, &[Stateless, Early, ClusterWide]),
    (RBAC, "Role", Kind::Role, &[Stateless, Early]),
    (RBAC, "RoleBinding", Kind::RoleBinding, &[Stateless, Early]),
    ("resource.k8s.io", "DeviceClass", Kind::Other, &[ClusterWide]),
    ("resource.k8s.io", "ResourceClaim", Kind::Other, &[Disposable]),
    ("resource.k8s.io", "ResourceClaimTemplate", Kind::Other, &[Disposable]),
    ("scheduling.k8s.io", "PriorityClass", Kind::Other, &[ClusterWide, Early]),
    ("storage.k8s.io", "CSIDriver", Kind::Other, &[ClusterWide]),
    ("storage.k8s.io", "StorageClass", Kind::Other, &[ClusterWide, Early]),
    ("storage.k8s.io", "CSIStorageCapacity", Kind::Other, &[Disposable]),
    ("storage.k8s.io", "VolumeAttributesClass", Kind::Other, &[ClusterWide]),
    (ANY, "IngressRoute", Kind::Other, &[Exposes, Disposable]),
    (ANY, "Route", Kind::Other, &[Exposes, Disposable]),
    (ANY, "ScaledObject", Kind::ScaledObject, &[Disposable]),
    (ANY, "VirtualService", Kind::Other, &[Exposes, Disposable]),
];

/// An operator makes a Secret from it, or needs it for that.
const SOURCE_OF_SECRET: &[Property] = &[Early];

/// The rest of the table: the kinds of well-known operators, by their group.
const OPERATORS: &[(&str, &[&str], &[Property])] = &[
    ("autoscaling.k8s.io", &["VerticalPodAutoscaler"], &[Disposable]),
    ("cilium.io", &["CiliumNetworkPolicy"], &[Disposable]),
    (GATEWAY, &["BackendTLSPolicy", "ReferenceGrant", "TCPRoute", "TLSRoute", "UDPRoute"], &[Disposable]),
    ("keda.sh", &["ScaledJob", "TriggerAuthentication"], &[Disposable]),
    ("networking.istio.io", &["DestinationRule", "EnvoyFilter", "ServiceEntry", "Sidecar"], &[Disposable]),
    ("security.istio.io", &["AuthorizationPolicy", "PeerAuthentication", "RequestAuthentication"], &[Disposable]),
    ("traefik.io", &["IngressRouteTCP", "IngressRouteUDP", "Middleware", "TraefikService"], &[Disposable]),
    ("bitnami.com", &["SealedSecret"], SOURCE_OF_SECRET),
    ("cert-manager.io", &["Certificate", "Issuer"], SOURCE_OF_SECRET),
    ("cert-manager.io", &["ClusterIssuer"], &[Early, ClusterWide]),
    ("external-secrets.io", &["ClusterSecretStore"], &[Early, ClusterWide]),
    ("external-secrets.io", &["ExternalSecret", "SecretStore"], SOURCE_OF_SECRET),
    ("generators.external-secrets.io", &["Password"], SOURCE_OF_SECRET),
    ("isindir.github.com", &["SopsSecret"], SOURCE_OF_SECRET),
    ("onepassword.com", &["OnePasswordItem"], SOURCE_OF_SECRET),
    ("secrets-store.csi.x-k8s.io", &["SecretProviderClass"], SOURCE_OF_SECRET),
    (
        "secrets.hashicorp.com",
        &["VaultAuth", "VaultConnection", "VaultDynamicSecret", "VaultPKISecret", "VaultStaticSecret"],
        SOURCE_OF_SECRET,
    ),
];

/// Returns the meaning of the kind with this group and name.
pub(super) fn look_up(group: &str, name: &str) -> (Kind, Vec<Property>) {
    if konfidence_sdk_base::stores::is_of_store_operator(group, name) {
        return (Kind::Other, vec![Early, HoldsData]);
    }
    if let Some((.., properties)) = OPERATORS.iter().find(|(known, names, _)| *known == group && names.contains(&name))
    {
        return (Kind::Other, properties.to_vec());
    }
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
pub fn kinds_with(property: Property) -> BTreeMap<&'static str, Vec<&'static str>> {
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
    pub fn is_workload(self) -> bool {
        matches!(self, Self::Deployment | Self::StatefulSet | Self::DaemonSet)
    }
}
