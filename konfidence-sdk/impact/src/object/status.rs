//! What the status of a live pod, workload or Job says.

use jiff::Timestamp;
use serde_json::Value;

use super::json::{items, labels};
use super::{KEEP_IN_FLUX, KEEP_IN_HELM, Object, SPARED};

#[doc(hidden)]
impl Object {
    pub fn status(&self) -> &Value {
        &self.json["status"]
    }

    pub fn created(&self) -> Option<Timestamp> {
        self.json["metadata"]["creationTimestamp"].as_str()?.parse().ok()
    }

    pub fn is_being_deleted(&self) -> bool {
        !self.json["metadata"]["deletionTimestamp"].is_null()
    }

    /// Returns whether its condition of this type is true.
    pub fn holds(&self, type_: &str) -> bool {
        self.condition(type_, "True").is_some()
    }

    /// Returns its condition of this type, if that has this status.
    pub fn condition(&self, type_: &str, status: &str) -> Option<&Value> {
        items(&self.status()["conditions"]).iter().find(|it| it["type"] == type_ && it["status"] == status)
    }

    /// Returns whether this is a Service whose selector fits a live `pod`.
    pub fn selects_pod(&self, pod: &Self) -> bool {
        self.service.as_ref().is_some_and(|service| service.selects(&labels(&pod.json["metadata"]["labels"])))
    }

    /// Returns the names of the marks against deletion that it has only for a while.
    pub fn spared_marks(&self) -> impl Iterator<Item = &'static str> {
        let spared = self.annotation(SPARED);
        [KEEP_IN_FLUX.0, KEEP_IN_HELM.0].into_iter().filter(move |name| [Some("true"), Some(name)].contains(&spared))
    }

    /// Returns whether the controller of a workload has seen its present spec.
    pub fn is_observed(&self) -> bool {
        self.status()["observedGeneration"].as_i64() >= self.json["metadata"]["generation"].as_i64()
    }

    /// Returns whether all containers of a pod have ended for good.
    pub fn has_ended(&self) -> bool {
        self.status()["phase"] == "Succeeded" || self.status()["phase"] == "Failed"
    }

    /// Returns whether any container of a pod has ever run.
    pub fn has_run(&self) -> bool {
        let mut containers =
            ["initContainerStatuses", "containerStatuses"].iter().flat_map(|list| items(&self.status()[list]));
        containers.any(|it| {
            it["state"].get("running").or(it["state"].get("terminated")).is_some()
                || it["restartCount"].as_i64() > Some(0)
        })
    }

    /// Returns the container of a pod that has `image`.
    pub fn container_with(&self, image: &str) -> Option<&Value> {
        items(&self.json["spec"]["containers"]).iter().find(|container| container["image"] == image)
    }

    fn status_of(&self, image: &str) -> Option<&Value> {
        let main = self.container_with(image)?;
        items(&self.status()["containerStatuses"]).iter().find(|status| status["name"] == main["name"])
    }

    /// Returns since when a container of a pod runs `image`.
    pub fn running_since(&self, image: &str) -> Option<Timestamp> {
        self.status_of(image)?["state"]["running"]["startedAt"].as_str()?.parse().ok()
    }

    /// Returns whether a container of a pod runs `image`, and is ready or has not failed so far.
    pub fn runs(&self, image: &str) -> bool {
        let is_well = |status: &Value| {
            status["ready"] == true || (status["state"].get("running").is_some() && status["restartCount"] == 0)
        };
        self.status_of(image).is_some_and(is_well)
    }

    /// Returns the ConfigMaps, Secrets and the account that a pod, or the pods of a workload, use, as `KIND NAME`.
    pub fn needs(&self) -> Vec<String> {
        let spec = &self.json["spec"];
        let mut pod = spec.pointer("/template/spec").unwrap_or(spec).clone();
        let mut needs = Vec::from_iter(pod["serviceAccountName"].as_str().map(|name| format!("ServiceAccount {name}")));
        super::visit_config_names(&mut pod, &mut |kind, name| {
            needs.extend(name.as_str().map(|name| format!("{kind:?} {name}")));
        });
        needs
    }
}
