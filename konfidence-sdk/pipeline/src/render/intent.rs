//! The Product revision and the intent of an Order: all that rendering depends on, and its hashes (K12 to K17).

use konfidence_sdk_core::registry::Digest;
use konfidence_types::pipeline::{Capabilities, Gates, Order, Patch, Preparation, Product, ProductSpec};
use kube::core::ResourceExt;
use serde_json::{Map, Value, json};

fn hash(line: &str, members: &Value) -> String {
    let canonical = serde_json_canonicalizer::to_string(members).unwrap_or_default();
    Digest::of(format!("{line}\n{canonical}").as_bytes()).to_string()
}

/// Returns the Product revision of `product`, whose source has the digest `source_digest`.
pub fn product_revision(product: &ProductSpec, source_digest: &str) -> String {
    let mut render = product.render.clone();
    if let Some(helm) = render.as_mut().and_then(|render| render.helm.as_mut()) {
        helm.values.get_or_insert_default();
    }
    let images = product.images.clone().unwrap_or_default();
    let members =
        json!({"images": images, "patches": product.patches, "render": render, "sourceDigest": source_digest});
    hash("kokumi.dev/product-revision/v1", &members)
}

/// What an Order wants rendered. A new Preparation is begun whenever its hash changes (K18).
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Intent {
    pub(crate) product_revision: String,
    pub(crate) destination: String,
    pub(crate) target_namespace: String,
    pub(crate) gates: Gates,
    /// Those of the Environment, if the source is a chart (K121).
    pub(crate) capabilities: Option<Capabilities>,
    pub(super) values: Map<String, Value>,
    pub(super) patches: Vec<Patch>,
    pub(super) edits: Vec<Patch>,
}

impl Intent {
    /// Returns the intent of `order` for one revision of its Product. `destination` is the effective one.
    pub(crate) fn new(order: &Order, product: &Product, product_revision: &str, destination: String) -> Self {
        let named = order.spec.target_namespace.as_ref().or(product.spec.target_namespace.as_ref());
        let mut gates = order.gates();
        gates.after.sort_by(|one, other| one.order.cmp(&other.order));
        if let Some(approvals) = &mut gates.approvals {
            approvals.allowed_groups.sort();
        }
        Self {
            product_revision: product_revision.to_owned(),
            destination,
            target_namespace: named.cloned().or_else(|| order.namespace()).unwrap_or_default(),
            gates,
            capabilities: None,
            values: order.spec.values.clone().unwrap_or_default(),
            patches: order.spec.patches.clone(),
            edits: order.spec.edits.clone(),
        }
    }

    /// Returns whether `preparation` was rendered from this intent, apart from its gates (K122).
    pub(crate) fn has_manifests_of(&self, preparation: &Preparation) -> bool {
        Self { gates: preparation.spec.promotion.clone(), ..self.clone() }.hash() == preparation.spec.config_hash
    }

    pub(crate) fn hash(&self) -> String {
        let mut members = json!({
            "after": self.gates.after,
            "approvals": self.gates.approvals,
            "checks": self.gates.checks,
            "destination": self.destination,
            "edits": self.edits,
            "patches": self.patches,
            "productRevision": self.product_revision,
            "targetNamespace": self.target_namespace,
            "values": self.values,
        });
        if let Some(capabilities) = &self.capabilities {
            members["helm"] = json!(capabilities);
        }
        hash("kokumi.dev/order-intent/v1", &members)
    }
}

/// Merges `over` into `values`: maps recursively, and all else is replaced (K85).
pub(super) fn merge(values: &mut Map<String, Value>, over: &Map<String, Value>) {
    for (key, value) in over {
        match (values.get_mut(key), value) {
            (Some(Value::Object(below)), Value::Object(value)) => merge(below, value),
            _ => _ = values.insert(key.clone(), value.clone()),
        }
    }
}
