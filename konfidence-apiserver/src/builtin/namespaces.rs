//! Namespace lifecycle: admission of new objects, and deletion of the contents before the namespace itself.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::select_all;
use konfidence_sdk::store::Precondition;
use konfidence_sdk_core::store::engine::{Collection, EngineError, Scope, WriteEffect, WriteResult};
use serde_json::{Value, json};

use crate::apply::{self, Manager};
use crate::json::{list, seconds, text};
use crate::request::Call;
use crate::resource::{Resource, View};
use crate::state::Api;
use crate::status::{ApiError, ApiResult};

/// Delay before the contents of a deleted namespace are removed.
const SWEEP_DELAY: Duration = Duration::from_secs(3);

/// Delay between a change in a terminating namespace and the next sweep.
const RESWEEP_DELAY: Duration = Duration::from_secs(2);

/// Returns whether deleting the namespace is forbidden.
pub(crate) fn is_protected(name: &str) -> bool {
    matches!(name, "default" | "kube-system" | "kube-public")
}

/// Sets the immutable label with the namespace's name.
pub(crate) fn label(namespace: &mut Value) {
    let name = text(namespace, "/metadata/name").to_owned();
    if !name.is_empty()
        && let Some(metadata) = namespace.get_mut("metadata").and_then(Value::as_object_mut)
    {
        let labels = metadata.entry("labels").or_insert_with(|| json!({}));
        labels["kubernetes.io/metadata.name"] = name.into();
    }
}

/// Adds the finalizer that keeps a namespace until it is empty. It has no field manager.
pub(crate) fn hold(namespace: &mut Value) {
    let mut finalizers = list(namespace, "/spec/finalizers").to_vec();
    if !finalizers.iter().any(|one| one == "kubernetes") {
        finalizers.push("kubernetes".into());
        namespace["spec"] = json!({"finalizers": finalizers});
    }
}

fn resource(api: &Api) -> ApiResult<(Arc<Resource>, Collection)> {
    let served = api.registry.served();
    let resource = served.get("", "v1", "namespaces").cloned().ok_or_else(ApiError::no_such_path)?;
    let collection = resource.collection.clone().ok_or_else(ApiError::no_such_path)?;
    Ok((resource, collection))
}

/// Refuses a new object in a namespace that is missing or being deleted.
pub(crate) fn admit(api: &Api, call: &Call, name: &str) -> ApiResult<()> {
    let Some(namespace) = call.target.namespace.as_deref() else { return Ok(()) };
    let (resource, namespaces) = resource(api)?;
    match namespaces.get("", namespace) {
        None => Err(ApiError::not_found(&resource, namespace)),
        Some(found) if is_terminating(found.json()) => {
            Err(ApiError::namespace_terminating(&call.target.resource, name, namespace))
        }
        Some(_) => Ok(()),
    }
}

/// Checks again after a create: a concurrent deletion of the namespace may have missed the object.
pub(crate) fn readmit(api: &Api, call: &Call, created: &WriteResult) -> ApiResult<()> {
    let admitted = admit(api, call, created.object.name());
    if admitted.is_err()
        && let Some(collection) = &call.target.resource.collection
    {
        let _ = collection.delete(created.object.namespace(), created.object.name(), &Precondition::NONE, None);
    }
    admitted
}

fn is_terminating(namespace: &Value) -> bool {
    namespace.pointer("/metadata/deletionTimestamp").is_some_and(|time| !time.is_null())
}

/// Creates the initial namespaces.
pub(crate) fn found(api: &Api) {
    let Ok((resource, namespaces)) = resource(api) else { return };
    for name in super::NAMESPACES {
        let mut namespace = json!({
            "apiVersion": resource.api_version(),
            "kind": resource.kind,
            "metadata": {"name": name},
        });
        label(&mut namespace);
        let blank = json!({"metadata": {}});
        let server = Manager {
            name: "kube-apiserver".into(),
            applies: false,
            api_version: resource.api_version(),
            subresource: String::new(),
        };
        apply::track(&blank, &mut namespace, &resource.ownership, &server, api.clock.now());
        hold(&mut namespace);
        namespace["status"] = json!({"phase": "Active"});
        // It already exists if the engine was restored.
        let _ = namespaces.create(namespace, Scope::Whole);
    }
}

/// Resumes the deletion of namespaces after a restart.
pub(crate) fn resume(api: &Arc<Api>) {
    let Ok((_, namespaces)) = resource(api) else { return };
    for namespace in namespaces.list(None).items.iter().filter(|namespace| is_terminating(namespace.json())) {
        terminate(api, namespace.name());
    }
}

/// Starts deleting the contents of a namespace that was marked as deleted, and returns its current state.
///
/// The sweep is delayed, so that `kubectl delete -f` of a namespace and its contents still finds the contents.
pub(crate) fn terminate(api: &Arc<Api>, name: &str) -> Option<Value> {
    let (resource, namespaces) = resource(api).ok()?;
    let already = namespaces.get("", name).is_some_and(|found| text(found.json(), "/status/phase") == "Terminating");
    if !already {
        set_status(&namespaces, name, |status| status["phase"] = "Terminating".into());
    }
    let shown = namespaces.get("", name).map(|namespace| resource.show(namespace.json()).into_owned());
    let (api, name) = (Arc::clone(api), name.to_owned());
    crate::state::spawn(async move {
        tokio::time::sleep(SWEEP_DELAY).await;
        if let Left::Objects(left) = sweep(&api, &namespaces, &name) {
            finish(&api, &namespaces, &name, left).await;
        }
    });
    shown
}

