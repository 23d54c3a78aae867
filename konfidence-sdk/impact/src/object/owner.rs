//! Whose a live object is (D160).

use serde_json::Value;

use super::Object;
use super::json::{items, text};

/// The name of Flux's object for an application that Konfidence deploys.
const APPLICATION_OBJECT: &str = "konfidence";

/// The kind of each of Flux's appliers, and the prefix of the labels with its name and its namespace.
const APPLIERS: [(&str, &str); 2] =
    [("HelmRelease", "helm.toolkit.fluxcd.io"), ("Kustomization", "kustomize.toolkit.fluxcd.io")];

/// Who manages a live object, as one stage sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Owner {
    /// One of the stage's objects of Flux has applied it, or it is a part of the stage's Helm release.
    Ours,
    /// No mark names an owner, as after `kubectl apply`.
    Nobody,
    /// The text names the other owner, and the mark that says so.
    Foreign(String),
}

#[doc(hidden)]
impl Object {
    /// Returns the name of the Helm release that its annotation names.
    pub fn helm_release(&self) -> Option<&str> {
        self.annotation("meta.helm.sh/release-name")
    }

    /// Returns what a pod belongs to, as `KIND NAME`. That of a `ReplicaSet` belongs to its Deployment.
    pub fn pod_owner(&self) -> Option<String> {
        let owner =
            items(&self.json["metadata"]["ownerReferences"]).iter().find(|owner| owner["controller"] == true)?;
        let name = text(&owner["name"]);
        let deployment = self.label("pod-template-hash").and_then(|hash| name.strip_suffix(hash)?.strip_suffix('-'));
        Some(deployment.map_or_else(|| format!("{} {name}", text(&owner["kind"])), |name| format!("Deployment {name}")))
    }

    /// Returns whether one of its `ownerReferences` names `other`.
    pub fn is_made_by(&self, other: &Self) -> bool {
        let owners = items(&self.json["metadata"]["ownerReferences"]);
        owners.iter().any(|owner| owner["kind"] == other.kind_name() && owner["name"] == other.name())
    }

    /// Returns whether one of our objects of Flux in `namespace` has applied it. That takes both of Flux's labels.
    pub fn is_applied_for(&self, namespace: &str) -> bool {
        self.appliers().any(|(.., name, home)| home == namespace && is_name_of_ours(name))
    }

    /// Returns the kind, the prefix of the labels, the name and the namespace of each object of Flux that has applied it.
    fn appliers(&self) -> impl Iterator<Item = (&str, &str, &str, &str)> {
        APPLIERS.into_iter().filter_map(|(kind, prefix)| {
            let [name, home] = ["name", "namespace"].map(|label| self.label(&format!("{prefix}/{label}")));
            Some((kind, prefix, name?, home.unwrap_or_default()))
        })
    }

    /// Returns whose it is for the stage in `namespace`, whose Helm release has the name `release`.
    pub fn owner(&self, namespace: &str, release: Option<&str>) -> Owner {
        self.owner_for(namespace, namespace, release)
    }

    /// Does the same for a stage whose objects of Flux are in the namespace `landscape`.
    pub fn owner_for(&self, landscape: &str, namespace: &str, release: Option<&str>) -> Owner {
        #[cfg(feature = "core")]
        ablate!(AnyObjectIsOurs => return Owner::Ours);
        let is_applied_by_us = self.is_applied_for(landscape);
        let helm = self.helm_release();
        let is_in_our_release = helm.is_some()
            && helm == release
            && self.annotation("meta.helm.sh/release-namespace").is_none_or(|home| home == namespace);
        // Neither Helm nor Flux removes the marks of the other when it takes an object over.
        let is_taken_from_helm = is_applied_by_us && self.last_write_of("kustomize") > self.last_write_for_helm();
        if let Some(other) = helm.filter(|_| !is_in_our_release && !is_taken_from_helm) {
            return Owner::Foreign(format!("the Helm release {other}, by the annotation meta.helm.sh/release-name"));
        }
        // A team's own HelmRelease may have made the release that is adopted.
        let other = self.appliers().find(|(.., name, _)| !is_in_our_release || is_name_of_ours(name));
        match (other, items(&self.json["metadata"]["ownerReferences"]).first()) {
            _ if is_applied_by_us => Owner::Ours,
            (Some((_, prefix, name, home)), _) if is_name_of_ours(name) && landscape != namespace => {
                Owner::Foreign(format!("the stage in the landscape {home}, by the label {prefix}/namespace"))
            }
            (Some((kind, prefix, name, home)), _) => {
                Owner::Foreign(format!("Flux's {kind} {home}/{name}, by the label {prefix}/name"))
            }
            _ if is_in_our_release => Owner::Ours,
            (_, Some(owner)) => {
                Owner::Foreign(format!("{} {}, by its ownerReferences", text(&owner["kind"]), text(&owner["name"])))
            }
            (None, None) => Owner::Nobody,
        }
    }

    /// Returns the time of the last write by Helm, or by a user who has set Helm's annotation so that a release can adopt it.
    fn last_write_for_helm(&self) -> Option<&str> {
        let has_mark = |entry: &&Value| {
            entry["fieldsV1"]["f:metadata"]["f:annotations"]["f:meta.helm.sh/release-name"].is_object()
                && !text(&entry["manager"]).starts_with("kustomize")
        };
        let marking = items(&self.json["metadata"]["managedFields"]).iter().filter(has_mark);
        marking.filter_map(|entry| entry["time"].as_str()).max().max(self.last_write_of("helm"))
    }

    /// Returns the time of the last write by a field manager whose name begins with `tool`.
    fn last_write_of(&self, tool: &str) -> Option<&str> {
        let entries = items(&self.json["metadata"]["managedFields"]).iter();
        entries
            .filter(|entry| text(&entry["manager"]).starts_with(tool))
            .filter_map(|entry| entry["time"].as_str())
            .max()
    }
}

fn is_name_of_ours(applier: &str) -> bool {
    applier.strip_prefix(APPLICATION_OBJECT).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}
