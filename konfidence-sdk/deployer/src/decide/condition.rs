//! The condition `VectorDeployed`, and what its message tells a user to do (R82).

use konfidence_sdk_core::deployers::readiness::Readiness;
use konfidence_sdk_core::deployers::{STYLE, Verdict};
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::Conditions;
use konfidence_types::delivery::condition_type::VECTOR_DEPLOYED;
use konfidence_types::delivery::label;
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{
    Deploying, DeploymentStalled, Superseded, TemplateNotFound, VectorDeployed, VectorUnreadable,
};
use kube::core::ResourceExt;

use super::{Rules, delaying};
use crate::snapshot::{Slot, View, is_deployed};
use crate::{WorkloadKind, steps};

impl Rules<'_, '_> {
    /// Returns the verdict on `slots`. Those with a title in `changed` are about to get another spec.
    pub(super) fn verdict(&self, slots: &[Slot], changed: &[String]) -> Verdict {
        let (view, was_deployed) = (self.view, is_deployed(&self.view.deployment));
        let holding = |slot: &Slot| {
            let waiting = |why: &str| Some((Deploying, format!("{} {why}", slot.title())));
            let with_pods = |why: &str| match slot.kind {
                WorkloadKind::OciRepository => waiting(why),
                _ => waiting(&format!("{why}; {}", list_pods(view))),
            };
            match slot.readiness(view) {
                _ if changed.contains(&slot.title()) && !was_deployed => waiting("is being updated"),
                Readiness::Stalled(why) => {
                    Some((DeploymentStalled, format!("{} {why}; {}", slot.title(), remedy_of_stall(slot, view))))
                }
                Readiness::Failing(why) => with_pods(&why),
                _ if was_deployed && !slot.is_missing() => None,
                // Every Application begins as `Missing`, so its earlier state explains nothing.
                Readiness::Pending(why) if slot.kind == WorkloadKind::Application => with_pods(&why),
                Readiness::Pending(why) => with_pods(self.facts.memory.last_failure(slot).unwrap_or(&why)),
                Readiness::Unreported(why) => waiting(&why),
                Readiness::Ready => None,
            }
        };
        let first = slots.iter().filter_map(holding).min_by_key(|(reason, _)| *reason != DeploymentStalled);
        first.unwrap_or_else(|| (VectorDeployed, "all objects of the vector are ready".into()))
    }

    pub(super) fn report(&mut self, (reason, message): &Verdict) {
        let deployment = &*self.view.deployment;
        let mut notes = Notes::of(STYLE, deployment, self.facts.now);
        match reason {
            _ if notes.has_reason(VECTOR_DEPLOYED, *reason) => {}
            VectorDeployed => notes.normal(DeployerEvent::VectorDeployed, message),
            Deploying | Superseded if !is_deployed(deployment) => {}
            _ => notes.warn(DeployerEvent::VectorNotDeployed, format!("{reason}: {message}")),
        }
        notes.set(VECTOR_DEPLOYED, *reason == VectorDeployed, *reason, message);
        let needs_no_user = matches!(reason, VectorDeployed | Deploying | TemplateNotFound | VectorUnreadable);
        notes.stall(VECTOR_DEPLOYED, !needs_no_user);
        // Delivery writes `Ready` only once the vector is deployed.
        notes.reconcile(VECTOR_DEPLOYED, *reason != VectorDeployed);
        if notes.conditions != deployment.conditions() {
            let report = steps::report(deployment, notes);
            match delaying(self.facts, &report) {
                Some(refused) => self.plan.wake_at(refused.until),
                None => self.plan.push(report),
            }
        }
    }
}

/// R94
pub(super) fn superseded(view: &View) -> Verdict {
    (Superseded, format!("the Stage asks for another vector, and this one stays for inspection; {}", list_pods(view)))
}

/// Flux and Argo CD only say that a workload is not ready. The cause, such as a crash or a missing image, is on its pods.
fn list_pods(view: &View) -> String {
    let (namespace, id) = (view.deployment.namespace().unwrap_or_default(), view.deployment.name_any());
    format!("see its pods with `kubectl -n {namespace} get pods -l {}={id}`", label::DEPLOYMENT_NAME)
}

fn remedy_of_stall(slot: &Slot, view: &View) -> String {
    let (namespace, name) = (view.deployment.namespace().unwrap_or_default(), slot.name());
    let retry = match slot.kind {
        WorkloadKind::OciRepository => format!("flux -n {namespace} reconcile source oci {name}"),
        WorkloadKind::Kustomization => format!("flux -n {namespace} reconcile kustomization {name}"),
        WorkloadKind::HelmRelease => format!("flux -n {namespace} reconcile helmrelease {name} --reset"),
        _ => format!("argocd app sync {namespace}/{name}"),
    };
    format!("remove the cause and run `{retry}`, or promote another vector")
}
