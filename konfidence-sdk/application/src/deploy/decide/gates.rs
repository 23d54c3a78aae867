//! What the policies of a Stage allow an attempt: its first change, and its settle (D41, D42, D57).

use konfidence_sdk_core::internal::marks::{ALLOWANCE, MARK, Marked};
use konfidence_types::delivery::ActivationReason::Settling;
use konfidence_types::deployer::DeployerReason::WaitingForPolicy;
use kube::ResourceExt;

use super::Rules;
use crate::deploy::record::{Release, ReleaseAttempt};

impl Rules<'_> {
    /// Returns whether an attempt may make its first change, and otherwise holds it or has it aborted.
    pub(super) fn pass_gates(&mut self, attempt: &ReleaseAttempt, release: &Release, is_in_place: bool) -> bool {
        if !self.may_begin(&attempt.id) {
            let message =
                "the vector is fetched, and waits for the policies of the Stage; `konfidence status` shows their gates";
            self.holdup = Some((WaitingForPolicy, message.into()));
            self.next.attempt = Some(ReleaseAttempt { deadline: None, ..attempt.clone() });
            return false;
        }
        if !is_in_place || !self.has_step_with_share(&attempt.id) {
            return true;
        }
        let (why, remedy) =
            match self.next.active_release().and_then(|active| release.plan.needs_helm_for(&active.plan)) {
                Some(object) => (format!("only Helm can create the new {object}"), ""),
                None if release.copy().is_none() => {
                    ("it has no `sideBySide`".into(), "add that to konfidence.yaml, or ")
                }
                // A first release has no other vector to keep the users on.
                None => return true,
            };
        self.failure = Some(format!(
            "the vector would be updated in place, because {why}, and a step of the policy has less than all traffic; \
             nothing has changed, so {remedy}have a gatekeeper override `steps`"
        ));
        false
    }

    /// Returns whether the gates are open now. Users arrive with the update, so windows and freezes count again (D41).
    fn may_begin(&self, id: &str) -> bool {
        let stage = &*self.view.stage;
        if !stage.has(&MARK) || self.view.active() == Some(id) {
            return true;
        }
        let Some((mark, allowance)) = stage.value(&MARK).zip(stage.value(&ALLOWANCE)) else { return false };
        let has_expired = allowance.until.is_some_and(|until| until <= self.draft.facts.now);
        allowance.activation == id && allowance.digest == mark.digest && !has_expired
    }

    /// Returns whether a step of the policy gives the vector less than all traffic.
    fn has_step_with_share(&self, id: &str) -> bool {
        let stage = &*self.view.stage;
        stage.has(&MARK) && stage.value(&ALLOWANCE).is_some_and(|it| it.withholds && it.activation == id)
    }

    /// Returns whether delivery has let the vector pass its steps.
    pub(super) fn may_settle(&self, id: &str) -> bool {
        if self.view.active() == Some(id) {
            return true;
        }
        let Some(activation) = self.view.activation(id) else { return false };
        let is_settling = activation.phase().is_some_and(|(_, condition)| condition.reason == Settling.as_str());
        let stage = &*self.view.stage;
        let has_no_steps = stage.value(&MARK).map_or(!stage.has(&MARK), |mark| !mark.rollout);
        // The uid tells this activation from one before a retry.
        let allowance =
            stage.value(&ALLOWANCE).filter(|allowance| activation.uid().as_ref() == Some(&allowance.activation));
        is_settling && (has_no_steps || allowance.is_some_and(|allowance| allowance.step.is_none()))
    }
}
