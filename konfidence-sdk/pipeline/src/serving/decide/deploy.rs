//! The Applications of a Serving: writing those that differ, and deleting those that are left over (K78, K81, K82).

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::kernel::{Decision, Failure, OnFailure, Plan, Step, Target as Written, Task, Then, Write};
use konfidence_sdk_core::store::{Key, Version};
use konfidence_types::pipeline::argocd::Application;
use konfidence_types::pipeline::{FINALIZER, Serving, TargetReason, label};
use kube::core::ResourceExt;

use super::{Draft, Input, need};
use crate::gates::{Gate, State, Witness};
use crate::records::{Claim, Subject, Work};
use crate::serving::load::Scope;
use crate::serving::requests::RegistryRequests;
use crate::serving::targets::{Target, application_name, is_allowed};
use crate::serving::{ServingAction, Servings};

/// One Application that cannot be written stops neither the others nor the status.
const SEPARATELY: OnFailure = OnFailure { uncertain: Then::Skip, ..OnFailure::INDEPENDENT };

/// Deletes the Applications of a Serving that is being deleted or is gone, and then lets it go.
pub(super) fn finalize(facts: &Input<'_>, key: &Key<Serving>) -> Decision<Servings> {
    let objects = &facts.snapshot.objects;
    let own = objects.site.applications.values().filter(|application| is_deletable(application, key));
    let mut plan = Plan { steps: own.map(|application| delete(application)).collect(), ..Plan::default() };
    if !plan.steps.is_empty() {
        need(facts, Scope::Deployment)?;
    }
    match &objects.serving {
        Some(serving) if serving.finalizers().iter().any(|finalizer| finalizer == FINALIZER) => {
            let write = Write::edit(&**serving, |it| it.finalizers_mut().retain(|finalizer| finalizer != FINALIZER));
            plan.push(Step::write(ServingAction::SetFinalizer, write));
        }
        serving => plan.gone = serving.is_none(),
    }
    Ok(plan)
}

/// An Application that has only opted in was never written by a Serving, and is left to its author.
fn is_deletable(application: &Application, key: &Key<Serving>) -> bool {
    is_allowed(application, key)
        && application.labels().contains_key(label::SERVING)
        && application.metadata.deletion_timestamp.is_none()
}

fn delete(application: &Application) -> Step<Servings> {
    Step::write(ServingAction::DeleteApplication, Write::delete(&Key::of(application), Version::of(application)))
}

impl Draft<'_> {
    /// Checks the record of the deployed entry before an Application is the first to get its artifact, so that a forged
    /// history deploys nothing (K63).
    fn vouch(&self, wanted: &Application, requests: &RegistryRequests<'_>) -> Result<(), Gate> {
        let Some((entry, record)) = self.status.deployed().and_then(|it| Some((it, it.promotion_record.as_ref()?)))
        else {
            return Ok(());
        };
        let has_it = |stored: &Application| {
            is_allowed(stored, self.key) && stored.spec.get("source") == wanted.spec.get("source")
        };
        if self.objects.site.applications.values().any(|it| has_it(it)) || requests.has_stored(&entry.digest, record) {
            return Ok(());
        }
        let claim = Claim::promotion(record, &self.key.to_string(), entry);
        let answer = requests.ask(&Subject::from(entry).request(Work::Verify(claim)));
        let remedy = "promote another Preparation";
        answer
            .map(drop)
            .map_err(|gate| gate.about(format!("the promotion record of {}", entry.preparation_name)).remedied(remedy))
    }

    /// Returns the writes of Applications. One that has failed in this pass is left for a retry, and its target says so.
    pub(super) fn applications(
        &mut self,
        targets: &mut [Target],
        requests: &RegistryRequests<'_>,
    ) -> Vec<Step<Servings>> {
        let (site, facts, key) = (&self.objects.site, self.facts, self.key);
        let failure = |application: &Application| {
            let target = Written::of(&Key::of(application));
            let own =
                facts.failures.iter().filter(|it| matches!(&it.step.task, Task::Write(it) if it.target == target));
            own.filter_map(|report| report.failure()).find(|failure| !failure.needs_new_decision())
        };
        let (may_deploy, mut steps) = (self.backend().is_ok(), Vec::new());
        for target in targets {
            // No watch maps the change of a foreign Application to this Serving.
            self.retry |= target.is(TargetReason::OptInRequired);
            let Some(wanted) = target.wanted.take().filter(|_| may_deploy) else { continue };
            if let Err(gate) = self.vouch(&wanted, requests) {
                let reason =
                    if gate.state == State::Closed { TargetReason::Rejected } else { TargetReason::Progressing };
                if gate.state != State::Pending {
                    target.trouble = Some((reason, gate.message));
                }
                continue;
            }
            if let Some(failure) = failure(&wanted) {
                self.retry = true;
                if let (Failure::Refused { message, .. }, Some(_)) = (failure, &target.trouble) {
                    target.trouble = Some((TargetReason::Rejected, foreign(message)));
                }
                continue;
            }
            let write = match site.applications.get(&wanted.name_any()) {
                None => Write::create(&wanted),
                Some(stored) => Write::edit(&**stored, |application| {
                    application.labels_mut().extend(wanted.labels().clone());
                    application.annotations_mut().extend(wanted.annotations().clone());
                    application.spec = wanted.spec;
                    application.operation = wanted.operation.or(application.operation.take());
                }),
            };
            steps.push(
                Step::write(ServingAction::WriteApplication(target.cluster.clone()), write).on_failure(SEPARATELY),
            );
        }
        // Without a deployment, any Application is left from an earlier Serving of this name.
        let kept = if self.status.deployed().is_some() { site.selected() } else { Some(Vec::new()) };
        let Some(kept) = kept else { return steps };
        let kept: Vec<_> =
            kept.iter().map(|it| application_name(key.namespace(), key.name(), &it.name_any())).collect();
        for (_, left) in site.applications.iter().filter(|(name, it)| !kept.contains(name) && is_deletable(it, key)) {
            if failure(left).is_some() {
                self.retry = true;
            } else {
                steps.push(delete(left).on_failure(SEPARATELY));
            }
        }
        steps
    }
}
