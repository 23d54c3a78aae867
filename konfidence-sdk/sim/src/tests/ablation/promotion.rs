//! Ablations of the promotion protocol: what is disabled, in which scenario, and which statement that violates.

#![allow(clippy::enum_glob_use, reason = "one line for each case")]

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::SignedDuration;
use konfidence_sdk_core::kernel::ablation::Ablation::{self, *};

use super::{Ablated, Defect, replay_all};
use crate::kernel::random::Random;
use crate::promotion::Bug::{self, *};
use crate::promotion::Flows;
use crate::promotion::UserAction::{self, *};
use crate::{FaultProfile, Scenario};

type Case = super::Case<Flows>;

impl Ablated for Flows {
    const HEAD: &str = "\
## Promotions

R1 to R14 are the rules of the protocol, T1 to T19 its known traces, S1 to S6 the statements of safety and liveness; P
with a number is any other statement of the specification.";
    const KINDS: &[&str] = &["Promotion", "Config", "Stage", "Landscape", "Template", "Namespace"];
    const ACTIONS: &[UserAction] = UserAction::ALL;
    const AT_REST: &[&str] = &["S6", "P50"];

    fn cases() -> Vec<Case> {
        all()
    }

    fn faults(seed: u64) -> FaultProfile {
        FaultProfile::random(&mut Random::new(seed))
    }

    fn ignore(checker: &mut Self::Checker, statement: Option<&'static str>) {
        checker.ignored = statement;
    }
}

/// Returns all cases, by rule. A row is the defect, the rule, the violated statement and a description.
fn all() -> Vec<Case> {
    vec![
        bug(Overlay, "R1 T2", "S1", "own writes are laid over an older view").with(HandMake),
        rule(AnyOwnerIsCertain, "R2 T4", "S1", "another owner's uid causes no live check").recreated().with(HandMake),
        rule(AnyOwnerIsCertain, "R2", "P12", "another owner's uid causes no live check").recreated().with(HandMake),
        rule(LowerOvertakesBlocked, "R3 T3", "S1", "a lower promotion overtakes a blocked one")
            .within("repointed")
            .with(Repoint)
            .with(HandMake)
            .with(ToggleStage),
        rule(SupersedesNothing, "R4 T1", "S1", "lower promotions are not superseded"),
        rule(SupersedesAfterStart, "R4 T1", "S1", "lower promotions are superseded after the start"),
        rule(StartsBesideOneInProgress, "R4", "S1", "a promotion starts while another is in progress"),
        rule(NoFloor, "R5 T16", "S3", "an executed number is no floor").with(HandMake),
        rule(EqualIsAboveFloor, "R5 T17", "S3", "an equal number is above the floor").with(HandMake),
        rule(NoAttempt, "R6 T7", "S2", "a resumption does not write the promotion"),
        bug(AttemptIsARead, "R6 T8", "S2", "a resumption reads live instead of writing"),
        rule(ReadsTheFence, "R6 T8b", "S2", "a resumption reads the fence instead of writing").with(ToggleStage),
        bug(StageWithoutVersion, "R6 T9", "S2", "the Stage is written unconditionally"),
        rule(NoFence, "R7 T5", "S2", "a retirement writes no fence"),
        rule(FencesAfterFailing, "R7 T5", "S2", "the fence comes after the failure"),
        rule(FenceNamesNoVersion, "R7 T6", "S2", "the fence does not name the version").clock_ahead(),
        bug(BlindFence, "R7 T10", "S5", "the fence is written unconditionally"),
        rule(TrustsCachedAbsence, "R7", "S2", "a Stage that the view lacks counts as absent").with(ToggleStage),
        rule(DeadlineFirst, "R8 T11", "S5", "the deadline is checked before the record"),
        rule(NameIsEvidence, "R8 T11", "S5", "the promotion's name counts as evidence").recreated(),
        rule(ResolvesAgain, "R9", "S2", "a resumption resolves the target again")
            .with(ToggleLandscape)
            .with(ToggleStage),
        rule(ResolvesAgain, "R9", "S5", "a resumption resolves the target again")
            .with(ToggleLandscape)
            .with(ToggleStage),
        rule(StartStoresNoStage, "R9", "S2", "the start does not store its Stage"),
        rule(FollowsAnyReference, "P53", "P53", "a stored Stage need not be the target").with(EditReference),
        bug(GeneratedNames, "R10 T12", "P13", "names do not lock numbers"),
        rule(TakenNameIsTriedAgain, "R10", "P50", "a name that is taken is tried again").with(HandMake),
        rule(HandMadeHoldNoNumber, "R10 T19", "S6", "numbers of hand-made promotions are ignored").with(HandMake),
        rule(NoR11a, "R11 T13", "P13", "the record need not name the newest success"),
        rule(ForeignRecordIsNone, "R11", "P13", "the record of a former config is ignored").recreated().exact(),
        rule(NoR11b, "R11 T13", "P13", "the numbers need not agree"),
        rule(NoR11c, "R11", "P13", "the newest member may be superseded").recreated().exact(),
        bug(LiveReadsFromCache, "R11 R13", "P13", "live reads come from the cache"),
        rule(NoNumberBase, "R12 T15", "P13", "no number is stored before the first creation").recreated().exact(),
        rule(AnySourceIsNew, "R13 T14", "P13", "no view of the source is too old"),
        rule(AnyConfigIsNew, "R13", "P13", "no view of the config is too old").within("repointed").with(Repoint),
        rule(CleansUpBeforeStoring, "R14", "P13", "clean-up does not wait for the number").keeps_none().ignoring("R14"),
        rule(NumberFalls, "R14", "P13", "the stored number follows the members down").keeps_none().ignoring("R14"),
        rule(GateIsOpen, "S4", "S4", "the gate is not checked").within("approval").with(Approve).ignoring("P20"),
        rule(WritesCurrentVector, "S4", "S4", "the Stage gets the source's current vector"),
        rule(NeverResumes, "S6 T18", "S6", "an execution is neither resumed nor retired"),
        bug(PromotionWithoutVersion, "P23", "P22", "promotions are written unconditionally"),
    ]
}

