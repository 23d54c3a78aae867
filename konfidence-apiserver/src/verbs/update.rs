//! The `update` verb, and the write path that patches share with it.

use konfidence_sdk_core::store::engine::{Document, Scope, WriteEffect};
use serde_json::Value;

use super::prepare;
use super::{create, read_modify_write, shape};
use crate::apply;
use crate::field::FieldError;
use crate::json::text;
use crate::reply::Reply;
use crate::request::Call;
use crate::resource::Resource;
use crate::state::Api;
use crate::status::{ApiError, ApiResult};

pub(super) fn run(api: &Api, call: &Call, name: &str) -> ApiResult<Reply> {
    let resource = &call.target.resource;
    let decoded = prepare::read(call)?;
    let mut object = decoded.value;
    prepare::check_named(&object)?;
    prepare::fit_to_path(call, &mut object, Some(name))?;
    prepare::decode(call, &mut object, &decoded.duplicates).map_err(ApiError::bad_request)?;
    let present = super::collection(resource)?.get(call.target.namespace(), name);
    if present.is_none() && creates_on_update(resource) {
        check_version(resource, name, &object, false)?;
        if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
            // The version is no precondition for an object that does not exist.
            metadata.remove("resourceVersion");
        }
        return create::finish(api, call, object, Some(&create::manager(call, false)));
    }
    let conditional = resource.custom || matches!(resource.kind.as_str(), "Lease" | "CustomResourceDefinition");
    if let Some(present) = present {
        let uid = text(&object, "/metadata/uid");
        if !uid.is_empty() && uid != present.uid() {
            return Err(ApiError::conflict(resource, name, &format!("its uid is {}, not {uid}", present.uid())));
        }
        check_version(resource, name, &object, conditional)?;
    }
    replace(api, call, name, |_| Ok(object.clone()))
}

/// Checks that the resourceVersion is a number, and that it is set if updates of the kind are `conditional`.
fn check_version(resource: &Resource, name: &str, object: &Value, conditional: bool) -> ApiResult<()> {
    let version = super::list::version(text(object, "/metadata/resourceVersion")).map_err(ApiError::untyped)?;
    if conditional && version.unwrap_or_default() == 0 {
        let error = FieldError::invalid("metadata.resourceVersion", 0, "must be specified for an update");
        return Err(ApiError::invalid(&resource.group, &resource.plural, name, &[error]));
    }
    Ok(())
}

/// Reports whether an update creates a missing object.
fn creates_on_update(resource: &Resource) -> bool {
    matches!(resource.kind.as_str(), "Lease" | "Event") && !resource.custom
}

/// Replaces an object by what `next` derives from its current state, and records the manager of the changed fields.
pub(super) fn replace(
    api: &Api,
    call: &Call,
    name: &str,
    next: impl Fn(&Value) -> ApiResult<Value>,
) -> ApiResult<Reply> {
    let resource = &call.target.resource;
    let manager = create::manager(call, false);
    change(api, call, name, |old| {
        let mut wanted = next(old)?;
        prepare::keep(call, &mut wanted, old);
        super::hooks::before_update(resource, call.target.subresource.as_deref(), &mut wanted, old);
        apply::track(old, &mut wanted, &resource.ownership, &manager, api.clock.now());
        Ok(wanted)
    })
}

/// Validates and writes the state that `next` returns.
pub(super) fn change(
    api: &Api,
    call: &Call,
    name: &str,
    next: impl Fn(&Value) -> ApiResult<Value>,
) -> ApiResult<Reply> {
    let resource = &call.target.resource;
    let status = call.target.is_status();
    let scope = if status { Scope::Status } else { Scope::Main };
    let checked = |current: &Document| -> ApiResult<Value> {
        let old = resource.show(current.json());
        let mut wanted = next(&old)?;
        check_preconditions(resource, name, &wanted, current)?;
        prepare::check(call, &wanted, Some(&old))?;
        prepare::settle(resource, &mut wanted);
        if let Some(Value::Object(metadata)) = wanted.get_mut("metadata") {
            // An empty version and version 0 mean the current one.
            metadata.insert("resourceVersion".into(), current.resource_version().into());
        }
        Ok(wanted)
    };
    if call.params.dry_run {
        let current = super::read(&call.target, name)?;
        let mut wanted = checked(&current)?;
        count_generation(resource, &mut wanted, &resource.show(current.json()), status);
        return shape::one(call, wanted, api.clock.now());
    }
    let _whole = super::hooks::whole(api, resource);
    let mut last = None;
    let written = read_modify_write(&call.target, name, scope, |current| {
        let wanted = checked(current)?;
        last = wanted.pointer("/metadata/deletionTimestamp").map(|_| wanted.clone());
        Ok(resource.store(wanted))
    })?;
    super::hooks::written(api, resource, &written);
    if let Some(last) = last.filter(|_| written.outcome == WriteEffect::Removed) {
        // The write removed the last finalizer, and with it the object; the response shows the written state.
        return shape::one(call, last, api.clock.now());
    }
    shape::stored(call, &written.object, api.clock.now())
}

/// Increments the generation as the engine would, for a dry run.
fn count_generation(resource: &Resource, wanted: &mut Value, old: &Value, status: bool) {
    let counts = resource.counts_generations();
    let content = |object: &Value| {
        let mut object = object.clone();
        if let Value::Object(fields) = &mut object {
            fields.retain(|name, _| name != "metadata" && !(resource.status && name == "status"));
        }
        object
    };
    if counts && !status && content(wanted) != content(old) {
        let generation = old.pointer("/metadata/generation").and_then(Value::as_i64).unwrap_or_default();
        wanted["metadata"]["generation"] = (generation + 1).into();
    }
}

fn check_preconditions(resource: &Resource, name: &str, wanted: &Value, current: &Document) -> ApiResult<()> {
    let uid = text(wanted, "/metadata/uid");
    if !uid.is_empty() && uid != current.uid() {
        let error = FieldError::invalid("metadata.uid", uid, "field is immutable");
        return Err(ApiError::invalid(&resource.group, &resource.kind, name, &[error]));
    }
    let version = text(wanted, "/metadata/resourceVersion");
    if !matches!(version, "" | "0") && version != current.resource_version() {
        return Err(ApiError::stale(resource, name));
    }
    Ok(())
}
