//! How an application runs in one stage. The deployer reads this, and never the objects.

use std::collections::BTreeMap;

use konfidence_sdk_core::registry::Digest;
use konfidence_types::GoDuration;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::layout::{CopyLayout, Layout};

/// How an application runs in one stage.
#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct StagePlan {
    /// The namespace that it was rendered for.
    pub namespace: String,
    /// The namespace of its Stage and of Flux's objects, if it shares `namespace` with other applications.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub landscape_namespace: Option<String>,
    /// How long each migration and the update may take.
    pub timeout: GoDuration,
    /// `None`: the rendered objects are applied.
    pub chart: Option<Chart>,
    /// The images that are replaced.
    pub images: Vec<Pin>,
    /// The names of the Jobs that have to succeed before the update, in their order.
    pub migrations: Vec<String>,
    /// The names of the Jobs that have to succeed after the update, in their order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after_update: Vec<String>,
    /// The names of the Jobs that run when the vector is aborted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after_failure: Vec<String>,
    /// The objects that are never pruned, as `KIND NAME`.
    pub kept: Vec<String>,
    /// Which of its objects exist once for each vector, and how requests reach them.
    #[serde(default, skip_serializing_if = "Layout::is_empty")]
    pub layout: Layout,
    /// Whether it was made from another vector and an image, so that an unchanged migration need not run again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_composed: bool,
    /// Whether changes by hand stay until the next release.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_changes: bool,
}

/// A Helm release.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Chart {
    /// The chart, in the repository `chart` beside that of the application.
    pub digest: Digest,
    /// The name of the release.
    pub release: String,
    /// The values that stand in the files.
    pub values: Value,
    /// The values that come from Secrets of the landscape, by their path.
    pub secrets: BTreeMap<String, SecretKey>,
    /// Changes of single objects after Helm has rendered them.
    pub patches: Vec<Patch>,
    /// Whether upgrades need server-side apply. Without it, Helm would remove the replica count that an autoscaler has set,
    /// and fail to create a hook that exists.
    pub applies_on_server: bool,
}

/// One key of a Secret in the namespace of the Stage.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SecretKey {
    /// Name of the Secret.
    pub name: String,
    /// The key that has the value.
    pub key: String,
}

/// A patch of Kustomize for one object.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Patch {
    /// Kind of the object.
    pub kind: String,
    /// Name of the object.
    pub name: String,
    /// A strategic merge patch or a JSON patch, as JSON.
    pub patch: String,
}

/// The replacement of one image.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Pin {
    /// The image as the objects name it.
    pub from: String,
    /// The image that runs.
    pub to: String,
    /// Whether a store runs it, and the replacement only adds a digest. An adoption does not restart a store for that (D24).
    pub only_pins_store: bool,
}

impl StagePlan {
    /// Returns one for manifests without pins and migrations.
    pub fn new(namespace: String, timeout: GoDuration) -> Self {
        Self { namespace, timeout, ..Self::default() }
    }

    /// Returns whether the application runs in a namespace that its landscape does not own.
    pub(crate) fn is_shared(&self) -> bool {
        self.landscape_namespace.is_some()
    }

    /// Returns the namespace of its Stage.
    pub(crate) fn landscape(&self) -> &str {
        self.landscape_namespace.as_ref().unwrap_or(&self.namespace)
    }

    /// Returns the migrations, and then the hooks that run as migrations.
    pub fn jobs(&self) -> impl Iterator<Item = &String> {
        self.migrations.iter().chain(self.layout.copy.iter().flat_map(|copy| &copy.hooks))
    }

    /// Returns the names of the Jobs that the deployer runs itself after the update or a failure.
    pub(crate) fn later_jobs(&self) -> impl Iterator<Item = &String> {
        self.after_update.iter().chain(&self.after_failure)
    }

    /// Returns whether the object of this kind and name is a Deployment that runs side by side.
    pub(crate) fn copies(&self, kind: &str, name: &str) -> bool {
        kind == "Deployment" && self.layout.copy.as_ref().is_some_and(|copy| copy.deployments.contains_key(name))
    }

    /// Returns an object that the copy needs, that `active` lacks, and that only an upgrade of Helm can create (D59).
    pub fn needs_helm_for(&self, active: &Self) -> Option<&String> {
        let mut needs = self.layout.copy.iter().flat_map(|copy| &copy.needs);
        needs.find(|object| !active.layout.generated.contains(*object) && !active.kept.contains(object))
    }

    /// Returns what an approver has to know about a release that follows `active`, and cannot see in its objects.
    pub fn remarks(&self, active: Option<&Self>) -> Vec<String> {
        let Some(active) = active else { return Vec::new() };
        let mut remarks = Vec::new();
        let [before, after] = [active, self].map(|plan| plan.layout.copy.as_ref().map(CopyLayout::names));
        if before != after {
            let [before, after] = [before, after].map(|names| names.unwrap_or_else(|| "nothing".into()));
            remarks.push(format!(
                "it changes what runs side by side from {before} to {after}, so versions can mix for a moment"
            ));
        }
        if let Some(object) = self.needs_helm_for(active) {
            remarks.push(format!(
                "it goes in place, because only Helm can create the new {object}; a step with less than all traffic \
                 then needs an override of `steps`"
            ));
        }
        remarks
    }
}

impl Chart {
    /// Returns one without patches.
    pub fn new(digest: Digest, release: String, values: Value, secrets: BTreeMap<String, SecretKey>) -> Self {
        Self { digest, release, values, secrets, patches: Vec::new(), applies_on_server: false }
    }
}

impl SecretKey {
    /// Returns the key `key` of the Secret `name`.
    pub fn new(name: String, key: String) -> Self {
        Self { name, key }
    }
}

impl Patch {
    /// Returns a patch for the object of this kind whose name matches the pattern `name`.
    pub fn new(kind: &str, name: &str, patch: &Value) -> Self {
        Self { kind: kind.into(), name: name.into(), patch: patch.to_string() }
    }

    /// Returns it as an entry of the patches of a Kustomization.
    pub(crate) fn for_kustomize(&self) -> Value {
        json!({"target": {"kind": self.kind, "name": self.name}, "patch": self.patch})
    }
}

impl Pin {
    /// Returns the replacement of `from` by `to`.
    pub fn new(from: String, to: String, only_pins_store: bool) -> Self {
        Self { from, to, only_pins_store }
    }
}
