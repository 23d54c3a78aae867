//! The parts of Services and `EndpointSlices` that delivery reads. They have the same shape under every version of
//! `k8s-openapi`, which the program chooses.

use k8s_openapi::api::{core, discovery};
use kube::Resource;
use kube::core::ObjectMeta;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A Service, for reading.
#[derive(Resource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[resource(inherit = core::v1::Service)]
#[serde(default)]
#[non_exhaustive]
pub struct Service {
    /// Name, labels and annotations.
    pub metadata: ObjectMeta,
    /// Type and ports.
    pub spec: ServiceSpec,
}

impl Service {
    /// Returns whether the Service only names a host elsewhere. Routing to it would let traffic leave the namespace.
    pub fn is_external_name(&self) -> bool {
        self.spec.type_.as_deref() == Some("ExternalName")
    }
}

/// Type and ports of a Service.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct ServiceSpec {
    /// `ClusterIP`, `ExternalName` and so on.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub type_: Option<String>,
    /// The ports of the Service.
    pub ports: Vec<ServicePort>,
    /// Its address, or the word `None`.
    #[serde(rename = "clusterIP", skip_serializing_if = "Option::is_none")]
    pub cluster_ip: Option<String>,
}

/// A port of a Service.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ServicePort {
    /// Name of the port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The number under which the Service offers it.
    pub port: i32,
    /// `TCP`, which is the default, `UDP` or `SCTP`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<String>,
    /// The application's protocol, such as `http`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app_protocol: Option<String>,
    /// Number or name of the port on the pods.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_port: Option<Value>,
}

impl ServicePort {
    /// Returns the TCP port `port` with the name `name`.
    pub fn new(name: impl Into<String>, port: i32) -> Self {
        Self { name: Some(name.into()), port, protocol: None, app_protocol: None, target_port: None }
    }

    /// Returns whether the protocol is TCP.
    pub fn is_tcp(&self) -> bool {
        matches!(self.protocol.as_deref(), None | Some("" | "TCP"))
    }
}

/// An `EndpointSlice`, for reading.
#[derive(Resource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[resource(inherit = discovery::v1::EndpointSlice)]
#[serde(default)]
#[non_exhaustive]
pub struct EndpointSlice {
    /// Name and labels.
    pub metadata: ObjectMeta,
    /// The endpoints. Kubernetes writes `null` for none.
    pub endpoints: Option<Vec<Endpoint>>,
    /// The ports of all endpoints, each with a `name`. Kubernetes leaves out a named port that the pods do not have.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ports: Option<Vec<Value>>,
}

impl EndpointSlice {
    /// Returns whether an endpoint can take requests. Kubernetes counts an absent `ready` as true.
    pub fn has_ready_endpoint(&self) -> bool {
        self.endpoints
            .iter()
            .flatten()
            .any(|it| it.conditions.ready != Some(false) && it.conditions.serving != Some(false))
    }

    /// Returns whether a ready endpoint has the port of the Service that is called `port`, or with `None` any port. A port
    /// without a name is called `""`.
    pub fn takes_requests(&self, port: Option<&str>) -> bool {
        let mut names = self.ports.iter().flatten().map(|port| port["name"].as_str().unwrap_or_default());
        self.has_ready_endpoint() && names.any(|name| port.is_none_or(|port| port == name))
    }
}

/// One endpoint of an [`EndpointSlice`].
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Endpoint {
    /// The state of the endpoint.
    pub conditions: EndpointConditions,
    /// The pod behind it, by its `name`.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub target_ref: Value,
}

/// The state of an [`Endpoint`].
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
#[non_exhaustive]
pub struct EndpointConditions {
    /// Whether it can take requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<bool>,
    /// Whether its pod is ready. With `publishNotReadyAddresses`, `ready` is always true.
    #[serde(skip_serializing_if = "Option::is_none")]
    serving: Option<bool>,
}
