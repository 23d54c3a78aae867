//! The API's verbs, one file each.
//!
//! A write is computed from the state that was read and is conditional on that state's revision; if the object changed
//! meanwhile, it is computed again. Writes are therefore atomic, and no validation runs under the engine's lock.

mod create;
mod delete;
mod get;
mod hooks;
mod list;
mod patch;
mod prepare;
mod review;
mod shape;
mod update;
mod validate;
mod watch;

use std::sync::Arc;

use http::Method;
use konfidence_sdk::store::Precondition;
use konfidence_sdk_core::store::engine::{Collection, Document, EngineError, Scope, WriteResult};
use serde_json::Value;

use crate::builtin;
use crate::field::FieldError;
use crate::reply::Reply;
use crate::request::path::Target;
use crate::request::{Call, body};
use crate::resource::Resource;
use crate::state::Api;
use crate::status::{ApiError, ApiResult};

/// Maximum estimated steps of CEL evaluation on an async worker; they take some milliseconds.
const MAX_INLINE_STEPS: usize = 20_000;

/// Maximum size of a list that is serialized on an async worker, in bytes.
const MAX_INLINE_LIST: usize = 512 << 10;

/// Runs a request.
pub(crate) fn run(api: &Arc<Api>, method: &Method, call: &Call) -> ApiResult<Reply> {
    let target = &call.target;
    let resource = &target.resource;
    if resource.collection.is_none() {
        let is_create = *method == Method::POST && target.name.is_none();
        return if is_create { review::run(api, call) } else { Err(ApiError::method_not_allowed()) };
    }
    if resource.is_builtin("Event") {
        builtin::events::expire(api, resource);
    }
    let part = target.subresource.as_deref();
    // The path across all namespaces is read-only.
    let everywhere = resource.namespaced && target.namespace.is_none();
    let is_namespaces = resource.is_builtin("Namespace");
    let offered = |verb: &str| resource.verbs.contains(&verb);
    match (method.as_str(), target.name.as_deref()) {
        ("GET" | "HEAD", None) if call.params.watch => watch::run(api, call),
        ("GET" | "HEAD", None) => list::run(api, call),
        ("GET" | "HEAD", Some(name)) if part != Some("finalize") => get::run(api, call, name),
        ("POST", None) if !everywhere && offered("create") => create::run(api, call),
        // For custom resources kube-apiserver routes by method alone.
        ("POST", Some(_)) if resource.custom && part.is_none() => create::run(api, call),
        ("PUT" | "PATCH", None) if resource.custom => Err(ApiError::bad_request("name must be provided")),
        ("DELETE", None) if !everywhere && !is_namespaces && offered("deletecollection") => {
            delete::collection(api, call)
        }
        ("DELETE", Some(name)) if part.is_none() && offered("delete") => delete::one(api, call, name),
        ("PUT", Some(name)) if offered("update") => update::run(api, call, name),
        ("PATCH", Some(name)) if part != Some("finalize") && offered("patch") => patch::run(api, call, name),
        _ => Err(ApiError::method_not_allowed()),
    }
}

/// The objects that a list, a watch or the deletion of a collection goes through.
#[derive(Clone, Copy, Default)]
pub(crate) struct Page {
    /// Their size in memory, in bytes.
    pub(crate) size: usize,
    /// Whether the response holds all of them.
    pub(crate) is_returned: bool,
}

impl Page {
    /// Returns the page of a request; it is empty for other verbs.
    pub(crate) fn of(method: &Method, call: &Call) -> Self {
        let (target, params) = (&call.target, &call.params);
        let stored = target.resource.collection.as_ref().filter(|_| target.name.is_none());
        let Some(stored) = stored.filter(|_| matches!(method.as_str(), "GET" | "HEAD" | "DELETE")) else {
            return Self::default();
        };
        // A watch has no pages, and a selector may visit all objects to fill one.
        let is_returned = !params.watch && params.label_selector.is_empty() && params.field_selector.is_empty();
        let limit = usize::try_from(params.limit).ok().filter(|limit| is_returned && *limit > 0);
        let after = limit.and_then(|_| list::parse_token(&params.continue_token));
        let after = after.as_ref().map(|(_, namespace, name)| (namespace.as_str(), name.as_str()));
        let size = stored.page_size(target.namespace.as_deref(), after, limit.unwrap_or(usize::MAX));
        Self { size, is_returned }
    }

