//! `kubectl apply` (F12).

use super::{Applier, Applies, ArgoCd, Flux, Force, Merge, Role, Write};
use crate::object::Object;

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent options of a command line")]
pub(crate) struct Kubectl {
    pub(crate) merge: Merge,
    pub(crate) manager: Option<String>,
    pub(crate) is_strict: bool,
    pub(crate) is_forced: bool,
    pub(crate) prunes: bool,
    /// Whether it only stands for whatever applies some files, which may well be Argo CD or Flux.
    pub(crate) may_be_gitops: bool,
}

impl Applies for Kubectl {
    fn name(&self) -> Applier {
        if self.prunes { Applier::KubectlPrune } else { Applier::Kubectl }
    }

    fn write(&self, _: &Object) -> Write<'_> {
        let default = if self.merge == Merge::LastApplied { "kubectl-client-side-apply" } else { "kubectl" };
        Write { merge: self.merge, manager: self.manager.as_deref().unwrap_or(default), is_strict: self.is_strict }
    }

    fn prunes(&self, live: &Object) -> bool {
        self.prunes && (!self.may_be_gitops || (ArgoCd.prunes(live) && Flux.prunes(live)))
    }

    fn role(&self, wanted: &Object, live: Option<&Object>) -> Role {
        if self.may_be_gitops && wanted.annotation(super::argocd::HOOK).is_some() {
            ArgoCd.role(wanted, live)
        } else {
            Role::Ordinary
        }
    }

    fn refuses_unknown_fields(&self, _: &Object) -> bool {
        self.is_strict || self.may_be_gitops
    }

    fn force(&self, wanted: &Object, live: &Object) -> Option<Force> {
        if self.may_be_gitops {
            return ArgoCd.force(wanted, live).or_else(|| Flux.force(wanted, live));
        }
        self.is_forced.then_some(Force { switch: "--force", is_always: false })
    }
}
