//! Clean-up: the cap and the TTL, last in the plan (P43 to P46).
//!
//! | terminal promotion | cap N ≥ 1 | cap 0 | TTL | no config |
//! |---|---|---|---|---|
//! | needed by P18, P38, P51 or P52 | kept, not counted | kept | kept | TTL |
//! | newest terminal, newest succeeded | kept, counted | deleted | kept (cap 0: deleted) | TTL |
//! | other | the N highest, those two counted | deleted | deleted when it runs out | TTL |
//!
//! A candidate that was superseded without its approval counts towards the cap of other such candidates only. A user
//! who may not approve can create any number of them, and must not cause the deletion of other promotions that way.
//!
//! Nothing above the config's stored sequence is deleted, because its sequence would be reused (R14).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::VectorPromotionConfig;

use super::Deciding;
use super::member::Member;
use crate::promotion::objects::state::Phase;
use crate::promotion::steps::{Action, Write, step};

/// The numbers of terminal members that stay.
#[derive(Default)]
struct Survivors {
    all: usize,
    passed_over: usize,
}

impl Survivors {
    fn add(&mut self, member: &Member) {
        self.all += 1;
        self.passed_over += usize::from(is_passed_over(member));
    }

    /// Returns how many count towards the cap for `member`.
    fn against(&self, member: &Member) -> usize {
        if is_passed_over(member) { self.all } else { self.all - self.passed_over }
    }
}

/// Returns whether `member` was superseded without the approval that it needed.
fn is_passed_over(member: &Member) -> bool {
    member.phase == Phase::Superseded && !member.approval_is_open()
}

impl Deciding<'_> {
    pub(super) fn clean_up(&mut self) {
        let config = self.config();
        if config.is_none() && self.snapshot.config.found().is_some() {
            return; // Garbage collection removes the promotions of a deleted config (P45).
        }
        let kept = config.map_or_else(BTreeSet::new, |config| self.kept(config));
        let cap = config.map(|config| usize::try_from(config.spec.keep_last_promotions).unwrap_or(0));
        let settled_sequence = config.map(|_| self.settled_sequence());
        let mut surviving = Survivors::default();
        kept.iter().filter_map(|index| self.members.get(*index)).for_each(|member| surviving.add(member));
        let mut deletions = Vec::new();
        let mut wake_ups = Vec::new();
        let exempt = config.map_or_else(BTreeSet::new, |config| self.needed(config));
        for (index, member) in self.members.iter().enumerate().rev() {
            let is_candidate = member.phase.is_terminal() && !member.is_deleting() && !exempt.contains(&index);
            if !is_candidate || settled_sequence.is_some_and(|settled| member.sequence() > settled) {
                continue;
            }
            if kept.contains(&index) {
                continue;
            }
            let over_cap = cap.is_some_and(|cap| surviving.against(member) >= cap);
            match self.expiry(member) {
                _ if over_cap => deletions.push(index),
                Some(expiry) if expiry <= self.now => deletions.push(index),
                Some(expiry) => {
                    surviving.add(member);
                    wake_ups.push(expiry);
                }
                None => surviving.add(member),
            }
        }
        // A correction that is kept only for its count is deleted as soon as the count expires.
        let until = |index: &usize| self.members.get(*index).and_then(|member| self.counts_until(member));
        wake_ups.extend(exempt.difference(&kept).filter_map(until).filter_map(just_after));
        for at in wake_ups {
            self.plan.wake_at(at);
        }
        for index in deletions.into_iter().rev() {
            let Some(member) = self.members.get(index) else { continue };
            let write = Write::delete(&member.key(), member.version());
            self.push(step(Action::Delete, member.reference(), write));
        }
    }

    /// Returns the newest terminal and the newest succeeded member, which are kept so that an aggressive TTL or cap
    /// cannot erase the audit trail. A cap of zero keeps neither.
    fn kept(&self, config: &VectorPromotionConfig) -> BTreeSet<usize> {
        if config.spec.keep_last_promotions == 0 {
            return BTreeSet::new();
        }
        let newest = |test: fn(&Member) -> bool| self.members.iter().rposition(test);
        newest(|member| member.phase.is_terminal())
            .into_iter()
            .chain(newest(|member| member.phase == Phase::Succeeded))
            .collect()
    }

    /// Returns the members that later decisions need: a rejection (P18), a count of failures (P38) or corrections
    /// (P51), or a hold (P52). Apart from holds, that is only the newest promotion for the config's target.
    fn needed(&self, config: &VectorPromotionConfig) -> BTreeSet<usize> {
        let for_target = |member: &Member| member.stored.spec.target == config.spec.target;
        let last = self.members.iter().rposition(|member| for_target(member) && member.phase != Phase::Superseded);
        let holds =
            self.holds(config).filter_map(|hold| self.members.iter().position(|member| member.uid() == hold.uid));
        let rejection = self.members.iter().rposition(|member| {
            for_target(member)
                && (!member.is_unapproved_in(config) || member.phase == Phase::Rejected && self.is_of_source(member))
        });
        let rejection = rejection.filter(|index| self.members[*index].phase == Phase::Rejected);
        last.filter(|index| {
            self.members.get(*index).is_some_and(|member| match member.phase {
                Phase::Rejected | Phase::TimedOut | Phase::Refused => true,
                _ => self.counts_until(member).is_some(),
            })
        })
        .into_iter()
        .chain(rejection)
        .chain(holds)
        .collect()
    }

    fn is_of_source(&self, member: &Member) -> bool {
        self.snapshot.source(&member.stored.spec.source).is_ok_and(|source| source.vector == member.vector())
    }

    /// Returns when the TTL of a terminal member expires. It starts no earlier than the creation time: a controller
    /// whose clock is far behind trusts no stored time, and would otherwise delete at once (P55).
    fn expiry(&self, member: &Member) -> Option<Timestamp> {
        let ttl = member.stored.spec.ttl_after_finished?;
        let since = member.since(self.now)?;
        let created = member.stored.metadata.creation_timestamp.as_ref().map_or(since, |created| created.0);
        since.max(created).saturating_add(ttl.as_signed_duration()).ok()
    }
}

/// Returns the next second. Stored times have whole seconds, and a correction still counts in its last one.
fn just_after(instant: Timestamp) -> Option<Timestamp> {
    instant.checked_add(SignedDuration::from_secs(1)).ok()
}
