//! A Kustomization of Flux that prunes (F22).

use serde_json::Value;

use super::{Applier, Applies, Force, Merge, Role, Takeover, Write, keep_marks};
use crate::object::{FORCE_IN_FLUX, KEEP_IN_FLUX, Object};

const POLICY: &str = "kustomize.toolkit.fluxcd.io/ssa";

pub(super) struct Flux;

impl Applies for Flux {
    fn name(&self) -> Applier {
        Applier::Flux
    }

    fn write(&self, wanted: &Object) -> Write<'_> {
        let takeover = if wanted.is_set((POLICY, "merge")) { Takeover::None } else { Takeover::Kubectl };
        Write { merge: Merge::OnServer { forces: true, takeover }, manager: "kustomize-controller", is_strict: false }
    }

    fn prunes(&self, live: &Object) -> bool {
        !live.is_set(KEEP_IN_FLUX) && !is_ignored(live)
    }

    fn keep_mark(&self) -> Option<(&'static str, &'static str)> {
        Some(KEEP_IN_FLUX)
    }

    fn role(&self, wanted: &Object, live: Option<&Object>) -> Role {
        let stays =
            live.is_some_and(|live| (live.is_live() && is_ignored(live)) || wanted.is_set((POLICY, "IfNotPresent")));
        if stays || is_ignored(wanted) { Role::Ignored } else { Role::Ordinary }
    }

    fn force(&self, wanted: &Object, live: &Object) -> Option<Force> {
        (wanted.is_set(FORCE_IN_FLUX) || live.is_set(FORCE_IN_FLUX))
            .then_some(Force { switch: FORCE_IN_FLUX.0, is_always: false })
    }

    fn decorate(&self, body: &mut Value, live: Option<&Object>) {
        keep_marks(
            body,
            live,
            "labels",
            &["kustomize.toolkit.fluxcd.io/name", "kustomize.toolkit.fluxcd.io/namespace"],
        );
    }

    fn refuses_twice(&self, _: bool) -> bool {
        true
    }
}

fn is_ignored(object: &Object) -> bool {
    object.is_set(("kustomize.toolkit.fluxcd.io/reconcile", "disabled")) || object.is_set((POLICY, "ignore"))
}
