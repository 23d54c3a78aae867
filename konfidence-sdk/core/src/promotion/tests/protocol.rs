//! The traces of `promotion-protocol.md`, section 5, with two controllers of which one pauses after deciding.

use futures::executor::block_on;
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, annotation};
use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{AUTO, Fixture, MANAGED, PROJECT, decide, known, named, plan_of, promotion, verify};
use crate::kernel::{CheckResult, End, LiveChecks, Plan, Reader, Seen};
use crate::promotion::steps::Step;
use crate::promotion::{Action, Check, Phase, PromotionStore, Promotions, WritePhase, snapshot};
use crate::store::{Fault, Verb};

/// Resumes a paused controller, which applies the steps that it had decided.
fn wake(fixture: &Fixture, steps: &[Step]) -> End {
    fixture.apply(steps).end
}

/// Returns the decision that asks for `check`.
fn asks(check: Check) -> Result<Plan<Promotions>, LiveChecks<Check>> {
    Err(LiveChecks(vec![check]))
}

#[test]
fn t1_the_lower_promotion_is_the_lock() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    let a = fixture.plan(AUTO); // does not see the second
    promotion(AUTO, 2).into(&fixture);
    let b = fixture.plan(AUTO);
    assert_eq!(named(&b)[0], (Action::Supersede, "menu-to-dev-1".to_owned()));
    assert!(matches!(wake(&fixture, &b.steps), End::Whole));
    assert!(matches!(wake(&fixture, &a.steps), End::DecideAgain { conflict: true }), "A's start meets B's supersede");
    assert_eq!(fixture.vector("dev"), "menu:2");
}

#[test]
fn t5_t6_a_paused_writer_cannot_write_after_the_retirement() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    let paused = fixture.plan(AUTO);
    // It writes the start and pauses before the Stage write.
    assert!(matches!(wake(&fixture, &paused.steps[..1]), End::Whole));
    fixture.wait(301);
    // Another controller retires the promotion after the deadline.
    promotion(AUTO, 0).named("noise").gated().into(&fixture);
    let retire = {
        let plan = fixture.plan(AUTO);
        assert!(named(&plan).contains(&(Action::Fence, "menu-to-dev-1".to_owned())), "{:?}", named(&plan));
        plan
    };
    assert!(matches!(wake(&fixture, &retire.steps), End::Whole));
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::TimedOut);
    let stopped = wake(&fixture, &paused.steps[1..]);
    assert!(matches!(stopped, End::DecideAgain { conflict: true }), "{stopped:?}");
    assert_eq!(fixture.vector("dev"), "", "S2");
}

#[test]
fn t6_the_fences_value_changes_with_the_promotions_version() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:00Z").into(&fixture);
    fixture.wait(301);
    let first = fixture.plan(AUTO);
    let crashed = &first.steps[..1];
    assert_eq!(crashed[0].action.kind, Action::Fence);
    assert!(matches!(wake(&fixture, crashed), End::Whole), "the fence landed, and its writer died");
    // A controller whose clock has not reached the deadline resumes the promotion.
    fixture.edit::<VectorPromotion>(
        PROJECT,
        "menu-to-dev-1",
        json!({"metadata": {"annotations": {annotation::ATTEMPT: "2@2026-03-01T12:04:00Z"}}}),
    );
    let before = fixture.stage("dev").resource_version();
    let second = fixture.plan(AUTO);
    assert!(matches!(wake(&fixture, &second.steps[..1]), End::Whole));
    assert_ne!(fixture.stage("dev").resource_version(), before, "a second fence moves the Stage again");
}

#[test]
fn t7_t8_a_late_resumption_conflicts_with_the_retirement() {
    let fixture = Fixture::executing();
    let slow = fixture.plan(AUTO);
    assert_eq!(named(&slow)[0].0, Action::Attempt);
    fixture.wait(301);
    let retire = fixture.plan(AUTO);
    assert!(matches!(wake(&fixture, &retire.steps), End::Whole));
    assert!(
        matches!(wake(&fixture, &slow.steps), End::DecideAgain { conflict: true }),
        "its attempt meets the retirement"
    );
    assert_eq!(fixture.vector("dev"), "");
}

#[test]
fn t10_the_fence_is_conditional_on_a_stage_without_the_record() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:04:59Z").into(&fixture);
    fixture.wait(301);
    let stale = fixture.snapshot(AUTO);
    // The paused writer's request arrives after all.
    let uid = fixture.promotion("menu-to-dev-1").uid().unwrap();
    let records = json!({AUTO: {"owner": "", "sequence": 1, "promotion": uid, "vector": "menu:1"}}).to_string();
    fixture.edit::<Stage>(
        MANAGED,
        "dev",
        json!({
            "metadata": {"annotations": {annotation::PROMOTIONS: records}}, "spec": {"vector": "menu:1"},
        }),
    );
    assert!(matches!(wake(&fixture, &plan_of(&stale, fixture.now()).steps), End::DecideAgain { conflict: true }));
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded, "evidence comes first");
}

