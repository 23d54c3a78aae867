//! Permanently refused writes, which are reported and delayed and stop no independent step (P58).

use jiff::SignedDuration;
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, annotation};
use serde_json::{Value, json};

use super::fixture::{AUTO, Fixture, GATED, PROJECT, known, named, noon, promotion};
use crate::condition::{FOREIGN_MESSAGE, Moves, foreign, merge};
use crate::promotion::{Action, Phase};
use crate::store::{Fault, Object, Verb};

fn refuse<K: Object>(fixture: &Fixture, verb: Verb, times: usize) {
    for _ in 0..times {
        fixture.store.fail_next::<K>(verb, Fault::Invalid);
    }
}

fn refusals(fixture: &Fixture) -> usize {
    fixture.store.injected().len()
}

#[test]
fn p58_a_refused_creation_is_reported_delayed_and_recovers() {
    let fixture = Fixture::initialised();
    refuse::<VectorPromotion>(&fixture, Verb::Create, 2);
    fixture.publish("menu:1");
    let outcome = fixture.settle(AUTO);
    assert_eq!(outcome.wake_up, Some(noon() + SignedDuration::from_mins(1)));
    let (status, reason, message) = fixture.ready(AUTO);
    assert_eq!((&*status, &*reason), ("False", "WriteRefused"));
    assert!(
        message.contains("promotion menu-to-dev-1 cannot be created") && message.contains("injected fault"),
        "{message}"
    );

    for seen in 0..5 {
        fixture.edit_config(AUTO, json!({"metadata": {"annotations": {"bakery.example/seen": seen.to_string()}}}));
        fixture.settle(AUTO);
    }
    assert_eq!(refusals(&fixture), 1, "noise is no reason to try again");
    fixture.assert_quiet(AUTO);

    fixture.wait(60);
    let outcome = fixture.settle(AUTO);
    assert_eq!(refusals(&fixture), 2);
    assert_eq!(outcome.wake_up, Some(noon() + SignedDuration::from_mins(3)));
    assert_eq!(fixture.ready(AUTO).1, "WriteRefused");
    let warnings = fixture.events.reasons().into_iter().filter(|reason| *reason == "WriteRefused").count();
    assert_eq!(warnings, 1);

    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:2");
    assert_eq!(fixture.ready(AUTO).1, "TargetResolved");
}

#[test]
fn p58_s6_only_a_new_refusal_replaces_the_stored_message() {
    let fixture = Fixture::initialised();
    refuse::<VectorPromotion>(&fixture, Verb::Create, 2);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    // As a second controller would, to which the server gave other figures of a quota.
    let conditions = json!(fixture.stored_config(AUTO).status)["conditions"].to_string();
    let conditions: Value = serde_json::from_str(&conditions.replace("injected fault", "9 of 9 used")).unwrap();
    fixture.edit_status::<VectorPromotionConfig>(PROJECT, AUTO, json!({"conditions": conditions}));
    fixture.assert_quiet(AUTO);
    fixture.wait(60);
    fixture.settle(AUTO);
    assert!(fixture.ready(AUTO).2.contains("injected fault"));
}

/// Sets each vector on dev while the next `refused` creations are refused. Returns the fixture after one reconcile.
fn burst(vectors: &[&str], refused: usize) -> Fixture {
    let fixture = Fixture::initialised_gated();
    refuse::<VectorPromotion>(&fixture, Verb::Create, refused);
    for vector in vectors {
        fixture.set_vector("dev", vector);
    }
    fixture.settle(GATED);
    fixture
}

fn candidates(fixture: &Fixture) -> Vec<String> {
    fixture.promotions().iter().map(|created| created.spec.vector.clone()).collect()
}

#[test]
fn p58_refused_candidates_delay_no_later_one() {
    let fixture = burst(&["bad:1", "bad:2", "bad:3", "bad:4", "menu:5", "menu:6"], 4);
    assert_eq!(candidates(&fixture), ["menu:5", "menu:6"]);
    assert_eq!(fixture.ready(GATED).1, "TargetResolved");
    assert_eq!(fixture.events.reasons().into_iter().filter(|reason| *reason == "WriteRefused").count(), 4);
    fixture.wait(3600);
    fixture.assert_quiet(GATED);
}

