//! The active record of a Stage.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RouteOptions;
use crate::{RouteRule, schema};

/// Maximum number of rules of a route, and so of exposed results: the limit of an HTTPRoute (R35).
pub const MAX_RULES: usize = 16;

/// The active vector of a Stage, and all that is needed to rebuild its route.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct ActiveVector {
    /// Name of the `StageVersion`.
    pub stage_version: String,
    /// Name of the `VectorDeployment`, which is the vector id.
    pub vector_deployment: String,
    /// uid of the `VectorDeployment` whose results the rules were made from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployment_uid: Option<String>,
    /// The active vector.
    #[schemars(regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
    /// `metadata.generation` of the Stage that the vector was activated for.
    #[schemars(range(min = 1))]
    pub stage_generation: i64,
    /// The rules of the route, sorted by name. Empty: nothing is exposed, and there is no route.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub rules: Vec<RouteRule>,
    /// What those rules do besides forwarding, by their name.
    #[serde(default, skip_serializing_if = "RouteOptions::is_empty")]
    pub options: RouteOptions,
    /// The Gateway that the route is attached to. Absent if there are no rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<GatewayRef>,
    /// The host names of the route. Empty: the stage header selects it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub hosts: Vec<String>,
    /// When the vector became active, in RFC 3339 with milliseconds.
    #[schemars(extend("format" = "date-time"))]
    pub activated_at: String,
    /// `stageVersion` of the record before this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<String>,
    /// Whether the Stage has policies. A controller that does not know this field stops, instead of ignoring them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub guarded: bool,
    /// The previous vector, while `keepPrevious` keeps it running.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<KeptVector>,
    /// The namespace of the Services that the rules name. Absent: that of the Stage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub application_namespace: Option<String>,
}

impl ActiveVector {
    /// Returns when the vector became active, or `None` if that is no valid time.
    pub fn since(&self) -> Option<jiff::Timestamp> {
        self.activated_at.parse().ok()
    }
}

/// A vector that still runs, and the rules that would give it the traffic back.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct KeptVector {
    /// The vector.
    #[schemars(regex(pattern = crate::schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
    /// `metadata.generation` of the Stage that it was activated for.
    pub stage_generation: i64,
    /// The rules of its route.
    #[schemars(length(max = 16))]
    pub rules: Vec<RouteRule>,
    /// What those rules do besides forwarding, by their name.
    #[serde(default, skip_serializing_if = "RouteOptions::is_empty")]
    pub options: RouteOptions,
    /// When it may be retired, in RFC 3339 with milliseconds.
    #[schemars(extend("format" = "date-time"))]
    pub until: String,
}

impl KeptVector {
    /// Keeps the vector of `record` until the time `until`.
    pub fn new(record: &ActiveVector, until: String) -> Self {
        Self {
            vector: record.vector.clone(),
            stage_generation: record.stage_generation,
            rules: record.rules.clone(),
            options: record.options.clone(),
            until,
        }
    }
}

/// A Gateway, or one of its listeners.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct GatewayRef {
    /// Namespace of the Gateway.
    pub namespace: String,
    /// Name of the Gateway.
    pub name: String,
    /// Name of a listener. Absent: every listener that admits the route.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub section_name: Option<String>,
}

impl GatewayRef {
    /// Refers to the Gateway `name` in `namespace`, or to its listener `section_name`.
    pub fn new(namespace: impl Into<String>, name: impl Into<String>, section_name: Option<String>) -> Self {
        Self { namespace: namespace.into(), name: name.into(), section_name }
    }
}

/// Formats as `edge/router` or `edge/router (listener eu)`.
impl fmt::Display for GatewayRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)?;
        self.section_name.iter().try_for_each(|listener| write!(f, " (listener {listener})"))
    }
}
