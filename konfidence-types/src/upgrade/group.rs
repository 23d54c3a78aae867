//! Rollout groups: their members, their pace and their gates.

#![allow(clippy::struct_field_names, reason = "the fields of a selector are named by the API")]

use std::collections::BTreeMap;

use kube::KubeSchema;
use schemars::{Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

use super::IntOrString;
use crate::go_duration;
use crate::schema::{self, NO_CONTROL_CHARACTERS};

/// Resources that are upgraded together. A run follows later changes of `maxConcurrent` and the windows only.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = (
    "has(self.successCriteria) || !has(self.healthTimeout)",
    "healthTimeout requires successCriteria: healthCheck",
))]
#[x_kube(validation = (
    "has(self.successCriteria) || !has(self.verifyAtTarget)",
    "verifyAtTarget requires successCriteria: healthCheck",
))]
pub struct RolloutGroup {
    /// Name of the group, unique in its plan.
    #[schemars(length(min = 1, max = 63), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub name: String,
    /// The bindings of the group, by their labels. Absent or empty: none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selectors: Option<Selectors>,
    /// Maximum number of resources in flight, or a percentage of the group (`25%`). Absent: no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "share::<1>")]
    pub max_concurrent: Option<IntOrString>,
    /// When resources may be started. Absent: at any time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub resource_upgrade_windows: Vec<UpgradeWindow>,
    /// `healthCheck`: a resource also has to pass its health checks. Absent: its workflow decides.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["healthCheck"]))]
    pub success_criteria: Option<String>,
    /// Timeout for the health checks of one resource, as a Go duration. Absent: `1h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "go_duration::positive::<876_000>")]
    pub health_timeout: Option<String>,
    /// Whether resources that are already at the target have to be healthy too. Absent: those that a run moved there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verify_at_target: Option<bool>,
    /// `Before`: nothing is started until the run has an approval for this group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["Before"]))]
    pub approval: Option<String>,
    /// Soak time before the next group, as a Go duration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "go_duration::positive::<876_000>")]
    pub wait_after: Option<String>,
    /// Number of failures that are tolerated, or a percentage of the group. Absent: 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "share::<0>")]
    pub max_failures: Option<IntOrString>,
    /// Whether the rest of the group is still started after too many failed workflows. Absent: `Stop` if `maxFailures` is set, and otherwise `Finish`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["Finish", "Stop"]))]
    pub on_failure: Option<String>,
    /// Time without progress after which the run is reported as `Stalled`, as a Go duration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "go_duration::positive::<876_000>")]
    pub progress_deadline: Option<String>,
}

impl RolloutGroup {
    /// Returns a group of the bindings whose label `key` is `value`.
    pub fn labelled(name: &str, key: &str, value: &str) -> Self {
        let selectors = Selectors { match_labels: [(key.into(), value.into())].into(), ..Selectors::default() };
        Self { name: name.into(), selectors: Some(selectors), ..Self::default() }
    }

    /// Returns a group of the bindings that no earlier group has.
    pub fn rest(name: &str) -> Self {
        let selectors = Selectors { match_all: Some(true), ..Selectors::default() };
        Self { name: name.into(), selectors: Some(selectors), ..Self::default() }
    }
}

/// Selection of bindings. All labels and expressions have to match.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = (
    "!has(self.matchAll) || !self.matchAll || ((!has(self.matchLabels) || size(self.matchLabels) == 0) && \
     (!has(self.matchExpressions) || size(self.matchExpressions) == 0))",
    "matchAll excludes matchLabels and matchExpressions",
))]
pub struct Selectors {
    /// Labels and their required values.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "labels")]
    pub match_labels: BTreeMap<String, String>,
    /// Requirements as in a Kubernetes label selector.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub match_expressions: Vec<SelectorRequirement>,
    /// True: all bindings that no earlier group has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub match_all: Option<bool>,
}

/// Requirement on one label.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[x_kube(validation = (
    "(self.operator == 'In' || self.operator == 'NotIn') == has(self.values)",
    "values must be set with In and NotIn, and only with them",
))]
pub struct SelectorRequirement {
    /// Key of the label.
    #[schemars(length(min = 1, max = 317), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub key: String,
    /// Relation of the label to the values. `NotIn` and `DoesNotExist` also match without the label.
    #[schemars(extend("enum" = ["In", "NotIn", "Exists", "DoesNotExist"]))]
    pub operator: String,
    /// The values for `In` and `NotIn`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64), inner(length(max = 63), regex(pattern = NO_CONTROL_CHARACTERS)))]
    pub values: Vec<String>,
}

/// A recurring period in which starts are allowed or denied.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
pub struct UpgradeWindow {
    /// With `allow` windows, resources start only within one; never within a `deny` window.
    #[schemars(extend("enum" = ["allow", "deny"]))]
    pub kind: String,
    /// The beginnings, as a cron expression of five fields, or a macro such as `@daily`.
    #[schemars(length(max = 256), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub schedule: String,
    /// The length, as a Go duration of at most `744h`.
    #[schemars(schema_with = "go_duration::positive::<744>")]
    pub duration: String,
    /// IANA time zone of the schedule. Absent: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64), regex(pattern = NO_CONTROL_CHARACTERS))]
    pub time_zone: Option<String>,
}

/// Returns the schema of a number or percentage of at least `MIN`, which is 0 or 1.
fn share<const MIN: u8>(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "x-kubernetes-int-or-string": true,
        "minimum": MIN,
        "maximum": i32::MAX,
        "pattern": if MIN == 0 { "^(0|[1-9][0-9]?|100)%$" } else { "^([1-9][0-9]?|100)%$" },
    })
}

fn labels(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "maxProperties": 32,
        "additionalProperties": {"type": "string", "maxLength": 63, "pattern": NO_CONTROL_CHARACTERS},
        "x-kubernetes-validations": [
            {"rule": "self.all(key, size(key) <= 317)", "message": "a label key must be at most 317 characters"},
        ],
    })
}
