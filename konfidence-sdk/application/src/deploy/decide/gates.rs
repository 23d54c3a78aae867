//! What the policies of a Stage allow an attempt: its first change, and its settle (D41, D42, D57).

use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::marks::{ALLOWANCE, Allowance, MARK, Marked};
use konfidence_types::delivery::ActivationReason::Settling;
use konfidence_types::deployer::DeployerReason::WaitingForPolicy;
use kube::ResourceExt;

use super::pass::Pass;
use crate::deploy::record::{Attempt, Release};

/// Returns the report unless the gates are open now.
pub(super) fn holdup(pass: &Pass<'_>, id: &str) -> Option<Verdict> {
    let is_allowed = Allowance::lets_begin(&*pass.view.stage, id, pass.now);
    let message =
        "the vector is fetched, and waits for the policies of the Stage; `konfidence status` shows their gates";
    (pass.view.active() != Some(id) && !is_allowed).then(|| (WaitingForPolicy, message.into()))
}

/// Returns why a vector is aborted that would be updated in place, although a step gives it less than all traffic (D42).
pub(super) fn conflict_with_steps(pass: &Pass<'_>, attempt: &Attempt, release: &Release) -> Option<String> {
    let stage = &*pass.view.stage;
    let has_share =
        stage.has(&MARK) && stage.value(&ALLOWANCE).is_some_and(|it| it.withholds && it.activation == attempt.id);
    if !attempt.course.is_in_place || !has_share {
        return None;
    }
    let (why, remedy) = match pass.next.active_release().and_then(|active| release.plan.needs_helm_for(&active.plan)) {
        Some(object) => (format!("only Helm can create the new {object}"), ""),
        None if release.copy().is_none() => ("it has no `sideBySide`".into(), "add that to konfidence.yaml, or "),
        // A first release has no other vector to keep the users on.
        None => return None,
    };
    Some(format!(
        "the vector would be updated in place, because {why}, and a step of the policy has less than all traffic; \
         nothing has changed, so {remedy}have a gatekeeper override `steps`"
    ))
}

/// Returns whether delivery has let the vector pass its steps.
pub(super) fn may_settle(pass: &Pass<'_>, id: &str) -> bool {
    if pass.view.active() == Some(id) {
        return true;
    }
    let Some(activation) = pass.view.activation(id) else { return false };
    let is_settling = activation.phase().is_some_and(|(_, condition)| condition.reason == Settling.as_str());
    let stage = &*pass.view.stage;
    let has_no_steps = stage.value(&MARK).map_or(!stage.has(&MARK), |mark| !mark.rollout);
    // The uid tells this activation from one before a retry.
    let allowance =
        stage.value(&ALLOWANCE).filter(|allowance| activation.uid().as_ref() == Some(&allowance.activation));
    is_settling && (has_no_steps || allowance.is_some_and(|allowance| allowance.step.is_none()))
}
