//! A vector of a pushed application that runs beside the active one. Its deployer moves the rest of the application between the
//! flip and the commit, so the drain, a soak and onward promotion all count from the end of that (D57).

use std::collections::BTreeMap;

use konfidence_sdk_core::store::ObjectRef;
use konfidence_types::delivery::ActivationReason::{CannotSplit, Settling, TooFewReplicas};
use konfidence_types::delivery::condition_type::{SIDE_BY_SIDE, VECTOR_DEPLOYED};
use konfidence_types::delivery::{ActivationPlan, ActiveVector, ReleaseStep};

use super::course::Progress;
use super::{Kept, Rules, Wait};
use crate::snapshot::{Generation, reported};

/// Returns the step that the deployer reports for a vector that runs side by side, and its message.
pub(super) fn step_of<'a>(generation: &Generation<'a>) -> Option<(ReleaseStep, &'a str)> {
    let report = reported(generation.deployment.own()?, SIDE_BY_SIDE).filter(|it| it.status == "True")?;
    // A step of a newer deployer is not the last one.
    Some((report.reason.parse().unwrap_or(ReleaseStep::Preparing), &report.message))
}

impl<'a> Rules<'a> {
    /// Returns the step that the Stage shows. A vector that has not been read yet is taken to be like the active one.
    pub(super) fn release_step(&self, record: Option<&'a ActiveVector>) -> Option<(ReleaseStep, &'a str)> {
        let current = self.current.as_ref().filter(|_| self.has_application())?;
        if current.deployment.own().and_then(|it| reported(it, SIDE_BY_SIDE)).is_none() {
            let (_, message) = step_of(&self.view.children(record?.stage_generation, &record?.vector))?;
            return Some((ReleaseStep::Preparing, message));
        }
        let (step, message) = step_of(current)?;
        let is_leaving =
            |kept: &Kept| matches!(kept, Kept::Active | Kept::Routed | Kept::Unsettled | Kept::Draining(_));
        let step = match step {
            ReleaseStep::Complete if record.is_none_or(|it| it.vector_deployment != current.id) => {
                ReleaseStep::Settling
            }
            ReleaseStep::Complete if self.other_versions().iter().any(|(_, kept)| is_leaving(kept)) => {
                ReleaseStep::Retiring
            }
            step => step,
        };
        Some((step, message))
    }

    /// Returns whether the application's own Services may lead to the current vector already.
    pub(super) fn is_settling(&self) -> bool {
        let is_asked = self.candidate().and_then(|it| it.phase()).is_some_and(|(_, it)| it.reason == Settling.as_str());
        is_asked || self.current.as_ref().and_then(step_of).is_some_and(|(step, _)| step >= ReleaseStep::Settling)
    }

    /// Returns what follows once a vector may have all users. The deployer takes the wait as its order to settle.
    pub(super) fn commit_once_settled(&self) -> Progress {
        match self.current.as_ref().and_then(step_of) {
            None | Some((ReleaseStep::Complete, _)) => Progress::Commit,
            Some(_) => Progress::Waits(Wait::new(Settling, self.deployer_explains())),
        }
    }

    fn deployer_explains(&self) -> &str {
        let deployment = self.current.as_ref().and_then(|current| current.deployment.own());
        deployment.and_then(|it| reported(it, VECTOR_DEPLOYED)).map_or("", |it| &it.message)
    }

    /// D61
    pub(super) fn lack_of_capacity(&self, traffic: i32) -> Option<Wait> {
        let deployment = self.current.as_ref()?.ready_deployment()?;
        let capacity = deployment.status.as_ref()?.capacity.filter(|capacity| *capacity < traffic)?;
        let message = format!(
            "the vector can take {capacity}% of the traffic, and is to get {traffic}%: {}",
            self.deployer_explains()
        );
        Some(Wait::new(TooFewReplicas, message).on(ObjectRef::of(deployment)))
    }

    /// Returns why the traffic of an application cannot be divided: both vectors need the stage's route (D64).
    pub(super) fn lack_of_route(&self, plan: &ActivationPlan) -> Option<Wait> {
        let why = match self.serving.filter(|_| self.has_application())? {
            _ if plan.rules.is_empty() => "the vector has no paths; give the stage a `route` in konfidence.yaml",
            active if active.rules.is_empty() => {
                "the active vector was released without the stage's route; release one without weighted steps first, \
                 as by an override of `steps`"
            }
            _ => return None,
        };
        Some(Wait::new(CannotSplit, why))
    }

    /// Returns the current vector's own Services, by the names of the application's, which are the components of its results.
    pub(super) fn own_services(&self) -> BTreeMap<String, String> {
        let deployment = self.current.as_ref().filter(|it| step_of(it).is_some()).and_then(|it| it.deployment.own());
        let results = deployment.and_then(|it| it.status.as_ref()?.deployment_results.as_ref());
        let own = |(name, results): (&String, &Vec<_>)| {
            let result: &konfidence_types::delivery::DeploymentResult = results.first()?;
            Some((name.clone(), result.spec["K8sName"].as_str().filter(|own| own != name)?.to_owned()))
        };
        results.into_iter().flatten().filter_map(own).collect()
    }
}
