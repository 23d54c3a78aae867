//! Ablations of the upgrade domain: what is disabled, in which scenario, and which invariant that violates.

#![allow(clippy::enum_glob_use, reason = "one line for each case")]

use konfidence_sdk_core::kernel::ablation::Ablation::{self, *};

use super::{Ablated, Defect, replay_all};
use crate::upgrade::Fleet;
use crate::upgrade::FleetAction::{self, *};
use crate::{FaultProfile, Scenario};

type Case = super::Case<Fleet>;

impl Ablated for Fleet {
    const HEAD: &str = "\
## Upgrades

The codes are those of [the specification](../docs/spec/upgrade.md). One step may be a sprint of many requests. `trial 1+0+0/3`
is a group's succeeded, failed and skipped entries, and its total.";
    const KINDS: &[&str] = &["Binding", "Run", "Plan", "ConfigMap", "Revision", "Idle"];
    const ACTIONS: &[FleetAction] = FleetAction::ALL;
    const AT_REST: &[&str] = &["I6", "I10", "I12"];

    fn cases() -> Vec<Case> {
        vec![
            rule(IgnoresSuspend, "U52", "I1", "a suspended run goes on").with(Suspend),
            rule(NoLimit, "U46", "I2", "the limit is not applied"),
            rule(TrustsCachedBindings, "U84", "I2", "no view of the bindings is too old"),
            rule(UnlistsWithoutFence, "U100", "I3", "an entry leaves the list without a fence").with(DeleteRun),
            rule(UnlistsWithoutFence, "U100", "I5", "an entry leaves the list without a fence").with(Suspend),
            rule(UnlistsWithoutFence, "U100", "U70", "an entry leaves the list without a fence")
                .within("schedule")
                .ignoring("I5"),
            rule(NoTurn, "U70", "I4", "a run begins without taking the turn").with(CreateRun).ignoring("U70"),
            rule(NoList, "U99", "I5", "entries are started without being listed"),
            rule(ToleratesEverything, "U68", "I6", "failures never end a run").within("failures"),
            rule(ReopensGroups, "U40", "I7", "closed groups are evaluated again").with(DeleteBinding),
            rule(IgnoresWindows, "U50", "I8", "windows are always open").within("windows"),
            rule(NoRevisionGuard, "U64", "I8", "the revision is not read live before starts").with(ToggleRevision),
            rule(StartsLate, "U99", "I8", "a start may be sent at any time"),
            rule(ForgetsStarts, "U32", "I8", "a version that was put back is set again").with(SetVersion),
            rule(ForgetsRetries, "U33", "I9", "the mark of a retry is not read").within("failures"),
            rule(EveryRunIsRecorded, "U102", "I9", "a scheduled run acts without being recorded")
                .within("schedule")
                .with(DeleteRun),
            rule(SparesSuspended, "U56", "I10", "a suspended run counts as already superseded")
                .within("schedule")
                .crashing(),
            rule(StartReplacesLabels, "U32", "I11", "a start replaces the labels"),
            rule(KeepsTurn, "U70", "I12", "a run that has ended keeps the turn").with(CreateRun),
        ]
    }

    /// Prefers sprints: unlike single requests, they mean the same after a rule has got another read.
    fn faults(seed: u64) -> FaultProfile {
        let sprints = FaultProfile { sprint: 40, act: 12, time: 10, ..FaultProfile::CALM };
        if seed < 100 {
            FaultProfile { turn: 0, deliver: 0, ..sprints }
        } else {
            FaultProfile { crash: 8, sprint: 15, deliver: 0, ..sprints }
        }
    }

    fn ignore(checker: &mut Self::Checker, statement: Option<&'static str>) {
        checker.ignored = statement;
    }
}

fn rule(ablation: Ablation, rule: &'static str, violates: &'static str, description: &'static str) -> Case {
    Case { defect: Defect::Rule(ablation), rule, violates, description, scenario: scenario("rollout"), ignored: None }
}

fn scenario(name: &str) -> Scenario<Fleet> {
    Fleet::scenarios().into_iter().find(|scenario| scenario.name == name).unwrap()
}

impl Case {
    fn within(self, name: &str) -> Self {
        Self { scenario: scenario(name), ..self }
    }

    fn crashing(mut self) -> Self {
        self.scenario.controllers = 1;
        self.with(ScheduleCrash)
    }
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn each_ablation_violates_its_invariant() {
    replay_all::<Fleet>();
    for code in (1..=12).map(|number| format!("I{number}")) {
        assert!(Fleet::cases().iter().any(|case| case.violates == code), "no case violates {code}");
    }
}
