//! `Notifier`: where the messages of a project go, and those that are still to be sent.

use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::catalogue::Kind;
use crate::condition::conditions;
use crate::{Condition, SecretRef, Time, schema};

conditions!(Notifier);

pub(crate) fn kinds() -> Vec<Kind> {
    vec![Kind::ours::<Notifier>()]
}

/// A receiver, and what it is told.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[kube(
    group = "konfidence.cloud",
    version = "v1alpha1",
    kind = "Notifier",
    namespaced,
    status = "NotifierStatus",
    category = "konfidence",
    category = "kden",
    derive = "PartialEq",
    doc = "Sends a message to Slack, Microsoft Teams or a webhook when something happens in a project.",
    printcolumn(name = "Type", type_ = "string", json_path = ".spec.type"),
    printcolumn(name = "Ready", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].status"#),
    printcolumn(name = "Reason", type_ = "string", json_path = r#".status.conditions[?(@.type=="Ready")].reason"#),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct NotifierSpec {
    /// `Slack`, `Teams` or `Webhook`.
    #[serde(rename = "type")]
    pub type_: Receiver,
    /// A Secret of the same namespace with the key `url`, and for a webhook `signingSecret`.
    pub secret_ref: SecretRef,
    /// Some of `NeedsApproval`, `NeedsReport`, `Serves`, `Failed`, `Aborted`, `RolledBack`, `Overridden` and `FileDiffers`.
    /// Absent: all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub events: Vec<Occasion>,
    /// Stages as `NAME`, `LANDSCAPE/NAME`, `LANDSCAPE/*` or `Order/NAME`. Absent: all, and what belongs to no stage.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = 64),
        inner(length(max = 128), regex(pattern = r"^((Order|[-a-z0-9.]+)/)?([-a-z0-9.]+|\*)$"))
    )]
    pub stages: Vec<String>,
    /// The teams whose Stages it covers. With `stages`, a Stage has to fit both. Absent: all, and what belongs to no team.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 49), regex(pattern = r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$")))]
    pub teams: Vec<String>,
    /// The upgrade plans whose runs it covers too, or `*`. They belong to no project.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(max = 253)))]
    pub upgrade_plans: Vec<String>,
}

impl NotifierSpec {
    /// Sends everything to the receiver whose URL is in the Secret `secret`.
    pub fn new(type_: Receiver, secret: impl Into<String>) -> Self {
        let (events, stages, teams, upgrade_plans) = Default::default();
        Self { type_, secret_ref: SecretRef { name: secret.into() }, events, stages, teams, upgrade_plans }
    }
}

/// The format of a receiver.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Receiver {
    /// An incoming webhook of Slack.
    Slack,
    /// A workflow of Microsoft Teams.
    Teams,
    /// JSON, signed as Standard Webhooks describes.
    Webhook,
}

/// What has happened, the most urgent first.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Occasion {
    /// Something needs a correction.
    Failed,
    /// A check or a user has ended a rollout.
    Aborted,
    /// A stage is taken back.
    RolledBack,
    /// A vector has passed closed gates by an override, or a policy was lifted.
    Overridden,
    /// Something waits for a person.
    NeedsApproval,
    /// A check `reported` has begun to wait for its report.
    NeedsReport,
    /// `konfidence.yaml` on the project's branch differs from the applied one.
    FileDiffers,
    /// A release has all traffic, or an upgrade is complete.
    #[default]
    Serves,
    /// A git repository works again. A Notifier that selects `Failed` gets this too.
    Recovered,
}

/// One thing that has happened.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct Notice {
    /// What has happened.
    pub event: Occasion,
    /// When.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Time>,
    /// The stage as `LANDSCAPE/NAME` or `Order/NAME`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub stage: String,
    /// The team that owns the stage.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub team: String,
    /// The vector.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub vector: String,
    /// One sentence for people.
    pub title: String,
    /// The cause, or what changes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
    /// The path of the console's page on which a reader can act.
    pub page: String,
    /// The URL of the pull request that waits for a merge. The message then links to that, and not to `page`.
    #[serde(default, rename = "pullRequest", skip_serializing_if = "String::is_empty")]
    pub pull_request: String,
    /// Links to the changes of the source code that the vector brings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<String>,
}

/// The state of the delivery. Its ids and its outbox are stored before anything is sent.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null, transform = schema::unobserved_at_first)]
#[non_exhaustive]
pub struct NotifierStatus {
    /// `metadata.generation` that the status was computed for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Ready`: the result of the last request.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::conditions")]
    pub conditions: Vec<Condition>,
    /// Nothing that happened before this is sent. Absent: the creation of the Notifier.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The Unix time of each notice since then, by its id.
    #[serde(default, skip_serializing_if = "std::collections::BTreeMap::is_empty")]
    pub seen: std::collections::BTreeMap<String, i64>,
    /// Up to 300 notices that are still to be sent, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub outbox: Vec<Notice>,
    /// Number of notices that did not fit since the last message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dropped: Option<i64>,
    /// The message that is being sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sending: Option<Message>,
    /// The earliest time of the next request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before: Option<Time>,
    /// The value of the annotation `konfidence.cloud/test` that was answered last.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub tested: String,
    /// What the observed generation selects. After an edit, it tells old news from what was still to be sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selected: Option<Selection>,
}

/// A copy of the fields of a Notifier that select notices.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
#[doc(hidden)]
pub struct Selection {
    /// Its `spec.events`.
    pub events: Vec<Occasion>,
    /// Its `spec.stages`.
    pub stages: Vec<String>,
    /// Its `spec.teams`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub teams: Vec<String>,
    /// Its `spec.upgradePlans`.
    pub upgrade_plans: Vec<String>,
}

/// One message, which stays the same through all attempts.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct Message {
    /// Its id.
    pub id: String,
    /// Its notices.
    pub notices: Vec<Notice>,
    /// Number of further notices that it only counts.
    pub omitted: i64,
    /// Number of its failed attempts.
    pub failures: i64,
}
