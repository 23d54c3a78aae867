//! The annotations that Konfidence gives the objects of an application, and those of Flux.

/// The annotation of a workload that says whether it is a database, with `true` or `false` (D161).
pub const DATABASE: &str = "konfidence.cloud/database";
/// The annotation of a stored Secret that its chart fills with another generated value at every upgrade.
pub const REGENERATED: &str = "konfidence.cloud/regenerated";
/// The annotation of a store that was scaled to zero for its successor. It has what is restored when the store returns (D75).
pub const STOPPED: &str = "konfidence.cloud/stopped";
/// The annotation of an application's object of Flux while its stage is handed back to Helm or kubectl.
pub const DETACHING: &str = "konfidence.cloud/detaching";
/// The annotation of a DeploymentTarget with the vectors that its stage had when it was handed back, separated by spaces (D169).
pub const DETACHED: &str = "konfidence.cloud/detached";
/// The Secret with the generated values with which the last vectors have served (D167).
pub const GENERATED_VALUES: &str = "konfidence-generated";

/// Returns the name of an object that Konfidence has in an application's namespace. In a shared one, it ends with the `landscape`.
pub fn own_name(name: &str, landscape: Option<&str>) -> String {
    landscape.map_or_else(|| name.into(), |landscape| format!("{name}.{landscape}"))
}

/// The annotation of a hook's account, which no serving pod uses, and which has to have the new vector's cloud identity.
pub const HOOK_ACCOUNT: &str = "konfidence.cloud/hook-account";
/// The annotations that keep Flux and Helm from deleting an object, each with its value.
pub const KEEP_IN_FLUX: (&str, &str) = ("kustomize.toolkit.fluxcd.io/prune", "disabled");
pub const KEEP_IN_HELM: (&str, &str) = ("helm.sh/resource-policy", "keep");
/// Marks the objects that got one of those from us, and not from their author.
pub const KEPT_BY_US: &str = "konfidence.cloud/kept";
/// Marks an object that has one of those from us only for a while, because serving pods need it (D78). It has the name of that
/// one, or `true` for both.
pub const SPARED: &str = "konfidence.cloud/spared";
/// The annotation or label by which Flux deletes an object and creates it again, if an immutable field changes.
pub const FORCE_IN_FLUX: (&str, &str) = ("kustomize.toolkit.fluxcd.io/force", "enabled");
/// The annotation in which `kubectl apply` keeps what it has applied.
pub const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
