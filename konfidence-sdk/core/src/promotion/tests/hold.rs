//! Holds in the controller's decision (P52).

use futures::executor::block_on;
use konfidence_types::annotation;

use super::choosing::delete_slowly;
use super::fixture::{AUTO, Fixture, PROJECT, promotion};
use crate::store::Key;

/// Returns a flow without approval whose source has menu:2, and whose second promotion rolls back to menu:1.
pub(super) fn rolling_back() -> Fixture {
    let fixture = Fixture::promoted("menu:2");
    block_on(fixture.client().promote(&Key::new(PROJECT, AUTO), "menu:1", "ada")).unwrap();
    fixture
}

pub(super) fn release(fixture: &Fixture) {
    block_on(fixture.client().release(&Key::new(PROJECT, AUTO), "ada")).unwrap();
}

pub(super) fn settled(fixture: &Fixture) -> String {
    fixture.settle(AUTO);
    fixture.vector("dev")
}

#[test]
fn p52_an_unapproved_promotion_does_not_end_a_hold() {
    for overrules in ["", r#"{"vector":"menu:2","by":"eve"}"#, r#"{"vector":"menu:9","by":"eve"}"#] {
        for is_rejected in [false, true] {
            let fixture = rolling_back();
            let request = promotion(AUTO, 3).of("menu:0").gated().annotated(annotation::OVERRULES, overrules);
            if is_rejected { request.failed("PromotionRejected") } else { request }.into(&fixture);
            assert_eq!(settled(&fixture), "menu:1", "{overrules} {is_rejected}");
            release(&fixture);
            assert_eq!(settled(&fixture), "menu:2", "one release ends both: {overrules} {is_rejected}");
        }
    }
}

#[test]
fn p52_an_unapproved_hold_ends_when_its_deletion_begins() {
    let fixture = Fixture::promoted("menu:1");
    promotion(AUTO, 2)
        .of("menu:0")
        .gated()
        .annotated(annotation::OVERRULES, r#"{"vector":"menu:2","by":"eve"}"#)
        .into(&fixture);
    fixture.publish("menu:2");
    assert_eq!(settled(&fixture), "menu:1");
    delete_slowly(&fixture, "menu-to-dev-2");
    assert_eq!(settled(&fixture), "menu:2");
}

#[test]
fn p52_an_approved_promotion_ends_a_hold() {
    let fixture = rolling_back();
    fixture.settle(AUTO);
    promotion(AUTO, 3).of("menu:0").gated().approved().into(&fixture);
    assert_eq!((&*settled(&fixture), fixture.record("dev", AUTO).hold), ("menu:2", None));
}

#[test]
fn p52_behind_a_gate_any_newer_promotion_ends_a_hold() {
    let fixture = rolling_back();
    fixture.settle(AUTO);
    fixture.edit_config(AUTO, serde_json::json!({"spec": {"requireApproval": true}}));
    for vector in ["menu:3", "menu:2"] {
        fixture.publish(vector);
        fixture.settle(AUTO);
    }
    assert_eq!(fixture.promotion("menu-to-dev-4").spec.vector, "menu:2");
}

#[test]
fn p52_a_held_vector_stays_until_a_new_one_comes() {
    let fixture = Fixture::promoted("menu:1");
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    let config = fixture.stored_config(AUTO);
    promotion(AUTO, 3)
        .of("menu:1")
        .owned_by(&config)
        .annotated(annotation::OVERRULES, r#"{"vector":"menu:2","by":"ada"}"#)
        .into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
    let (_, _, message) = fixture.ready(AUTO);
    assert!(message.contains("ada") && message.contains("menu:2"), "{message}");
    fixture.assert_quiet(AUTO);

    fixture.publish("menu:3");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:3");
    assert!(!fixture.ready(AUTO).2.contains("ada"));
}

#[test]
fn p52_a_promotion_that_was_rejected_holds_nothing() {
    let fixture = Fixture::promoted("menu:1");
    promotion(AUTO, 2)
        .of("by-hand:1")
        .annotated(annotation::OVERRULES, r#"{"vector":"menu:2","by":"ada"}"#)
        .failed("PromotionRejected")
        .into(&fixture);
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:2");
}

#[test]
fn p52_only_an_active_hold_can_be_released() {
    let fixture = Fixture::promoted("menu:2");
    let config = Key::of(&*fixture.stored_config(AUTO));
    let release = || block_on(fixture.client().release(&config, "ada"));
    assert!(release().is_err(), "nothing is held");
    promotion(AUTO, 2)
        .of("menu:1")
        .annotated(annotation::OVERRULES, r#"{"vector":"menu:2","by":"ada"}"#)
        .into(&fixture);
    fixture.settle(AUTO);
    release().unwrap();
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:2");
}