/// Returns a case with one automatic flow, whose users only publish vectors.
fn rule(ablation: Ablation, rule: &'static str, violates: &'static str, description: &'static str) -> Case {
    Case { defect: Defect::Rule(ablation), rule, violates, description, scenario: scenario("automatic"), ignored: None }
}

fn bug(bug: Bug, rule: &'static str, violates: &'static str, description: &'static str) -> Case {
    Case {
        defect: Defect::Server(Arc::new(bug)),
        rule,
        violates,
        description,
        scenario: scenario("automatic"),
        ignored: None,
    }
}

fn scenario(name: &str) -> Scenario<Flows> {
    let scenario = Scenario::all().into_iter().find(|scenario| scenario.name == name).unwrap();
    // Safety must not depend on the write barrier.
    Scenario { actions: vec![(Assemble, 2)], has_barrier: false, ..scenario }
}

impl Case {
    /// Starts over with the flows of another scenario of [`Scenario::all`].
    fn within(self, name: &str) -> Self {
        Self { scenario: scenario(name), ..self }
    }

    fn recreated(self) -> Self {
        self.within("re-created config").with(ToggleConfig)
    }

    /// Sets the clock of B so far ahead that it retires what A has just started.
    fn clock_ahead(mut self) -> Self {
        self.scenario.clock_offset = SignedDuration::from_secs(400);
        self
    }

    /// Lets clean-up and users delete every trace of a used number except the config's status.
    fn keeps_none(mut self) -> Self {
        self.scenario.plug.configs[0].spec.keep_last_promotions = 0;
        self.with(ToggleStage).exact()
    }

    /// Checks P13 for every number, although the scenario frees names.
    fn exact(mut self) -> Self {
        self.scenario.plug.counts_exactly = true;
        self
    }
}

/// Rules: R1, R2, R3, R4, R5, R6, R7, R8, R9, R10, R11, R12, R13, R14, P23, P53.
/// Traces: T1, T2, T3, T4, T5, T6, T7, T8, T8b, T9, T10, T11, T12, T13, T14, T15, T16, T17, T18, T19.
#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn each_ablation_violates_its_statement() {
    replay_all::<Flows>();
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn every_rule_trace_and_guarantee_has_a_case() {
    let cases = all();
    let codes = |letter: char, last: u32| (1..=last).map(move |number| format!("{letter}{number}"));
    let disabled: BTreeSet<_> = cases.iter().flat_map(|case| case.rule.split(' ')).collect();
    for code in codes('R', 14).chain(codes('T', 19)).chain(["T8b".to_owned()]) {
        assert!(disabled.contains(code.as_str()), "{code} has no case");
    }
    for code in codes('S', 6) {
        assert!(cases.iter().any(|case| case.violates == code), "no case violates {code}");
    }
}
