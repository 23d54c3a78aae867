//! The `list` verb: selectors, pages and versions.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use konfidence_sdk_core::store::engine::{Document, EngineError, Listing};
use serde_json::{Value, json};

use super::{engine_error, shape};
use crate::field::FieldError;
use crate::reply::Reply;
use crate::request::Call;
use crate::request::params::Params;
use crate::selector::Selection;
use crate::state::Api;
use crate::status::{ApiError, ApiResult};

pub(super) fn run(api: &Api, call: &Call) -> ApiResult<Reply> {
    let selected = select(call)?;
    shape::list(call, selected.objects, selected.metadata, api.clock.now())
}

/// The items and metadata of a list.
pub(super) struct Selected {
    pub(super) objects: Vec<Arc<Document>>,
    pub(super) metadata: Value,
}

/// Returns one page of the objects that a request selects.
pub(super) fn select(call: &Call) -> ApiResult<Selected> {
    let (params, target) = (&call.params, &call.target);
    let selection = Selection::of(&target.resource, &params.label_selector, &params.field_selector)?;
    let (listing, after) = start(call)?;
    let mut left = listing
        .items
        .into_iter()
        .filter(|object| after.as_ref().is_none_or(|after| (object.namespace(), object.name()) > (&after.0, &after.1)));
    let selects = |object: &Arc<Document>| selection.matches(&target.resource, object.json());
    let mut metadata = json!({"resourceVersion": listing.revision.to_string()});
    let limit = usize::try_from(params.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    let objects: Vec<_> = left.by_ref().filter(selects).take(limit).collect();
    // A full page is continued if any object follows, selected or not.
    let remaining = left.count();
    if let Some(last) = objects.last().filter(|_| remaining > 0) {
        let token = json!([listing.revision, last.namespace(), last.name()]);
        metadata["continue"] = URL_SAFE_NO_PAD.encode(token.to_string()).into();
        if selection.is_everything() {
            metadata["remainingItemCount"] = remaining.into();
        }
    }
    Ok(Selected { objects, metadata })
}

/// Returns the objects at the requested version, and the key after which the page starts.
fn start(call: &Call) -> ApiResult<(Listing, Option<(String, String)>)> {
    let (params, target) = (&call.params, &call.target);
    let collection = super::collection(&target.resource)?;
    let namespace = target.namespace.as_deref();
    check_options(params)?;
    let wanted = version(&params.resource_version).map_err(ApiError::bad_request)?;
    if !params.continue_token.is_empty() {
        if wanted.is_some_and(|version| version > 0) {
            return Err(ApiError::bad_request("specifying resource version is not allowed when using continue"));
        }
        let (revision, last_namespace, last_name) =
            parse_token(&params.continue_token).ok_or_else(|| ApiError::bad_request("invalid continue token"))?;
        let listing = collection.list_at(revision, namespace).map_err(|error| match error {
            EngineError::Expired { .. } | EngineError::Ahead { .. } => {
                ApiError::expired("the continue token is too old: list again without it")
            }
            other => engine_error(&target.resource, "", other),
        })?;
        return Ok((listing, Some((last_namespace, last_name))));
    }
    let exact = match params.resource_version_match.as_str() {
        "" => params.limit > 0 && wanted.is_some_and(|version| version > 0),
        other => other == "Exact",
    };
    let wanted = wanted.unwrap_or_default();
    if exact {
        let listing = collection.list_at(wanted, namespace);
        return listing.map(|listing| (listing, None)).map_err(|error| engine_error(&target.resource, "", error));
    }
    let listing = collection.list_published(namespace);
    if wanted > listing.revision {
        return Err(ApiError::too_large_version(wanted, listing.revision));
    }
    Ok((listing, None))
}

/// Parses a continue token: the revision of the list, and namespace and name of the last object that was returned.
pub(super) fn parse_token(token: &str) -> Option<(u64, String, String)> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token).ok()?).ok()
}

/// Refuses contradictory options.
fn check_options(params: &Params) -> ApiResult<()> {
    let mut errors = Vec::new();
    let is_valid = match (params.resource_version_match.as_str(), params.resource_version.as_str()) {
        ("", _) => true,
        (_, "") | ("Exact", "0") => false,
        (other, _) => matches!(other, "Exact" | "NotOlderThan") && params.continue_token.is_empty(),
    };
    if !is_valid {
        let why = "must be NotOlderThan with a resourceVersion or Exact with one above 0, and excludes continue";
        errors.push(FieldError::forbidden("resourceVersionMatch", why));
    }
    if params.send_initial_events.is_some() {
        errors.push(FieldError::forbidden("sendInitialEvents", "sendInitialEvents is forbidden for list"));
    }
    if errors.is_empty() { Ok(()) } else { Err(ApiError::invalid_options("ListOptions", &errors)) }
}

/// Parses a resourceVersion; `None` if it is empty.
pub(super) fn version(text: &str) -> Result<Option<u64>, String> {
    if text.is_empty() {
        return Ok(None);
    }
    text.parse().map(Some).map_err(|_| format!("the resourceVersion {text:?} is not a number"))
}
