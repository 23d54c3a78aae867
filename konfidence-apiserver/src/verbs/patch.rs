//! The `patch` verb: JSON patch, merge patch, strategic merge patch, and server-side apply.

use serde_json::{Value, json};

use super::{create, prepare, update, validate};
use crate::apply;
use crate::crd::within;
use crate::field::FieldError;
use crate::json::text;
use crate::patch::{self, strategic};
use crate::reply::Reply;
use crate::request::{Call, body};
use crate::resource::Resource;
use crate::schema::Schema;
use crate::state::Api;
use crate::status::{ApiError, ApiResult};

const JSON: &str = "application/json-patch+json";
const MERGE: &str = "application/merge-patch+json";
const STRATEGIC: &str = "application/strategic-merge-patch+json";
const APPLY: &str = "application/apply-patch+yaml";

pub(super) fn run(api: &Api, call: &Call, name: &str) -> ApiResult<Reply> {
    let resource = &call.target.resource;
    let media_type = body::media_type(&call.headers);
    if media_type == APPLY {
        return run_apply(api, call, name);
    }
    if call.params.force.is_some() {
        let error = FieldError::forbidden("force", "may not be specified for non-apply patch");
        return Err(ApiError::invalid_options("PatchOptions", &[error]));
    }
    if !(media_type == JSON || media_type == MERGE || media_type == STRATEGIC && !resource.custom) {
        return Err(ApiError::unsupported_media_type(&[JSON, MERGE, APPLY]));
    }
    // A missing object takes precedence over a malformed patch.
    super::read(&call.target, name)?;
    let patch = body::json(&call.body)?;
    let duplicates = if media_type == JSON { &[] } else { patch.duplicates.as_slice() };
    update::replace(api, call, name, |old| {
        let mut wanted = old.clone();
        match (media_type.as_str(), &patch.value) {
            (JSON, operations) => patch::json::apply(operations, &mut wanted)?,
            (MERGE, Value::Object(_)) => json_patch::merge(&mut wanted, &patch.value),
            (STRATEGIC, Value::Object(_)) => merge_strategically(resource, &patch.value, &mut wanted)?,
            (STRATEGIC, Value::Null) => {}
            _ => return Err(ApiError::bad_request("a merge patch must be an object")),
        }
        prepare::check_kind(resource, &wanted).map_err(ApiError::invalid_patch)?;
        prepare::check_named(&wanted)?;
        prepare::fit_to_path(call, &mut wanted, Some(name))?;
        prepare::decode(call, &mut wanted, duplicates).map_err(ApiError::invalid_patch)?;
        Ok(wanted)
    })
}

fn merge_strategically(resource: &Resource, patch: &Value, object: &mut Value) -> ApiResult<()> {
    strategic::apply(patch, object)?;
    Schema::normalize_integers(object);
    if let Some(why) = validate::undecodable(resource, object) {
        return Err(ApiError::invalid_patch(why));
    }
    // kube-apiserver converts the result to the resource's type, whatever type the patch names.
    object["apiVersion"] = json!(resource.api_version());
    object["kind"] = json!(resource.kind);
    Ok(())
}

