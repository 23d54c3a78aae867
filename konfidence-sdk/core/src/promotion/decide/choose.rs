//! Selection and start of the next promotion (P24 to P27, P32, P34; R3, R4).
//!
//! ```text
//!   members by sequence:   1 Waiting   2 Ready   3 Waiting   4 Ready   5 Waiting
//!                              |          |          |          |         |
//!                          superseded superseded superseded   next   not touched
//! ```
//!
//! The choice depends on the members' stored content alone. A target that does not resolve stops the whole config; it
//! never lets a lower one pass (trace T3).

use konfidence_types::{EventReason, Stage, SucceededReason};
use serde_json::json;

use super::Deciding;
use super::apps::amended_request;
use super::execute::stage_reference;
use super::queue::Successor;
use super::stage_failure::WritePhase;
use super::write::Transition;
use crate::event::Severity;
use crate::marks::rollbacks::{end_of_turn, yields_to_rollback};
#[cfg(feature = "ablation")]
use crate::promotion::ablation;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::missing::Missing;
use crate::promotion::steps::Action;
use crate::store::Key;

/// Number of startable promotions at which a start precedes creation, so that a fast source cannot starve it (P25).
const START_FIRST: usize = 8;

impl Deciding<'_> {
    /// Returns the member to start next, if any may start.
    pub(super) fn next(&self) -> Option<usize> {
        ablate!(StartsBesideOneInProgress => return self.highest_startable());
        let config_is_deleting = self.snapshot.config.found().is_some() && self.config().is_none();
        if self.was_in_progress || self.is_held_back() || config_is_deleting {
            return None;
        }
        self.highest_startable().filter(|index| !self.members[*index].is_closing)
    }

    /// Returns the highest promotion whose gates have passed, whether or not its target resolves (R3).
    ///
    /// Its start would supersede a rollback through git that waits, so that comes first (V76).
    fn highest_startable(&self) -> Option<usize> {
        ablate!(LowerOvertakesBlocked => return ablation::highest_that_resolves(self));
        let has_rollback = self.members.iter().any(super::member::Member::is_waiting_rollback);
        self.members.iter().rposition(|it| it.may_start() && !(has_rollback && yields_to_rollback(&it.stored)))
    }

    /// Returns whether creation has to wait for a start.
    pub(super) fn starts_first(&self) -> bool {
        let crowded = self.members.iter().filter(|member| member.may_start()).count() >= START_FIRST;
        crowded
            && self
                .next()
                .and_then(|index| self.members.get(index))
                .is_some_and(|next| self.snapshot.target_stage(&next.stored.spec.target).is_ok())
    }

    /// Starts or blocks the next promotion. Returns whether nothing is left to start after this plan.
    pub(super) fn start_next(&mut self) -> bool {
        let Some(index) = self.next() else {
            // If an execution ends in this plan, the next starts in the next decision, whose view shows the end (R4).
            let still_running = self.members.iter().any(|member| member.phase == Phase::InProgress);
            let waiting = self.members.iter().any(super::member::Member::may_start);
            return still_running || !waiting || self.is_held_back();
        };
        let Some(next) = self.members.get(index) else { return true };
        let snapshot = self.snapshot;
        match snapshot.target_stage(&next.stored.spec.target) {
            Err(missing) => self.block(index, &missing),
            Ok(stage) if self.waits_for_rollback(next, stage) => {
                end_of_turn(stage).filter(|end| self.now < *end).into_iter().for_each(|end| self.plan.wake_at(end));
            }
            Ok(stage) if self.is_cleared_to_start(next, stage) && amended_request(next, stage).is_none() => {
                self.start(index, stage);
            }
            Ok(_) => {}
        }
        true
    }

    /// Supersedes the lower members, then starts the one at `index`, writes its Stage and finishes it (R4).
    fn start(&mut self, index: usize, stage: &Stage) {
        ablate!(SupersedesAfterStart => return ablation::supersede_last(self, |it| it.start(index, stage)));
        self.supersede_below(index);
        if self.lock_is_refused {
            return;
        }
        let Some(next) = self.members.get(index) else { return };
        let message = format!("vector {} is being written to Stage {}", next.vector(), Key::of(stage));
        let starts = self.write_transition(
            index,
            Transition {
                action: Action::Start,
                status: "False",
                reason: SucceededReason::PromotionRunning,
                message,
                fields: json!({"promotedStageRef": stage_reference(stage)}),
                event: Some((EventReason::PromotionStarted, Severity::Normal)),
            },
        );
        if starts {
            self.write_stage(index, stage, Action::WriteStage(WritePhase::Start));
            self.finish(index, &Key::of(stage));
        }
    }

    /// Supersedes the pending members below `index`, each on the version that chose its successor: the lower promotion
    /// is the lock of S1.
    fn supersede_below(&mut self, index: usize) {
        ablate!(SupersedesNothing => return);
        let Some(next) = self.members.get(index) else { return };
        let successor = Successor { name: Some(next.name()), vector: next.vector().to_owned() };
        for lower in 0..index {
            if self.members.get(lower).is_some_and(super::member::Member::is_pending) {
                self.lock_is_refused |= !self.supersede(lower, &successor);
            }
        }
    }

    /// Blocks a member whose target does not resolve, without superseding others. For an object that does not parse the
    /// member just waits.
    fn block(&mut self, index: usize, missing: &Missing) {
        let Some(next) = self.members.get(index) else { return };
        let message = format!("vector {} waits: {missing}", next.vector());
        let is_reported = next.succeeded().is_some_and(|stored| stored.message == message);
        if matches!(missing, Missing::Unreadable(_) | Missing::Record { .. })
            || (next.phase == Phase::Blocked && is_reported)
        {
            return;
        }
        let event = (next.phase != Phase::Blocked).then_some((EventReason::PromotionBlocked, Severity::Warning));
        self.write_transition(
            index,
            Transition {
                action: Action::Block,
                status: "False",
                reason: SucceededReason::PromotionTargetUnresolved,
                message,
                fields: serde_json::Value::Null,
                event,
            },
        );
    }
}
