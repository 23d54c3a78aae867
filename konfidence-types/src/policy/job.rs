//! The Job of Kubernetes, as far as a check reads it.

use kube::CustomResource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::gateway::Reported;

/// The `spec` of a [`Job`], which is copied from a template.
#[derive(CustomResource, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[kube(group = "batch", version = "v1", kind = "Job", namespaced, status = "JobStatus", schema = "disabled")]
#[kube(derive = "PartialEq", doc = "Pods that run to completion.")]
#[non_exhaustive]
pub struct JobSpec {
    /// All fields.
    #[serde(flatten)]
    pub fields: Map<String, Value>,
}

/// The `status` of a [`Job`].
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(default)]
#[non_exhaustive]
pub struct JobStatus {
    /// `Complete` or `Failed`, among others.
    pub conditions: Vec<Reported>,
    /// Number of pods that have succeeded.
    pub succeeded: i32,
    /// Number of pods that are running.
    pub ready: i32,
}
