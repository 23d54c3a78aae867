//! A Flux for pushed applications, which reports each of their objects as ready and runs nothing.
//!
//! So the real domain `application` takes a vector through its phases.

use konfidence_sdk_sim::internal::flux::{self, Outcome};
use konfidence_types::deployer::{APPLICATION_MANAGER, APPLICATION_OBJECT, HelmRelease, Kustomization, OciRepository};
use konfidence_types::label::MANAGED_BY;
use kube::ResourceExt;
use kube::api::ApiResource;
use serde_json::{Value, json};

use super::Simulated;
use crate::failure::Failure;

const NO_PODS: &str =
    "Flux is simulated and runs no pods, so remove `sideBySide` from konfidence.yaml, or use a cluster";

pub(super) fn watched() -> [ApiResource; 3] {
    [
        ApiResource::erase::<OciRepository>(&()),
        ApiResource::erase::<Kustomization>(&()),
        ApiResource::erase::<HelmRelease>(&()),
    ]
}

/// Defines the kinds of Flux with any content, unless a user has.
pub(super) async fn install(cluster: &Simulated) -> Result<(), Failure> {
    let definitions =
        super::kind("apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions");
    for ApiResource { group, version, kind, plural, .. } in watched() {
        let name = format!("{plural}.{group}");
        if cluster.api(&definitions, None).get_opt(&name).await?.is_none() {
            let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
            let version = json!({"name": version, "served": true, "storage": true, "subresources": {"status": {}}, "schema": schema});
            let spec = json!({"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]});
            cluster.apply(&definitions, json!({"metadata": {"name": name}, "spec": spec})).await?;
        }
    }
    Ok(())
}

/// Reports on every object of an application whose report is not current.
pub(super) async fn pass(cluster: &Simulated) -> Result<(), Failure> {
    let kinds = watched();
    let sources: Vec<Value> = cluster.list(&kinds[0]).await?.iter().map(|source| json!(source)).collect();
    for kind in &kinds {
        for object in cluster.list(kind).await? {
            let stored = json!(object);
            let is_ours = object.labels().get(MANAGED_BY).is_some_and(|manager| manager == APPLICATION_MANAGER);
            // A source that is reported on causes another pass, so users never see an object that waits for it.
            if !is_ours || !flux::is_due(&stored) || !flux::applies(&stored, &sources) {
                continue;
            }
            let is_copy = object.name_any().starts_with(&format!("{APPLICATION_OBJECT}-copy-"));
            let outcome = if is_copy { Outcome::DoesNotBuild(NO_PODS) } else { Outcome::Succeeds };
            if let Some(mut patch) = flux::reconcile(&stored, &sources, outcome, cluster.clock.now()) {
                cluster.report(kind, &object, patch["status"].take()).await?;
            }
        }
    }
    Ok(())
}
