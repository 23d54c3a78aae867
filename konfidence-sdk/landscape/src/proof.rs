//! Ownership labels of a managed namespace (R61, R62).

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, label};
use kube::ResourceExt;

/// Value of the label `managed-by` on our namespaces (R61).
pub const MANAGER: &str = "landscape-controller";
/// Value of the label `type` on our namespaces (R61).
const TYPE: &str = "landscape";

/// The ownership that a namespace's labels prove for one Landscape.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Proof {
    /// It belongs to this Landscape and no other.
    Ours,
    /// It has the upstream labels but not `parent`, which distinguishes Landscapes of the same name.
    Unparented,
    /// It does not belong to this Landscape, for the given reason.
    Foreign(String),
}

impl Proof {
    /// Evaluates the labels of `namespace` for `landscape`, whose parent namespace names `project`.
    ///
    /// `type` and `project` prove nothing: they can drift, and two parents may name the same project. `project`
    /// therefore counts only if `parent` is absent, and must then match the parent namespace's current label.
    pub(super) fn of(namespace: &Namespace, landscape: &Landscape, project: &str) -> Self {
        let wanted = labels_of(landscape, project);
        let lacks = |name: &&str| namespace.labels().get(*name) != wanted.get(*name);
        let is_unparented = !namespace.labels().contains_key(label::PARENT);
        let upstream = [label::MANAGED_BY, label::LANDSCAPE, label::PROJECT];
        if is_unparented && !upstream.iter().any(lacks) {
            return Self::Unparented;
        }
        let lacking: Vec<_> = [label::MANAGED_BY, label::LANDSCAPE, label::PARENT]
            .into_iter()
            .filter(lacks)
            .map(|name| {
                let value = wanted.get(name).map(String::as_str).unwrap_or_default();
                namespace.labels().get(name).map_or_else(
                    || format!("label {name} is absent, {value} is ours"),
                    |other| format!("label {name} is {other}, {value} is ours"),
                )
            })
            .collect();
        if lacking.is_empty() { Self::Ours } else { Self::Foreign(lacking.join("; ")) }
    }
}

/// Returns whether the admin has offered `namespace` to the project of `landscape` (D20).
pub(super) fn is_offered(namespace: &Namespace, landscape: &Landscape) -> bool {
    namespace
        .labels()
        .get(label::ADOPTABLE_BY)
        .is_some_and(|project| Some(project) == landscape.metadata.namespace.as_ref())
}

/// Returns whether `namespace` outlasts its Landscape (D21).
pub(super) fn is_kept(namespace: &Namespace) -> bool {
    [label::ADOPTABLE_BY, label::KEEP].iter().any(|name| namespace.labels().contains_key(*name))
}

/// The labels that make a namespace a landscape's.
pub(super) const OWNERSHIP: [&str; 5] =
    [label::MANAGED_BY, label::TYPE, label::LANDSCAPE, label::PROJECT, label::PARENT];

/// Returns the desired labels of the namespace of `landscape` in `project`.
pub(super) fn labels_of(landscape: &Landscape, project: &str) -> BTreeMap<String, String> {
    let labels = [
        (label::MANAGED_BY, MANAGER.to_owned()),
        (label::TYPE, TYPE.to_owned()),
        (label::LANDSCAPE, landscape.name_any()),
        (label::PROJECT, project.to_owned()),
        (label::PARENT, landscape.namespace().unwrap_or_default()),
    ];
    labels.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}
