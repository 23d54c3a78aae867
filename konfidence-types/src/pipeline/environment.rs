//! Environment and Cluster: where stages deploy to. Admins write both.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Capabilities, NAME};
use crate::{Condition, schema};

/// The Clusters of an Environment, and what a stage needs to deploy there.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Environment",
    namespaced,
    status = "EnvironmentStatus",
    shortname = "env",
    category = "kokumi",
    derive = "PartialEq",
    doc = "A group of Clusters that Orders deploy to, and the Environments that have to come first.",
    printcolumn(name = "Project", type_ = "string", json_path = ".spec.deployer.argoCD.project"),
    printcolumn(name = "Clusters", type_ = "integer", json_path = ".status.clusters.selected"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct EnvironmentSpec {
    /// A text for users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub description: Option<String>,
    /// Selects Clusters of the same namespace by their labels.
    pub cluster_selector: LabelSelector,
    /// What deploys to them.
    pub deployer: Deployer,
    /// Gates that the authors of Orders cannot remove.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub promotion: Option<EnvironmentPromotion>,
    /// What charts are told about its Clusters. The version replaces a Product's, and the APIs add to a Product's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub helm: Option<Capabilities>,
    /// Windows and freezes, as in a `StagePolicy`. A promotion begins only while all are open.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), transform = schema::keyed_by_name)]
    pub gates: Vec<crate::policy::TimeGate>,
    /// The checks of each deployment. They need the domain `policy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verification: Option<crate::policy::Verification>,
}

impl Environment {
    /// Returns the Environments that a stage has to run after.
    pub fn require_after(&self) -> &[RequiredEnvironment] {
        self.spec.promotion.as_ref().map_or(&[], |promotion| &promotion.require_after)
    }
}

/// The program that deploys.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Deployer {
    /// `ArgoCD`.
    #[serde(rename = "type")]
    pub type_: DeployerType,
    /// Settings of Argo CD.
    #[serde(rename = "argoCD")]
    pub argo_cd: ArgoCdDeployer,
}

/// A kind of deployer.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum DeployerType {
    /// Argo CD.
    #[default]
    #[serde(rename = "ArgoCD")]
    ArgoCd,
}

/// Settings of Argo CD.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ArgoCdDeployer {
    /// The project of the Applications. Its `sourceNamespaces` have to admit this namespace.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub project: String,
    /// Sync options of the Applications, such as `RespectIgnoreDifferences=true`. Each replaces a default of its name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(max = 128), regex(pattern = "^[A-Za-z]+=[^ ]+$")))]
    pub sync_options: Vec<String>,
    /// The fields that Argo CD does not compare, such as the replicas of an autoscaled Deployment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub ignore_differences: Vec<IgnoredDifference>,
}

/// An item of an Application's `ignoreDifferences`. Empty members are left out, as Argo CD does when it writes one.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct IgnoredDifference {
    /// The API group of the objects, or `*`. Absent: the core group.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// Their kind, or `*`.
    #[schemars(length(min = 1))]
    pub kind: String,
    /// Their name. Absent: any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Their namespace. Absent: any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// Fields, such as `/spec/replicas`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub json_pointers: Vec<String>,
    /// Fields, as expressions of jq.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub jq_path_expressions: Vec<String>,
    /// Field managers whose fields are ignored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub managed_fields_managers: Vec<String>,
}

/// The gates of an Environment.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct EnvironmentPromotion {
    /// Every stage here has to run directly after a stage of each of these Environments.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    #[schemars(extend("x-kubernetes-list-type" = "map", "x-kubernetes-list-map-keys" = ["environment"]))]
    pub require_after: Vec<RequiredEnvironment>,
}

/// An Environment that comes first.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RequiredEnvironment {
    /// Its name.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub environment: String,
    /// The shortest soak that a stage may ask for there.
    #[serde(default)]
    #[schemars(range(min = 0))]
    pub min_soak_seconds: i32,
}

/// Observed state of an Environment.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct EnvironmentStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: whether Orders may deploy here.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The Clusters that it selects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clusters: Option<SelectedClusters>,
}

/// The Clusters of an Environment.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct SelectedClusters {
    /// Number of selected Clusters.
    #[serde(default)]
    pub selected: i32,
    /// Number of those that are Ready.
    #[serde(default)]
    pub ready: i32,
}

/// How a cluster is reached.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "delivery.kokumi.dev",
    version = "v1alpha1",
    kind = "Cluster",
    namespaced,
    status = "ClusterStatus",
    shortname = "kcl",
    category = "kokumi",
    derive = "PartialEq",
    doc = "A Kubernetes cluster that Environments select by its labels.",
    validation = (
        "self.metadata.name.size() <= 63",
        "the name of a Cluster has at most 63 characters",
    ),
    printcolumn(name = "Connection", type_ = "string", json_path = ".spec.connection"),
    printcolumn(name = "Server", type_ = "string", json_path = ".status.server"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = (
    "(self.connection == 'Kubeconfig') == has(self.kubeconfig)",
    "set kubeconfig exactly when the connection is Kubeconfig"
))]
#[non_exhaustive]
pub struct ClusterSpec {
    /// A text for users.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub description: Option<String>,
    /// `InCluster` for the cluster that the controller runs in, or `Kubeconfig`.
    pub connection: Connection,
    /// With `Kubeconfig`: where the kubeconfig is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubeconfig: Option<Kubeconfig>,
}

/// A way to reach a cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Connection {
    /// It is the cluster that the controller runs in.
    #[default]
    InCluster,
    /// Through a kubeconfig in a Secret.
    Kubeconfig,
}

/// The place of a kubeconfig.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Kubeconfig {
    /// A Secret of the same namespace.
    pub secret_ref: SecretKeyRef,
}

/// One value of a Secret.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct SecretKeyRef {
    /// Name of the Secret.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub name: String,
    /// The key of the value.
    #[serde(default = "value")]
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

fn value() -> String {
    "value".into()
}

/// Observed state of a Cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct ClusterStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: whether its API server answers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// Address of its API server, as Argo CD knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
}
