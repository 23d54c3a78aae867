//! Execution: start, Stage write and finish; crashes, refusals, the deadline and the fence (sections 7 and 8).

use jiff::SignedDuration;
use konfidence_types::{Stage, VectorPromotion, annotation, condition, condition_type};
use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{AUTO, Fixture, MANAGED, PROJECT, attempt, decide, known, named, promotion, verify};
use crate::kernel::{End, LiveChecks, Plan, Seen};
use crate::promotion::{Action, Check, Phase, WritePhase, conditions_of};
use crate::store::{Fault, Verb};

#[test]
fn p34_start_stage_finish_in_this_order() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    let name = || "menu-to-dev-1".to_owned();
    assert_eq!(
        fixture.steps(AUTO),
        [
            (Action::Start, name()),
            (Action::WriteStage(WritePhase::Start), name()),
            (Action::Finish, name()),
            (Action::WriteConfigStatus, AUTO.to_owned()),
        ]
    );
}

#[test]
fn p34_the_stage_patch_leaves_every_other_field() {
    let fixture = Fixture::automatic();
    fixture.edit::<Stage>(
        MANAGED,
        "dev",
        json!({
            "metadata": {"annotations": {"bakery.example/note": "fresh"}, "labels": {"a": "b"}}, "spec": {"ovens": 3},
        }),
    );
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    let raw = fixture.memory().collection::<Stage>().get(MANAGED, "dev").unwrap();
    assert_eq!(raw.json().pointer("/spec/ovens"), Some(&json!(3)));
    let stage = fixture.stage("dev");
    assert_eq!(stage.annotations()["bakery.example/note"], "fresh");
    assert_eq!(stage.annotations()[annotation::PROMOTED_BY], "bakery/menu-to-dev-1");
    let record = fixture.record("dev", AUTO);
    assert_eq!(record.promotion, fixture.promotion("menu-to-dev-1").uid().unwrap());
    assert_eq!((record.owner, record.sequence), (fixture.stored_config(AUTO).uid().unwrap(), 1));
    let reference = fixture.promotion("menu-to-dev-1").status.clone().unwrap().promoted_stage_ref.unwrap();
    assert_eq!((reference.namespace.as_str(), reference.name.as_str()), (MANAGED, "dev"));
}

#[test]
fn p35_execution_recovers_from_a_crash_after_any_write() {
    let whole = {
        let fixture = Fixture::promoted("menu:1");
        fixture.writes().len()
    };
    for survive in 0..=whole {
        let fixture = Fixture::automatic();
        fixture.publish("menu:1");
        // The process performs this many writes, then dies and loses its memory.
        let mut left = survive;
        while left > 0 {
            let mut known = known(&fixture.snapshot(AUTO));
            let mut plan = loop {
                match known.decide(fixture.now()) {
                    Ok(plan) => break plan,
                    Err(LiveChecks(checks)) => {
                        for check in checks {
                            let result = verify(&fixture, &mut known.snapshot, &check);
                            known = known.checked(check, result);
                        }
                    }
                }
            };
            plan.steps.truncate(left);
            left -= plan.steps.len();
            let applied = fixture.apply(&plan.steps);
            assert!(matches!(applied.end, End::Whole), "{applied:?}");
            if plan == Plan::default() {
                break;
            }
        }
        fixture.wait(1);
        fixture.settle(AUTO);
        assert_eq!(fixture.vector("dev"), "menu:1", "after {survive} writes");
        assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded, "after {survive} writes");
        assert_eq!(fixture.overview().len(), 1, "after {survive} writes");
        fixture.assert_quiet(AUTO);
    }
}

