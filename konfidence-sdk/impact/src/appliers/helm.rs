//! Helm 3 and Helm 4 (F11).

use serde_json::Value;

use super::{Applier, Applies, Hook, Merge, Role, Write};
use crate::object::json::mark;
use crate::object::{HOOK_DELETION, KEEP_IN_HELM, Object, Type};

pub(super) const HOOK: &str = "helm.sh/hook";

#[derive(Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent options of a command line")]
pub(crate) struct Helm {
    /// The name of the release. It is empty for files.
    pub(crate) release: String,
    pub(crate) namespace: String,
    /// Where it stores the release, as `$HELM_DRIVER` says.
    pub(crate) driver: String,
    /// The size of that record in bytes, if it comes near the limit.
    pub(crate) record_size: Option<usize>,
    pub(crate) merge: Merge,
    pub(crate) is_version_3: bool,
    pub(crate) is_first: bool,
    /// `--force`
    pub(crate) is_forced: bool,
    pub(crate) skips_hooks: bool,
    pub(crate) creates_namespace: bool,
    pub(crate) uninstalls_on_failure: bool,
    /// Whether it refuses a release that exists, which its dry run does not.
    pub(crate) needs_free_name: bool,
}

impl Helm {
    /// Returns the resource that holds its records, unless those are elsewhere.
    pub(crate) fn records(&self) -> Option<&'static str> {
        match self.driver.as_str() {
            "" | "secret" | "secrets" => Some("secrets"),
            "configmap" | "configmaps" => Some("configmaps"),
            _ => None,
        }
    }
}

impl Applies for Helm {
    fn name(&self) -> Applier {
        Applier::Helm
    }

    fn write(&self, wanted: &Object) -> Write<'_> {
        let merge = match self.merge {
            Merge::OnServer { .. } if wanted.hook().is_some() => {
                Merge::OnServer { forces: false, takeover: super::Takeover::None }
            }
            merge => merge,
        };
        Write { merge, manager: "helm", is_strict: !self.is_version_3 && !matches!(merge, Merge::LastRelease { .. }) }
    }

    fn prunes(&self, live: &Object) -> bool {
        live.annotation(KEEP_IN_HELM.0) != Some(KEEP_IN_HELM.1)
    }

    fn keep_mark(&self) -> Option<(&'static str, &'static str)> {
        Some(KEEP_IN_HELM)
    }

    fn role(&self, wanted: &Object, _: Option<&Object>) -> Role {
        if wanted.hook().is_none() {
            return Role::Ordinary;
        }
        let events = if self.is_first { ["pre-install", "post-install"] } else { ["pre-upgrade", "post-upgrade"] };
        let [is_early, is_late] = events.map(|event| wanted.lists(HOOK, event));
        if self.skips_hooks || !(is_early || is_late) {
            return Role::IdleHook { is_skipped: is_early || is_late };
        }
        let may_delete = wanted.type_() != Type::CRD;
        let is_deleted_before =
            wanted.annotation(HOOK_DELETION).is_none() || wanted.lists(HOOK_DELETION, "before-hook-creation");
        Role::Hook(Hook {
            is_late,
            is_deleted_before: may_delete && is_deleted_before,
            is_deleted_after: may_delete && wanted.lists(HOOK_DELETION, "hook-succeeded"),
        })
    }

    fn decorate(&self, body: &mut Value, _: Option<&Object>) {
        if !self.release.is_empty() && body["metadata"]["annotations"][HOOK].is_null() {
            mark(body, "labels", "app.kubernetes.io/managed-by", "Helm");
            mark(body, "annotations", "meta.helm.sh/release-name", &self.release);
            mark(body, "annotations", "meta.helm.sh/release-namespace", &self.namespace);
        }
    }

    fn refuses_twice(&self, exists: bool) -> bool {
        !exists && (self.is_version_3 || (self.is_first && !matches!(self.merge, Merge::OnServer { .. })))
    }

    fn ignores_failed_pruning(&self) -> bool {
        self.is_version_3
    }

    fn is_helm(&self) -> bool {
        true
    }
}
