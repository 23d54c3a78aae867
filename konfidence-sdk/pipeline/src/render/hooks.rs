//! Hooks that Argo CD would run when an Application is deleted. Deleting an Order has to leave its workloads alone (K81).

use super::yaml::{Node, Scalar};

/// The annotations that make an object a hook, each with the phases of a deletion.
const ON_DELETE: [(&str, [&str; 2]); 2] =
    [("helm.sh/hook", ["pre-delete", "post-delete"]), ("argocd.argoproj.io/hook", ["PreDelete", "PostDelete"])];

/// Removes those phases from an object or from the items of a list, and adds the names of the hooks to `dropped`. Returns
/// whether anything is left of `node`.
pub(super) fn drop_on_delete(node: &mut Node, dropped: &mut Vec<String>) -> bool {
    if let Some(Node::List(items)) = node.get_mut("items") {
        items.retain_mut(|item| drop_on_delete(item, dropped));
        return true;
    }
    let (mut has_changed, mut has_phases) = (false, false);
    for (key, on_delete) in ON_DELETE {
        let Some(hook) = ["metadata", "annotations", key].iter().try_fold(&mut *node, |it, key| it.get_mut(key)) else {
            continue;
        };
        let phases = hook.text(&[]).unwrap_or_default().split(',').map(str::trim);
        let (gone, kept): (Vec<_>, Vec<_>) = phases.partition(|phase| on_delete.contains(phase));
        has_phases |= kept.iter().any(|phase| !phase.is_empty());
        if !gone.is_empty() {
            (*hook, has_changed) = (Node::Scalar(Scalar::string(&kept.join(","))), true);
        }
    }
    if has_changed {
        let [kind, name] = [&["kind"][..], &["metadata", "name"]].map(|keys| node.text(keys).unwrap_or_default());
        dropped.push(format!("{kind} {name}"));
    }
    !has_changed || has_phases
}
