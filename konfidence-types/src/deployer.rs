//! What the domain `deployer` reads and writes: its templates, the objects of Flux and Argo CD, and its reasons.
//!
//! Those tools install the definitions. The `spec` of their objects comes from a template and is passed on as it is.

use std::borrow::Cow;

use k8s_openapi::api::apps;
use kube::Resource;
use kube::core::{NamespaceResourceScope, ObjectMeta};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::catalogue::Kind;
use crate::gateway::Reported;
use crate::vocabulary::vocabulary;

/// Label that makes a ConfigMap a template, with the value `true` (R80).
pub const TEMPLATE_LABEL: &str = "konfidence.cloud/deployer-template";
/// Key of a template that holds its objects as YAML documents (R80).
pub const TEMPLATE_KEY: &str = "objects.yaml";
/// Maximum number of objects in a template (R80).
pub const MAX_OBJECTS: usize = 8;

/// The service account of a landscape as which Flux fetches and applies an application (D36).
pub const APPLICATION_ACCOUNT: &str = "konfidence-deployer";
/// Name of the `HelmRelease` or `Kustomization` of an application. The names of its other objects of Flux begin with it.
pub const APPLICATION_OBJECT: &str = "konfidence";
/// Value of the label `konfidence.cloud/managed-by` on those objects.
pub const APPLICATION_MANAGER: &str = "application-controller";
/// Label of the pods and objects that an application has once for each vector. Its value is the suffix of their names (D51).
pub const COPY_LABEL: &str = "konfidence.cloud/copy";

/// Returns the entries of the [catalogue](crate::catalogue) that the deployer adds.
pub(crate) fn kinds() -> Vec<Kind> {
    vec![
        Kind::foreign::<OciRepository>(),
        Kind::foreign::<Kustomization>(),
        Kind::foreign::<HelmRelease>(),
        Kind::foreign::<Application>(),
        Kind::foreign::<Deployment>(),
    ]
}

vocabulary! {
    /// Reasons of `VectorDeployed` that the deployer writes on a VectorDeployment (R82).
    DeployerReason {
        /// `True`: every object of the template is ready.
        VectorDeployed,
        /// `False`: an object is not ready.
        Deploying,
        /// `False`: the template does not exist, or lacks its label.
        TemplateNotFound,
        /// `False`: the template does not parse, or has an object that is not allowed or not served.
        InvalidTemplate,
        /// `False`: the vector cannot be put into the template.
        InvalidVector,
        /// `False`: an object of another owner has the name of one of the template's.
        NameOccupied,
        /// `False`: the API server refuses to create or change an object.
        WriteRefused,
        /// `False`: the template names components, and the vector cannot be read from its registry (R89).
        VectorUnreadable,
        /// `False`: the template names a component that the vector does not have (R89).
        ComponentNotFound,
        /// `False`: Flux or Argo CD has given up on an object, and a user has to act.
        DeploymentStalled,
        /// `False`: the Stage asked for another vector before this one was ready (R94).
        Superseded,
        /// `False`: the landscape cannot hold this Stage's application (D22).
        InvalidLandscape,
        /// `False`: the cluster does not serve the kinds of Flux that an application needs.
        FluxMissing,
        /// `False`: a window or a freeze holds the update of an application (D41).
        WaitingForPolicy,
        /// `False`: the stores of an application are being created, or a migration runs.
        Migrating,
        /// `False`: the application is being updated to this vector.
        Updating,
        /// `False`: this is the active vector, and a newer one has taken its place.
        Replaced,
        /// `False`: this is the active vector, and the application is being returned to it.
        Returning,
        /// `False`: the update to this vector was aborted.
        UpdateFailed,
        /// `False`: what the pods of a vector need in order to run side by side is being created.
        Preparing,
        /// `False`: those pods are starting.
        Starting,
        /// `False`: this is the active vector, and the return to it has failed. The message has the remedy.
        ReturnFailed,
        /// `False`: the migration of an earlier vector still runs.
        WaitingForMigration,
        /// `False`: the git repository cannot be read or written, or a field is not usable.
        GitFailed,
        /// `False`: another writer has changed a version in git, and a person has to adopt or overwrite it.
        ChangedInGit,
        /// `False`: the vector's pull request is open.
        WaitingForMerge,
        /// `False`: git has the vector, and Argo CD or Flux has not begun to apply it, or is paused.
        WaitingForSync,
        /// `False`: git has the vector and all is healthy, but nothing shows the new version.
        Unconfirmed,
        /// `Unknown`: a cluster of the stage does not answer, or refuses its token.
        ClusterUnreachable,
        /// `False`: the vector is not committed, because of what has happened since its promotion. The message has the remedy.
        Held,
    }
}

vocabulary! {
    /// Reasons of the deployer's events. They are about a VectorDeployment unless they say otherwise.
    DeployerEvent {
        /// An object of the template was created.
        ObjectCreated,
        /// Every object has become ready.
        VectorDeployed,
        /// Warning: the vector cannot be deployed, or is no longer ready.
        VectorNotDeployed,
        /// Warning: the API server refuses a write.
        WriteRefused,
        /// An object was pinned to a digest, repaired, or changed as its template was (R92).
        ObjectUpdated,
        /// Warning: an object is suspended, so its workloads would outlast the vector (R93).
        ObjectSuspended,
        /// Warning, about the Stage: a vector was retired while an object was suspended (R93).
        WorkloadsLeftBehind,
        /// About the Stage: a migration of an application has succeeded.
        MigrationSucceeded,
        /// Warning, about the Stage: an update in place has failed.
        RolloutAborted,
        /// Warning, about the Stage: the application no longer has these objects, which may hold data and stay.
        ObjectsKept,
        /// Warning, about the Stage: it was deleted, and its application keeps running.
        ApplicationLeftRunning,
        /// About the Stage: a store was stopped before its successor starts, or a pod or a Job that cannot start was deleted.
        WorkloadStopped,
    }
}

