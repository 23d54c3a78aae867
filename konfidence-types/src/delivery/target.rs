//! DeploymentTarget: how a landscape is deployed to, and which Gateway its routes attach to.

use kube::{CustomResource, KubeSchema, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::GatewayRef;
use crate::git::GitTarget;
use crate::{Condition, schema};

/// Name of the Gateway in a landscape's namespace that routes attach to by default (R20).
pub const DEFAULT_GATEWAY: &str = "konfidence-router";
/// Type of the target that puts its namespace into assisted mode (R7).
pub const ASSISTED_TYPE: &str = "konfidence.cloud/services";
/// Type of the target whose namespace has a team's own application, which runs in place or side by side (D22).
pub const APPLICATION_TYPE: &str = "konfidence.cloud/application";
/// The type of the connection to this cluster (R23).
pub const LOCAL_CONNECTION: &str = "local";
/// The type of the connection to a cluster whose agent has joined this one (L1).
pub const AGENT_CONNECTION: &str = "agent";

const DNS_LABEL: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$";
const DNS_NAME: &str = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// Desired state of a DeploymentTarget.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "DeploymentTarget",
    namespaced,
    status = "DeploymentTargetStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "How a landscape is deployed to, and which Gateway its routes attach to; lives in the namespace of a Landscape.",
    printcolumn(name = "Type", type_ = "string", json_path = ".spec.type"),
    printcolumn(name = "Gateway", type_ = "string", json_path = ".spec.ingress.gatewayRef.name"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = (
    "has(self.applicationNamespace) == has(oldSelf.applicationNamespace) && \
     (!has(self.applicationNamespace) || self.applicationNamespace == oldSelf.applicationNamespace)",
    "applicationNamespace cannot change: to move the stage, run `konfidence detach`, and delete this DeploymentTarget"
))]
#[non_exhaustive]
pub struct DeploymentTargetSpec {
    /// The kind of deployer, as `<domain>/<name>`. With `konfidence.cloud/services`, Konfidence finds the results among
    /// the Services of the namespace. With `konfidence.cloud/application`, it releases a pushed application.
    #[serde(rename = "type")]
    #[schemars(
        length(max = 253),
        regex(pattern = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?/[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$")
    )]
    pub type_: String,
    /// The cluster that is deployed to.
    pub connection: Connection,
    /// Where the routes of the landscape's stages attach.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingress: Option<TargetIngress>,
    /// Name of the template from which the domain `deployer` creates objects of Flux or Argo CD for each vector. It is
    /// read only from the accepted target of the type `konfidence.cloud/services`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = DNS_NAME))]
    pub template: Option<String>,
    /// Name of a Secret in the namespace whose key `ca.crt` has the authority of the registry, for Flux. It is read only
    /// from a target of the type `konfidence.cloud/application`.
    #[serde(rename = "registryCaSecret", default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = DNS_NAME))]
    pub registry_ca_secret: Option<String>,
    /// The identity in a cloud with which Flux logs in to the registry. It is read only from a target of the type
    /// `konfidence.cloud/application`. Absent: Flux uses the Secrets of the account `konfidence-deployer`.
    #[serde(rename = "registryLogin", default, skip_serializing_if = "Option::is_none")]
    pub registry_login: Option<RegistryLogin>,
    /// Name of a Secret in the namespace with the keys by which Flux decrypts manifests that SOPS has encrypted. It is read
    /// only from a target of the type `konfidence.cloud/application`.
    #[serde(rename = "sopsSecret", default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = DNS_NAME))]
    pub sops_secret: Option<String>,
    /// The namespace in which the application runs, if that is not the target's own. It counts only once the account
    /// `konfidence-deployer` has rights there, and it cannot change. It is read only from a target of the type
    /// `konfidence.cloud/application`.
    #[serde(rename = "applicationNamespace", default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = DNS_LABEL))]
    pub application_namespace: Option<String>,

    /// The repository and the fields through which the Stage is released. It is read only from a target of the type
    /// `konfidence.cloud/git`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub git: Option<GitTarget>,
}

/// A login to a cloud's registry by workload identity, which does not expire.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RegistryLogin {
    /// The cloud: `aws` for ECR, `gcp` for GAR, or `azure` for ACR.
    pub provider: RegistryProvider,
    /// The account that has the identity: `Flux` for that of Flux's source-controller, which is the default, or `Stage` for
    /// `konfidence-deployer`, which needs Flux's feature gate `ObjectLevelWorkloadIdentity`.
    #[serde(default)]
    pub identity: LoginIdentity,
}

