//! The programs that apply objects. Each is a type that says how it merges, prunes, replaces and runs hooks.

mod argocd;
mod flux;
mod helm;
mod konfidence;
mod kubectl;

use std::fmt;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use serde::Serialize;
use serde_json::Value;

use self::argocd::ArgoCd;
use self::flux::Flux;
pub(crate) use self::helm::Helm;
pub use self::konfidence::Konfidence;
pub(crate) use self::kubectl::Kubectl;
use crate::object::Object;

/// The program that applies the objects. It decides what becomes of those that the files no longer have.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Applier {
    /// Helm runs hooks, and deletes all that the chart drops unless the live object says `keep`.
    Helm,
    /// `kubectl apply` deletes nothing.
    Kubectl,
    /// `kubectl apply --prune` deletes what the files drop. For files, the annotations of both Argo CD and Flux count.
    KubectlPrune,
    /// Konfidence deletes nothing that holds data.
    Konfidence,
    /// A sync by Argo CD that prunes.
    #[serde(rename = "argocd")]
    ArgoCd,
    /// A Kustomization of Flux with `prune: true`.
    Flux,
}

/// What one applier does.
pub trait Applies: Send + Sync + RefUnwindSafe {
    fn name(&self) -> Applier;

    /// Returns how it writes an object.
    fn write(&self, wanted: &Object) -> Write<'_>;

    /// Returns whether it deletes an object of its own that the files no longer have.
    fn prunes(&self, live: &Object) -> bool;

    /// Returns the annotation that keeps it from pruning an object, if it has one.
    fn keep_mark(&self) -> Option<(&'static str, &'static str)> {
        None
    }

    fn role(&self, _wanted: &Object, _live: Option<&Object>) -> Role {
        Role::Ordinary
    }

    /// Returns why it would delete an object and create it again, in place of failing.
    fn force(&self, _wanted: &Object, _live: &Object) -> Option<Force> {
        None
    }

    /// Adds its own labels and annotations to what it sends.
    fn decorate(&self, _body: &mut Value, _live: Option<&Object>) {}

    fn refuses_unknown_fields(&self, wanted: &Object) -> bool {
        let write = self.write(wanted);
        write.is_strict || matches!(write.merge, Merge::OnServer { .. })
    }

    /// Returns whether it fails on an object that the files have twice.
    fn refuses_twice(&self, _exists: bool) -> bool {
        false
    }

    /// Returns whether it goes on if it may not prune an object.
    fn ignores_failed_pruning(&self) -> bool {
        false
    }

    /// Returns whether Helm runs the hooks, so that their phases mean what they say.
    fn is_helm(&self) -> bool {
        false
    }

    /// Returns whether it keeps what holds data, and takes a failed release back.
    fn protects(&self) -> bool {
        false
    }
}

/// How an applier writes one object.
#[derive(Clone, Copy)]
pub struct Write<'a> {
    pub merge: Merge,
    pub manager: &'a str,
    /// Whether an unknown field is an error.
    pub is_strict: bool,
}

/// How an object that exists is changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Merge {
    /// By a patch from three objects: the one in the annotation `last-applied-configuration`, the wanted one and the live one.
    #[default]
    LastApplied,
    /// The same with the object of Helm's last revision. For a custom resource, the live object counts only if `is_three_way`.
    LastRelease { is_three_way: bool },
    /// As a whole.
    Replace,
    /// By server-side apply.
    OnServer { forces: bool, takeover: Takeover },
}

/// Whose fields an applier makes its own around a server-side apply, so that it deletes those which the files lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takeover {
    None,
    /// Those of whoever has written `last-applied-configuration`, after a first apply.
    ClientSideApply,
    /// Those that it has written itself without server-side apply, before it applies.
    OwnUpdates,
    /// Those of any `kubectl`, after a dry run.
    Kubectl,
}

/// What an object of the files is to its applier.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Ordinary,
    /// It is neither written nor pruned.
    Ignored,
    /// A hook that this deployment runs.
    Hook(Hook),
    /// A hook of another event, or one that an option skips.
    IdleHook { is_skipped: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hook {
    /// Whether it runs, or runs again, after the other objects have been applied and pruned.
    pub is_late: bool,
    pub is_deleted_before: bool,
    pub is_deleted_after: bool,
}

/// The reason for which an object is deleted and created again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Force {
    /// The option or the annotation.
    pub switch: &'static str,
    /// Whether that happens also if the server would accept the change.
    pub is_always: bool,
}

impl Role {
    pub(crate) fn is_hook(self) -> bool {
        matches!(self, Self::Hook(_) | Self::IdleHook { .. })
    }
}

impl Applier {
    /// Returns the applier that deletes what these files drop: Helm if they look like its output, and otherwise kubectl with pruning.
    pub fn presumed_for(objects: &[Object]) -> Self {
        let is_of_helm =
            |object: &Object| object.hook().is_some() || object.label("app.kubernetes.io/managed-by") == Some("Helm");
        if objects.iter().any(is_of_helm) { Self::Helm } else { Self::KubectlPrune }
    }

    /// Returns what it does to files, of whose command no option is known.
    pub(crate) fn for_files(self) -> Arc<dyn Applies> {
        match self {
            Self::Helm => Arc::new(Helm { merge: Merge::LastRelease { is_three_way: true }, ..Helm::default() }),
            Self::Kubectl | Self::KubectlPrune => {
                Arc::new(Kubectl { prunes: self == Self::KubectlPrune, may_be_gitops: true, ..Kubectl::default() })
            }
            Self::Konfidence => Arc::new(Konfidence { is_chart: false }),
            Self::ArgoCd => Arc::new(ArgoCd),
            Self::Flux => Arc::new(Flux),
        }
    }
}

impl fmt::Display for Applier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Helm => "Helm",
            Self::Kubectl => "kubectl",
            Self::KubectlPrune => "kubectl with pruning",
            Self::Konfidence => "Konfidence",
            Self::ArgoCd => "a pruning sync of Argo CD",
            Self::Flux => "Flux",
        })
    }
}

/// Copies labels or annotations from the live object, because the files do not say which application they belong to.
fn keep_marks(body: &mut Value, live: Option<&Object>, part: &str, names: &[&str]) {
    for name in names {
        if let Some(value) = live.and_then(|live| live.json()["metadata"][part][name].as_str()) {
            crate::object::json::mark(body, part, name, value);
        }
    }
}
