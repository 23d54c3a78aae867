//! Reduction of plans to their feasible writes, and removal of plans that others subsume.
//!
//! A plan stops at its first failed write, so it is identified by the writes before the first that can never succeed.
//!
//! A plan subsumes its prefixes: a controller may pause at any point, and only one of two controllers can make the same
//! conditional write. The longer plan may be another waiting one, or one that an idle controller can begin, because
//! the views that lead to it stay in the history.

use konfidence_sdk_core::promotion::Action;

use crate::hash::{hash_of, mix};
use crate::model::Exploration;
use crate::moment::View;
use crate::plan::{Next, PendingWrite, Progress, failure_hash};
use crate::scenario::Quota;
use crate::state::State;
use crate::users::is_orphan;

impl Exploration {
    /// Returns a hash for each prefix of the remaining writes that can succeed now or later, shortest first.
    pub(crate) fn feasible_prefixes(&self, state: &State, live: &View, flow: usize, progress: &Progress) -> Vec<u64> {
        let feasible = progress.writes.iter().take_while(|write| self.is_feasible(state, live, write));
        let extend = |hash: &mut u64, write: &PendingWrite| {
            *hash = mix(*hash, write.id);
            Some(*hash)
        };
        feasible.scan(flow as u64, extend).collect()
    }

    fn is_feasible(&self, state: &State, live: &View, write: &PendingWrite) -> bool {
        match (&write.expected, write.object(live)) {
            (None, holder) => {
                state.budget.allows(Quota::Creations) && (holder.is_none() || self.names_become_free(state, live))
            }
            (Some(_), None) => write.action == Action::Delete,
            (Some(expected), Some(current)) => {
                (current.version == *expected || self.bug.is_some_and(|bug| bug.ignores_versions(write.kind.name())))
                    && (state.budget.allows(Quota::StaleFences) || !write.is_stale_fence(live))
            }
        }
    }

    /// Returns whether a promotion can still be deleted.
    pub(crate) fn names_become_free(&self, state: &State, live: &View) -> bool {
        let has_garbage = || {
            self.scenario.configs.iter().any(|config| live.config(config.name).is_none())
                || live.promotions().any(|promotion| is_orphan(live, &promotion))
        };
        self.scenario.cleans_up() || state.budget.allows_deletions() || self.scenario.deletes() && has_garbage()
    }

    /// Drops the plans that cannot continue or are subsumed, and hashes and orders the others.
    pub(crate) fn drop_redundant_plans(&self, state: &mut State, live: &View) {
        let mut kept = Vec::new();
        for mut busy in std::mem::take(&mut state.busy) {
            let mut prefixes = Vec::new();
            busy.hash = match &busy.next {
                Next::Redecide(report) => hash_of(&(failure_hash(report), busy.flow, busy.now)),
                Next::Continue(progress) => {
                    prefixes = self.feasible_prefixes(state, live, busy.flow, progress);
                    match prefixes.last() {
                        Some(_) if !self.scenario.is_reduced => {
                            progress.writes.iter().fold(busy.flow as u64, |hash, write| mix(hash, write.id))
                        }
                        Some(whole) if !self.idle_choices(state, live).unchecked_prefixes.contains(whole) => *whole,
                        _ => continue,
                    }
                }
            };
            kept.push((busy, prefixes));
        }
        if self.scenario.is_reduced
            && kept.len() == 2
            && let Some(subsumed) = (0..2).find(|slot| kept[1 - slot].1.contains(&kept[*slot].0.hash))
        {
            kept.remove(subsumed);
        }
        state.busy = kept.into_iter().map(|(busy, _)| busy).collect();
        state.busy.sort_by_key(|busy| busy.hash);
    }
}