    /// Reports whether the request would block an async worker.
    pub(crate) fn is_long(self) -> bool {
        self.size > MAX_INLINE_LIST
    }
}

/// Returns the stored object that a request names.
pub(crate) fn stored(call: &Call) -> Option<Arc<Document>> {
    let target = &call.target;
    target.resource.collection.as_ref()?.get(target.namespace(), target.name.as_deref()?)
}

/// Reports whether a write with a small body would block an async worker: it compiles a definition, expands YAML
/// aliases, or evaluates many rules over long lists.
pub(crate) fn takes_long(call: &Call, stored: Option<&Document>) -> bool {
    let resource = &call.target.resource;
    resource.group == builtin::APIEXTENSIONS
        || body::may_expand(&call.headers, &call.body)
        || resource.schema.estimate_iterations(|| {
            let entries = call.body.iter().filter(|byte| matches!(byte, b',' | b'\n')).count() + 1;
            entries + stored.map_or(0, |stored| crate::schema::entries(stored.json()))
        }) > MAX_INLINE_STEPS
}

/// Returns the stored objects of a resource.
fn collection(resource: &Resource) -> ApiResult<&Collection> {
    resource.collection.as_ref().ok_or_else(ApiError::method_not_allowed)
}

/// Returns the latest state of an object, even if it is not committed yet.
fn read(target: &Target, name: &str) -> ApiResult<Arc<Document>> {
    collection(&target.resource)?
        .get(target.namespace(), name)
        .ok_or_else(|| ApiError::not_found(&target.resource, name))
}

/// Why a conditional replacement did not happen.
enum Refused {
    /// The object changed since it was read.
    Changed,
    Engine(EngineError),
}

impl From<EngineError> for Refused {
    fn from(error: EngineError) -> Self {
        Self::Engine(error)
    }
}

/// Reads an object, computes its next state, writes it if the object is still what was read, and otherwise starts over.
fn read_modify_write(
    target: &Target,
    name: &str,
    scope: Scope,
    mut next: impl FnMut(&Document) -> ApiResult<Value>,
) -> ApiResult<WriteResult> {
    let collection = collection(&target.resource)?;
    loop {
        let current = read(target, name)?;
        let wanted = next(&current)?;
        let decoded = target.resource.decode(current.json());
        let written = collection.update_decoded(target.namespace(), name, &Precondition::NONE, scope, |present| {
            if present.revision() == current.revision() { Ok((decoded, wanted)) } else { Err(Refused::Changed) }
        });
        match written {
            Ok(written) => return Ok(written),
            Err(Refused::Changed) => {}
            Err(Refused::Engine(error)) => return Err(engine_error(&target.resource, name, error)),
        }
    }
}

/// Converts an engine error to an API error.
fn engine_error(resource: &Resource, name: &str, error: EngineError) -> ApiError {
    match error {
        EngineError::NotFound => ApiError::not_found(resource, name),
        EngineError::AlreadyExists => ApiError::already_exists(resource, name),
        EngineError::Conflict { .. } => ApiError::stale(resource, name),
        EngineError::Refused { fields } => {
            let errors: Vec<_> =
                fields.into_iter().map(|error| FieldError::forbidden(error.field, error.message)).collect();
            ApiError::invalid(&resource.group, &resource.kind, name, &errors)
        }
        EngineError::Expired { asked, oldest } => {
            ApiError::expired(format!("too old resource version: {asked} ({oldest})"))
        }
        EngineError::Ahead { asked, present } => ApiError::too_large_version(asked, present),
        error @ EngineError::Unavailable { .. } => {
            ApiError::new(503, "ServiceUnavailable", error.to_string()).retryable()
        }
        other => ApiError::internal(other),
    }
}
