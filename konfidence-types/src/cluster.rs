//! A landscape in another cluster: what its agent stores there, and what it tells the hub.
//!
//! ```text
//!   hub              DeploymentTarget ─► Stage: annotation cluster, condition Connected ◄─ Lease agent.NAME
//!   other cluster    Anchor stage.NAME ─owns─► HTTPRoute, Jobs, and an Anchor for each vector ─owns─► objects of Flux
//! ```

use k8s_openapi::api::coordination::v1::Lease;
use kube::core::ObjectMeta;
use kube::{CustomResource, KubeSchema, Resource};
use serde::{Deserialize, Serialize};

use crate::catalogue::Kind;
use crate::delivery::ActiveVector;
use crate::extension::Extension;
use crate::vocabulary::vocabulary;
use crate::{Time, schema};

pub(crate) fn kinds() -> Vec<Kind> {
    vec![Kind::ours::<Anchor>(), Kind::foreign::<Lease>(), Kind::foreign::<Pod>()]
}

/// Stage: the cluster whose agent acts for it. The hub sets it, and its own delivery and deployers then leave the Stage alone.
pub const CLUSTER: Extension<String> = Extension::new("konfidence.cloud/cluster");
/// Stage: the agent of the cluster with this name removes its route and its vectors (L14).
pub const REMOVE_FROM: Extension<String> = Extension::new("konfidence.cloud/remove-from");
/// Stage: ends the hold whose condition [`HELD`] has this `lastTransitionTime` (L12).
pub const RESUME: Extension<Time> = Extension::new("konfidence.cloud/resume");

/// Condition of a Stage in another cluster: whether its agent is in contact and can act for it.
pub const CONNECTED: &str = "Connected";
/// Condition of such a Stage, only `True`: it is not the Stage that the agent has followed, so the agent changes nothing.
pub const HELD: &str = "Held";
/// Condition of such a Stage, only `True`: why a pod does not run, which a user of the hub cannot look up (L25).
pub const POD_FAILING: &str = "PodFailing";

vocabulary! {
    /// Reasons of `Connected`, `Held` and `PodFailing` on a Stage. While the agent does not act, `Ready` and `Serving` repeat them.
    ClusterReason {
        /// `Connected=True`: the agent has renewed its Lease within the last 30 seconds.
        InContact,
        /// `Connected=False`: no cluster of that name has joined.
        UnknownCluster,
        /// `Connected=False`: the agent has not renewed its Lease, or has never done so.
        AgentSilent,
        /// `Connected=False`: the agent's release and the hub's do not work together.
        VersionSkew,
        /// `Connected=False`: the agent's clock is more than ten seconds off the hub's.
        ClockSkew,
        /// `Connected=False`: the admin of the cluster has not allowed the namespace, or the agent has no rights in it.
        NamespaceNotAllowed,
        /// `Connected=False`: the agent is in contact, and its controllers cannot start.
        AgentNotReady,
        /// `Connected=False`: the targets of the landscape no longer name the cluster in which the Stage serves.
        ClusterChanged,
        /// `Held=True`: the Stage is another one, or an older state of it, as after a restore of the hub.
        HubDiffers,
        /// `Ready=False`: the agent has removed the Stage from its cluster, as an annotation asks.
        Removed,
        /// `PodFailing=True`: a pod of the Stage cannot be scheduled, cannot start, or has crashed.
        PodNotRunning,
    }
}

