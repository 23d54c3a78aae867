//! The objects with data, which Argo CD must not prune when a later revision lacks them (K124).

use konfidence_sdk_core::stores::{holds_data, installs};

use super::path::{Element, Path};
use super::yaml::{Node, Scalar};

/// The annotations, each with its option. The second keeps the Application `Synced` beside an object that is left.
const OPTIONS: [(&str, &str); 2] =
    [("argocd.argoproj.io/sync-options", "Prune=false"), ("argocd.argoproj.io/compare-options", "IgnoreExtraneous")];

/// Returns whether pruning `object` may lose data: its own, or that of the objects which it has installed.
fn must_stay(object: &Node) -> bool {
    let group = object.text(&["apiVersion"]).and_then(|it| it.split_once('/')).map_or("", |(group, _)| group);
    let kind = object.text(&["kind"]).unwrap_or_default();
    let when_deleted = object.text(&["spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted"]);
    holds_data(group, kind, when_deleted == Some("Delete")) || installs(group, kind)
}

/// Adds those options if `object` has data, and returns whether that has changed it.
pub(super) fn protect(object: &mut Node) -> Result<bool, String> {
    if !must_stay(object) {
        return Ok(false);
    }
    let mut has_changed = false;
    for (key, option) in OPTIONS {
        let keys = ["metadata", "annotations", key];
        let mut options: Vec<_> = object.text(&keys).unwrap_or_default().split(',').map(str::trim).collect();
        if !options.contains(&option) {
            options.retain(|other| !other.is_empty() && other.split('=').next() != option.split('=').next());
            options.push(option);
            let value = Node::Scalar(Scalar::string(&options.join(",")));
            Path(keys.map(|key| Element::Key(key.into())).into()).set(object, value)?;
            has_changed = true;
        }
    }
    Ok(has_changed)
}
