//! The read of a vector whose components or config the template names (R89).

use konfidence_types::deployer::DeployerReason::{Deploying, VectorUnreadable};

use super::Rules;
use crate::deployer::Action;
use crate::deployer::placeholders::{Needs, Placeholders};
use crate::deployer::snapshot::{Reading, Slot, Verdict};
use crate::deployer::steps::Step;
use crate::kernel::JobState;

impl Rules<'_, '_> {
    /// Returns `slots` with the content of the vector filled in. Until that is known, plans the read if it is due.
    pub(super) fn with_content(&mut self, slots: &[Slot]) -> Result<Vec<Slot>, Verdict> {
        let (attempts, now) = (&self.facts.memory.attempts, self.facts.now);
        let failed = match &self.view.vector {
            None => return Ok(slots.to_vec()),
            Some(Reading::Started(JobState::Done(Ok(content)))) => {
                let values = Placeholders::of_content(&Needs::of(slots.iter().map(|slot| &slot.wanted)), content)?;
                let fill = |slot: &Slot| Slot { wanted: values.fill_object(&slot.wanted), ..slot.clone() };
                return Ok(slots.iter().map(fill).collect());
            }
            Some(Reading::Started(state)) => attempts.failure(state, now).or_else(|| attempts.failed.clone()),
            Some(Reading::Wanted(effect)) => {
                if attempts.failed.as_ref().is_none_or(|(_, due)| *due <= now) {
                    self.steps.push(Step::effect(Action::ReadVector, effect.clone()));
                }
                attempts.failed.clone()
            }
        };
        // The last error stays during the next attempt, which thus costs no write.
        let Some((error, due)) = failed else { return Err((Deploying, "the vector is being read".into())) };
        if now < due {
            self.plan.wake_at(due);
        }
        Err((VectorUnreadable, error))
    }
}
