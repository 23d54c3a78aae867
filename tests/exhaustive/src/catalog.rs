//! The scenarios of `cargo xtask explore`.

use crate::scenario::Numbers::{Harmless, Unchecked};
use crate::scenario::Quota::{
    Approvals, ConfigDeletions, Creations, LandscapeDeletions, PromotionDeletions, ReferenceEdits, Refusals,
    StageDeletions, StageEdits, Suspensions,
};
use crate::scenario::{AUTO, Config, DEV, ELSEWHERE, GATED, HandMade, LOW, MANAGED, Scenario, StageKey};

const SECOND: HandMade = HandMade { name: "by-hand-2", sequence: 2, ..LOW };
const HIGH: HandMade = HandMade { name: "by-hand-9", sequence: 9, gated: true, ..LOW };
const LUNCH: Config = Config { name: "lunch-to-dev", ..AUTO };

/// Returns all scenarios: those of the specification's table, named by a letter, and those beyond it.
pub fn scenarios() -> Vec<Scenario> {
    let new = Scenario::new;
    let gated = |name, about| new(name, about).configs(&[GATED]).allow(1, Approvals);
    let deleted = |name, about| new(name, about).allow(1, PromotionDeletions).numbers(Unchecked);
    let recreated = |name, about| new(name, about).allow(1, ConfigDeletions).numbers(Harmless);
    vec![
        new("a", "automatic, 3 vectors").vectors(3),
        new("A", "automatic, 2 vectors, timeout, Stage edit").vectors(2).timeout().allow(1, StageEdits),
        new("B", "automatic, 2 timeouts, 2 takeovers").instants(&[0, 10, 300, 360, 660]).cut(),
        new("C", "automatic, Stage re-created, timeout").timeout().allow(1, StageDeletions).allow(3, Creations),
        new("c", "automatic, 2 vectors, Stage re-created (R11)").vectors(2).allow(1, StageDeletions),
        gated("D", "approval, 2 vectors, timeout, Stage edit").vectors(2).timeout().allow(1, StageEdits),
        gated("N", "approval, 3 vectors, 1 approval, timeout").vectors(3).timeout(),
        gated("d", "approval, 3 vectors, 2 approvals, timeout").vectors(3).timeout().allow(2, Approvals),
        new("E", "hand-made sequence 1, automatic, timeout").hand_made(&[LOW]).timeout(),
        new("F", "hand-made sequence 9 with approval, timeout").hand_made(&[HIGH]).timeout().allow(1, Approvals),
        new("I", "no config, 3 hand-made (two equal sequences), timeout")
            .configs(&[])
            .hand_made(&[LOW, HandMade { name: "by-hand-1b", ..LOW }, SECOND])
            .timeout()
            .numbers(Unchecked),
        new("K", "two Stages, Stage deleted, hand-made")
            .stages(&[DEV, (MANAGED[0], "test")])
            .hand_made(&[HandMade { target: "test", ..SECOND }])
            .allow(1, StageDeletions),
        deleted("j", "promotion deleted, timeout").timeout(),
        deleted("J", "promotion deleted, 2 vectors").vectors(2).max_age(3),
        recreated("g", "config re-created, timeout").timeout().cut(),
        recreated("L", "config re-created, approval").configs(&[GATED]).allow(1, Approvals).max_age(1),
        // A new config that views neither the Stage's record nor the newest vector promotes the older one again.
        recreated("G", "config re-created, 2 vectors").vectors(2).max_age(2).numbers(Unchecked),
        recreated("M", "config re-created, hand-made sequence 1").hand_made(&[LOW]).max_age(3).cut(),
        recreated("m", "config re-created, approved hand-made sequence 9")
            .hand_made(&[HIGH])
            .allow(1, Approvals)
            .max_age(2)
            .cut(),
        recreated("H", "as M, any views").hand_made(&[LOW]).allow(3, Creations).cut(),
        new("landscape", "Landscape re-created with another namespace, timeout (R9)")
            .stages(&[DEV, (MANAGED[1], "dev")])
            .timeout()
            .allow(1, LandscapeDeletions)
            .cut(),
        new("reference", "another Stage written into the status, timeout (P53)")
            .stages(&[DEV, ELSEWHERE])
            .timeout()
            .allow(1, ReferenceEdits),
        new("suspend", "suspended and resumed, 2 vectors").vectors(2).allow(2, Creations).allow(1, Suspensions),
        new("refusal", "writes to the Stage refused for good, timeout (P36)").timeout().allow(1, Refusals),
        new("delay", "failure, then a minute's delay (P38)").instants(&[0, 300, 330, 360]).cut(),
        new("two", "two configs with one source on one Stage, timeout")
            .configs(&[AUTO, LUNCH])
            .timeout()
            .max_age(2)
            .numbers(Harmless)
            .cut(),
        new("contest", "two configs with a source each on one Stage (P51)")
            .configs(&[AUTO, Config { source: "lunch", ..LUNCH }])
            .allow(3, Creations)
            .max_age(2)
            .numbers(Unchecked),
        Scenario { keeps_status: true, ..new("cap", "clean-up by a cap of 1, 4 vectors, mirrors") }
            .configs(&[Config { keep: 1, ..AUTO }])
            .vectors(4)
            .max_age(1)
            .numbers(Unchecked),
        Scenario {
            taken_name: Some("menu-to-dev-2"),
            ..new("foreign", "the next name held by another flow's promotion (R10)").vectors(2)
        },
        Scenario {
            watches: true,
            ..gated("burst", "approval, 4 vectors watched in a burst (P8)").vectors(4).max_age(3)
        },
    ]
}

impl Scenario {
    fn stages(self, stages: &'static [StageKey]) -> Self {
        Self { stages, ..self }
    }

    fn max_age(self, changes: usize) -> Self {
        Self { max_age: Some(changes), ..self }
    }

    /// Shortens the default run of a scenario that does not end within a million transitions.
    fn cut(self) -> Self {
        Self { max_steps: 200_000, ..self }
    }
}
