//! The read of a vector whose components or config the template names (R89).

use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::deployers::source::RETRIES;
use konfidence_sdk_core::kernel::retried::JobAttempt;
use konfidence_types::deployer::DeployerReason::{Deploying, VectorUnreadable};

use super::Rules;
use crate::Action;
use crate::placeholders::{Needs, Placeholders};
use crate::snapshot::{Reading, Slot};
use crate::steps::Step;

impl Rules<'_, '_> {
    /// Returns `slots` with the content of the vector filled in. Until that is known, plans the read if it is due.
    pub(super) fn with_content(&mut self, slots: &[Slot]) -> Result<Vec<Slot>, Verdict> {
        let Some(Reading { effect, attempt }) = &self.view.vector else { return Ok(slots.to_vec()) };
        match attempt.as_ref().and_then(|attempt| attempt.retry_at(RETRIES, self.facts.now)) {
            Some(due) if self.facts.now < due => self.plan.wake_at(due),
            _ => self.steps.extend(effect.clone().map(|effect| Step::effect(Action::ReadVector, effect))),
        }
        let read =
            attempt.as_ref().and_then(JobAttempt::latest).ok_or((Deploying, "the vector is being read".into()))?;
        let content = read.as_ref().map_err(|error| (VectorUnreadable, error.clone()))?;
        let values = Placeholders::of_content(&Needs::of(slots.iter().map(|slot| &slot.wanted)), content)?;
        Ok(slots.iter().map(|slot| Slot { wanted: values.fill_object(&slot.wanted), ..slot.clone() }).collect())
    }
}
