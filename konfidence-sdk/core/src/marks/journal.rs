//! What was last decided about the releases of a Stage (H9).
//!
//! Each entry is stored by the same write as its effect. So histories and notices name exactly what had one, also if their
//! controllers were down at the time.

use jiff::Timestamp;
use konfidence_types::extension::Extension;
use konfidence_types::history::ReleaseOverride;
use konfidence_types::{Stage, StageReason, condition, condition_type};
use serde::{Deserialize, Serialize};

use super::{Abort, Acceptance, Marked, generation};
use crate::condition::{foreign, to_the_second};

/// Stage: the entries, oldest first.
pub const JOURNAL: Extension<Vec<Entry>> = Extension::new("konfidence.cloud/journal");

/// Maximum number of entries.
const MAX_ENTRIES: usize = 16;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    pub generation: i64,
    pub vector: String,
    /// Number of retries of this generation so far.
    pub retries: i64,
    pub time: Timestamp,
    pub decision: Decision,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Decision {
    Overridden(ReleaseOverride),
    /// This user's approval has let a step end.
    Continued(String),
    /// With the cause.
    Aborted(String),
    Retried,
    /// The watch has failed, or an admin of its cluster has taken the vector back there. With the cause.
    Recalled(String),
    /// A policy no longer covers the Stage. `by` is empty if it was edited.
    Lifted {
        policy: String,
        by: String,
    },
}

/// The journal of a Stage, open for entries about one generation.
pub struct Journal {
    entries: Vec<Entry>,
    generation: i64,
    vector: String,
}

impl Journal {
    pub fn of(stage: &Stage) -> Self {
        Self::about(stage, generation(stage), &stage.spec.vector)
    }

    /// Returns the journal of a Stage of any type, open for entries about this generation.
    pub fn about(stage: &impl kube::Resource, generation: i64, vector: &str) -> Self {
        Self { entries: stage.value(&JOURNAL).unwrap_or_default(), generation, vector: vector.into() }
    }

    /// Lets further entries be about `vector`, which the same write gives to the Stage.
    pub fn turn_to(&mut self, vector: &str) {
        if vector != self.vector {
            (self.generation, self.vector) = (self.generation + 1, vector.into());
        }
    }

    fn of_generation(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.entries.iter().filter(|it| it.generation == self.generation && it.vector == self.vector)
    }

    pub fn retries(&self) -> i64 {
        self.of_generation().next_back().map_or(0, |it| it.retries)
    }

    fn of_attempt(&self) -> impl Iterator<Item = &Decision> {
        let retries = self.retries();
        self.of_generation().filter(move |it| it.retries == retries).map(|it| &it.decision)
    }

    /// Adds an entry, unless this attempt has one that says as much.
    pub fn note(&mut self, decision: Decision, time: Timestamp) {
        let is_known = self.of_attempt().any(|known| match (known, &decision) {
            (Decision::Overridden(known), Decision::Overridden(new)) => includes(known, new),
            (Decision::Aborted(_), Decision::Aborted(_)) => true,
            (Decision::Retried | Decision::Lifted { .. }, _) => false,
            _ => *known == decision,
        });
        if !is_known {
            let (retries, time) = (self.retries() + i64::from(decision == Decision::Retried), to_the_second(time));
            self.entries.push(Entry {
                generation: self.generation,
                vector: self.vector.clone(),
                retries,
                time,
                decision,
            });
            self.entries.drain(..self.entries.len().saturating_sub(MAX_ENTRIES));
        }
    }

    /// Returns whether this attempt has an override that says as much as `used`.
    pub fn has_override(&self, used: &ReleaseOverride) -> bool {
        self.of_attempt().any(|known| matches!(known, Decision::Overridden(known) if includes(known, used)))
    }

    /// Notes an abort or a retry. Users write these themselves, and cannot write the journal.
    pub fn note_abort(&mut self, stage: &Stage, now: Timestamp) {
        if let Some(abort) = Abort::of(stage, &stage.spec.vector) {
            self.note(Decision::Aborted(foreign(&abort.to_string())), aborted_at(stage).unwrap_or(now));
        } else if self.of_attempt().any(|it| matches!(it, Decision::Aborted(_))) {
            self.note(Decision::Retried, now);
        }
    }

    /// Notes the acceptance of the Stage's vector. It lasts through later retries, and is noted once (D101).
    pub fn note_acceptance(&mut self, stage: &Stage, now: Timestamp) {
        let Some(acceptance) = Acceptance::of(stage) else { return };
        let decision = Decision::Overridden(acceptance.as_override());
        if !self.of_generation().any(|entry| entry.decision == decision) {
            self.note(decision, now);
        }
    }

    /// Returns the entries to store, or `None` if there are none.
    pub fn entries(&self) -> Option<&Vec<Entry>> {
        Some(&self.entries).filter(|entries| !entries.is_empty())
    }
}

/// Returns whether `known` says all that `other` does.
pub fn includes(known: &ReleaseOverride, other: &ReleaseOverride) -> bool {
    (&known.by, &known.reason) == (&other.by, &other.reason) && other.gates.iter().all(|it| known.gates.contains(it))
}

/// Returns when delivery has reported that the vector of `stage` will not become active.
pub fn aborted_at(stage: &Stage) -> Option<Timestamp> {
    let ready = condition(&stage.status.as_ref()?.conditions, condition_type::READY)?;
    (ready.observed_generation == stage.metadata.generation && ready.reason == StageReason::ActivationFailed.as_str())
        .then_some(ready.last_transition_time.0)
}
