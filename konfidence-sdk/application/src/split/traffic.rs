//! Load balancers and meshes, with which running side by side keeps less of its promise (D111).

use serde_json::Value;

use super::deployments_named;
use crate::format::layout::CopyLayout;
use crate::object::json::{items, text};
use crate::object::{Kind, Object, guess};
use crate::stage::RenderedStage;

/// Returns the warnings for a stage with a copy.
pub(super) fn warnings(stage: &RenderedStage) -> Vec<String> {
    let Some(copy) = stage.copy() else { return Vec::new() };
    let mut warnings = Vec::new();
    for object in stage.installed().into_iter().filter(|object| leads_to_copy(object, copy)) {
        if let Some(sign) = guess::sign_of_pods_as_targets(object.json()) {
            warnings.push(format!(
                "{} has {sign}, so its load balancer sends requests straight to pods, and can drop some when a Service moves \
                 to a new version: have it target nodes or a Gateway, or take that Deployment out of `sideBySide`",
                object.title()
            ));
        }
    }
    warnings.extend(stage.mesh_in(stage.own_namespace.as_ref().unwrap_or(&Value::Null)));
    warnings
}

/// Returns whether `object` is a Service that has a copy, or an Ingress with such a backend.
fn leads_to_copy(object: &Object, copy: &CopyLayout) -> bool {
    let spec = &object.json()["spec"];
    let paths = items(&spec["rules"]).iter().flat_map(|rule| items(&rule["http"]["paths"]));
    let mut backends = paths.map(|path| &path["backend"]).chain([&spec["defaultBackend"]]);
    match object.kind {
        Kind::Service => copy.services.contains(object.name()),
        Kind::Ingress => backends.any(|backend| copy.services.contains(text(&backend["service"]["name"]))),
        _ => false,
    }
}

impl RenderedStage {
    /// Returns a warning if the cluster's `namespace` puts the pods of its copy into a mesh, unless its own warnings say so.
    pub fn mesh_warning(&self, namespace: &Value) -> Option<String> {
        self.mesh_in(namespace).filter(|warning| !self.warnings.contains(warning))
    }

    fn mesh_in(&self, namespace: &Value) -> Option<String> {
        let copy = self.copy()?;
        let by_default = guess::joins_mesh(&namespace["metadata"]).unwrap_or(false);
        let mut copied = deployments_named(&self.installed(), |name| copy.deployments.contains_key(name)).into_iter();
        let meshed = copied.find(|deployment| {
            guess::joins_mesh(&deployment.json()["spec"]["template"]["metadata"]).unwrap_or(by_default)
        })?;
        Some(format!(
            "{} runs side by side in a mesh, whose proxy can send a new version's calls to the old one, so checks may pass \
             without reaching the new inner services: give each of those an `http` check with `service`",
            meshed.title()
        ))
    }
}
