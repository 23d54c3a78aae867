//! What one Stage shows about the outcome of its releases, and what is new in that.

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::version_history::is_withdrawn;
use konfidence_sdk_core::marks::{Abort, Marked, ROLLED_BACK, Recall};
use konfidence_sdk_core::promotion::split_vector;
use konfidence_types::Stage;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::ReturnReason;

use super::ChangeKind;
use crate::project::versions::cells::reported;
use crate::project::versions::internal::is_through_git;
use crate::project::versions::stage_state::state_of_return;
use crate::project::versions::{StageState, State};

/// What a Stage has last shown. All strings but the causes are vectors.
#[derive(Default)]
pub(super) struct Outcomes {
    ledger: Ledger,
    released: Option<String>,
    /// With the cause of each.
    failed: BTreeMap<String, String>,
    rolled_back: BTreeSet<String>,
}

impl Outcomes {
    /// Remembers what `stage` shows now, and returns what is new, each with its vector. A cause precedes its effects.
    pub(super) fn update(&mut self, stage: &Stage) -> Vec<(String, ChangeKind)> {
        let ledger = Ledger::of(stage);
        let current = StageState::of(stage);
        let now = Self {
            released: released(stage, current).or(self.released.clone()),
            failed: failed(stage, &ledger, current),
            rolled_back: rolled_back(stage, &ledger),
            ledger,
        };
        let mut news = Vec::new();
        for (vector, cause) in now.failed.iter().filter(|(vector, _)| !self.failed.contains_key(*vector)) {
            news.push((vector.clone(), ChangeKind::Failed { cause: cause.clone() }));
        }
        for vector in now.rolled_back.difference(&self.rolled_back) {
            news.push((vector.clone(), ChangeKind::RolledBack));
        }
        if now.released != self.released {
            news.extend(now.released.clone().map(|vector| (vector, ChangeKind::Released)));
        }
        if now.awaited_merge() != self.awaited_merge() {
            let kind = ChangeKind::Waits { state: State::WaitsForMerge, promotion: None };
            news.extend(now.awaited_merge().map(|vector| (vector.to_owned(), kind)));
        }
        *self = now;
        news
    }

    /// Names `vector` by the versions that it changes in git, or else by its own version.
    pub(super) fn title(&self, vector: &str) -> String {
        self.ledger.name(vector).unwrap_or_else(|| split_vector(vector).map_or(vector, |(_, version)| version).into())
    }

    fn awaited_merge(&self) -> Option<&str> {
        self.ledger.awaited_merge.as_ref().map(|merge| &*merge.vector)
    }
}

fn released(stage: &Stage, current: StageState) -> Option<String> {
    let vector = if current.is_deployed { &stage.active()?.vector } else { &stage.spec.vector };
    (!vector.is_empty()).then(|| vector.clone())
}

fn failed(stage: &Stage, ledger: &Ledger, current: StageState) -> BTreeMap<String, String> {
    let mut failed = BTreeMap::new();
    // Through git, the vector that has failed need not be the one that the Stage asks for, and the ledger names it.
    if current.state == State::Failed && !is_through_git(stage) {
        let abort = Abort::of(stage, &stage.spec.vector).map(|abort| abort.reason);
        let cause = abort.or_else(|| reported(stage, READY).map(|ready| ready.message.clone()));
        failed.insert(stage.spec.vector.clone(), cause.unwrap_or_default());
    }
    failed.extend(Recall::of(stage).map(|recall| (recall.vector, recall.reason)));
    failed.extend(ledger.failures.iter().filter_map(|failure| Some((failure.vector.clone(), failure.cause.clone()?))));
    failed
}

fn rolled_back(stage: &Stage, ledger: &Ledger) -> BTreeSet<String> {
    let mut vectors = BTreeSet::from_iter(stage.value(&ROLLED_BACK).unwrap_or_default());
    // An automatic revert, or a person's own, shows only in what git has had.
    let replaced = ledger.entries.iter().skip(1).map(|entry| &entry.vector);
    vectors.extend(replaced.filter(|vector| is_withdrawn(stage, vector)).cloned());
    let has_returned = state_of_return(stage) == Some(ReturnReason::Verified);
    if has_returned && !is_through_git(stage) {
        vectors.extend(Abort::of(stage, &stage.spec.vector).map(|abort| abort.vector));
    }
    vectors
}
