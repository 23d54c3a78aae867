//! The decision: a pure function from a snapshot and the time to a plan.
//!
//! There is one file per family of rules. They run in this order:
//!
//! ```text
//!   checks    R2 R12       confirm the config's identity and number base
//!   execute   P34-P37      finish or resume what is in progress, or `retire` it
//!   queue     R5 P26 P7    supersede obsolete, `restored` and surplus promotions; request approval
//!   source_gate  R70       supersede what the source will not serve; store that a soak has ended, or that a vector has failed
//!   clearance G4           stamp the promotions that need the clearance of a policy
//!   apps      V30          adopt what git has
//!   offers    V33 V47 V48  ask a person about a vector that goes through git; supersede outdated offers
//!   recall    G54          take a Stage back whose vector has failed its watch
//!   drift     P6-P8        decide on the next promotion, consulting `hold`, `pacing` and `staleness`
//!   creation  P7 R10       create it, which ends the plan
//!   choose    P24-P32      supersede lower promotions and start the next, or block it
//!   rerun     D286         pass on the request of a push to try a failed hook again
//!   config    P2 P40-P42   write `Ready`; sequence and mirrors once nothing is left to create or start
//!   cleanup   P43-P46      delete terminal promotions
//! ```
//!
//! Each family reads the members as the steps before it leave them, and a step that fails ends the plan, so every
//! prefix is a legal state.

pub(super) mod apps;
mod checks;
mod choose;
mod cleanup;
pub(super) mod clearance;
mod config;
mod creation;
mod drift;
mod execute;
pub(super) mod exhausted;
mod hold;
pub(crate) mod member;
mod offers;
mod pacing;
pub(crate) mod queue;
mod recall;
mod rerun;
mod restored;
mod retire;
mod rollbacks;
mod source_gate;
pub(super) mod stage_failure;
mod staleness;
mod write;

pub(super) use creation::Creation;
pub(super) use execute::{deadline, off_target_message};
pub(super) use hold::active_holds;
use jiff::Timestamp;
use konfidence_types::VectorPromotionConfig;

use self::member::Member;
use self::stage_failure::StageWriteFailure;
use super::objects::dropped_fields::dropped_gate;
use super::objects::state::Phase;
use super::snapshot::Snapshot;
use super::snapshot::verify::Check;
use super::{Memory, Promotions};
use crate::kernel::{Decision, Facts, LiveChecks, Plan};
use crate::marks::holds::is_renewal;

/// Decides the plan for one config and all its promotions. Pure and total.
pub(super) fn decide(facts: &Facts<'_, Promotions>) -> Decision<Promotions> {
    let mut plan = Deciding::run(*facts)?.plan;
    plan.gone = facts.snapshot.is_empty();
    Ok(plan)
}

/// The live checks that a decision asks for.
type NeededChecks = LiveChecks<Check>;

/// The working state of one decision.
pub(super) struct Deciding<'a> {
    pub(super) facts: Facts<'a, Promotions>,
    pub(super) snapshot: &'a Snapshot,
    /// The writes that were refused (P58).
    pub(super) memory: &'a Memory,
    /// The last failed Stage write of this pass.
    pub(super) failure: Option<StageWriteFailure>,
    pub(super) now: Timestamp,
    /// Members in ascending order, as the plan's steps so far leave them.
    pub(super) members: Vec<Member>,
    /// The highest sequence known to be in use (R10).
    pub(super) highest_sequence: i64,
    pub(super) plan: Plan<Promotions>,
    /// The verdict on drift.
    pub(super) creation: Creation,
    /// Whether the view shows a promotion in progress, in which case nothing starts (R4).
    pub(super) was_in_progress: bool,
    /// The number base that this plan stores, if the config had none (R12).
    pub(super) base: Option<i64>,
    /// Description of the first permanently refused write that this decision wants, due again or not (P58).
    pub(super) refusal: Option<String>,
    /// Whether superseding a lower promotion is refused. Without that lock of S1, nothing starts.
    pub(super) lock_is_refused: bool,
    /// Whether storing the config's sequence is refused. Clean-up then uses the old one (R14).
    pub(super) number_is_refused: bool,
}

