//! Events: one per transition, and for creation and start only if the promotion outlives the pass (P47).

use konfidence_types::{VectorPromotion, annotation};

use super::fixture::{AUTO, Fixture, GATED, PROJECT, promotion};
use crate::event::Severity;
use crate::store::{Fault, Verb};

#[test]
fn p47_an_automatic_promotion_that_runs_through_is_one_event() {
    let fixture = Fixture::promoted("menu:1");
    let events = fixture.events.take();
    assert_eq!(events.iter().map(|event| event.reason).collect::<Vec<_>>(), ["PromotionSucceeded"]);
    assert!(events[0].note.contains("menu:1"), "{}", events[0].note);
    assert_eq!(
        (events[0].regarding.kind.as_str(), events[0].regarding.name.as_str()),
        ("VectorPromotion", "menu-to-dev-1")
    );
}

#[test]
fn p47_a_waiting_promotion_emits_an_event_on_its_config() {
    let fixture = Fixture::awaiting_approval("menu:1");
    let events = fixture.events.take();
    assert_eq!(events.iter().map(|event| event.reason).collect::<Vec<_>>(), ["PromotionCreated"]);
    assert_eq!(events[0].regarding.kind, "VectorPromotionConfig");
    fixture.settle(GATED);
    assert_eq!(fixture.events.take(), []);
}

#[test]
fn p47_an_unfinished_execution_emits_created_and_started() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    for _ in 0..2 {
        fixture.store.fail_next::<konfidence_types::Stage>(Verb::Patch, Fault::Unavailable);
    }
    fixture.settle(AUTO);
    assert_eq!(fixture.events.reasons(), ["PromotionCreated", "PromotionStarted"]);
}

#[test]
fn p47_a_failure_is_a_warning() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    fixture.store.fail_next::<konfidence_types::Stage>(Verb::Patch, Fault::Invalid);
    fixture.settle(AUTO);
    let events = fixture.events.take();
    assert_eq!(
        events.iter().map(|event| (event.reason, event.severity)).collect::<Vec<_>>(),
        [("PromotionFailed", Severity::Warning)]
    );
}

#[test]
fn p47_superseding_and_timeout_emit_events() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    promotion(AUTO, 2).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:04:59Z").into(&fixture);
    fixture.wait(301);
    promotion(AUTO, 3).into(&fixture);
    fixture.settle(AUTO);
    let reported: Vec<_> = fixture.events.take().iter().map(|event| (event.reason, event.severity)).collect();
    assert_eq!(
        reported,
        [
            ("PromotionTimedOut", Severity::Warning),
            ("PromotionSuperseded", Severity::Normal),
            ("PromotionSucceeded", Severity::Normal),
        ]
    );
}

#[test]
fn p47_the_loser_of_a_race_emits_nothing() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    let plan = fixture.plan(AUTO);
    fixture.settle(AUTO);
    fixture.events.take();
    assert_eq!(fixture.apply(&plan.steps).done, 0);
    fixture.settle(AUTO);
    assert_eq!(fixture.events.take(), []);
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-1");
}
