//! A sync by Argo CD that prunes (F21). Only the options on the objects are known, and not those of their Application.

use serde_json::Value;

use super::{Applier, Applies, Force, Hook, Merge, Role, Takeover, Write, helm, keep_marks};
use crate::object::{HOOK_DELETION, Object, Type};

const OPTIONS: &str = "argocd.argoproj.io/sync-options";
pub(super) const HOOK: &str = "argocd.argoproj.io/hook";
const DELETION: &str = "argocd.argoproj.io/hook-delete-policy";

pub(super) struct ArgoCd;

impl Applies for ArgoCd {
    fn name(&self) -> Applier {
        Applier::ArgoCd
    }

    fn write(&self, wanted: &Object) -> Write<'_> {
        let merge = if wanted.lists(OPTIONS, "Replace=true") {
            Merge::Replace
        } else if wanted.lists(OPTIONS, "ServerSideApply=true") {
            Merge::OnServer { forces: true, takeover: Takeover::ClientSideApply }
        } else {
            Merge::LastApplied
        };
        Write { merge, manager: "argocd-controller", is_strict: false }
    }

    fn prunes(&self, live: &Object) -> bool {
        !live.lists(OPTIONS, "Prune=false")
    }

    fn keep_mark(&self) -> Option<(&'static str, &'static str)> {
        Some((OPTIONS, "Prune=false"))
    }

    /// It does not tell an installation from an upgrade, so Helm's hooks for either run in every sync.
    fn role(&self, wanted: &Object, _: Option<&Object>) -> Role {
        let (annotation, phases) = match (wanted.annotation(HOOK), wanted.hook()) {
            (Some("Skip"), _) => return Role::Ignored,
            (Some(_), _) => (HOOK, &["PreSync", "Sync", "PostSync"][..]),
            (None, None | Some("crd-install")) => return Role::Ordinary,
            (None, Some(_)) => (helm::HOOK, &["pre-install", "pre-upgrade", "post-install", "post-upgrade"][..]),
        };
        if !phases.iter().any(|phase| wanted.lists(annotation, phase)) {
            return Role::IdleHook { is_skipped: false };
        }
        let has = |own, of_helm| wanted.lists(DELETION, own) || wanted.lists(HOOK_DELETION, of_helm);
        let is_deleted_after = has("HookSucceeded", "hook-succeeded");
        let is_deleted_before = has("BeforeHookCreation", "before-hook-creation")
            || !(is_deleted_after || has("HookFailed", "hook-failed"));
        Role::Hook(Hook { is_late: true, is_deleted_before, is_deleted_after })
    }

    fn force(&self, wanted: &Object, _: &Object) -> Option<Force> {
        match self.write(wanted).merge {
            _ if !wanted.lists(OPTIONS, "Force=true") => None,
            Merge::LastApplied => Some(Force { switch: "Force=true", is_always: false }),
            Merge::Replace if !matches!(wanted.type_(), Type::NAMESPACE | Type::CRD) => {
                Some(Force { switch: "Replace=true,Force=true", is_always: true })
            }
            _ => None,
        }
    }

    fn decorate(&self, body: &mut Value, live: Option<&Object>) {
        keep_marks(
            body,
            live,
            "annotations",
            &["argocd.argoproj.io/tracking-id", "argocd.argoproj.io/installation-id"],
        );
        if body["metadata"]["annotations"]["argocd.argoproj.io/tracking-id"].is_null() {
            keep_marks(body, live, "labels", &["app.kubernetes.io/instance", "argocd.argoproj.io/instance"]);
        }
    }
}