/// A Deployment of Kubernetes, as far as its capacity is concerned.
#[doc(hidden)]
#[derive(Resource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[resource(inherit = apps::v1::Deployment)]
#[serde(default)]
#[non_exhaustive]
pub struct Deployment {
    pub metadata: ObjectMeta,
    pub spec: DeploymentSpec,
    pub status: DeploymentStatus,
}

#[doc(hidden)]
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct DeploymentSpec {
    pub replicas: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<PodTemplate>,
}

#[doc(hidden)]
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct PodTemplate {
    pub metadata: ObjectMeta,
}

#[doc(hidden)]
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct DeploymentStatus {
    pub replicas: i32,
    pub updated_replicas: i32,
    pub ready_replicas: i32,
    pub conditions: Vec<Reported>,
}

/// An object of Flux or Argo CD that runs a vector, or fetches it.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Workload {
    /// Group and version of its kind.
    pub api_version: String,
    /// Name of its kind.
    pub kind: String,
    /// Name, owner and generation.
    pub metadata: ObjectMeta,
    /// What the template says.
    pub spec: Value,
    /// What the tool reports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<WorkloadStatus>,
}

/// The fields of a status by which Flux and Argo CD report readiness.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct WorkloadStatus {
    /// Flux: `Ready` and others. Argo CD: errors and warnings, which have no `status`.
    pub conditions: Vec<Reported>,
    /// Flux: the generation that it has reconciled last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// Flux: the revision of the source that a `Kustomization` has tried last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_attempted_revision: Option<Box<str>>,
    /// Flux: the digest of the chart that a `HelmRelease` has tried last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_attempted_revision_digest: Option<Box<str>>,
    /// Flux: the digest of the values that a `HelmRelease` has tried last, with those from Secrets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_attempted_config_digest: Option<Box<str>>,
    /// Flux: the generation of a `HelmRelease` that it has tried last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_attempted_generation: Option<i64>,
    /// Flux: the number of failed actions of Helm for that generation.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failures: Option<i64>,
    /// Argo CD: whether the cluster has the wanted manifests.
    pub sync: Assessment,
    /// Argo CD: the health of the deployed objects.
    pub health: Assessment,
    /// Flux: what a source has fetched, with its `revision`.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub artifact: Value,
    /// Flux: the `entries` of all objects that it has applied.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub inventory: Value,
    /// Argo CD: the `phase` and the `message` of the last sync, which includes its hooks.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub operation_state: Value,
}

/// A verdict of Argo CD.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct Assessment {
    /// A word such as `Synced`, `Healthy` or `Degraded`. Empty: there is no verdict yet.
    pub status: String,
    /// Details for users.
    pub message: String,
    /// Of a sync: the digest that the source was resolved to.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub revision: String,
    /// Of a sync: the `source` that the verdict is about. It lags behind the spec.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub compared_to: Value,
}

/// Defines a kind whose objects are [`Workload`]s.
macro_rules! workload {
    ($(#[$doc:meta])* $name:ident: $group:literal, $version:literal, $kind:literal, $plural:literal) => {
        $(#[$doc])*
        #[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
        #[serde(transparent)]
        pub struct $name(Workload);

        impl From<Workload> for $name {
            fn from(workload: Workload) -> Self {
                Self(workload)
            }
        }

        impl AsRef<Workload> for $name {
            fn as_ref(&self) -> &Workload {
                &self.0
            }
        }

        impl AsMut<Workload> for $name {
            fn as_mut(&mut self) -> &mut Workload {
                &mut self.0
            }
        }

        impl Resource for $name {
            type DynamicType = ();
            type Scope = NamespaceResourceScope;

            fn kind((): &()) -> Cow<'_, str> {
                $kind.into()
            }

            fn group((): &()) -> Cow<'_, str> {
                $group.into()
            }

            fn version((): &()) -> Cow<'_, str> {
                $version.into()
            }

            fn plural((): &()) -> Cow<'_, str> {
                $plural.into()
            }

            fn meta(&self) -> &ObjectMeta {
                &self.0.metadata
            }

            fn meta_mut(&mut self) -> &mut ObjectMeta {
                &mut self.0.metadata
            }
        }
    };
}

workload! {
    /// Flux: an artifact in an OCI registry.
    OciRepository: "source.toolkit.fluxcd.io", "v1", "OCIRepository", "ocirepositories"
}
workload! {
    /// Flux: manifests that are applied from a source.
    Kustomization: "kustomize.toolkit.fluxcd.io", "v1", "Kustomization", "kustomizations"
}
workload! {
    /// Flux: a release of a Helm chart.
    HelmRelease: "helm.toolkit.fluxcd.io", "v2", "HelmRelease", "helmreleases"
}
workload! {
    /// Argo CD: manifests or a chart that are synchronized from a source.
    Application: "argoproj.io", "v1alpha1", "Application", "applications"
}