/// Runs a server-side apply, which creates the object if it does not exist.
fn run_apply(api: &Api, call: &Call, name: &str) -> ApiResult<Reply> {
    let resource = &call.target.resource;
    if !resource.verbs.contains(&"create") {
        // For an apply, kubectl prints nothing but this message.
        let refusal = ApiError::method_not_allowed();
        let message = format!("{}: it stores no {}, so {name} is not applied", refusal.message, resource.kind);
        return Err(ApiError { message, ..refusal });
    }
    if call.target.subresource.is_some() {
        super::read(&call.target, name)?;
    }
    if call.params.field_manager.is_empty() {
        let error = FieldError::required("fieldManager", "is required for apply patch");
        return Err(ApiError::invalid_options("PatchOptions", &[error]));
    }
    let decoded = body::yaml(&call.body)?;
    prepare::report_fields(call, &decoded.duplicates, &[]).map_err(ApiError::bad_request)?;
    let mut config = decoded.value;
    if text(&config, "/apiVersion") != resource.api_version() || text(&config, "/kind") != resource.kind {
        return Err(ApiError::bad_request(prepare::expected_kind(resource)));
    }
    prepare::fit_to_path(call, &mut config, Some(name))?;
    if config.pointer("/metadata/managedFields").is_some_and(|managed| !managed.is_null()) {
        return Err(ApiError::bad_request("metadata.managedFields must be nil"));
    }
    let misfit = |why: &str| ApiError::untyped(format!("{} {name:?} cannot be applied: {why}", resource.kind));
    let applied = &config;
    let schemas = within::schema_of_schemas(resource).into_iter().flat_map(|schema| {
        let strict = within::all(applied).into_iter().filter(|inner| !inner.is_outermost && !inner.is_lenient);
        strict.filter_map(move |inner| {
            let value = applied.pointer(&inner.pointer)?;
            Some((inner.path, value, schema))
        })
    });
    if let Some(why) = apply::misfit(&config, &resource.ownership, schemas) {
        return Err(misfit(&why));
    }
    prepare::prune_schemas(resource, &mut config);
    let undecodable = if resource.custom { None } else { validate::undecodable(resource, &config) };
    let check_types = || undecodable.as_deref().map_or(Ok(()), |why| Err(misfit(why)));
    let manager = create::manager(call, true);
    let force = call.params.force.unwrap_or_default();
    restrict_to_endpoint(call, &mut config);

    let reply = update::change(api, call, name, |old| {
        let mut wanted = apply::apply(old, &config, &resource.ownership, &manager, force, api.clock.now())?;
        // A conflict takes precedence over a type error.
        check_types()?;
        complete(resource, &mut wanted);
        prepare::keep(call, &mut wanted, old);
        super::hooks::before_update(resource, call.target.subresource.as_deref(), &mut wanted, old);
        Ok(wanted)
    });
    match reply {
        Err(error) if error.code == 404 && call.target.subresource.is_none() => {
            check_types()?;
            create_by_apply(api, call, name, &config, &manager)
        }
        reply => reply,
    }
}

fn create_by_apply(api: &Api, call: &Call, name: &str, config: &Value, manager: &apply::Manager) -> ApiResult<Reply> {
    let resource = &call.target.resource;
    if !text(config, "/metadata/uid").is_empty() {
        return Err(ApiError::conflict(resource, name, "the applied object has a uid, but does not exist"));
    }
    let mut object =
        apply::apply(&resource.empty_object(), config, &resource.ownership, manager, true, api.clock.now())?;
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        // The version is no precondition for an object that does not exist.
        metadata.remove("resourceVersion");
    }
    complete(resource, &mut object);
    create::finish(api, call, object, None)
}

/// Applies defaults. A `null` without a default is dropped from a built-in kind and kept in a custom resource.
fn complete(resource: &Resource, object: &mut Value) {
    if !resource.custom {
        resource.schema.drop_nulls(object);
    }
    resource.schema.default(object);
    prepare::drop_empty_metadata(object);
}

/// Drops what the endpoint does not write: the status on the main one, everything else on `/status`.
fn restrict_to_endpoint(call: &Call, config: &mut Value) {
    let resource = &call.target.resource;
    let Value::Object(fields) = config else { return };
    if call.target.is_status() {
        fields.retain(|name, _| matches!(name.as_str(), "apiVersion" | "kind" | "metadata" | "status"));
        if let Some(Value::Object(metadata)) = fields.get_mut("metadata") {
            metadata.retain(|name, _| matches!(name.as_str(), "name" | "namespace" | "uid" | "resourceVersion"));
        }
    } else if resource.status {
        fields.remove("status");
    }
}
