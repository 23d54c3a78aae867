//! Kinds of delivery: the way from a Stage's vector to a route that serves it.
//!
//! ```text
//!   Stage --owns--> StageVersion --owns--> VectorDeployment    a deployer runs it and reports its Services
//!     |                  `-------owns--> VectorActivation    the plan of the route, and how the switch went
//!     `---owns--> HTTPRoute                                   on the Gateway that a DeploymentTarget names
//! ```
//!
//! The three children share one name for each generation of a Stage, the *vector id*. The kinds of the Gateway API are
//! in [`gateway`](crate::gateway).

mod activation;
mod answering;
mod checked;
mod deployment;
mod migration;
mod options;
mod reason;
mod record;
mod service;
mod stage_version;
mod target;

use crate::catalogue::Kind;
use crate::condition::conditions;
use crate::gateway::{Gateway, GatewayClass, HttpRoute};

pub use activation::{
    ActivationPlan, RoutedStep, VectorActivation, VectorActivationSpec, VectorActivationStatus, WarmRoute,
};
#[doc(hidden)]
pub use answering::listed_as_answering;
#[doc(hidden)]
pub use checked::{Checked, Unusable};
pub use deployment::{
    ArtifactDeploymentRef, DeploymentResult, DeploymentResults, HTTP_SERVICE, Ingress, IngressPort, MAX_COMPONENTS,
    MAX_RESULTS, ServiceResult, VectorDeployment, VectorDeploymentSpec, VectorDeploymentStatus,
};
pub use migration::{
    ArtifactDeployment, ArtifactDeploymentSpec, VectorMigration, VectorMigrationSpec, VectorMigrationStatus,
};
pub use options::{Cors, RouteOptions, RuleOptions};
pub use reason::{
    ActivationPhase, ActivationReason, AnsweringReason, CheckingReason, DeliveryEvent, DeploymentReason, ReleaseStep,
    ReturnReason, TargetReason,
};
pub use record::{ActiveVector, GatewayRef, KeptVector, MAX_RULES};
#[doc(hidden)]
pub use service::{Endpoint, EndpointConditions, EndpointSlice, Service, ServicePort, ServiceSpec};
pub use stage_version::{StageRef, StageVersion, StageVersionSpec, StageVersionStatus};
pub use target::{
    AGENT_CONNECTION, APPLICATION_TYPE, ASSISTED_TYPE, Connection, ConnectionRef, DEFAULT_GATEWAY, DeploymentTarget,
    DeploymentTargetSpec, DeploymentTargetStatus, LOCAL_CONNECTION, LoginIdentity, RegistryLogin, RegistryProvider,
    SplitKind, TargetGatewayRef, TargetIngress,
};

conditions!(crate::Stage, StageVersion, VectorDeployment, VectorActivation, DeploymentTarget);

/// Returns the entries of the [catalogue](crate::catalogue) that delivery adds.
pub(crate) fn kinds() -> Vec<Kind> {
    vec![
        Kind::ours::<StageVersion>(),
        Kind::ours::<VectorDeployment>(),
        Kind::ours::<VectorActivation>().called("activation", "activations"),
        Kind::ours::<DeploymentTarget>().called("target", "targets"),
        // The message about a contested route names the other writer (R77).
        Kind::foreign::<HttpRoute>().with_owners(&["f:spec"]),
        Kind::foreign::<Gateway>(),
        Kind::foreign::<GatewayClass>(),
        Kind::foreign::<Service>(),
        Kind::foreign::<EndpointSlice>(),
        Kind::foreign::<ArtifactDeployment>(),
        Kind::foreign::<VectorMigration>(),
    ]
}

/// Request header that selects the stage. The edge sets it (R27).
pub const STAGE_HEADER: &str = "x-konfidence-stage";
/// Request header with the vector id. The stage's route sets it (R30).
pub const VECTOR_HEADER: &str = "x-vector-id";

