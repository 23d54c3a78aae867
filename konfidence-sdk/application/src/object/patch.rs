//! Patches of Kustomize for single objects, by which Flux repeats a change on what Helm renders in the cluster.

use serde_json::{Value, json};

use super::{Kind, Object};
use crate::format::Patch;

impl Object {
    pub(crate) fn patch(&self, patch: &Value) -> Patch {
        Patch::new(self.kind_name(), self.name(), patch)
    }

    /// Returns a patch that merges `fields` into it.
    pub(crate) fn merging(&self, mut fields: Value) -> Patch {
        fields["apiVersion"] = self.api_version().into();
        fields["kind"] = self.kind_name().into();
        // Kustomize wants a name, and takes the object from the target of the patch.
        fields["metadata"]["name"] = "any".into();
        self.patch(&fields)
    }

    pub(crate) fn removal(&self) -> Patch {
        let metadata = json!({"name": self.name()});
        self.patch(&json!({"$patch": "delete", "apiVersion": self.api_version(), "kind": self.kind_name(), "metadata": metadata}))
    }

    pub(crate) fn replacing(&self, pointer: &str, value: &str) -> Patch {
        self.patch(&json!([{"op": "replace", "path": pointer, "value": value}]))
    }

    /// Returns the pattern of its names in the cluster, if it is a Job that is named after the release's revision (D5).
    ///
    /// Such a Job has a 1 in its name when it is rendered here. The pattern must fit no other Job of `all`.
    pub(crate) fn name_in_any_revision(&self, all: &[Self]) -> Option<String> {
        let parts = self.name().split('-').map(|part| if part == "1" { "[0-9]+".into() } else { regex::escape(part) });
        let pattern = parts.collect::<Vec<_>>().join("-");
        let whole_name = regex::Regex::new(&format!("^{pattern}$")).ok()?;
        let fitting = all.iter().filter(|object| object.is(Kind::Job) && whole_name.is_match(object.name()));
        (pattern.contains('[') && fitting.count() == 1).then_some(pattern)
    }
}
