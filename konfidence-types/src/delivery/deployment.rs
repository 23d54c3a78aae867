//! VectorDeployment: the request to a deployer to run a vector, and the Services that it reports.

use std::collections::BTreeMap;
use std::fmt;

use kube::{CustomResource, KubeSchema};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{RuleOptions, ServicePort};
use crate::{Condition, PathRewrite, schema};

/// Maximum number of components in `deploymentResults`.
pub const MAX_COMPONENTS: usize = 64;
/// Maximum number of results of one component.
pub const MAX_RESULTS: usize = 16;
/// Type of a result whose `spec` is a [`ServiceResult`].
pub const HTTP_SERVICE: &str = "http-k8s-service";

/// The results of a deployment, by component.
pub type DeploymentResults = BTreeMap<String, Vec<DeploymentResult>>;

/// The vector to run. Immutable.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "VectorDeployment",
    namespaced,
    status = "VectorDeploymentStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "The request to a deployer to run a vector. The deployer reports the vector's Services in the status.",
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(
        name = "Deployer",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="VectorDeployed")].reason"#
    ),
    printcolumn(name = "Vector", type_ = "string", json_path = ".spec.vector", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[x_kube(validation = ("self == oldSelf", "spec is immutable"))]
#[non_exhaustive]
pub struct VectorDeploymentSpec {
    /// The vector to run.
    #[schemars(length(min = 1, max = 4096), regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
}

impl VectorDeploymentSpec {
    /// Asks for `vector` to be run.
    pub fn new(vector: impl Into<String>) -> Self {
        Self { vector: vector.into() }
    }
}

/// What the deployer reports. Further fields and conditions of a deployer are preserved.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, extend("x-kubernetes-preserve-unknown-fields" = true))]
#[non_exhaustive]
pub struct VectorDeploymentStatus {
    /// `VectorDeployed` (the workloads run) and `Ready` (the results are complete as well).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The results of each component: at most 64 components with 16 results each. Never changed once it is present.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "results")]
    pub deployment_results: Option<DeploymentResults>,
    /// The `ArtifactDeployment` of each component, if the deployer has such objects.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub resulting_artifact_deployments: BTreeMap<String, ArtifactDeploymentRef>,
    /// The percentage of the stage's traffic that its ready replicas can take. It gets no larger share. Absent: all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<i32>,
    /// Of an application's active vector: another vector that its own Services and workers have been given. Absent: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub displaced_by: Option<String>,
    /// The namespace of a pushed application's Services, once its deployer has proved its rights there. Absent: this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application_namespace: Option<String>,
}

fn results(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": MAX_COMPONENTS,
        "additionalProperties": {
            "type": "array",
            "maxItems": MAX_RESULTS,
            "x-kubernetes-list-type": "map",
            "x-kubernetes-list-map-keys": ["name", "type"],
            "items": DeploymentResult::json_schema(generator),
        },
    })
}

/// A reference to an `ArtifactDeployment` in the same namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct ArtifactDeploymentRef {
    /// Name of the object.
    pub name: String,
    /// How often the deployer had to derive another name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collision_count: Option<i32>,
}

/// Something that a deployment offers to others.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct DeploymentResult {
    /// A name that stays the same from vector to vector. An exposed result is served below `/<name>`.
    #[schemars(length(max = 253))]
    pub name: String,
    /// The form of `spec`. Only `http-k8s-service` can be exposed.
    #[serde(rename = "type")]
    #[schemars(length(max = 63))]
    pub type_: String,
    /// For `http-k8s-service`: `{Namespace, K8sName, ServicePorts, Ingress: {Enabled, Port, Rewrite}}`.
    #[serde(default, skip_serializing_if = "Value::is_null")]
    #[schemars(schema_with = "schema::any_json")]
    pub spec: Value,
}

impl DeploymentResult {
    /// Returns the result `name` of the type [`HTTP_SERVICE`].
    pub fn service(name: impl Into<String>, service: &ServiceResult) -> Self {
        Self { name: name.into(), type_: HTTP_SERVICE.into(), spec: serde_json::to_value(service).unwrap_or_default() }
    }
}

/// The `spec` of a result of the type [`HTTP_SERVICE`].
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "PascalCase")]
#[non_exhaustive]
pub struct ServiceResult {
    /// Namespace of the Service.
    pub namespace: String,
    /// Name of the Service.
    pub k8s_name: String,
    /// The ports of the Service. A deployer written in Go sends `null` for none.
    #[serde(default)]
    pub service_ports: Option<Vec<ServicePort>>,
    /// Whether and how the Service is exposed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ingress: Option<Ingress>,
}

impl ServiceResult {
    /// Describes a Service, which is exposed if `ingress` is given and enabled.
    pub fn new(namespace: &str, name: &str, ports: Vec<ServicePort>, ingress: Option<Ingress>) -> Self {
        Self { namespace: namespace.into(), k8s_name: name.into(), service_ports: Some(ports), ingress }
    }
}

/// The exposure of a result.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "PascalCase", default)]
#[non_exhaustive]
pub struct Ingress {
    /// Whether the result gets a rule in the stage's route.
    pub enabled: bool,
    /// The port to route to. Absent: chosen by R33.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<IngressPort>,
    /// How the path of a request is rewritten.
    pub rewrite: PathRewrite,
    /// The path at which it is served. Absent: `/` and the name of the result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// What its rule does besides forwarding.
    #[serde(skip_serializing_if = "RuleOptions::is_empty")]
    pub options: RuleOptions,
}

impl Ingress {
    /// Exposes a result.
    pub fn exposed(port: Option<IngressPort>, rewrite: PathRewrite) -> Self {
        Self { enabled: true, port, rewrite, ..Self::default() }
    }
}

/// A port of a Service.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(untagged, expecting = "Ingress.Port is neither the number nor the name of a port")]
#[non_exhaustive]
pub enum IngressPort {
    /// The number of the port.
    Number(i32),
    /// The name of the port.
    Name(String),
}

impl fmt::Display for IngressPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => number.fmt(f),
            Self::Name(name) => name.fmt(f),
        }
    }
}
