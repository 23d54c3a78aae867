//! When the repository is asked, and which of its answers still holds.

use std::time::Duration;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::kernel::{BackOff, Step};
use konfidence_sdk_core::store::Key;
use konfidence_types::deployer::DeployerReason::GitFailed;

use super::{INTERVAL, Pass};
use crate::exchange::{Answer, Exchange, Question};
use crate::{Action, Effect, Remote};

const RETRIES: BackOff = BackOff::new(SignedDuration::from_secs(1), INTERVAL);
/// How often an open pull request is read.
const PULL_REQUEST_INTERVAL: SignedDuration = SignedDuration::from_secs(15);

impl<'a> Pass<'a> {
    pub(super) fn question(&self, remote: &Remote) -> Question {
        let record = &self.view.record;
        Question {
            remote: remote.clone(),
            target: self.view.target.clone(),
            serial: record.serial,
            pending: record.pending.clone(),
            are_gates_open: record.pending.as_ref().is_none_or(|pending| self.are_gates_open(&pending.release.id)),
        }
    }

    /// Returns the latest answer, or notes why there is none.
    pub(super) fn answer_to(&mut self, question: &Question) -> Option<&'a Answer> {
        let (_, attempt) = self.view.exchange.as_ref().filter(|(last, _)| last.question == *question)?;
        attempt.latest()?.as_deref().map_err(|why| self.obstacle = Some((GitFailed, foreign(why)))).ok()
    }

    pub(super) fn ask(&mut self, question: Question) {
        let mut exchange = Exchange { question, revisions: self.revisions(), max_age: Duration::ZERO };
        let interval = if exchange.question.pending.is_some() { PULL_REQUEST_INTERVAL } else { INTERVAL };
        match &self.view.exchange {
            // Its end wakes the Stage. Cancelling it could leave a pull request that opens after the search for it.
            Some((_, attempt)) if attempt.is_running() => return,
            Some((last, attempt)) if last.question == exchange.question => {
                let retry = attempt.retry_at(RETRIES, self.now);
                let is_complete = exchange.revisions.is_subset(&last.revisions);
                let due =
                    retry.unwrap_or(if is_complete { after(attempt.ended(self.now), interval) } else { self.now });
                if self.now < due {
                    return self.plan.wake_at(due);
                }
                if retry.is_none() {
                    exchange.max_age = interval.unsigned_abs();
                }
            }
            _ => {}
        }
        if exchange.question.pending.is_some() {
            self.confirm();
        }
        let effect = Effect::Exchange(Key::of(&*self.view.stage), Box::new(exchange));
        self.plan.push(Step::effect(Action::Exchange, effect).continuing());
    }
}