#[test]
fn p35_the_own_record_means_success_even_after_the_deadline() {
    let fixture = Fixture::executing();
    let uid = fixture.promotion("menu-to-dev-1").uid().unwrap();
    let owner = fixture.stored_config(AUTO).uid().unwrap();
    let records = json!({AUTO: {"owner": owner, "sequence": 1, "promotion": uid}}).to_string();
    fixture.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"annotations": {annotation::PROMOTIONS: records}}}));
    fixture.wait(3600);
    fixture.writes();
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded);
    assert!(fixture.writes().iter().all(|write| write.kind != "Stage"), "the Stage is not written again");
}

#[test]
fn p35_a_record_of_the_same_name_and_another_uid_proves_nothing() {
    let fixture = Fixture::executing();
    let records = json!({AUTO: {"owner": "", "sequence": 0, "promotion": "another-uid"}}).to_string();
    fixture.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"annotations": {annotation::PROMOTIONS: records}}}));
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1", "it was written, not assumed");
}

#[test]
fn p35_a_resumption_writes_the_promotion_before_the_stage() {
    let fixture = Fixture::executing();
    let name = || "menu-to-dev-1".to_owned();
    assert_eq!(
        fixture.steps(AUTO)[..3],
        [(Action::Attempt, name()), (Action::WriteStage(WritePhase::Resumption), name()), (Action::Finish, name()),]
    );
}

#[test]
fn p35_a_stage_that_has_the_vector_gets_only_annotations() {
    let fixture = Fixture::executing();
    fixture.set_vector("dev", "menu:1");
    let generation = fixture.stage("dev").metadata.generation;
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded);
    assert_eq!(fixture.stage("dev").metadata.generation, generation);
    assert_eq!(fixture.record("dev", AUTO).sequence, 1);
}

#[test]
fn p36_a_refusal_at_the_start_fails_at_once_without_a_fence() {
    for fault in [Fault::Invalid, Fault::Forbidden] {
        let fixture = Fixture::initialised();
        fixture.publish("menu:1");
        fixture.store.fail_next::<Stage>(Verb::Patch, fault);
        fixture.writes();
        fixture.settle(AUTO);
        let failed = fixture.promotion("menu-to-dev-1");
        let succeeded = condition(conditions_of(&failed), condition_type::SUCCEEDED).unwrap();
        assert_eq!(succeeded.reason, "PromotionFailed");
        assert!(succeeded.message.contains("injected fault"), "{}", succeeded.message);
        assert_eq!(failed.status.as_ref().unwrap().promoted_stage_ref, None);
        let stage_writes = fixture.writes().into_iter().filter(|write| write.kind == "Stage").count();
        assert_eq!(stage_writes, 0, "the refused one did not reach the store, and there is no fence");
    }
}

#[test]
fn p36_a_refusal_that_meets_a_resumption_fences_first() {
    let fixture = Fixture::executing();
    fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Invalid);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Refused);
    let uid = fixture.promotion("menu-to-dev-1").uid().unwrap();
    assert!(fixture.stage("dev").annotations()[annotation::FENCED].starts_with(&uid));
}

#[test]
fn p36_transient_errors_back_off_by_8_16_30_30_seconds() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    for _ in 0..7 {
        fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Unavailable);
    }
    let mut waits = Vec::new();
    for _ in 0..5 {
        let outcome = fixture.settle(AUTO);
        let next = outcome.wake_up.unwrap();
        waits.push(next.duration_since(fixture.now()).as_secs());
        // An unrelated change does not shorten the back-off.
        fixture.edit::<VectorPromotion>(
            PROJECT,
            "menu-to-dev-1",
            json!({"metadata": {"labels": {"noise": next.to_string().replace(':', "-")}}}),
        );
        fixture.assert_quiet(AUTO);
        fixture.clock.set(next);
    }
    assert_eq!(waits, [8, 16, 30, 30, 30]);
    assert_eq!(attempt(&fixture, "menu-to-dev-1"), Some(5));
}