/// What an agent remembers of an object on the hub.
// It has no category: no role of users reads it, so `kubectl get konfidence` would fail for them.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(
    group = "agent.konfidence.cloud",
    version = "v1alpha1",
    kind = "Anchor",
    namespaced,
    derive = "PartialEq",
    attr = "cfg_attr(true, non_exhaustive)",
    doc = "In an agent's cluster, the owner that stands for a Stage or a vector of the hub. Deleting it deletes what it owns.",
    printcolumn(name = "Stage", type_ = "string", json_path = ".spec.stage"),
    printcolumn(name = "Active", type_ = "string", json_path = ".spec.active.vector"),
    printcolumn(name = "Orphaned", type_ = "boolean", json_path = ".spec.orphaned"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[cfg_attr(feature = "cel", kube(cel))]
#[serde(rename_all = "camelCase")]
#[schemars(transform = schema::absent_not_null)]
#[non_exhaustive]
pub struct AnchorSpec {
    /// The name of the agent that it belongs to. Any other leaves it alone.
    pub cluster: String,
    /// Name of the Stage. The anchor of a vector has no further field.
    pub stage: String,
    /// uid of the Stage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid: Option<String>,
    /// The highest `metadata.generation` of the Stage that the agent has acted on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// The active record of the Stage, from which its route can be written without the hub.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub active: Option<ActiveVector>,
    /// The vectors that have been active, newest first, to which a restored Stage can be rolled back.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(inner(regex(pattern = schema::NO_CONTROL_CHARACTERS)))]
    pub vector_history: Vec<String>,
    /// The id of the vector whose commit the agent has sent last, until the hub shows that vector as active.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub committing: Option<String>,
    /// Since when the agent changes nothing, because the Stage on the hub differs from this anchor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_since: Option<Time>,
    /// Whether the hub no longer has the Stage, or no longer gives it to this cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub orphaned: bool,
}

/// A Pod of Kubernetes, without its spec.
#[doc(hidden)]
#[derive(Resource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[resource(inherit = k8s_openapi::api::core::v1::Pod)]
#[serde(default)]
#[non_exhaustive]
pub struct Pod {
    pub metadata: ObjectMeta,
    pub status: serde_json::Value,
}

/// The Lease of an agent on the hub, and its annotations.
#[doc(hidden)]
pub mod lease {
    use serde::{Deserialize, Serialize};

    use crate::Time;
    use crate::extension::Extension;

    /// The beginning of the names of an agent's Lease, account and bindings. A name that a chart makes has no dot.
    pub const PREFIX: &str = "agent.";
    /// Seconds between two renewals.
    pub const RENEWAL: i64 = 10;
    /// Seconds without a renewal after which both sides count the contact as lost.
    pub const DURATION: i64 = 30;
    /// Seconds by which the clocks may differ. Steps and soaks begin at times that the agent writes.
    pub const MAX_SKEW: i64 = 10;
    /// The version of all that an agent and its hub exchange. A release that an older one would misread raises it.
    pub const PROTOCOL: u32 = 1;
    /// The oldest version of agents that a hub of this release works with.
    pub const OLDEST_PROTOCOL: u32 = 1;

    /// The agent writes it with each renewal.
    pub const REPORT: Extension<Report> = Extension::new("konfidence.cloud/agent");
    /// When the newest token of the agent expires.
    pub const TOKEN_EXPIRES: Extension<Time> = Extension::new("konfidence.cloud/token-expires");
    /// When an agent of another cluster last tried to use the name.
    pub const RIVAL: Extension<Time> = Extension::new("konfidence.cloud/rival");
    /// On the Lease of the agent's own election: why it has no contact. Empty: it has.
    pub const OUTAGE: Extension<String> = Extension::new("konfidence.cloud/outage");

    /// What an agent says about itself. Fields of later releases are ignored.
    #[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
    #[serde(rename_all = "camelCase", default)]
    #[non_exhaustive]
    pub struct Report {
        pub protocol: u32,
        pub version: String,
        /// The namespaces that the admin of its cluster has allowed.
        pub namespaces: Vec<String>,
        /// Those of them that it may not read on the hub.
        pub forbidden: Vec<String>,
        /// Seconds by which its clock is ahead of the hub's.
        pub skew: i64,
        /// Why its controllers do not run.
        pub problem: Option<String>,
        /// Some of the Stages that it runs and the hub does not have, as `NAMESPACE/NAME`.
        pub orphans: Vec<String>,
    }
}
