//! The objects that `konfidence dev` provides for pipelines (K118).

use konfidence_sdk_pipeline::{DEFAULT_REGISTRY, PipelineSettings};
use konfidence_sdk_sim::argocd;
use serde_json::json;

use crate::failure::Failure;
use crate::manifest::{self, Manifest};

/// Returns the default Registry for the embedded `registry`, and the project of the simulated Argo CD.
pub(crate) fn manifests(
    settings: &PipelineSettings,
    registry: Option<&str>,
    has_argocd: bool,
) -> Result<Vec<Manifest>, Failure> {
    let registry = registry.map(|host| {
        json!({
            "apiVersion": "delivery.kokumi.dev/v1alpha1",
            "kind": "Registry",
            "metadata": {"namespace": settings.namespace, "name": DEFAULT_REGISTRY},
            "spec": {"url": format!("oci://{host}"), "scheme": "HTTP"},
        })
    });
    let project = has_argocd.then(|| json!(argocd::default_project(&settings.argocd_namespace)));
    let mut manifests = Vec::new();
    for (origin, object) in [("--with-registry", registry), ("--simulate-argocd", project)] {
        manifests.extend(manifest::parse(origin, &object.unwrap_or_default().to_string())?);
    }
    Ok(manifests)
}
