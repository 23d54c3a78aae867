//! Which of our pull requests is brought up to date next, on a branch that takes only those that are (V51).
//!
//! Each merge puts all others behind again. If all were updated at once, ten releases would start the team's CI over fifty times, and
//! could keep a revert from ever being up to date. This only paces requests, so a restart may forget it.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;

use crate::Remote;

/// How long the others wait for the checks of one pull request.
const MAX_TURN: SignedDuration = SignedDuration::from_mins(10);
/// A turn ends if its pull request is not heard of for this time, because it was closed or is held.
const MAX_SILENCE: SignedDuration = SignedDuration::from_mins(1);

/// A pull request that is to be merged.
#[derive(Clone, Copy)]
pub(super) struct Claim {
    pub(super) number: u64,
    /// Whether it is a revert or a rollback.
    pub(super) goes_back: bool,
    pub(super) now: Timestamp,
}

struct Turn {
    /// With the time at which it was last heard of.
    claim: Claim,
    began: Timestamp,
}

/// The turn on one branch.
#[derive(Default)]
pub(super) struct Queue {
    turn: Option<Turn>,
    /// Whether the host has ever refused a merge for being behind.
    pub(super) is_needed: bool,
}

impl Queue {
    /// Returns the pull request that has the turn.
    pub(super) fn first(&self, now: Timestamp) -> Option<Claim> {
        let is_live = |turn: &&Turn| now < after(turn.began, MAX_TURN) && now < after(turn.claim.now, MAX_SILENCE);
        self.turn.as_ref().filter(is_live).map(|turn| turn.claim)
    }

    /// Returns the number of the pull request for which `claim` has to wait. A revert waits only for another revert.
    pub(super) fn ahead_of(&mut self, claim: Claim) -> Option<u64> {
        if let Some(own) = self.turn.as_mut().filter(|turn| turn.claim.number == claim.number) {
            own.claim = claim;
            return None;
        }
        self.first(claim.now).filter(|first| first.goes_back || !claim.goes_back).map(|first| first.number)
    }

    /// Gives `claim` the turn, or returns the number of the pull request that has it.
    pub(super) fn take(&mut self, claim: Claim) -> Result<(), u64> {
        self.is_needed = true;
        self.ahead_of(claim).map_or(Ok(()), Err)?;
        // One whose checks never end does not keep the others out anew with each update. A revert does.
        let is_renewed = |turn: &Turn| claim.goes_back && after(turn.began, MAX_TURN) <= claim.now;
        if self.turn.as_ref().is_none_or(|turn| turn.claim.number != claim.number || is_renewed(turn)) {
            self.turn = Some(Turn { claim, began: claim.now });
        }
        Ok(())
    }

    pub(super) fn end(&mut self, claim: Claim) {
        self.turn.take_if(|turn| turn.claim.number == claim.number);
    }
}

/// The queues of all branches.
#[derive(Default)]
pub(crate) struct Turns(Mutex<BTreeMap<(String, String), Queue>>);

impl Turns {
    pub(super) fn of<T>(&self, remote: &Remote, action: impl FnOnce(&mut Queue) -> T) -> T {
        let mut queues = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        action(queues.entry((remote.url.clone(), remote.branch.clone())).or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v51_one_pull_request_at_a_time_and_reverts_first() {
        // Those that ask for the turn, each with its second. From 8 on they are reverts. Then the answer to the last of them.
        let keeps_asking: Vec<_> = (0..=600).step_by(30).map(|second| (1, second)).chain([(2, 601)]).collect();
        for (claims, expected) in [
            (&[(1, 0), (2, 1)][..], Err(1)),
            (&[(1, 0), (1, 50), (2, 100)], Err(1)),
            (&[(1, 0), (2, 60)], Ok(())),
            (&keeps_asking, Ok(())),
            (&[(1, 0), (8, 1)], Ok(())),
            (&[(1, 0), (8, 1), (1, 2)], Err(8)),
            (&[(8, 0), (9, 1)], Err(8)),
        ] {
            let mut queue = Queue::default();
            let answers: Vec<_> = claims
                .iter()
                .map(|&(number, second)| {
                    queue.take(Claim { number, goes_back: number >= 8, now: Timestamp::from_second(second).unwrap() })
                })
                .collect();
            assert_eq!(answers.last(), Some(&expected), "{claims:?}");
        }
    }
}
