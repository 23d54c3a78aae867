//! Checks: the evidence that a release is good.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{LABEL, Subjects};
use crate::{GoDuration, schema};

/// One check.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
#[x_kube(validation = (
    "[has(self.prometheus), has(self.http), has(self.job), has(self.reported)].exists_one(is, is)",
    "a check has exactly one of prometheus, http, job and reported",
))]
pub struct Check {
    /// The name by which steps, commands and messages refer to it.
    #[schemars(length(max = 63), regex(pattern = LABEL))]
    pub name: String,
    /// A query whose values must stay within limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prometheus: Option<PrometheusCheck>,
    /// Requests that must get a certain response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub http: Option<HttpCheck>,
    /// A Job that must complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job: Option<JobCheck>,
    /// The users of whom one must report that the check has passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported: Option<Subjects>,
}

/// A query of Prometheus.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
#[x_kube(validation = ("has(self.query) != has(self.preset)", "write either a query or a preset"))]
pub struct PrometheusCheck {
    /// A server that the cluster's admin has named.
    #[schemars(length(max = 63), regex(pattern = LABEL))]
    pub server: String,
    /// A query that gives one series. `${id}`, `${stage}`, `${namespace}` and `${services}` are filled in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 2048))]
    pub query: Option<String>,
    /// A ready-made query: `TraefikErrorRate` or `TraefikClientErrorRise` from 0 to 1, or `TraefikLatencyP99` in seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preset: Option<Preset>,
    /// The lowest good value: a number, with or without quotes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::any_json")]
    pub min: Option<Value>,
    /// The highest good value: a number, with or without quotes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::any_json")]
    pub max: Option<Value>,
    /// Number of values beyond the limits that are tolerated. Absent: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 1000))]
    pub failure_limit: Option<i32>,
    /// The time at the start that is not judged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub delay: Option<GoDuration>,
    /// The time between two values, at least `1s`. Absent: `15s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<GoDuration>,
    /// Number of requests that the vector must have had during a step before a preset passes. Absent: 20.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1_000_000_000))]
    pub min_requests: Option<i32>,
    /// The highest bucket of Traefik's durations, beyond which `TraefikLatencyP99` cannot measure. Absent: `5s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub top_bucket: Option<GoDuration>,
}

/// A ready-made query over the exposed Services of the new vector.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Preset {
    /// The share of the last minute's requests that got a status of 500 or above or were given up, of the worst Service.
    TraefikErrorRate,
    /// The 99th percentile of the duration of requests in the last minute, in seconds.
    TraefikLatencyP99,
    /// By how much the share of responses with a status of 4xx exceeds that of the previous vector, on the worst path.
    TraefikClientErrorRise,
    /// As `TraefikErrorRate`, from the metrics of Istio.
    IstioErrorRate,
    /// As `TraefikLatencyP99`, from the metrics of Istio.
    IstioLatencyP99,
    /// As `TraefikClientErrorRise`, from the metrics of Istio.
    IstioClientErrorRise,
    /// The share of the last minute's requests that got a status of 500 or above, of the worst rule, on Envoy Gateway.
    EnvoyErrorRate,
    /// As `TraefikLatencyP99`, from the metrics of Envoy Gateway.
    EnvoyLatencyP99,
}

/// A series of GET requests. In a rollout through a route they have the stage's host name or header, and the preview header.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
#[x_kube(validation = ("has(self.server) != has(self.service)", "write either a server or a service"))]
pub struct HttpCheck {
    /// A server that the cluster's admin has named. In a rollout through a route, that is the Gateway of the Stage.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 63), regex(pattern = LABEL))]
    pub server: String,
    /// In place of a server: a Service of a pushed application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 63), regex(pattern = LABEL))]
    pub service: Option<String>,
    /// The port of that Service. Absent: 80.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: Option<i32>,
    /// The path, with a query if needed. It has the placeholders of a query of Prometheus.
    #[schemars(length(max = 1024), regex(pattern = r"^/[!-~]*$"))]
    pub path: String,
    /// The expected status. Absent: 200.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 200, max = 599))]
    pub status: Option<i32>,
    /// Number of requests in a row that must get it. Absent: 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 100))]
    pub count: Option<i32>,
    /// A text that each body must contain. It has the placeholders of the path.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub contains: Option<String>,
    /// A value that each body must have, read as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub json: Option<JsonValue>,
}

/// A value at one place of a JSON document.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct JsonValue {
    /// The place as a JSON pointer, such as `/status` or `/checks/0/state`.
    #[schemars(length(max = 256), regex(pattern = "^/"))]
    pub pointer: String,
    /// The value. The number `1` does not equal the text `"1"`.
    #[schemars(schema_with = "schema::any_json")]
    pub equals: Value,
}

/// A Job.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct JobCheck {
    /// Name of the ConfigMap with the Job, in the namespace of the controllers.
    #[schemars(length(max = 63), regex(pattern = LABEL))]
    pub template: String,
}

/// The result of a check.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// There is evidence that the release is good.
    Passed,
    /// There is evidence that it is bad.
    Failed,
    /// There is not enough evidence yet.
    #[default]
    Inconclusive,
}