#[test]
fn p58_a_refusal_of_all_candidates_loses_none() {
    let fixture = burst(&["menu:1", "menu:2", "menu:3"], 3);
    assert_eq!((candidates(&fixture).len(), &*fixture.ready(GATED).1), (0, "WriteRefused"));
    fixture.assert_quiet(GATED);
    fixture.wait(60);
    fixture.settle(GATED);
    assert_eq!(candidates(&fixture), ["menu:1", "menu:2", "menu:3"]);
}

#[test]
fn p58_a_refused_candidate_is_due_again_without_drift() {
    let fixture = burst(&["menu:1", ""], 1);
    assert_eq!(fixture.settle(GATED).wake_up, Some(noon() + SignedDuration::from_mins(1)));
}

#[test]
fn p58_a_refusal_is_forgotten_when_the_write_succeeds() {
    let fixture = Fixture::initialised();
    refuse::<VectorPromotion>(&fixture, Verb::Create, 1);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    fixture.wait(60);
    assert_eq!(fixture.settle(AUTO).wake_up, None);
    assert_eq!((fixture.vector("dev").as_str(), fixture.ready(AUTO).1.as_str()), ("menu:1", "TargetResolved"));
    fixture.assert_quiet(AUTO);
}

#[test]
fn p58_a_refused_config_status_stops_no_finish() {
    let fixture = Fixture::initialised();
    refuse::<VectorPromotionConfig>(&fixture, Verb::PatchStatus, 20);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.vector("dev").as_str()), (Phase::Succeeded, "menu:1"));
    let before = refusals(&fixture);
    fixture.assert_quiet(AUTO);
    assert_eq!(refusals(&fixture), before, "it does not spin");
}

#[test]
fn p58_a_refused_config_status_stops_no_failure() {
    let fixture = Fixture::initialised();
    refuse::<VectorPromotionConfig>(&fixture, Verb::PatchStatus, 20);
    fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Forbidden);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Refused);
}

#[test]
fn p58_a_refused_config_status_stops_no_fence() {
    let fixture = Fixture::initialised();
    let config = fixture.stored_config(AUTO);
    promotion(AUTO, 1)
        .owned_by(&config)
        .in_progress()
        .annotated(annotation::ATTEMPT, "9@2026-03-01T12:00:00Z")
        .into(&fixture);
    refuse::<VectorPromotionConfig>(&fixture, Verb::PatchStatus, 20);
    fixture.edit_config(AUTO, json!({"spec": {"keepLastPromotions": 3}}));
    fixture.wait(301);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::TimedOut);
}

#[test]
fn p58_a_refused_write_stops_only_the_steps_that_need_it() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
    fixture.settle(AUTO);
    let config = fixture.stored_config(AUTO);
    promotion(AUTO, 1).owned_by(&config).failed("PromotionRejected").into(&fixture);
    promotion(AUTO, 2).owned_by(&config).into(&fixture);
    promotion(AUTO, 3).owned_by(&config).into(&fixture);
    let held_back = |action: Action| {
        let mut known = known(&fixture.snapshot(AUTO));
        let plan = known.plan(noon());
        let step = plan.steps.iter().find(|step| step.action.kind == action).unwrap();
        let id = known.snapshot.write_id(step);
        let until = noon() + SignedDuration::from_mins(1);
        known.memory.refused.refuse(id, "no", noon(), ());
        let plan = known.plan(noon());
        assert_eq!(plan.wake_up, Some(until), "{action:?}");
        named(&plan).into_iter().map(|(action, _)| action).collect::<Vec<_>>()
    };
    let whole = [Action::Supersede, Action::Start, Action::Finish, Action::WriteConfigStatus, Action::Delete];
    let plan = fixture.steps(AUTO);
    assert!(whole.iter().all(|action| plan.iter().any(|(it, _)| it == action)), "{plan:?}");

    // The lower promotion is the lock of S1.
    let rest = held_back(Action::Supersede);
    assert!(!rest.iter().any(|it| matches!(it, Action::Start | Action::WriteStage(_) | Action::Finish)), "{rest:?}");
    assert!(rest.contains(&Action::ReportReady) && rest.contains(&Action::Delete), "{rest:?}");
    let rest = held_back(Action::Start);
    assert!(!rest.iter().any(|it| matches!(it, Action::WriteStage(_) | Action::Finish)), "{rest:?}");
    assert!(rest.contains(&Action::Delete), "{rest:?}");
    // R14: nothing above the stored number is deleted.
    let rest = held_back(Action::WriteConfigStatus);
    assert!(rest.contains(&Action::Finish) && !rest.contains(&Action::Delete), "{rest:?}");
    let rest = held_back(Action::Delete);
    assert!(rest.contains(&Action::Finish) && rest.contains(&Action::WriteConfigStatus), "{rest:?}");
}

