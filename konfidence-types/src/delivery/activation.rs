//! VectorActivation: the plan for a stage's route, and the record of switching to it.

use std::collections::BTreeMap;

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActivationPhase, Checked, RouteOptions, SplitKind};
use crate::{Condition, RouteRule, schema};

/// The vector to activate, and the objects that belong to it. Immutable.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "VectorActivation",
    namespaced,
    status = "VectorActivationStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "The switch of a stage's traffic to a deployed vector. Delete a failed one to try again.",
    selectable = ".spec.stage",
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.stage"),
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.conditions[-1].type"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.conditions[-1].reason"),
    printcolumn(name = "Vector", type_ = "string", json_path = ".spec.vector", priority = 1),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = ("self == oldSelf", "spec is immutable"))]
#[non_exhaustive]
pub struct VectorActivationSpec {
    /// Name of the Stage.
    #[schemars(length(min = 1, max = 253))]
    pub stage: String,
    /// Name of the `StageVersion`.
    #[schemars(length(min = 1, max = 253))]
    pub stage_version: String,
    /// The vector to activate.
    #[schemars(length(min = 1, max = 4096), regex(pattern = schema::NO_CONTROL_CHARACTERS))]
    pub vector: String,
    /// Name of the `VectorDeployment`, which is the vector id.
    #[schemars(length(min = 1, max = 253))]
    pub vector_deployment: String,
}

impl VectorActivationSpec {
    /// Describes the activation of `vector`, whose vector id is `id`, on the Stage `stage`.
    pub fn new(stage: &str, id: &str, vector: &str) -> Self {
        Self { stage: stage.into(), stage_version: id.into(), vector: vector.into(), vector_deployment: id.into() }
    }
}

/// Observed state of a VectorActivation.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[schemars(transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct VectorActivationStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `RouteProgrammed`, `Reconciling` or `Stalled`, and last the phase: `InProgress`, `Succeeded`, `Failed` or `Skipped`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// The route that the activation switches to. It never changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<ActivationPlan>")]
    pub plan: Option<Checked<ActivationPlan>>,
    /// When the Gateway was seen to know the new backends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warm: Option<WarmRoute>,
    /// The step of a rollout that the Gateway has programmed last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routed: Option<RoutedStep>,
    /// The first host name of the stage, which checks send their requests to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// For a Stage in another cluster: the readings that its agent has taken of the running checks, as JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 262_144))]
    pub readings: Option<String>,
    /// The same for the checks of this vector after a return to it, and while a candidate runs beside it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 262_144))]
    pub readings_as_active: Option<String>,
}

impl VectorActivation {
    /// Returns the phase and its condition. `None`: the activation is not planned yet.
    pub fn phase(&self) -> Option<(ActivationPhase, &Condition)> {
        let conditions = self.status.iter().flat_map(|status| &status.conditions);
        conditions.rev().filter(|it| it.status == "True").find_map(|it| Some((it.type_.parse().ok()?, it)))
    }

    /// Returns the plan, if there is one that this version understands.
    pub fn plan(&self) -> Option<&ActivationPlan> {
        self.status.as_ref()?.plan.as_ref()?.get().ok()
    }
}

/// The rules that a deployment's results give.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ActivationPlan {
    /// Name of the `VectorDeployment`, which is the vector id.
    pub vector_deployment: String,
    /// uid of the `VectorDeployment` whose results the rules were made from.
    pub deployment_uid: String,
    /// `metadata.generation` of the Stage that asked for the vector.
    #[schemars(range(min = 1))]
    pub stage_generation: i64,
    /// The rules of the route, sorted by name. Empty: the vector exposes nothing.
    #[schemars(length(max = 16))]
    pub rules: Vec<RouteRule>,
    /// What those rules do besides forwarding, by their name.
    #[serde(default, skip_serializing_if = "RouteOptions::is_empty")]
    pub options: RouteOptions,
}

impl ActivationPlan {
    /// Returns the plan of `rules` for the VectorDeployment with the name `id` and the uid `deployment_uid`.
    pub fn new(id: &str, deployment_uid: &str, stage_generation: i64, rules: Vec<RouteRule>) -> Self {
        let options = RouteOptions::new();
        Self { vector_deployment: id.into(), deployment_uid: deployment_uid.into(), stage_generation, rules, options }
    }
}

/// A step of a rollout, as it was first seen programmed.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct RoutedStep {
    /// Its number, from 1.
    pub step: i32,
    /// The percentage of the traffic that the vector has.
    pub traffic: i32,
    /// `metadata.generation` of the route.
    pub generation: i64,
    /// When it was first seen programmed, in RFC 3339 with milliseconds.
    #[schemars(extend("format" = "date-time"))]
    pub at: String,
    /// The split that this attempt keeps to its end. Absent: `Full`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub split: Option<SplitKind>,
    /// The value of the preview header. Absent: the vector id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<String>,
    /// The positions of the rules that lead to this vector alone, such as `1`, and of its backends in the others, such as
    /// `0/backend/1`. Empty: a rule leads to both vectors, and has no filters by which a proxy would count them apart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub destinations: Vec<String>,
    /// For an application that runs side by side: the vector's own Services, by the names of the application's.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub services: BTreeMap<String, String>,
}

impl RoutedStep {
    /// Records that the route of `step` was seen programmed in `generation` at the time `at`.
    pub fn new(step: i32, traffic: i32, generation: i64, at: String) -> Self {
        let (destinations, services) = Default::default();
        Self { step, traffic, generation, at, split: None, preview: None, destinations, services }
    }
}

/// The warm route, which has the new backends at weight 0, as it was first seen programmed.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WarmRoute {
    /// `metadata.generation` of the route.
    pub generation: i64,
    /// When it was first seen programmed, in RFC 3339 with milliseconds.
    #[schemars(extend("format" = "date-time"))]
    pub at: String,
}

impl WarmRoute {
    /// Records that the route was seen programmed in `generation` at the time `at`.
    pub fn new(generation: i64, at: String) -> Self {
        Self { generation, at }
    }
}
