//! The requests for the reads and writes of a handover.

use konfidence_sdk_application::detach::{Read, Verb, Write};
use kube::Api;
use kube::api::PropagationPolicy::{Background, Foreground};
use kube::api::{ApiResource, DeleteParams, DynamicObject, ListParams, Patch, PatchParams, Preconditions};
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::failure::Failure;

fn api(cluster: &Cluster, resource: &ApiResource, namespace: &str) -> Api<DynamicObject> {
    match namespace {
        "" => Api::all_with(cluster.client.clone(), resource),
        namespace => Api::namespaced_with(cluster.client.clone(), namespace, resource),
    }
}

pub(super) async fn read(cluster: &Cluster, read: &Read) -> Result<Vec<Value>, Failure> {
    let api = api(cluster, &read.resource, &read.namespace);
    let found = match &read.name {
        Some(name) => api.get(name).await.map(|object| vec![object]),
        None => api.list(&ListParams::default()).await.map(|listed| listed.items),
    };
    let objects = match found {
        Err(kube::Error::Api(status)) if status.code == 404 => Vec::new(),
        found => found.map_err(|error| cluster.failure(error))?,
    };
    // The items of a list of a built-in kind do not name it.
    let with_kind = |object: DynamicObject| {
        let mut json = json!(object);
        json["apiVersion"] = read.resource.api_version.as_str().into();
        json["kind"] = read.resource.kind.as_str().into();
        json
    };
    Ok(objects.into_iter().map(with_kind).collect())
}

/// Returns whether the write was made. It is not if its object has changed or is gone.
pub(super) async fn write(cluster: &Cluster, write: &Write) -> Result<bool, Failure> {
    let api = api(cluster, &write.resource, &write.namespace);
    let params = PatchParams { field_manager: Some(write.manager.into()), ..PatchParams::default() };
    let written = match write.verb {
        Verb::Apply => api.patch(&write.name, &params, &Patch::Apply(&write.body)).await.map(drop),
        Verb::Merge => api.patch(&write.name, &params, &Patch::Merge(&write.body)).await.map(drop),
        Verb::Delete => api.delete(&write.name, &delete_params(&write.body)).await.map(drop),
        verb => return Err(Failure::Other(format!("this command cannot send a request of the kind {verb:?}"))),
    };
    match written {
        Ok(()) => Ok(true),
        Err(kube::Error::Api(status)) if write.verb != Verb::Apply && matches!(status.code, 404 | 409) => Ok(false),
        Err(error) => Err(cluster.failure(error)),
    }
}

fn delete_params(options: &Value) -> DeleteParams {
    let precondition = |name: &str| options["preconditions"][name].as_str().map(str::to_owned);
    DeleteParams {
        propagation_policy: Some(if options["propagationPolicy"] == "Foreground" { Foreground } else { Background }),
        preconditions: Some(Preconditions {
            resource_version: precondition("resourceVersion"),
            uid: precondition("uid"),
        }),
        ..DeleteParams::default()
    }
}