#[test]
fn p58_foreign_messages_are_truncated_to_the_schemas_limit() {
    let long = "é".repeat(42_000);
    assert_eq!(foreign(&long).len(), FOREIGN_MESSAGE);
    let condition = merge(None, "Ready", ("False", "WriteRefused"), long, None, Moves::OnReason, noon());
    assert!(condition.message.len() <= 32_768, "{}", condition.message.len());
}

#[test]
fn p48_p58_a_refused_creation_is_explained_from_ready() {
    let fixture = Fixture::initialised();
    refuse::<VectorPromotion>(&fixture, Verb::Create, 1);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    let explanation = fixture.explain(AUTO);
    let (drift, next) = (&explanation.facts[0], explanation.about("next").next().unwrap());
    assert_eq!(drift.reason, "Refused");
    assert!(fixture.ready(AUTO).2.starts_with(drift.details["message"].as_str().unwrap()), "{explanation}");
    assert_eq!((next.details.get("steps"), next.until), (None, None), "{explanation}");
    let explanation = explanation.to_string();
    assert!(
        explanation.contains("creations are refused: promotion menu-to-dev-1 cannot be created: "),
        "{explanation}"
    );
    assert!(
        explanation.contains("injected fault") && explanation.contains("correct what the API server objects to"),
        "{explanation}"
    );
    assert_eq!(explanation.matches("cannot be created").count(), 1, "{explanation}");

    // A new generation is tried at once, so the older generation's `Ready` does not apply.
    fixture.edit_config(AUTO, json!({"spec": {"keepLastPromotions": 3}}));
    assert_eq!(fixture.explain(AUTO).facts[0].reason, "Create");
}

#[test]
fn p48_p58_a_refused_start_is_explained_from_ready() {
    let fixture = Fixture::initialised();
    refuse::<VectorPromotion>(&fixture, Verb::PatchStatus, 1);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    let explanation = fixture.explain(AUTO);
    let waits = explanation.about("promotion").flat_map(|promotion| promotion.about("wait"));
    assert_eq!(waits.map(|wait| wait.reason).collect::<Vec<_>>(), ["Refused"], "{explanation}");
    let explanation = explanation.to_string();
    assert!(explanation.contains("refused: promotion menu-to-dev-1 cannot be written: "), "{explanation}");
    assert!(explanation.ends_with("next: the refused write again, within the hour"), "{explanation}");
}

/// Fails the next write of a promotion with a transient error, and returns whether that ends the pass.
fn fails_pass(fixture: &Fixture, config: &str, verb: Verb) -> bool {
    fixture.store.fail_next::<VectorPromotion>(verb, Fault::Unavailable);
    fixture.try_settle(config).is_err()
}

#[test]
fn p58_a_lasting_outage_is_reported_and_loses_no_candidate() {
    let fixture = Fixture::initialised_gated();
    fixture.set_vector("dev", "menu:1");
    fixture.set_vector("dev", "menu:2");
    for _ in 0..3 {
        assert!(fails_pass(&fixture, GATED, Verb::Create));
        assert_eq!(fixture.ready(GATED).1, "TargetResolved");
        fixture.wait(10);
    }
    for _ in 0..3 {
        assert!(!fails_pass(&fixture, GATED, Verb::Create));
        assert!(fixture.ready(GATED).2.contains("dev-to-test-1 cannot be created"), "{:?}", fixture.ready(GATED));
        assert_eq!(fixture.explain(GATED).facts[0].reason, "Refused");
        fixture.assert_quiet(GATED);
        fixture.wait(30);
    }
    assert_eq!(fixture.events.reasons(), ["WriteRefused"]);
    fixture.settle(GATED);
    assert_eq!((fixture.promotions().len(), &*fixture.ready(GATED).1), (2, "TargetResolved"));
}

/// A finish precedes `Ready` in the plan.
#[test]
fn p58_a_finish_that_keeps_failing_is_reported() {
    let fixture = Fixture::executing();
    fixture.write_record("menu-to-dev-1");
    assert!(fails_pass(&fixture, AUTO, Verb::PatchStatus));
    fixture.wait(30);
    assert!(!fails_pass(&fixture, AUTO, Verb::PatchStatus));
    assert_eq!(fixture.ready(AUTO).1, "WriteRefused");
}
