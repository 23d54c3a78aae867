//! Gates: the conditions under which a vector may enter a Stage.

use kube::KubeSchema;
use serde::{Deserialize, Serialize};

use super::{Author, LABEL};
use crate::{GoDuration, Time, schema};

/// One gate of a policy.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
#[x_kube(validation = (
    "[has(self.window), has(self.freeze), has(self.approvals), has(self.servedIn), has(self.reported)].exists_one(is, is)",
    "a gate has exactly one of window, freeze, approvals, servedIn and reported",
))]
pub struct Gate {
    /// The name by which commands and messages refer to it.
    #[schemars(length(max = 63), regex(pattern = LABEL))]
    pub name: String,
    /// A recurring period in which changes are allowed or denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<Window>,
    /// One period in which changes are denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freeze: Option<Freeze>,
    /// The votes that a promotion needs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals: Option<Approvals>,
    /// The Stages that must all have served the vector.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 16))]
    pub served_in: Vec<ServedIn>,
    /// The users of whom one must have reported that the vector has passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported: Option<Subjects>,
    /// The users who may override this gate, besides gatekeepers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overriders: Option<Subjects>,
}

/// A window or a freeze of an Environment.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
#[x_kube(validation = ("has(self.window) != has(self.freeze)", "a gate of an Environment has either a window or a freeze"))]
pub struct TimeGate {
    /// The name by which messages refer to it.
    #[schemars(length(max = 63), regex(pattern = LABEL))]
    pub name: String,
    /// A recurring period in which changes are allowed or denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<Window>,
    /// One period in which changes are denied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freeze: Option<Freeze>,
}

/// A recurring period.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct Window {
    /// Changes need one of the `allow` windows of their list, and never happen within a `deny` window.
    #[schemars(extend("enum" = ["allow", "deny"]))]
    pub kind: String,
    /// The beginnings, as a cron expression of five fields, or a macro such as `@daily`.
    #[schemars(length(max = 256))]
    pub schedule: String,
    /// The length, as a Go duration of at most `744h`.
    #[schemars(schema_with = "crate::go_duration::positive::<744>")]
    pub duration: GoDuration,
    /// IANA time zone of the schedule. Absent: UTC.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub time_zone: Option<String>,
}

/// One period without changes.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct Freeze {
    /// Its beginning, in RFC 3339. Absent: it has begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Time>,
    /// Its end, which does not belong to it. Absent: it is an emergency stop, and lasts until it is removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Time>,
    /// The text that users see.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 2048))]
    pub reason: String,
}

/// A quorum of votes.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct Approvals {
    /// Number of different users.
    #[schemars(range(min = 1, max = 32))]
    pub required: i32,
    /// The groups whose members count. Absent: all users with the right `approve`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 32), inner(length(min = 1, max = 253)))]
    pub groups: Vec<String>,
    /// True: the user who asked for the promotion does not count.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exclude_requester: bool,
    /// True: only members of `groups` may approve or promote at all. Such a gate holds no rollback.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub exclusive: bool,
    /// True: it is open for a promotion that needs no approval, and that no person has asked for or approved.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub except_automatic: bool,
}

/// A Stage that has to serve a vector first.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
pub struct ServedIn {
    /// Name of its Landscape.
    #[schemars(length(max = 63), regex(pattern = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"))]
    pub landscape: String,
    /// Name of the Stage. Absent: the name of the Stage that waits, so that one policy covers all apps of a landscape.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 49), regex(pattern = LABEL))]
    pub name: String,
    /// For how long the vector must be active and ready there without a break. Absent: a moment is enough.
    #[serde(rename = "for", default, skip_serializing_if = "Option::is_none")]
    pub duration: Option<GoDuration>,
}

/// Users, by name or by group.
#[derive(KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[schemars(transform = schema::strict)]
#[non_exhaustive]
#[x_kube(validation = ("has(self.users) || has(self.groups)", "name users or groups"))]
pub struct Subjects {
    /// Names of users. That of a service account is `system:serviceaccount:NAMESPACE:NAME`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 32), inner(length(min = 1, max = 512)))]
    pub users: Vec<String>,
    /// Names of groups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 32), inner(length(min = 1, max = 253)))]
    pub groups: Vec<String>,
}

impl Subjects {
    /// Returns whether `author` is one of them.
    pub fn includes(&self, author: &Author) -> bool {
        self.users.contains(&author.name) || self.groups.iter().any(|group| author.groups.contains(group))
    }
}

/// Formats as `anna or group on-call`.
impl std::fmt::Display for Subjects {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let groups = self.groups.iter().map(|group| format!("group {group}"));
        f.write_str(&self.users.iter().cloned().chain(groups).collect::<Vec<_>>().join(" or "))
    }
}
