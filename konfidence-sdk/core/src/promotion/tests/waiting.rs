//! The limit on promotions that wait for approval, and the cost of a long queue (P56).

use konfidence_types::VectorPromotion;
use serde_json::json;

use super::fixture::{AUTO, Fixture, GATED, plan_of, promotion};
use crate::promotion::decide::queue::SCANS;
use crate::promotion::{Action, Phase};
use crate::store::{Fault, Verb};

#[test]
fn p56_beyond_256_the_lowest_waiting_is_superseded() {
    let fixture = Fixture::initialised_gated();
    for number in 1..=258 {
        fixture.set_vector("dev", &format!("menu:{number}"));
        fixture.settle(GATED);
    }
    let waiting: Vec<_> =
        fixture.promotions().into_iter().filter(|it| Phase::of_promotion(it) == Phase::Waiting).collect();
    assert_eq!(waiting.len(), 256);
    assert!(waiting.iter().all(|it| it.spec.sequence > 2));
    let lowest = fixture.promotion("dev-to-test-2");
    assert_eq!(fixture.phase("dev-to-test-2"), Phase::Superseded);
    assert_eq!(lowest.status.as_ref().unwrap().superseded_by.as_deref(), Some("dev-to-test-258"));
}

#[test]
fn p56_a_creation_trims_the_queue_but_keeps_approved_ones() {
    let fixture = Fixture::initialised_gated();
    promotion(GATED, 1).gated().approved().to("eu", "nowhere").into(&fixture);
    for sequence in 2..=300 {
        promotion(GATED, sequence).gated().to("eu", "test").into(&fixture);
    }
    fixture.set_vector("dev", "menu:new");
    fixture.settle(GATED);
    let of = |phase| fixture.promotions().iter().filter(|it| Phase::of_promotion(it) == phase).count();
    assert_eq!((of(Phase::Waiting), of(Phase::Blocked)), (256, 1));
}

#[test]
fn p56_p58_a_refused_creation_supersedes_nothing() {
    let fixture = Fixture::initialised_gated();
    for sequence in 1..=256 {
        promotion(GATED, sequence).gated().to("eu", "test").into(&fixture);
    }
    fixture.store.fail_next::<VectorPromotion>(Verb::Create, Fault::Invalid);
    fixture.set_vector("dev", "menu:refused");
    fixture.settle(GATED);
    assert_eq!((fixture.phase("dev-to-test-1"), &*fixture.ready(GATED).1), (Phase::Waiting, "WriteRefused"));
}

#[test]
fn p56_the_floor_is_computed_once_per_decision() {
    let scans = |waiting: i64| {
        let fixture = Fixture::promoted("menu:1");
        for sequence in 2..=waiting {
            promotion(AUTO, sequence).gated().to("eu", if sequence % 2 == 0 { "dev" } else { "test" }).into(&fixture);
        }
        let snapshot = fixture.snapshot(AUTO);
        let before = SCANS.get();
        let plan = plan_of(&snapshot, fixture.now());
        assert!(plan.steps.iter().all(|step| step.action.kind != Action::Supersede), "all are above what was executed");
        SCANS.get() - before
    };
    assert_eq!((scans(10), scans(1000)), (3, 3), "members, and the record on each of two Stages");
}

#[test]
fn p48_explain_shows_ten_the_acting_one_and_the_count() {
    let fixture = Fixture::initialised_gated();
    promotion(GATED, 1).in_progress().into(&fixture);
    for sequence in 2..=40 {
        promotion(GATED, sequence).gated().to("eu", "test").into(&fixture);
    }
    let explanation = fixture.explain(GATED);
    let shown: Vec<_> = explanation.about("promotion").map(|it| it.details["sequence"].clone()).collect();
    assert_eq!(shown, [40, 39, 38, 37, 36, 35, 34, 33, 32, 31, 1]);
    let text = explanation.to_string();
    assert!(text.contains("and 29 more live promotions, 40 in all"), "{text}");
    assert!(text.lines().count() < 70, "{text}");
    assert_eq!(json!(explanation)["details"]["live"], 40);
}
