//! Kinds of promotion pipelines: one change of a Product, rendered for each stage and deployed by Argo CD.
//!
//! ```text
//!   Product <--names-- Order --owns--> Preparation <--votes on-- Approval
//!                        |  `--owns--> Serving --writes--> Application, one for each Cluster
//!                        `--names--> Environment --selects--> Cluster
//!   Registry: how a registry is reached        Kitchen: the keys that sign and verify
//! ```
//!
//! The kinds are those of the Kokumi project, so that its manifests apply. A cluster can have only one definition of
//! each, so [`crds::all`](crate::crds::all) leaves them out, and [`definitions`] returns them.

mod approval;
#[doc(hidden)]
pub mod argocd;
mod environment;
mod order;
mod preparation;
mod product;
mod reason;
mod registry;
mod serving;
mod unsupported;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

pub use crate::Conditions;
use crate::catalogue::Kind;
use crate::condition::conditions;

pub use approval::*;
pub use environment::*;
pub use order::*;
pub use preparation::*;
pub use product::*;
pub use reason::*;
pub use registry::*;
pub use serving::*;

/// API group of these kinds.
pub const GROUP: &str = "delivery.kokumi.dev";
/// Finalizer of a Serving, which deletes its Applications (K82).
pub const FINALIZER: &str = "delivery.kokumi.dev/finalizer";
/// Maximum number of entries in a Serving's history (K59).
pub const MAX_HISTORY: usize = 16;
/// Address of the cluster that Argo CD runs in (K113).
pub const IN_CLUSTER_SERVER: &str = "https://kubernetes.default.svc";

const DNS_LABEL: &str = "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$";
const NAME: &str = "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$";
const DIGEST: &str = "^sha256:[0-9a-f]{64}$";
const REPOSITORY: &str = r"^oci://[^/@\s]+/[^@:\s]+$";

/// Returns the entries of the [catalogue](crate::catalogue) that pipelines add.
pub(crate) fn kinds() -> Vec<Kind> {
    vec![
        Kind::ours::<Product>().optional(),
        Kind::ours::<Order>().optional(),
        Kind::ours::<Preparation>().optional(),
        Kind::ours::<Serving>().optional(),
        Kind::ours::<Approval>().optional(),
        Kind::ours::<Environment>().optional(),
        Kind::ours::<Cluster>().optional(),
        Kind::ours::<Registry>().optional(),
        Kind::ours::<Kitchen>().optional(),
        Kind::foreign::<argocd::Application>(),
        Kind::foreign::<argocd::AppProject>(),
        Kind::foreign::<Secret>(),
    ]
}

/// Returns the definitions of the nine kinds.
pub fn definitions() -> Vec<CustomResourceDefinition> {
    kinds().iter().filter_map(|kind| crate::catalogue::ours().find(|it| *it == kind)?.definition()).collect()
}

/// A reference to an object in the same namespace.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct NameRef {
    /// Name of the object.
    #[schemars(length(min = 1, max = 253), regex(pattern = NAME))]
    pub name: String,
}

impl NameRef {
    /// Returns the reference to the object `name`.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into() }
    }
}

conditions!(Product, Order, Preparation, Serving, Approval, Environment, Cluster, Registry, Kitchen);

/// Returns the schema of any JSON object.
fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

/// Condition types of these kinds.
pub mod condition_type {
    pub use crate::condition_type::{APPROVED, READY};

    /// Serving: the gate of upstream stages.
    pub const UPSTREAM_DEPLOYED: &str = "UpstreamDeployed";
    /// Serving: the gate of checks.
    pub const CHECKS_PASSED: &str = "ChecksPassed";
    /// Serving: the gate of evidence.
    pub const VERIFIED: &str = "Verified";
    /// Serving: no signed record is outstanding.
    pub const RECORDED: &str = "Recorded";
    /// Serving: a candidate waits.
    pub const QUEUED: &str = "Queued";
    /// Serving: an upstream stage deploys faster than its soak.
    pub const STARVED: &str = "Starved";
    /// Preparation: its votes are sealed and attested.
    pub const APPROVALS_SEALED: &str = "ApprovalsSealed";
    /// Approval: the vote counts.
    pub const COUNTED: &str = "Counted";
    /// Kitchen: records can be signed and verified.
    pub const SIGNING_KEY_READY: &str = "SigningKeyReady";
}

/// Labels of pipelines.
pub mod label {
    /// Preparation, Serving, Approval, Application: the name of the Order.
    pub const ORDER: &str = "delivery.kokumi.dev/order";
    /// Application: the name of the Serving.
    pub const SERVING: &str = "delivery.kokumi.dev/serving";
    /// Application: the namespace of the Serving.
    pub const SERVING_NAMESPACE: &str = "delivery.kokumi.dev/serving-namespace";
    /// Application: the name of the Cluster.
    pub const CLUSTER: &str = "delivery.kokumi.dev/cluster";
    /// Cluster: `true` on the one that the controller runs in (K113).
    pub const IN_CLUSTER: &str = "delivery.kokumi.dev/in-cluster";
}

/// Annotations of pipelines.
pub mod annotation {
    /// Order: a description of the change, which is moved into the next Preparation (K20).
    pub const COMMIT_MESSAGE: &str = "delivery.kokumi.dev/commit-message";
    /// Serving: the user who requested the Preparation (K92).
    pub const PROMOTED_BY: &str = "delivery.kokumi.dev/promoted-by";
    /// Application: `namespace/name` of the only Order that may change it (K79).
    pub const ALLOWED_ORDER: &str = "delivery.kokumi.dev/allowed-order";
    /// Application: the digest of the promotion record that it deploys.
    pub const DEPLOYMENT: &str = "delivery.kokumi.dev/deployment";
}
