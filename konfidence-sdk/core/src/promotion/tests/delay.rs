//! The growing delay before a failed vector is promoted again (P38).

use konfidence_types::{Stage, annotation};
use serde_json::json;

use super::fixture::{AUTO, Fixture, at};
use crate::promotion::Phase;
use crate::store::{Fault, Verb};

#[test]
fn p38_a_failing_target_gets_a_handful_of_promotions_in_an_hour() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    let mut created_at = Vec::new();
    for _ in 0..3600 {
        fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Forbidden);
        let before = fixture.overview().len();
        let outcome = fixture.settle(AUTO);
        if fixture.overview().len() > before {
            created_at.push(fixture.now().duration_since(super::fixture::noon()).as_secs() / 60);
        }
        let Some(next) = outcome.wake_up.filter(|next| *next < at("13:00:00")) else { break };
        fixture.clock.set(next);
    }
    assert_eq!(created_at, [0, 1, 3, 7, 15, 31]);
    assert_eq!(fixture.annotation("menu-to-dev-6", annotation::FAILURES).as_deref(), Some("5"));
}

#[test]
fn p38_another_target_is_tried_at_once() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Invalid);
    fixture.settle(AUTO);
    fixture.edit_config(AUTO, json!({"spec": {"target": {"name": "test"}}}));
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("test"), "menu:1");
    assert_eq!(fixture.annotation("menu-to-dev-2", annotation::FAILURES), None);
}

#[test]
fn p38_another_vector_is_tried_at_once() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Invalid);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Refused);
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:2");
    assert_eq!(fixture.annotation("menu-to-dev-2", annotation::FAILURES), None);
}
