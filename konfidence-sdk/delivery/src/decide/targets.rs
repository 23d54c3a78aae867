//! The condition `Ready` of the DeploymentTargets of a namespace (R23).

use konfidence_sdk_core::kernel::{Facts, Notes, Plan};
use konfidence_sdk_core::release::stages::{git_target, is_of_app};
use konfidence_sdk_core::store::Listed;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::{APPLICATION_TYPE, ASSISTED_TYPE, DeploymentTarget, TargetReason};
use konfidence_types::git::GIT_TYPE;
use kube::core::ResourceExt;

use super::Reference;
use super::draft::Draft;
use super::gateway::present;
use crate::steps::{self, STYLE, Write};
use crate::{Action, Delivery};

pub(super) fn decide(facts: &Facts<'_, Delivery>, targets: &Listed<DeploymentTarget>) -> Plan<Delivery> {
    let mut draft = Draft::new(facts);
    for target in present(targets) {
        let mut notes = Notes::of(STYLE, &**target, facts.now);
        let (reason, message) = judge(target, targets);
        notes.set(READY, reason == TargetReason::Accepted, reason, message);
        notes.stall(READY, reason != TargetReason::Accepted);
        let mut status = target.status.clone().unwrap_or_default();
        (status.conditions, status.observed_generation) = (notes.conditions, target.metadata.generation);
        if target.status.as_ref() != Some(&status) {
            let write = Write::edit_status(&**target, |it| it.status = Some(status));
            draft.propose([], steps::write(Action::ReportTarget, write));
        }
    }
    Plan { gone: targets.items.is_empty(), ..draft.plan }
}

pub(crate) fn judge(target: &DeploymentTarget, targets: &Listed<DeploymentTarget>) -> (TargetReason, String) {
    let age = |target: &DeploymentTarget| (target.creation_timestamp(), target.name_any());
    if is_of_app(target) && target.is_local() {
        (TargetReason::Accepted, "the target serves the Stage of its name".into())
    } else if let Some(older) = present(targets).find(|it| it.spec.type_ == target.spec.type_ && age(it) < age(target))
    {
        let message = format!("the older DeploymentTarget {} has the same type; delete one of them", older.name_any());
        (TargetReason::DuplicateType, message)
    } else if target.spec.type_ == APPLICATION_TYPE && present(targets).any(|it| it.spec.type_ == ASSISTED_TYPE) {
        let message =
            format!("a target of the type {ASSISTED_TYPE} deploys this landscape already; delete one of them");
        (TargetReason::DuplicateType, message)
    } else if target.spec.type_ == GIT_TYPE && git_target(targets).is_none() {
        let message = "a target for git needs the connection local, and no target of another deployer beside it; correct or delete it";
        (TargetReason::DuplicateType, message.into())
    } else if !target.is_local() && target.cluster().is_none() {
        let message = "the connection has to have the type local, or the type agent and a cluster; no vector of this \
                       landscape is activated meanwhile";
        (TargetReason::UnsupportedConnectionType, message.into())
    } else if let Reference::Conflict(message) = Reference::among(targets)
        && target.gateway().is_some()
    {
        (TargetReason::GatewayRefConflict, message)
    } else {
        (TargetReason::Accepted, "the target is in use".into())
    }
}