#[test]
fn p36_a_lost_response_causes_no_second_write() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    fixture.store.fail_next::<Stage>(Verb::Patch, Fault::AnswerLost);
    let before = fixture.stage("dev").metadata.generation.unwrap();
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded);
    assert_eq!(fixture.stage("dev").metadata.generation, Some(before + 1));
    assert_eq!(attempt(&fixture, "menu-to-dev-1"), None, "the record on the Stage is evidence enough");
}

#[test]
fn p36_execution_waits_for_a_stage_deleted_after_the_start() {
    let fixture = Fixture::executing();
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::InProgress);
    fixture.assert_quiet(AUTO);
    fixture.create_stage("dev");
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.vector("dev").as_str()), (Phase::Succeeded, "menu:1"));
}

#[test]
fn p37_the_deadline_fences_the_stage_then_fails_the_promotion() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "9@2026-03-01T12:04:50Z").into(&fixture);
    fixture.wait(299);
    let plan = fixture.plan(AUTO);
    assert_eq!(plan.wake_up, Some(super::fixture::at("12:05:00")), "scheduled, not polled: {:?}", named(&plan));
    fixture.wait(1);
    let name = || "menu-to-dev-1".to_owned();
    assert_eq!(fixture.steps(AUTO)[..2], [(Action::Fence, name()), (Action::Fail, name())]);
    let (uid, version) = {
        let before = fixture.promotion("menu-to-dev-1");
        (before.uid().unwrap(), before.resource_version().unwrap())
    };
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::TimedOut);
    assert_eq!(fixture.stage("dev").annotations()[annotation::FENCED], format!("{uid}@{version}"));
    assert_eq!(fixture.vector("dev"), "", "S5: a failed one never wrote");
    assert_eq!(fixture.promotion("menu-to-dev-1").status.as_ref().unwrap().promoted_stage_ref, None);
}

#[test]
fn p37_an_absent_stage_needs_no_fence_once_a_live_read_says_so() {
    let fixture = Fixture::executing();
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.wait(300);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::TimedOut);
}

#[test]
fn p37_a_stage_absent_only_from_the_cache_is_not_gone() {
    let fixture = Fixture::executing();
    fixture.wait(300);
    let mut behind = fixture.snapshot(AUTO);
    behind.stages.insert(crate::store::Key::new(MANAGED, "dev"), Seen::Absent);
    let check = Check::Gone(crate::store::Key::new(MANAGED, "dev"));
    assert_eq!(decide(&behind, fixture.now()), Err(LiveChecks(vec![check.clone()])));
    let result = verify(&fixture, &mut behind, &check);
    let steps = named(&known(&behind).checked(check, result).plan(fixture.now()));
    assert!(steps.iter().all(|(action, _)| *action != Action::Fail), "{steps:?}");
}

#[test]
fn p37_an_attempt_from_the_future_delays_nothing() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "3@9999-01-01T00:00:00Z").into(&fixture);
    // The attempt is dated at the promotion's creation (P55).
    fixture.wait(30);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), attempt(&fixture, "menu-to-dev-1")), (Phase::Succeeded, Some(4)));

    promotion(AUTO, 2).in_progress().annotated(annotation::ATTEMPT, "3@9999-01-01T00:00:00Z").into(&fixture);
    fixture.wait(301);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-2"), Phase::TimedOut);
}

#[test]
fn p36_an_attempt_within_the_clock_skew_is_waited_for() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:30Z").into(&fixture);
    let outcome = fixture.settle(AUTO);
    assert_eq!((attempt(&fixture, "menu-to-dev-1"), outcome.wake_up), (Some(1), Some(super::fixture::at("12:00:38"))));
    fixture.assert_quiet(AUTO);
}