impl<'a> Deciding<'a> {
    /// Creates the state before any rule has run.
    pub(super) fn new(facts: Facts<'a, Promotions>) -> Self {
        let Facts { snapshot, memory, now, .. } = facts;
        let mut members: Vec<_> = snapshot.members().map(Member::new).collect();
        members.sort_by(|a, b| a.order().cmp(&b.order()));
        let was_in_progress = members.iter().any(|member| member.phase == Phase::InProgress);
        Self {
            facts,
            snapshot,
            memory,
            failure: StageWriteFailure::last(facts.failures),
            now,
            members,
            highest_sequence: snapshot.highest_sequence(),
            plan: Plan::default(),
            creation: Creation::default(),
            was_in_progress,
            base: None,
            refusal: None,
            lock_is_refused: false,
            number_is_refused: false,
        }
    }

    /// Runs all families of rules.
    pub(super) fn run(facts: Facts<'a, Promotions>) -> Result<Self, NeededChecks> {
        let mut deciding = Self::new(facts);
        if deciding.something_is_unreadable() {
            deciding.report_unreadable();
            return Ok(deciding);
        }
        if !deciding.owner_is_certain()? {
            return Ok(deciding);
        }
        deciding.base = deciding.initial_sequence()?;
        deciding.execute()?;
        let executed = deciding.plan.steps.len();
        deciding.supersede_obsolete();
        deciding.supersede_restored();
        deciding.supersede_unserved();
        deciding.supersede_outdated();
        deciding.limit_waiting();
        deciding.await_approval();
        deciding.close_source_gates();
        deciding.open_source_gates()?;
        deciding.update_stamps();
        deciding.creation = deciding.drift(deciding.base.is_none())?;
        if !deciding.create() {
            let all_started = deciding.start_next();
            deciding.show_source_waits();
            deciding.pass_on_rerun();
            deciding.show_waiting_rollback();
            deciding.keep_rejections();
            let all_created = !matches!(deciding.creation, Creation::Create { .. } | Creation::NameTaken { .. });
            if all_started && all_created {
                deciding.store_number_and_clean_up();
            }
        }
        // `Ready` is computed last and written early, but never before a finish, a fence or a failure (P58).
        deciding.report_ready(executed);
        Ok(deciding)
    }

    /// Stores the number before clean-up deletes the promotions that show it (R14).
    fn store_number_and_clean_up(&mut self) {
        ablate!(CleansUpBeforeStoring => self.clean_up());
        self.write_config_status();
        self.clean_up();
    }

    /// Returns the config unless it is being deleted, in which case nothing is created or started.
    pub(super) fn config(&self) -> Option<&'a VectorPromotionConfig> {
        self.snapshot.config.present().map(|config| &**config)
    }

    pub(super) fn is_suspended(&self) -> bool {
        self.config().is_some_and(|config| config.spec.suspend == Some(true))
    }

    /// Returns whether starts are prevented by suspension, a restore, a dropped gating field (P57) or a refused supersede.
    pub(super) fn is_held_back(&self) -> bool {
        self.is_suspended()
            || self.awaits_config()
            || self.lock_is_refused
            || self.config().is_some_and(|config| dropped_gate(config).is_some())
    }

    /// Returns the member with the highest sequence.
    pub(super) fn newest(&self) -> Option<&Member> {
        self.members.last()
    }

    /// Returns the highest member that pins its vector in the view: one in progress, or one that can still run and is
    /// not being deleted. One that offers the target's own vector again pins nothing (V47).
    pub(super) fn newest_viewed_live(&self) -> Option<&Member> {
        self.members
            .iter()
            .rev()
            .filter(|member| !is_renewal(&member.stored))
            .find(|member| member.viewed == Phase::InProgress || (member.viewed.may_yet_run() && !member.is_deleting()))
    }

    /// Returns the highest member that can still run and is not being deleted, after the steps planned so far.
    pub(super) fn newest_live(&self) -> Option<&Member> {
        self.members.iter().rev().find(|member| member.phase.may_yet_run() && !member.is_deleting())
    }
}