#[test]
fn t4_a_promotion_of_another_owner_needs_a_live_check() {
    let fixture = Fixture::initialised();
    let old = fixture.snapshot(AUTO);
    fixture.delete::<VectorPromotionConfig>(PROJECT, AUTO);
    let new = fixture.config(
        AUTO,
        konfidence_types::SourceRef::template("menu"),
        konfidence_types::TargetRef::stage("eu", "dev"),
        |_| {},
    );
    promotion(AUTO, 1).owned_by(&new).in_progress().into(&fixture);
    promotion(AUTO, 9).named("by-hand").into(&fixture);
    // The config's view is old, the promotions' is not.
    let mut mixed = fixture.snapshot(AUTO);
    mixed.config = old.config.clone();
    assert_eq!(decide(&mixed, fixture.now()), asks(Check::Owner));
    let mixed = known(&mixed).checked(Check::Owner, CheckResult::Differs);
    assert_eq!(named(&mixed.plan(fixture.now())), [], "nothing is done on a view that is known to be old");
}

#[test]
fn r2_a_record_of_another_owner_needs_a_live_check() {
    let fixture = Fixture::initialised();
    let record = json!({"owner": "another-uid", "sequence": 3, "promotion": "p", "vector": "menu:3"});
    let records = json!({AUTO: record}).to_string();
    fixture.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"annotations": {annotation::PROMOTIONS: records}}}));
    promotion(AUTO, 4).into(&fixture);
    assert_eq!(decide(&fixture.snapshot(AUTO), fixture.now()), asks(Check::Owner));
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:4", "the live read agrees: the other config is gone");
}

#[test]
fn r2_s5_a_record_without_an_owner_needs_a_live_check() {
    let fixture = Fixture::initialised();
    let config = fixture.stored_config(AUTO);
    // The first promotion has written the Stage but not yet its success.
    promotion(AUTO, 1).owned_by(&config).into(&fixture);
    let first = fixture.plan(AUTO);
    assert!(matches!(wake(&fixture, &first.steps[..2]), End::Whole));
    let old = fixture.snapshot(AUTO);
    // The config is deleted, and a hand-made promotion replaces the first on the Stage and in its record.
    fixture.delete::<VectorPromotionConfig>(PROJECT, AUTO);
    promotion(AUTO, 2).named("by-hand").into(&fixture);
    fixture.settle(AUTO);
    let record = fixture.record("dev", AUTO);
    assert_eq!((record.owner.as_str(), record.promotion), ("", fixture.promotion("by-hand").uid().unwrap()));
    // A controller that still sees the config must not fail the first promotion, which did write the Stage.
    let mut mixed = old;
    let seen = Seen::Found(fixture.stage("dev"));
    mixed.stages.values_mut().for_each(|stage| *stage = seen.clone());
    assert_eq!(decide(&mixed, fixture.now()), asks(Check::Owner));
    let mixed = known(&mixed).checked(Check::Owner, CheckResult::Differs);
    assert_eq!(mixed.plan(fixture.now()), Plan::default());
}

#[test]
fn r11_a_sequence_gap_or_superseded_newest_needs_a_live_check() {
    let fixture = Fixture::promoted("menu:1");
    fixture.edit_status::<VectorPromotionConfig>(PROJECT, AUTO, json!({"sequence": 7}));
    fixture.publish("menu:2");
    assert_eq!(decide(&fixture.snapshot(AUTO), fixture.now()), asks(Check::Creation), "b");

    let fixture = Fixture::promoted("menu:1");
    promotion(AUTO, 2).failed("PromotionSuperseded").into(&fixture);
    fixture.settle(AUTO);
    fixture.publish("menu:2");
    assert_eq!(decide(&fixture.snapshot(AUTO), fixture.now()), asks(Check::Creation), "c");
}

#[test]
fn r11_without_a_record_the_live_config_shows_a_freed_name() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1);
    let [first, ..] = ["menu:1", "menu:2", "menu:3"].map(|vector| {
        fixture.publish(vector);
        fixture.settle(AUTO);
        fixture.snapshot(AUTO)
    });
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.create_stage("dev");
    let mut mixed = fixture.snapshot(AUTO);
    assert_eq!(verify(&fixture, &mut mixed, &Check::Unrecorded), CheckResult::Agrees);
    (mixed.config, mixed.promotions) = (first.config, first.promotions);
    assert_eq!(decide(&mixed, fixture.now()), asks(Check::Unrecorded));
    assert_eq!(verify(&fixture, &mut mixed, &Check::Unrecorded), CheckResult::Differs);
}