/// A cloud with a registry.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum RegistryProvider {
    /// Amazon's Elastic Container Registry.
    Aws,
    /// Google's Artifact Registry.
    Gcp,
    /// Azure Container Registry.
    Azure,
}

/// The account that a cloud has given an identity.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum LoginIdentity {
    /// That of Flux's source-controller.
    #[default]
    Flux,
    /// The account `konfidence-deployer` of the stage's namespace.
    Stage,
}

impl RegistryLogin {
    /// Returns the login to the registry of `provider` with this identity.
    pub fn new(provider: RegistryProvider, identity: LoginIdentity) -> Self {
        Self { provider, identity }
    }
}

impl DeploymentTargetSpec {
    /// Describes a target of `type_` in this cluster.
    pub fn local(type_: impl Into<String>) -> Self {
        let connection = Connection { type_: LOCAL_CONNECTION.into(), reference: None, cluster: None };
        Self {
            type_: type_.into(),
            connection,
            ingress: None,
            template: None,
            registry_ca_secret: None,
            registry_login: None,
            sops_secret: None,
            application_namespace: None,
            git: None,
        }
    }
}

impl DeploymentTarget {
    /// Returns the Gateway that the target names, with the defaults filled in.
    pub fn gateway(&self) -> Option<GatewayRef> {
        let named = self.spec.ingress.as_ref()?.gateway_ref.as_ref()?;
        let namespace = named.namespace.clone().or_else(|| self.namespace()).unwrap_or_default();
        Some(GatewayRef::new(namespace, named.name.as_deref().unwrap_or(DEFAULT_GATEWAY), named.section_name.clone()))
    }

    /// Returns whether the target is in this cluster.
    pub fn is_local(&self) -> bool {
        self.spec.connection.type_ == LOCAL_CONNECTION
    }

    /// Returns the name of the cluster whose agent deploys to the target, if one does.
    pub fn cluster(&self) -> Option<&str> {
        self.spec.connection.cluster.as_deref().filter(|_| self.spec.connection.type_ == AGENT_CONNECTION)
    }

    /// Returns whether the target puts its namespace into assisted mode (R7).
    pub fn is_assisted(&self) -> bool {
        self.spec.type_ == ASSISTED_TYPE && self.is_local() && self.metadata.deletion_timestamp.is_none()
    }
}

/// The connection to a cluster.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Connection {
    /// `local` for this cluster, or `agent` for the one that `cluster` names. While a target has any other type, no vector of
    /// the landscape is activated.
    #[serde(rename = "type")]
    #[schemars(length(min = 1, max = 253))]
    pub type_: String,
    /// An object that describes the connection. Konfidence does not read it.
    #[serde(rename = "ref", default, skip_serializing_if = "Option::is_none")]
    pub reference: Option<ConnectionRef>,
    /// With the type `agent`: the name under which the cluster has joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 40), regex(pattern = DNS_LABEL))]
    pub cluster: Option<String>,
}

/// A reference to an object in the target's namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct ConnectionRef {
    /// API group of the object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_group: Option<String>,
    /// Kind of the object.
    pub kind: String,
    /// Name of the object.
    pub name: String,
}

/// Settings of external traffic.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct TargetIngress {
    /// The Gateway of all stages in the namespace. `{}` moves them to the default; without it they stay where they are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway_ref: Option<TargetGatewayRef>,
    /// Whether a stage needs host names to be on that Gateway. Set it if the public can reach the Gateway.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hosts_only: bool,
    /// How a rollout divides the traffic. Absent: `Full`. If the targets of a namespace differ, `Core` counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<SplitKind>,
}

/// How a route divides the traffic between two vectors.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum SplitKind {
    /// A cookie keeps a browser on one vector, and every request has `x-vector-id`. The Gateway needs filters on backends and
    /// regular expressions.
    Full,
    /// Only weights. Each request is drawn anew, and has no `x-vector-id` during a weighted step.
    Core,
}

/// A Gateway as a target names it.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct TargetGatewayRef {
    /// Name of the Gateway. Absent: `konfidence-router`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = DNS_NAME))]
    pub name: Option<String>,
    /// Namespace of the Gateway. Absent: that of the target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = DNS_LABEL))]
    pub namespace: Option<String>,
    /// Name of a listener. Absent: every listener that admits the route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253), regex(pattern = DNS_NAME))]
    pub section_name: Option<String>,
}

/// Observed state of a DeploymentTarget.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct DeploymentTargetStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: whether the target is accepted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,

    /// The record of the domain `git`, as JSON: the values that git has, and the commit that is under way.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub git: Option<String>,
}
