//! The parts of the Gateway API (`gateway.networking.k8s.io/v1`) that delivery reads and writes.
//!
//! The cluster's admin installs the definitions. Absent fields are read with the API's defaults, and fields that are not
//! named here are ignored (R53).

mod route;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::CustomResource;
use serde::{Deserialize, Serialize};

pub use route::{
    BackendRef, Filter, Header, HeaderMatch, HeaderModifier, HttpRoute, HttpRouteSpec, HttpRouteStatus, Match,
    ParentRef, ParentStatus, PathMatch, PathModifier, Rule, UrlRewrite,
};

/// API group of the Gateway API.
pub const GROUP: &str = "gateway.networking.k8s.io";

/// The class and the listeners of a Gateway.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "gateway.networking.k8s.io", version = "v1", kind = "Gateway", plural = "gateways", namespaced)]
#[kube(schema = "disabled", derive = "PartialEq", doc = "A proxy that routes attach to. The cluster's admin owns it.")]
#[kube(status = "GatewayStatus")]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct GatewaySpec {
    /// Name of its [`GatewayClass`].
    pub gateway_class_name: String,
    /// The ports on which it accepts requests.
    pub listeners: Vec<Listener>,
}

/// What the implementation reports about a Gateway.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct GatewayStatus {
    /// Its conditions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditions: Option<Vec<Reported>>,
}

impl Gateway {
    /// Returns its condition `Programmed`.
    pub fn programmed(&self) -> Option<&Reported> {
        self.status.as_ref()?.conditions.as_ref()?.iter().find(|condition| condition.type_ == "Programmed")
    }
}

/// A port of a Gateway.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Listener {
    /// The name that a route gives as `sectionName`.
    pub name: String,
    /// `HTTP`, `HTTPS`, or one that takes no HTTPRoute.
    pub protocol: String,
    /// The port on which it listens.
    pub port: i32,
    /// The host name that it takes, which may begin with `*.`. Absent: all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hostname: Option<String>,
    /// The routes that may attach.
    pub allowed_routes: AllowedRoutes,
}

/// The routes that a listener admits.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct AllowedRoutes {
    /// The namespaces of the routes.
    pub namespaces: RouteNamespaces,
    /// The kinds of the routes. Empty: those that fit the protocol.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<RouteKind>,
}

/// The namespaces whose routes a listener admits.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct RouteNamespaces {
    /// `Same`, which is the default, `All` or `Selector`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// With `Selector`: the labels of the namespaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<LabelSelector>,
}

/// A kind of route.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(default)]
#[non_exhaustive]
pub struct RouteKind {
    /// API group of the kind. Absent: [`GROUP`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// Name of the kind.
    pub kind: String,
}

/// The implementation of a class of Gateways.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "gateway.networking.k8s.io", version = "v1", kind = "GatewayClass", plural = "gatewayclasses")]
#[kube(schema = "disabled", derive = "PartialEq", doc = "Names the controller that implements Gateways of this class.")]
#[kube(attr = "cfg_attr(true, serde(from = \"StoredClass\"))")]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct GatewayClassSpec {
    /// The name under which that controller reports on routes.
    pub controller_name: String,
    /// The names in `status.supportedFeatures`. Empty: the implementation does not say.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub supported_features: Vec<String>,
}

#[derive(Deserialize)]
struct StoredClass {
    #[serde(default)]
    metadata: kube::core::ObjectMeta,
    spec: GatewayClassSpec,
    #[serde(default)]
    status: serde_json::Value,
}

impl From<StoredClass> for GatewayClass {
    fn from(StoredClass { metadata, mut spec, status }: StoredClass) -> Self {
        // Before version 1.2 of the Gateway API they are plain strings.
        let features = status["supportedFeatures"].as_array().into_iter().flatten();
        spec.supported_features
            .extend(features.filter_map(|it| it["name"].as_str().or(it.as_str())).map(str::to_owned));
        Self { metadata, spec }
    }
}

/// A condition that another controller wrote. Every field may be absent.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Reported {
    /// What the condition is about.
    #[serde(rename = "type")]
    pub type_: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    /// The cause in `CamelCase`.
    pub reason: String,
    /// Details for users.
    pub message: String,
    /// The generation of the object that the condition describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}
