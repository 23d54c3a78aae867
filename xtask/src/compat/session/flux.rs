//! The least of Flux that takes manifests through a release side by side: everything succeeds, and a copy gets its Services.
//!
//! A recording may depend on nothing but the released programs, and xtask links no crate of the product. That is why it does
//! not use the stand-in in `konfidence_sdk::sim`.

use serde_json::{Value, json};

use super::cluster::Cluster;
use crate::TaskResult;
use crate::compat::schema::{items, text};
use crate::files;

/// The group, version, kind and plural of each kind.
const KINDS: [[&str; 4]; 3] = [
    ["source.toolkit.fluxcd.io", "v1", "OCIRepository", "ocirepositories"],
    ["kustomize.toolkit.fluxcd.io", "v1", "Kustomization", "kustomizations"],
    ["helm.toolkit.fluxcd.io", "v2", "HelmRelease", "helmreleases"],
];

/// Returns definitions that accept any content.
pub(super) fn definitions() -> String {
    let definition = |[group, version, kind, plural]: [&str; 4]| {
        let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        let version =
            json!({"name": version, "served": true, "storage": true, "subresources": {"status": {}}, "schema": schema});
        let spec = json!({"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]});
        let metadata = json!({"name": format!("{plural}.{group}")});
        json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": metadata, "spec": spec})
    };
    KINDS.map(|kind| format!("---\n{}\n", definition(kind))).concat()
}

/// Reports each source and each `Kustomization` as ready whose generation has no report yet.
pub(super) fn report(cluster: &Cluster) -> TaskResult {
    let listed = cluster.json("kubectl get ocirepositories,kustomizations --all-namespaces")?;
    for object in items(&listed["items"]) {
        let metadata = &object["metadata"];
        let generation = &metadata["generation"];
        if object["status"]["observedGeneration"] == *generation {
            continue;
        }
        // A source is its own.
        let source_name = object["spec"]["sourceRef"].get("name").unwrap_or(&metadata["name"]);
        let source = items(&listed["items"]).find(|source| source["metadata"]["name"] == *source_name);
        let Some(digest) = source.map(|source| &source["spec"]["ref"]["digest"]) else { continue };
        create_services(cluster, object)?;

        let ready = json!({
            "type": "Ready", "status": "True", "reason": "Succeeded", "message": "",
            "observedGeneration": generation, "lastTransitionTime": metadata["creationTimestamp"],
        });
        let patch = json!({"status": {
            "conditions": [ready], "observedGeneration": generation,
            "artifact": {"revision": digest}, "lastAttemptedRevision": digest,
        }});
        let name = format!("{}/{}", text(&object["kind"]), text(&metadata["name"]));
        let namespace = text(&metadata["namespace"]);
        cluster.run(&format!("kubectl -n {namespace} patch {name} --subresource=status --type=merge -p {patch}"))?;
    }
    Ok(())
}

/// Creates the Services that the `Kustomization` of a copy patches, each with an address and a ready endpoint.
fn create_services(cluster: &Cluster, object: &Value) -> TaskResult {
    let Some(copy) = text(&object["metadata"]["name"]).strip_prefix("konfidence-copy-") else { return Ok(()) };
    let namespace = &object["metadata"]["namespace"];
    let targets = items(&object["spec"]["patches"]).map(|patch| &patch["target"]);
    let mut objects = Vec::new();
    for (number, service) in (1..).zip(targets.filter(|target| target["kind"] == "Service")) {
        let name = &service["name"];
        // Nothing connects to these addresses, which are reserved for documentation.
        let address = format!("192.0.2.{number}");
        objects.push(json!({
            "apiVersion": "v1", "kind": "Service",
            "metadata": {"namespace": namespace, "name": name, "labels": {"konfidence.cloud/copy": copy}},
            "spec": {"clusterIP": address, "ports": [{"port": 80}]},
        }));
        objects.push(json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
            "metadata": {"namespace": namespace, "name": name, "labels": {"kubernetes.io/service-name": name}},
            "addressType": "IPv4", "endpoints": [{"addresses": [address]}], "ports": [{"port": 80}],
        }));
    }
    let file = cluster.file("services.json");
    files::write(&file, &json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string())?;
    cluster.run(&format!("kubectl apply --server-side -f {}", file.display())).map(drop)
}