#[test]
fn p37_a_refused_fence_is_reported_once_and_backs_off() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "9@2026-03-01T12:04:59Z").into(&fixture);
    fixture.wait(301);
    for _ in 0..3 {
        fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Forbidden);
    }
    let outcome = fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::InProgress);
    let reported = fixture.promotion("menu-to-dev-1");
    let running = condition(conditions_of(&reported), condition_type::SUCCEEDED).unwrap();
    assert!(running.message.contains("injected fault"), "{}", running.message);
    assert_eq!(running.last_transition_time.0, super::fixture::noon(), "the deadline does not move");
    assert_eq!(outcome.wake_up.unwrap().duration_since(fixture.now()), SignedDuration::from_secs(30));
    fixture.assert_quiet(AUTO);

    for _ in 0..2 {
        fixture.wait(30);
        fixture.writes();
        fixture.settle(AUTO);
        let kinds: Vec<_> = fixture.writes().into_iter().map(|write| write.verb).collect();
        assert_eq!(kinds, [Verb::Patch], "the attempt alone; the message is unchanged");
    }
    fixture.wait(30);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::TimedOut, "once the Stage can be written it ends");
}

#[test]
fn p37_a_crashed_attempt_does_not_block_its_config() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "9@2026-03-01T12:04:59Z").into(&fixture);
    promotion(AUTO, 2).into(&fixture);
    fixture.wait(300);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.phase("menu-to-dev-2")), (Phase::TimedOut, Phase::Succeeded));
}

#[test]
fn r9_one_started_without_a_stored_stage_stores_it_first() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).failed("PromotionRunning").into(&fixture);
    let actions: Vec<_> = fixture.steps(AUTO).into_iter().map(|(action, _)| action).collect();
    assert_eq!(
        actions[..4],
        [Action::StoreStage, Action::Attempt, Action::WriteStage(WritePhase::Resumption), Action::Finish]
    );
    fixture.settle(AUTO);
    assert_eq!(
        fixture.promotion("menu-to-dev-1").status.as_ref().unwrap().promoted_stage_ref.as_ref().unwrap().name,
        "dev"
    );
}

#[test]
fn s3_a_higher_record_is_never_overwritten() {
    let fixture = Fixture::executing();
    let records = json!({AUTO: {"owner": "", "sequence": 7, "promotion": "another-uid"}}).to_string();
    fixture.edit::<Stage>(
        MANAGED,
        "dev",
        json!({
            "metadata": {"annotations": {annotation::PROMOTIONS: records}}, "spec": {"vector": "menu:7"},
        }),
    );
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:7");
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Refused);
}

#[test]
fn p34_the_start_reports_vector_and_stage() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Unavailable);
    fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Unavailable);
    fixture.settle(AUTO);
    let running = conditions_of(&fixture.promotion("menu-to-dev-1"))[0].clone();
    assert_eq!(running.reason, "PromotionRunning");
    assert!(running.message.contains("menu:1") && running.message.contains("bakery-eu/dev"), "{}", running.message);
}

/// An older version started it without storing a Stage, and its target does not resolve, so no write can be in flight.
#[test]
fn p37_r9_an_execution_without_a_stage_ends_at_its_deadline() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).to("eu", "nowhere").failed("PromotionRunning").into(&fixture);
    fixture.wait(299);
    let plan = fixture.plan(AUTO);
    assert_eq!(plan.wake_up, Some(super::fixture::at("12:05:00")), "{:?}", named(&plan));
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::InProgress);
    fixture.wait(1);
    assert_eq!(fixture.steps(AUTO)[..1], [(Action::Fail, "menu-to-dev-1".to_owned())], "without a fence");
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::TimedOut);
}

#[test]
fn p37_a_transient_error_of_the_fence_is_reported_once() {
    let fixture = Fixture::executing();
    for _ in 0..2 {
        fixture.wait(300);
        fixture.store.fail_next::<Stage>(Verb::Patch, Fault::Unavailable);
        fixture.settle(AUTO);
        let explained = fixture.explain(AUTO).to_string();
        assert!(explained.contains("cannot be retired yet") && explained.contains("injected fault"), "{explained}");
    }
    assert_eq!(fixture.done().iter().filter(|action| **action == Action::NoteRefusal).count(), 1);
}
