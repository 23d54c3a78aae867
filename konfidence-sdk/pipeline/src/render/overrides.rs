//! What a Product allows its Orders to change (K19).

use konfidence_types::pipeline::{Order, OverridePolicy, PatchOverrides, PatchTarget, ProductSpec, ValueOverrides};
use serde_json::{Map, Value};

use super::path::{Element, Path};

/// Checks that `product` allows every value, patch and edit of `order`. The error names the first path that it does not.
pub(crate) fn check(product: &ProductSpec, order: &Order) -> Result<(), String> {
    let (overrides, name) = (product.overrides.clone().unwrap_or_default(), &order.spec.product_ref.name);
    if let Some(values) = order.spec.values.as_ref().filter(|values| !values.is_empty()) {
        if product.render.as_ref().is_none_or(|render| render.helm.is_none()) {
            return Err(format!("Product {name} is not a chart, so it has no values: remove them, or use patches"));
        }
        if let Some(path) =
            forbidden_value(values, &allowed_values(&overrides.values.unwrap_or_default()), &Path::default())
        {
            return Err(format!(
                "Product {name} does not allow the value {path}: remove it, or allow it in the Product's overrides.values"
            ));
        }
    }
    let patches = overrides.patches.unwrap_or_default();
    for patch in order.spec.patches.iter().chain(&order.spec.edits) {
        let allowed = allowed_fields(&patches, &patch.target);
        for text in patch.set.keys() {
            let path = Path::parse(text)?;
            if !allowed.iter().any(|it| it.covers(&path)) {
                return Err(format!(
                    "Product {name} does not allow patching {path} of {} {}: remove the patch, or allow it in the \
                     Product's overrides.patches",
                    patch.target.kind, patch.target.name
                ));
            }
        }
    }
    Ok(())
}

/// Returns the paths below which `policy` allows everything. A listed path that does not parse allows nothing.
fn allowed<'a>(policy: OverridePolicy, listed: impl Iterator<Item = &'a String>) -> Vec<Path> {
    match policy {
        OverridePolicy::All => vec![Path::default()],
        OverridePolicy::Listed => listed.filter_map(|text| Path::parse(text).ok()).collect(),
        _ => Vec::new(),
    }
}

fn allowed_values(overrides: &ValueOverrides) -> Vec<Path> {
    allowed(overrides.policy, overrides.paths.iter())
}

fn allowed_fields(overrides: &PatchOverrides, patched: &PatchTarget) -> Vec<Path> {
    let covers = |listed: &PatchTarget| {
        (&listed.kind, &listed.name) == (&patched.kind, &patched.name)
            && (listed.namespace.is_none() || listed.namespace == patched.namespace)
    };
    allowed(overrides.policy, overrides.targets.iter().filter(|it| covers(&it.target)).flat_map(|it| &it.paths))
}

/// Returns the first leaf of `values` that is not allowed. A list is a leaf, because it replaces the Product's as a whole.
fn forbidden_value(values: &Map<String, Value>, allowed: &[Path], parent: &Path) -> Option<Path> {
    values.iter().find_map(|(key, value)| {
        let mut path = parent.clone();
        path.0.push(Element::Key(key.clone()));
        match value {
            _ if allowed.iter().any(|it| it.covers(&path)) => None,
            Value::Object(below) if !below.is_empty() => forbidden_value(below, allowed, &path),
            _ => Some(path),
        }
    })
}
