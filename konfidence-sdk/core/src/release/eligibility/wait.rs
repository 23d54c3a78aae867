//! The two minutes for which a version has to run in its source stage, unless the next stage has a `soak` (V96).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::Stage;
use konfidence_types::delivery::ActiveVector;

use crate::clock::after;
use crate::marks::apps::InGit;
use crate::marks::ledger::{Entry, Ledger};
use crate::marks::vector_history;

/// How long a version has to run well before it goes on.
pub const DEFAULT_WAIT: SignedDuration = SignedDuration::from_mins(2);

/// How far a vector has got with its time in the source stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    Over,
    /// It runs well, or its successors do.
    Until(Timestamp),
    /// The source has it, but it is not active yet, or it fails.
    Paused,
    /// The source has replaced it too early, by a vector that fails or before it was active.
    Interrupted,
}

impl Wait {
    /// Returns the wait of `vector`. `None`: `source` has no record of it, so there is nothing to count.
    pub fn of(source: &Stage, vector: &str, now: Timestamp) -> Option<Self> {
        let ledger = Ledger::of(source);
        let position = ledger.entries.iter().position(|entry| entry.vector == vector)?;
        ablate!(NoWait => return Some(Self::Over));
        let (successors, entry) = (&ledger.entries[..position], &ledger.entries[position]);
        let stopped = if successors.is_empty() { Self::Paused } else { Self::Interrupted };
        // Only an approval lets such a vector go on, and no time would show more.
        if entry.unconfirmable.is_some() {
            return Some(Self::Over);
        }
        let present = source.active().filter(|active| active.vector == vector).and_then(ActiveVector::since);
        let Some(activation) = present.or(entry.active.map(|(since, _)| since)) else {
            let was_active = !successors.is_empty() && vector_history(source).iter().any(|it| it == vector);
            return Some(if was_active { Self::Over } else { stopped });
        };
        let restarts = entry.first_pods.values().copied().chain([entry.recovered]);
        let of_stage = [ledger.scaled_up_at, InGit::of(source).observed_since];
        let restarts = restarts.chain(of_stage.into_iter().filter(|_| successors.is_empty())).flatten();
        let mut end = after(restarts.fold(activation, Timestamp::max), DEFAULT_WAIT);
        let has_run_by_itself = entry.active.is_some_and(|(_, replaced)| end <= replaced);
        let successors = if has_run_by_itself { &[] } else { successors };
        for successor in successors.iter().rev() {
            let began_in_time = successor.active.is_none_or(|(since, _)| since < end);
            end = end.max(successor.recovered.filter(|_| began_in_time).map_or(end, |it| after(it, DEFAULT_WAIT)));
        }
        let fails_in_time = |entry: &Entry| entry.failure.as_ref().is_some_and(|failure| failure.since < end);
        Some(if fails_in_time(entry) || successors.iter().any(fails_in_time) {
            stopped
        } else if now < end {
            Self::Until(end)
        } else {
            Self::Over
        })
    }

    /// Returns the wait of `vector` before it may enter `target`. `None`: the default wait does not apply.
    pub fn before(target: &Stage, source: &Stage, vector: &str, now: Timestamp) -> Option<Self> {
        let ledger = Ledger::of(target);
        let present = ledger.present().filter(|_| !ledger.has_soak)?;
        let changes = crate::release::versions::committed_changes(&present, &Ledger::of(source).versions(vector)?);
        Self::of(source, vector, now).filter(|_| !changes.is_empty())
    }

    /// Returns whether it is over, or will be if nothing fails.
    pub fn is_counting(self) -> bool {
        matches!(self, Self::Over | Self::Until(_))
    }
}
