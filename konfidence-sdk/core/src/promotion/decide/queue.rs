//! Upkeep of the queue of pending promotions: superseding obsolete ones, requesting approval, and limiting its length
//! (R5, P7, P17, P26, P56).

use std::collections::BTreeMap;

use konfidence_types::{ApprovedReason, EventReason, SucceededReason, TargetRef, condition, condition_type};
use serde_json::{Value, json};

use super::Deciding;
use super::member::Member;
use super::write::Transition;
use crate::condition::{Moves, merge};
use crate::event::Severity;
use crate::marks::holds::is_renewal;
use crate::marks::rollbacks::yields_to_rollback;
use crate::promotion::objects::record::Record;
use crate::promotion::objects::state::{Phase, needs_approval};
use crate::promotion::snapshot::controller_uid;
use crate::promotion::steps::Action;

#[cfg(test)]
thread_local! {
    /// Number of scans over all members by this thread, for the test of their cost.
    pub(crate) static SCANS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

/// Maximum number of promotions of one config that wait for a gate (P56).
pub(super) const MAX_WAITING: usize = 256;

/// The promotion that supersedes another: its vector and, if it is known, its name.
#[derive(Clone)]
pub(super) struct Successor {
    pub(super) name: Option<String>,
    pub(super) vector: String,
}

impl Successor {
    pub(super) fn of(member: &Member) -> Self {
        Self { name: Some(member.name()), vector: member.vector().to_owned() }
    }
}

/// Returns `newest` if it has the same vector and target as the older, unapproved `member`.
fn repeated_by(member: &Member, newest: Option<&Member>) -> Option<Successor> {
    let is_approved = || needs_approval(&member.stored) && member.approval_is_open();
    let newest = newest.filter(|_| member.phase == Phase::Waiting && !is_approved())?;
    let repeats = newest.order() > member.order()
        && !is_renewal(&newest.stored)
        && !(member.is_waiting_rollback() && yields_to_rollback(&newest.stored))
        && newest.vector() == member.vector()
        && newest.stored.spec.target == member.stored.spec.target;
    repeats.then(|| Successor::of(newest))
}

/// The highest executed sequences, according to the members and to each target Stage.
struct Floor {
    /// The highest success among the members.
    success: Option<(i64, Successor)>,
    /// Cached record by target.
    records: BTreeMap<TargetRef, Option<(Record, Successor)>>,
}

impl Deciding<'_> {
    /// Supersedes the pending members at or below the floor, the sequence of a succeeded member or of their Stage's
    /// record (R5). Otherwise a hand-made low sequence, or a promotion restored without its status, would roll the
    /// Stage back (S3, trace T16). Also supersedes an unapproved member that the newest one repeats (P7).
    ///
    /// Floor and newest member are computed once, since thousands may be pending. Superseding in ascending order
    /// changes neither.
    pub(super) fn supersede_obsolete(&mut self) {
        let mut floor = self.floor();
        let newest = self.newest_live().cloned();
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index).filter(|member| member.is_pending()) else { continue };
            let overtaken = self.already_overtaken(member, &mut floor).cloned();
            if let Some(successor) = overtaken.or_else(|| repeated_by(member, newest.as_ref())) {
                self.lock_is_refused |= !self.supersede(index, &successor);
            }
        }
    }

    fn floor(&self) -> Floor {
        #[cfg(test)]
        SCANS.set(SCANS.get() + 1);
        let highest = self.members.iter().rev().find(|member| member.phase == Phase::Succeeded);
        Floor { success: highest.map(|highest| (highest.sequence(), Successor::of(highest))), records: BTreeMap::new() }
    }

    fn already_overtaken<'f>(&self, member: &Member, floor: &'f mut Floor) -> Option<&'f Successor> {
        if let Some((sequence, executed)) = &floor.success
            && member.is_covered_by(*sequence)
        {
            return Some(executed);
        }
        let target = &member.stored.spec.target;
        let (record, executed) =
            floor.records.entry(target.clone()).or_insert_with(|| self.record_on_target(member)).as_ref()?;
        (record.promotion != member.uid() && member.is_covered_by(record.sequence)).then_some(executed)
    }

    fn record_on_target(&self, member: &Member) -> Option<(Record, Successor)> {
        #[cfg(test)]
        SCANS.set(SCANS.get() + 1);
        let stage = self.snapshot.target_stage(&member.stored.spec.target).ok()?;
        let record = self.snapshot.record_on(stage)?;
        let executed = self.members.iter().find(|member| member.uid() == record.promotion);
        let successor = Successor { name: executed.map(Member::name), vector: record.vector.clone() };
        Some((record, successor))
    }

    /// Supersedes the member at `index`, which is final (P29). Returns whether the step is planned.
    pub(super) fn supersede(&mut self, index: usize, successor: &Successor) -> bool {
        let Some(member) = self.members.get(index) else { return false };
        let by = successor.name.as_deref().unwrap_or("a newer promotion");
        let message = format!("vector {} is superseded by {by} with vector {}", member.vector(), successor.vector);
        self.write_superseded(index, message, successor.name.as_deref())
    }

    /// Supersedes the member at `index` with `message`. Returns whether the step is planned.
    pub(super) fn write_superseded(&mut self, index: usize, message: String, successor: Option<&str>) -> bool {
        self.write_transition(
            index,
            Transition {
                action: Action::Supersede,
                status: "False",
                reason: SucceededReason::PromotionSuperseded,
                message,
                fields: successor.map_or(Value::Null, |name| json!({"supersededBy": name})),
                event: Some((EventReason::PromotionSuperseded, Severity::Normal)),
            },
        )
    }

    /// Sets `Approved=False` on members that wait for approval and do not have the condition yet (P17).
    pub(super) fn await_approval(&mut self) {
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index) else { continue };
            let is_unmarked = member.phase == Phase::Waiting
                && !member.approval_is_open()
                && !member.is_deleting()
                && condition(member.conditions(), condition_type::APPROVED).is_none();
            if is_unmarked {
                let approved = merge(
                    None,
                    condition_type::APPROVED,
                    ("False", ApprovedReason::WaitingForApproval.as_str()),
                    format!("vector {} waits for approval", member.vector()),
                    member.stored.metadata.generation,
                    Moves::OnReason,
                    self.now,
                );
                self.write_condition(index, Action::AwaitApproval, approved, Value::Null, None);
            }
        }
    }

    /// Supersedes the lowest waiting members beyond the limit (P56), in the name of the newest one that the config
    /// owns. This follows the creation that exceeded the limit: one that is refused must not cost a candidate.
    pub(super) fn limit_waiting(&mut self) {
        let is_waiting =
            |member: &Member| member.is_pending() && member.phase == Phase::Waiting && !member.is_waiting_rollback();
        let is_successor = |member: &Member| is_waiting(member) && controller_uid(&member.stored).is_some();
        let Some(newest) = self.members.iter().rposition(is_successor) else { return };
        let lower = (0..newest).rev().filter(|index| self.members.get(*index).is_some_and(is_waiting));
        let limit = if self.snapshot.is_of_app() { super::apps::MAX_ON_OFFER } else { MAX_WAITING };
        // A source that gets vectors quickly must not push each of them out before its wait is over.
        let is_settled = |index: &usize| self.members.get(*index).is_some_and(|member| !self.is_counting(member));
        let surplus: Vec<_> = lower.skip(limit - 1).filter(is_settled).collect();
        let Some(successor) = self.members.get(newest).map(Successor::of) else { return };
        for index in surplus.into_iter().rev() {
            self.supersede(index, &successor);
        }
    }
}