#[test]
fn r11_a_changed_config_outranks_an_error_of_its_target() {
    let fixture = Fixture::promoted("menu:1");
    let mut snapshot = fixture.snapshot(AUTO);
    let mut check = || {
        fixture.store.fail_next::<Stage>(Verb::GetLive, Fault::Forbidden);
        let read = Reader::cached(&fixture.store as &dyn PromotionStore).live();
        block_on(snapshot::verify::verify(&read, &mut snapshot, &Check::Creation)).ok()
    };
    assert_eq!(check(), None);
    fixture.edit_config(AUTO, json!({"spec": {"target": {"name": "test"}}}));
    assert_eq!(check(), Some(false));
}

#[test]
fn r11_p13_a_record_of_an_earlier_config_needs_a_live_check() {
    let fixture = Fixture::promoted("menu:1");
    fixture.publish("menu:2");
    let outdated = fixture.get::<VectorTemplate>(PROJECT, "menu").unwrap();
    fixture.publish("menu:3");
    fixture.settle(AUTO);
    fixture.delete::<VectorPromotionConfig>(PROJECT, AUTO);
    fixture.memory().engine().collect_garbage();
    fixture.config(
        AUTO,
        konfidence_types::SourceRef::template("menu"),
        konfidence_types::TargetRef::stage("eu", "dev"),
        |_| {},
    );
    fixture.settle(AUTO);
    assert_eq!(fixture.overview(), [], "no drift: the config before has promoted what the source holds");
    let mut mixed = fixture.snapshot(AUTO);
    mixed.template = Seen::Found(outdated);
    let mixed = known(&mixed).checked(Check::Owner, CheckResult::Agrees);
    assert_eq!(mixed.decide(fixture.now()), asks(Check::Creation), "no member shows that the view is old");
    let mixed = mixed.checked(Check::Creation, CheckResult::Differs);
    assert_eq!(named(&mixed.plan(fixture.now())), [], "no rollback to an outdated vector");
}

#[test]
fn t13_a_stage_view_older_than_the_success_is_not_trusted() {
    let fixture = Fixture::promoted("menu:1");
    let before = fixture.stage("dev");
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    let mut mixed = fixture.snapshot(AUTO);
    mixed.stages.insert(crate::store::Key::of(&*before), Seen::Found(before));
    assert_eq!(decide(&mixed, fixture.now()), asks(Check::Creation));
    let mixed = known(&mixed).checked(Check::Creation, CheckResult::Differs);
    assert_eq!(named(&mixed.plan(fixture.now())), []);
}

#[test]
fn t14_a_source_view_older_than_a_member_is_not_trusted() {
    let fixture = Fixture::promoted("menu:1");
    let before = fixture.get::<VectorTemplate>(PROJECT, "menu").unwrap();
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    let mut mixed = fixture.snapshot(AUTO);
    mixed.template = Seen::Found(before);
    assert_eq!(decide(&mixed, fixture.now()), asks(Check::Source));
    let mixed = known(&mixed).checked(Check::Source, CheckResult::Differs);
    assert_eq!(named(&mixed.plan(fixture.now())), [], "no rollback to an outdated vector");
}

#[test]
fn r13_a_config_view_older_than_a_member_is_not_trusted() {
    let fixture = Fixture::promoted("menu:1");
    let before = fixture.stored_config(AUTO);
    fixture.edit_config(AUTO, json!({"spec": {"target": {"kind": "Stage", "landscape": "eu", "name": "test"}}}));
    fixture.settle(AUTO);
    fixture.set_vector("dev", "by-hand:1");
    let mut mixed = fixture.snapshot(AUTO);
    mixed.config = Seen::Found(before);
    let dev = fixture.stage("dev");
    mixed.stages.insert(crate::store::Key::of(&*dev), Seen::Found(dev));
    assert_eq!(decide(&mixed, fixture.now()), asks(Check::Config));
}

#[test]
fn t16_t17_a_recreated_outdated_promotion_is_not_executed() {
    let fixture = Fixture::promoted("menu:1");
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-1");
    promotion(AUTO, 1).named("menu-to-dev-1").of("menu:outdated").into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Superseded);
}

#[test]
fn t19_hand_made_numbers_count() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1000).of("by-hand:1000").into(&fixture);
    fixture.settle(AUTO);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!((fixture.record("dev", AUTO).sequence, fixture.vector("dev").as_str()), (1001, "menu:1"));
    fixture.assert_quiet(AUTO);
}

#[test]
fn s1_a_start_is_conditional_on_the_version_that_chose_it() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    let (a, b) = (fixture.plan(AUTO), fixture.plan(AUTO));
    assert!(matches!(wake(&fixture, &a.steps), End::Whole));
    assert!(matches!(wake(&fixture, &b.steps), End::DecideAgain { conflict: true }));
    assert_eq!(named(&b)[1].0, Action::WriteStage(WritePhase::Start));
}