/// The result of a sweep.
enum Left {
    /// The namespace is gone, or another finalizer holds it.
    Nothing,
    /// Collections with objects that wait for their finalizers, each with its revision.
    Objects(Vec<(Collection, u64)>),
}

/// Sweeps again after each change until the namespace is empty.
async fn finish(api: &Arc<Api>, namespaces: &Collection, name: &str, mut left: Vec<(Collection, u64)>) {
    let mut ended = api.ended.subscribe();
    loop {
        let watches = left.iter().filter_map(|(collection, from)| collection.watch(Some(name), *from).ok());
        let mut changes = select_all(watches);
        tokio::select! {
            _ = changes.next() => {}
            _ = ended.wait_for(|ended| *ended) => return,
        }
        // The delay lets a client that waits for the deletion start its watch first.
        tokio::time::sleep(RESWEEP_DELAY).await;
        match sweep(api, namespaces, name) {
            Left::Nothing => return,
            Left::Objects(still) => left = still,
        }
    }
}

/// Deletes everything in the namespace; if nothing is left, the namespace too.
fn sweep(api: &Api, namespaces: &Collection, name: &str) -> Left {
    let mut left = Vec::new();
    let (mut resources, mut finalizers) = (Vec::new(), BTreeMap::<String, usize>::new());
    let mut seen: Vec<(String, String)> = Vec::new();
    for resource in
        api.registry.served().resources().filter(|resource| resource.namespaced && resource.view == View::Same)
    {
        let Some(collection) = &resource.collection else { continue };
        let key = (resource.group.clone(), resource.plural.clone());
        if seen.contains(&key) {
            continue;
        }
        seen.push(key);
        for object in collection.list(Some(name)).items {
            let _ = collection.delete(name, object.name(), &Precondition::NONE, None);
        }
        let listing = collection.list(Some(name));
        if !listing.items.is_empty() {
            left.push((collection.clone(), listing.revision));
            let count = listing.items.len();
            resources.push(format!("{}.{} has {count} resource instances", resource.plural, resource.group));
            for finalizer in listing.items.iter().flat_map(|object| list(object.json(), "/metadata/finalizers")) {
                *finalizers.entry(finalizer.as_str().unwrap_or_default().to_owned()).or_default() += 1;
            }
        }
    }
    if !left.is_empty() {
        resources.sort();
        let held: Vec<String> =
            finalizers.iter().map(|(name, count)| format!("{name} in {count} resource instances")).collect();
        let now = seconds(api.clock.now());
        set_status(namespaces, name, |status| report_remaining(status, &resources.join(", "), &held.join(", "), &now));
        return Left::Objects(left);
    }
    let finalized = namespaces.update("", name, &Precondition::NONE, Scope::Whole, |namespace| {
        let mut namespace = namespace.json().clone();
        if let Some(Value::Array(finalizers)) = namespace.pointer_mut("/spec/finalizers") {
            finalizers.retain(|finalizer| finalizer != "kubernetes");
        }
        Ok::<_, EngineError>(namespace)
    });
    if let Ok(written) = finalized
        && written.outcome != WriteEffect::Removed
    {
        tracing::debug!(namespace = name, "the namespace is empty and waits for other finalizers");
    }
    Left::Nothing
}

fn set_status(namespaces: &Collection, name: &str, change: impl Fn(&mut Value)) {
    let _ = namespaces.update("", name, &Precondition::NONE, Scope::Whole, |namespace| {
        let mut namespace = namespace.json().clone();
        if !namespace["status"].is_object() {
            namespace["status"] = json!({});
        }
        change(&mut namespace["status"]);
        Ok::<_, EngineError>(namespace)
    });
}

/// Sets the conditions that describe what blocks the deletion. Each keeps its time unless its status changes.
fn report_remaining(status: &mut Value, resources: &str, finalizers: &str, now: &str) {
    let known = status["conditions"].as_array().cloned().unwrap_or_default();
    let condition = |kind: &str, is: &str, reason: &str, message: &str| {
        let before = known.iter().find(|one| one["type"] == kind && one["status"] == is);
        let since = before.map_or_else(|| Value::from(now), |before| before["lastTransitionTime"].clone());
        json!({"type": kind, "status": is, "lastTransitionTime": since, "reason": reason, "message": message})
    };
    let held = if finalizers.is_empty() {
        condition(FINALIZERS, "False", "ContentHasNoFinalizers", "All content-preserving finalizers finished")
    } else {
        let message = format!("Some content in the namespace has finalizers remaining: {finalizers}");
        condition(FINALIZERS, "True", "SomeFinalizersRemain", &message)
    };
    status["conditions"] = json!([
        condition(
            "NamespaceDeletionDiscoveryFailure",
            "False",
            "ResourcesDiscovered",
            "All resources successfully discovered"
        ),
        condition(
            "NamespaceDeletionGroupVersionParsingFailure",
            "False",
            "ParsedGroupVersions",
            "All legacy kube types successfully parsed"
        ),
        condition(
            "NamespaceDeletionContentFailure",
            "False",
            "ContentDeleted",
            "All content successfully deleted, may be waiting on finalization"
        ),
        condition(
            "NamespaceContentRemaining",
            "True",
            "SomeResourcesRemain",
            &format!("Some resources are remaining: {resources}")
        ),
        held,
    ]);
}

const FINALIZERS: &str = "NamespaceFinalizersRemaining";