/// Condition types of these kinds, besides [`READY`](crate::condition_type::READY) and the [phases](ActivationPhase).
pub mod condition_type {
    /// Stage and VectorActivation: the wait with this reason has lasted for more than five minutes (R48).
    pub const OVERDUE: &str = "Overdue";
    /// Stage: its Gateway, its host names or its split are to change, and cannot yet (R64).
    pub const GATEWAY_PENDING: &str = "GatewayPending";
    /// Stage: it has a pushed application. The status says whether its vector is updated in place (D40).
    pub const IN_PLACE: &str = "InPlace";
    /// Stage and VectorDeployment: the vector runs side by side. The reason is its [step](super::ReleaseStep) (D66).
    pub const SIDE_BY_SIDE: &str = "SideBySide";
    /// Stage and VectorDeployment: what the release of the vector does to the objects that run (D70).
    pub const IMPACT: &str = "Impact";
    /// Stage and VectorDeployment: a database stays at a later vector, to which this one has returned (D91).
    pub const RETURN_INCOMPLETE: &str = "ReturnIncomplete";
    /// Stage and VectorDeployment: what else a user should know about the application, such as a missing right.
    pub const REMARKS: &str = "Remarks";
    /// In an agent's cluster: the pods of the vector keep crashing soon after its activation. The hub acts on it (L36).
    pub const WATCH_FAILED: &str = "WatchFailed";
    /// Stage and VectorDeployment: a person has changed workloads since the last release. The message lists the changes (D282).
    pub const CHANGED_BY_HAND: &str = "ChangedByHand";
    /// Stage and VectorDeployment: a hook or a migration has failed, and the same push would try it once more (D286).
    pub const HOOK_FAILED: &str = "HookFailed";
    /// Stage: its application runs in another namespace. The message is the name of that namespace (D204).
    pub const SHARED_NAMESPACE: &str = "SharedNamespace";
    /// Stage: whether the application has returned to its active vector, after another one had replaced that (D95).
    pub const RETURNED: &str = "Returned";
    /// Stage: the active vector of its application does not answer alone. The message is no sentence, but the vectors that may
    /// answer as a JSON array, which [`Stage::answering`](crate::Stage::answering) reads (D96).
    pub const ANSWERING: &str = "Answering";
    /// Stage: the `http` checks of its policy are to run against the active vector of its application (D95, D98).
    pub const CHECKING: &str = "Checking";
    /// Stage: the active vector cannot take requests while another one is on its way (R97).
    pub const ACTIVE_VECTOR_DOWN: &str = "ActiveVectorDown";
    /// On a Stage that has had no active vector yet: its landscape has a deployer, so promotions from it wait for that (R110).
    pub const HAS_DEPLOYER: &str = "HasDeployer";
    /// Stage: the deployer reports a failure with this reason, and has not given up (R99).
    pub const DEPLOYMENT_FAILING: &str = "DeploymentFailing";
    /// StageVersion: its vector became the Stage's active one.
    pub const VECTOR_ACTIVATED: &str = "VectorActivated";
    /// VectorDeployment: the workloads are running.
    pub const VECTOR_DEPLOYED: &str = "VectorDeployed";
    /// VectorDeployment: its vector never became active, and the Stage asks for another one (R94).
    pub const SUPERSEDED: &str = "Superseded";
    /// VectorActivation: the Gateway has programmed the planned route.
    pub const ROUTE_PROGRAMMED: &str = "RouteProgrammed";
    /// `VectorMigration`: the migration has finished.
    pub const MIGRATION_SUCCEEDED: &str = "VectorMigrationSucceeded";
}

/// Labels of delivery.
pub mod label {
    /// StageVersion, VectorDeployment, route: the name of the Stage.
    pub const STAGE_NAME: &str = "konfidence.cloud/stage-name";
    /// StageVersion: a hash of the vector.
    pub const VECTOR_REF: &str = "konfidence.cloud/vector-ref";
    /// VectorDeployment: the name of the StageVersion.
    pub const STAGE_VERSION_NAME: &str = "konfidence.cloud/stage-version-name";
    /// Service: the vector id that it belongs to (R8).
    pub const DEPLOYMENT_NAME: &str = "konfidence.cloud/vector-deployment-name";
    /// Service, optional: the uid of the VectorDeployment that it belongs to (R8).
    pub const DEPLOYMENT_UID: &str = "konfidence.cloud/vector-deployment-uid";
    /// `EndpointSlice`: the name of its Service.
    pub const SERVICE_NAME: &str = "kubernetes.io/service-name";
}

/// Annotations of delivery.
pub mod annotation {
    /// Route: the vector id that it serves.
    pub const ACTIVE_DEPLOYMENT: &str = "konfidence.cloud/active-vector-deployment";
    /// Route: the generation of the Stage that asked for that vector.
    pub const STAGE_GENERATION: &str = "konfidence.cloud/stage-generation";
    /// Route: the vector that it serves.
    pub const VECTOR: &str = "konfidence.cloud/vector";
    /// Route: when Konfidence last wrote its `spec`, in RFC 3339 with milliseconds.
    pub const ROUTE_WRITTEN_AT: &str = "konfidence.cloud/route-written-at";
    /// Stage: the id of a vector that may become active although it exposes nothing (R38).
    pub const ALLOW_NO_ROUTES: &str = "konfidence.cloud/allow-no-routes";
    /// Stage: its host names, separated by commas (R100).
    pub const HOSTS: &str = "konfidence.cloud/hosts";
    /// Namespace of a project: the host names that its stages may have, such as `*.bakery.example` (R101).
    pub const ALLOWED_HOSTS: &str = "konfidence.cloud/allowed-hosts";
    /// Namespace of a stage: the only host names that its Ingresses and routes may have, written like the allowed ones (D122).
    pub const BOUND_HOSTS: &str = "konfidence.cloud/bound-hosts";
    /// Namespace of a stage: a hash of the application's objects outside of it, which the set-up file has applied (D126).
    pub const CLUSTER_OBJECTS: &str = "konfidence.cloud/cluster-objects";
    /// Service: the name of the result that it is (R8).
    pub const RESULT: &str = "konfidence.cloud/deployment-result";
    /// Service: the component of that result; `default` if absent (R8).
    pub const COMPONENT: &str = "konfidence.cloud/artifact-component";
    /// Service: `true` exposes the result (R9).
    pub const INGRESS: &str = "konfidence.cloud/ingress";
    /// Service: the name or number of the exposed port (R9).
    pub const INGRESS_PORT: &str = "konfidence.cloud/ingress-port";
    /// Service: `strip` removes the result's path element from requests (R9).
    pub const INGRESS_REWRITE: &str = "konfidence.cloud/ingress-rewrite";

    /// Service: the path at which its result is served, such as `/` or `/api/v1` (G50).
    pub const INGRESS_PATH: &str = "konfidence.cloud/ingress-path";
}
