//! What Namespaces and Stages say about their policies, and a Stage about the vectors that it has served.

use std::collections::BTreeMap;

use konfidence_types::history::ReleaseOverride;

use super::{Checked, Rules};
use crate::clock::after;
use crate::kernel::{Facts, Step, Write};
use crate::marks::journal::{Decision, JOURNAL, Journal};
use crate::marks::ledger::{ForcedMerge, Ledger};
use crate::marks::remote::ATTENDED;
use crate::marks::{
    ALLOWANCE, Acceptance, GUARDED, MARK, Mark, Marked, OVERTAKEN_ALLOWANCE, RECALLED, UNPROVEN, is_rolled_back,
};
use crate::policy::progress::PROGRESS;
use crate::policy::snapshot::{OUTDATED, Policy, SERVED, VERIFIED};
use crate::policy::{Action, Live, Policies};
use crate::release::stages::Serving;
use crate::store::Namespace;

/// Maximum number of vectors in the record of a Stage.
const MAX_SERVED: usize = 20;

/// G3. The entry of a deleted policy stays.
pub(super) fn guard(
    facts: &Facts<'_, Policies>,
    namespace: &Namespace,
    policies: &[Policy],
) -> Checked<Option<Step<Policies>>> {
    let stored = namespace.value(&GUARDED).unwrap_or_default();
    let mut wanted = stored.clone();
    for policy in policies {
        if policy.is_lifted() {
            wanted.remove(&policy.name);
        } else {
            wanted.insert(policy.name.clone(), policy.target.clone());
        }
    }
    let write = || Write::edit(namespace, |it| it.put(&GUARDED, Some(&wanted).filter(|all| !all.is_empty())));
    Ok((wanted != stored && facts.settled(Live)?).then(|| Step::write(Action::Guard, write())))
}

impl Rules<'_> {
    /// G2
    pub(super) fn mark(&mut self) -> Checked {
        let (stage, wanted) = (&*self.view.stage, self.view.mark());
        // One that does not parse may be of a newer release, so only a policy replaces it.
        if stage.value(&MARK) != wanted && self.facts.settled(Live)? {
            let (outdated, mut journal) = (wanted.as_ref().map(|mark| self.outdated(mark)), Journal::of(stage));
            for (policy, by) in self.view.lifted.clone() {
                journal.note(Decision::Lifted { policy, by }, self.now);
            }
            let write = Write::edit(stage, |stage| {
                stage.put(&MARK, wanted.as_ref());
                stage.put(&OUTDATED, outdated.as_ref().filter(|all| !all.is_empty()));
                stage.put(&JOURNAL, journal.entries());
                if wanted.is_none() {
                    stage.put(&ALLOWANCE, None);
                    stage.put(&OVERTAKEN_ALLOWANCE, None);
                    stage.put(&PROGRESS, None);
                    stage.put(&VERIFIED, None);
                    stage.put(&UNPROVEN, None);
                    stage.put(&RECALLED, None);
                    stage.put(&ATTENDED, None);
                }
            });
            self.plan.push(Step::write(Action::Mark, write));
        }
        Ok(())
    }

    /// Returns for each policy of `mark` the overrides that were given before it was as it is now (G28).
    fn outdated(&self, mark: &Mark) -> BTreeMap<String, Vec<String>> {
        let (stage, given) = (&*self.view.stage, self.view.records.overrides_at(self.now));
        let (marked, stored) =
            (stage.value(&MARK).unwrap_or_default().policies, stage.value(&OUTDATED).unwrap_or_default());
        let of_policies = mark.policies.iter().map(|(policy, version)| {
            let is_outdated = |name: &&String| {
                marked.get(policy) != Some(version) || stored.get(policy).is_some_and(|names| names.contains(name))
            };
            (policy.clone(), given.iter().filter(is_outdated).cloned().collect::<Vec<_>>())
        });
        of_policies.filter(|(_, names)| !names.is_empty()).collect()
    }

    /// Copies an acceptance (D101) and a forced merge (V54) into the journal. A Stage needs no policy for that.
    #[allow(clippy::unnecessary_wraps, reason = "all families have one type")]
    pub(super) fn record_acceptance(&mut self) -> Checked {
        let stage = &*self.view.stage;
        let journal = match Ledger::of(stage).forced {
            Some(merge) => self.with_forced_merge(&merge),
            None if Acceptance::of(stage).is_none() => return Ok(()),
            None => {
                let mut journal = Journal::of(stage);
                journal.note_acceptance(stage, self.now);
                journal
            }
        };
        if journal.entries() != stage.value(&JOURNAL).as_ref() {
            let write = Write::edit(stage, |stage| stage.put(&JOURNAL, journal.entries()));
            self.plan.push(Step::write(Action::RecordAcceptance, write));
        }
        Ok(())
    }

    /// Returns the journal with `merge` as an override of the gates that are closed when it is first seen.
    fn with_forced_merge(&self, merge: &ForcedMerge) -> Journal {
        let mut journal = Journal::about(&*self.view.stage, merge.generation, &merge.vector);
        let account = merge.by.as_deref().unwrap_or("unknown");
        let mut used = ReleaseOverride::default();
        used.by = format!("git:{account}");
        used.reason = format!("the pull request was merged on the git host although {}", merge.hold);
        if !journal.has_override(&used) {
            used.gates = self.gates.closed_at_merge(&merge.vector);
            used.gates.extend(used.gates.is_empty().then(|| "konfidence/gates".into()));
            journal.note(Decision::Overridden(used), self.now);
        }
        journal
    }

    /// G26. The write is conditional, so it succeeds only if the Stage has served without a break until now.
    #[allow(clippy::unnecessary_wraps, reason = "all families have one type")]
    pub(super) fn record_served(&mut self) -> Checked {
        let stage = &*self.view.stage;
        let stored = stage.value(&SERVED).unwrap_or_default();
        let mut served = stored.clone();
        for time in &self.view.wanted_times {
            let Ok(serving) = Serving::for_soak(stage, *time) else { break };
            let end = after(serving.since, time.as_signed_duration());
            if served.iter().any(|(vector, reached)| *vector == serving.vector && reached >= time) {
                continue;
            }
            if self.now < end {
                self.plan.wake_at(end);
                break;
            }
            served.retain(|(vector, _)| *vector != serving.vector);
            served.insert(0, (serving.vector, *time));
        }
        served.retain(|(vector, _)| !is_rolled_back(stage, vector));
        served.truncate(MAX_SERVED);
        if served != stored {
            self.plan
                .push(Step::write(Action::RecordServed, Write::edit(stage, |stage| stage.put(&SERVED, Some(&served)))));
        }
        Ok(())
    }
}
