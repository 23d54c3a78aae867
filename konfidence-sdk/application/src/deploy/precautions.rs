//! How one installation differs from its vector, so that it costs no data (D77, D90, D91).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::contents::Contents;
use crate::format::Patch;

/// The annotation of every hook.
const HOOK: &str = "helm.sh/hook";

#[derive(Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub(super) struct Precautions {
    /// The objects that are left out, so that they stay as they run, as `KIND NAME`.
    pub(super) left_out: BTreeSet<String>,
    /// The stores that stay at a later vector.
    pub(super) held: BTreeSet<String>,
    /// The hash with which each of those runs that is an operator's database.
    pub(super) operated: BTreeMap<String, String>,
    pub(super) images: Vec<KeptImage>,
    /// Whether a store or a claim changes. Helm's own rollback would then take back what has to stay.
    pub(super) is_delicate: bool,
    pub(super) stuck_pods: StuckPods,
}

/// An image that a database runs in place of that of the vector.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(deny_unknown_fields)]
pub(super) struct KeptImage {
    /// As `KIND NAME`.
    pub(super) store: String,
    pub(super) pointer: String,
    pub(super) image: String,
}

/// Flux fails at once on a crashing pod, also on one that its own apply has outdated. It then gets a second attempt (D92).
#[derive(Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum StuckPods {
    #[default]
    None,
    Found,
    Retried,
}

impl Precautions {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns them as patches of Kustomize.
    pub(super) fn patches(&self) -> Vec<Value> {
        let mut patches = Vec::new();
        for KeptImage { store, pointer, image } in &self.images {
            // A merging patch would reorder the containers, and so restart the pods.
            patches.push(for_object(store, &json!([{"op": "replace", "path": pointer, "value": image}])));
        }
        patches.extend(self.left_out.iter().map(|title| removal(title)));
        patches
    }

    /// Returns the patches that leave a way back only the hooks that are config, or `None` if it has no such hook (D93).
    pub(super) fn config_hooks_alone(&self, contents: &Contents) -> Option<Vec<Value>> {
        contents.config_hooks.difference(&self.left_out).next()?;
        let mut kinds = BTreeSet::from(["Job", "Pod"]);
        let mut patches = Vec::new();
        for title in &contents.other_hooks {
            match title.split_once(' ') {
                Some(("ConfigMap" | "Secret", _)) => patches.push(removal(title)),
                // The name of another hook may have the release's revision in it.
                Some((kind, _)) => _ = kinds.insert(kind),
                None => {}
            }
        }
        let target = json!({"kind": Vec::from_iter(kinds).join("|"), "annotationSelector": HOOK});
        patches.push(json!({"target": target, "patch": deletion().to_string()}));
        Some(patches)
    }
}

fn for_object(title: &str, patch: &Value) -> Value {
    let (kind, name) = title.split_once(' ').unwrap_or_default();
    Patch::new(kind, &regex::escape(name).replace("\\-", "-"), patch).for_kustomize()
}

fn deletion() -> Value {
    json!({"$patch": "delete", "apiVersion": "v1", "kind": "Any", "metadata": {"name": "any"}})
}

/// Returns the patch that leaves out the object `KIND NAME`.
pub(super) fn removal(title: &str) -> Value {
    for_object(title, &deletion())
}
