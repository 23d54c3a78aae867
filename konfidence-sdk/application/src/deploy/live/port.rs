//! The port to the objects of a stage's namespace.

use std::fmt::Debug;

use futures::future::BoxFuture;
use kube::core::ApiResource;
use serde_json::Value;

use crate::format::StagePlan;

/// An API server, to which each request is sent as the service account `konfidence-deployer` of the request's landscape.
///
/// Konfidence's controllers impersonate that account. Without this port, a release is judged by the stored vectors alone.
pub trait LiveObjects: Debug + Send + Sync {
    /// Sends one request, and returns the body of the answer.
    fn send<'a>(&'a self, request: &'a LiveRequest) -> BoxFuture<'a, Result<Value, LiveError>>;

    /// Returns whether pods run there. If not, as in `konfidence dev`, the stored vector stands for what runs (D188).
    fn runs_workloads(&self) -> bool {
        true
    }
}

/// Where the objects of a stage are, and where the account is that reads them.
#[derive(Clone, Debug, PartialEq)]
pub struct Place {
    pub(in crate::deploy) landscape: String,
    pub(in crate::deploy) namespace: String,
}

impl Place {
    pub(in crate::deploy) fn of(plan: &StagePlan) -> Self {
        Self { landscape: plan.landscape().into(), namespace: plan.namespace.clone() }
    }
}

/// A request about one object, or about all of a kind.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct LiveRequest {
    /// That of the object, unless that has none.
    pub namespace: String,
    /// That of the account. It is the same, unless the application shares its namespace.
    pub landscape_namespace: String,
    /// Whether the kind has no namespace.
    pub is_cluster_wide: bool,
    /// The kind.
    pub resource: ApiResource,
    /// Empty for a list.
    pub name: String,
    /// What is done.
    pub verb: LiveVerb,
}

/// What a [`LiveRequest`] does.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum LiveVerb {
    /// Reads the object.
    Get,
    /// Reads all objects of the kind.
    List,
    /// Sends this JSON merge patch, which has the version that it is conditional on.
    Patch(Value),
    /// Deletes the object gracefully, and its dependents in the background, if it has this uid and this resource version.
    Delete(String, String),
    /// Applies this object on the server, with this field manager and without force.
    Apply(Value, &'static str),
    /// Does the same with force, and as a dry run.
    Try(Value, &'static str),
    /// Creates this `SelfSubjectAccessReview`, which stores nothing.
    Review(Value),
}

/// A refusal of the server, or the lack of an answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct LiveError {
    /// The HTTP status, or 0 if there was no answer.
    pub code: u16,
    /// The server's text, which may quote values.
    pub message: String,
    /// The paths of the fields that it names as invalid.
    pub fields: Vec<String>,
}

impl LiveRequest {
    pub(super) fn new(place: &Place, resource: ApiResource, name: &str, verb: LiveVerb) -> Self {
        let Place { landscape: landscape_namespace, namespace } = place.clone();
        Self { namespace, landscape_namespace, is_cluster_wide: false, resource, name: name.into(), verb }
    }
}

impl LiveError {
    /// Returns one with these fields.
    pub fn new(code: u16, message: String, fields: Vec<String>) -> Self {
        Self { code, message, fields }
    }

    /// Returns whether the same request may succeed soon.
    pub(crate) fn is_transient(&self) -> bool {
        !(400..500).contains(&self.code) || matches!(self.code, 401 | 408 | 429)
    }
}
