//! Order, superseding and unresolved targets (section 6, P32, P33).

use konfidence_types::{SourceRef, Stage, TargetRef, VectorPromotion, annotation};
use serde_json::json;

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT, noon, promotion};
use crate::promotion::{Action, Phase, WritePhase};

/// Deletes a promotion that a foreign finalizer keeps in place.
pub(super) fn delete_slowly(fixture: &Fixture, promotion: &str) {
    fixture.edit::<VectorPromotion>(PROJECT, promotion, json!({"metadata": {"finalizers": ["bakery.example/keep"]}}));
    fixture.delete::<VectorPromotion>(PROJECT, promotion);
}

#[test]
fn p24_nothing_starts_while_one_is_in_progress() {
    let fixture = Fixture::initialised();
    // Resumed a moment ago: its back-off keeps it in progress.
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:00Z").into(&fixture);
    promotion(AUTO, 2).into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-2"), Phase::Ready);
    assert!(fixture.promotion("menu-to-dev-2").status.as_ref().is_none_or(|status| status.state.is_none()), "no write");
    fixture.assert_quiet(AUTO);
}

#[test]
fn p25_p26_p27_the_highest_ready_starts_and_supersedes_lower() {
    let fixture = Fixture::initialised_gated();
    for sequence in 1..=5 {
        let stored = promotion(GATED, sequence).to("eu", "test").gated();
        if [2, 4].contains(&sequence) { stored.approved() } else { stored }.into(&fixture);
    }
    let steps = fixture.steps(GATED);
    let name = |sequence: i64| format!("dev-to-test-{sequence}");
    let chosen: Vec<_> = steps.into_iter().filter(|(action, _)| *action != Action::AwaitApproval).collect();
    assert_eq!(
        chosen,
        [
            (Action::Supersede, name(1)),
            (Action::Supersede, name(2)),
            (Action::Supersede, name(3)),
            (Action::Start, name(4)),
            (Action::WriteStage(WritePhase::Start), name(4)),
            (Action::Finish, name(4)),
            (Action::WriteConfigStatus, GATED.to_owned()),
        ]
    );
    fixture.settle(GATED);
    assert_eq!(fixture.phase(&name(5)), Phase::Waiting);
    let superseded = fixture.promotion(&name(1));
    assert_eq!(superseded.status.as_ref().unwrap().superseded_by.as_deref(), Some("dev-to-test-4"));
    let message = &crate::promotion::conditions_of(&superseded).last().unwrap().message;
    assert!(message.contains("dev-to-test-4") && message.contains("menu:4"), "{message}");
}

#[test]
fn p25_promotions_are_ordered_by_sequence_then_uid() {
    let fixture = Fixture::automatic();
    promotion(AUTO, 2).named("zzz").into(&fixture);
    promotion(AUTO, 10).named("aaa").into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:10");

    let fixture = Fixture::automatic();
    promotion(AUTO, 3).named("one").of("menu:one").into(&fixture);
    promotion(AUTO, 3).named("two").of("menu:two").into(&fixture);
    fixture.settle(AUTO);
    let winner =
        [fixture.promotion("one"), fixture.promotion("two")].into_iter().max_by_key(|it| it.metadata.uid.clone());
    assert_eq!(fixture.vector("dev"), winner.unwrap().spec.vector);
}

#[test]
fn p25_creation_comes_first_unless_eight_could_start() {
    for (waiting, first) in [(7, Action::Create), (8, Action::Supersede)] {
        let fixture = Fixture::initialised();
        fixture.publish("menu:new");
        for sequence in 1..=waiting {
            promotion(AUTO, sequence).into(&fixture);
        }
        assert_eq!(fixture.steps(AUTO).first().map(|(action, _)| *action), Some(first), "{waiting} could start");
    }
}

#[test]
fn p26_the_highest_executed_sequence_is_a_floor() {
    let fixture = Fixture::promoted("menu:a");
    promotion(AUTO, 0).named("late").of("menu:old").into(&fixture);
    promotion(AUTO, 1).named("equal").of("menu:old").into(&fixture);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("late"), fixture.phase("equal")), (Phase::Superseded, Phase::Superseded));
    assert_eq!(fixture.vector("dev"), "menu:a");

    // The Stage's record counts also when the succeeded promotion is gone.
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-1");
    promotion(AUTO, 1).named("later").of("menu:old").into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("later"), Phase::Superseded);
}

#[test]
fn p28_a_promotion_in_progress_is_never_superseded() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:00Z").into(&fixture);
    promotion(AUTO, 2).into(&fixture);
    promotion(AUTO, 3).of("menu:done").succeeded().into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::InProgress, "although a higher one succeeded");
    assert_eq!(fixture.phase("menu-to-dev-2"), Phase::Superseded);
    fixture.wait(8);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded, "it finished");
}

#[test]
fn p30_configs_do_not_supersede_each_other() {
    let fixture = Fixture::automatic();
    fixture.config("hotfix", SourceRef::stage("eu", "test"), TargetRef::stage("eu", "dev"), |_| {});
    fixture.set_vector("test", "menu:fix");
    fixture.settle("hotfix");
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    fixture.settle("hotfix");
    assert_eq!(fixture.phase("hotfix-1"), Phase::Waiting);
}

#[test]
fn p31_a_hand_made_promotion_runs_also_without_a_config() {
    let fixture = Fixture::empty();
    promotion("absent", 1).into(&fixture);
    promotion("absent", 2).into(&fixture);
    fixture.settle("absent");
    assert_eq!((fixture.phase("absent-1"), fixture.phase("absent-2")), (Phase::Superseded, Phase::Succeeded));
    assert_eq!(fixture.vector("dev"), "menu:2");
    assert_eq!(fixture.record("dev", "absent").owner, "");
}

#[test]
fn section_1_a_deleting_promotion_is_left_alone() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 5).into(&fixture);
    promotion(AUTO, 1).into(&fixture);
    delete_slowly(&fixture, "menu-to-dev-5");
    delete_slowly(&fixture, "menu-to-dev-1");
    promotion(AUTO, 3).into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:3");
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.phase("menu-to-dev-5")), (Phase::Ready, Phase::Ready));
}

#[test]
fn section_1_a_deleting_config_creates_and_starts_nothing() {
    let fixture = Fixture::initialised();
    fixture.edit_config(AUTO, json!({"metadata": {"finalizers": ["bakery.example/keep"]}}));
    fixture.delete::<konfidence_types::VectorPromotionConfig>(PROJECT, AUTO);
    promotion(AUTO, 1).into(&fixture);
    fixture.publish("menu:9");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "");
    assert_eq!(fixture.overview().len(), 1);
}

#[test]
fn p32_a_blocked_promotion_neither_supersedes_nor_is_overtaken() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).into(&fixture);
    promotion(AUTO, 2).to("eu", "nowhere").into(&fixture);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.phase("menu-to-dev-2")), (Phase::Ready, Phase::Blocked));
    let message = &crate::promotion::conditions_of(&fixture.promotion("menu-to-dev-2"))[0].message.clone();
    assert!(message.contains("nowhere") && message.contains(MANAGED), "{message}");
    assert_eq!(fixture.vector("dev"), "");
    fixture.assert_quiet(AUTO);
    assert_eq!(fixture.events.reasons().iter().filter(|reason| **reason == "PromotionBlocked").count(), 1);
}

#[test]
fn p33_blocked_heals_in_one_reconcile_of_the_targets_appearance() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 2).to("eu", "nowhere").blocked().into(&fixture);
    fixture.settle(AUTO);
    fixture.create_stage("nowhere");
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-2"), Phase::Succeeded);
    assert_eq!(fixture.vector("nowhere"), "menu:2");
}

#[test]
fn p32_a_terminating_target_counts_as_absent() {
    let fixture = Fixture::automatic();
    fixture.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"finalizers": ["bakery.example/keep"]}}));
    fixture.delete::<Stage>(MANAGED, "dev");
    promotion(AUTO, 1).into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Blocked);
}

#[test]
fn p39_suspension_stops_starts_but_not_executions() {
    let fixture = Fixture::automatic_with(|spec| spec.suspend = Some(true));
    fixture.settle(AUTO);
    promotion(AUTO, 1).in_progress().into(&fixture);
    promotion(AUTO, 2).ended("False", "PromotionTargetUnresolved", noon()).into(&fixture);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.phase("menu-to-dev-2")), (Phase::Succeeded, Phase::Blocked));
    assert_eq!(fixture.vector("dev"), "menu:1");
    fixture.assert_quiet(AUTO);
}

#[test]
fn p7_only_a_live_promotion_supersedes_an_older_duplicate() {
    let superseded = |fixture: &Fixture| fixture.phase("menu-to-dev-1") == Phase::Superseded;
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).of("menu:1").gated().into(&fixture);
    promotion(AUTO, 2).of("menu:1").gated().failed("PromotionRejected").into(&fixture);
    fixture.settle(AUTO);
    assert!(!superseded(&fixture), "the newer one has ended");

    promotion(AUTO, 3).of("menu:1").gated().into(&fixture);
    delete_slowly(&fixture, "menu-to-dev-3");
    fixture.settle(AUTO);
    assert!(!superseded(&fixture), "the newer one is being deleted");

    promotion(AUTO, 4).of("menu:1").gated().into(&fixture);
    fixture.settle(AUTO);
    assert!(superseded(&fixture));
}

#[test]
fn p32_a_blocked_promotion_reports_the_current_obstacle() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).to("eu", "nowhere").into(&fixture);
    fixture.settle(AUTO);
    fixture.delete::<konfidence_types::Landscape>(PROJECT, "eu");
    fixture.settle(AUTO);
    let message = &crate::promotion::conditions_of(&fixture.promotion("menu-to-dev-1"))[0].message.clone();
    assert!(message.contains("Landscape"), "{message}");
    fixture.assert_quiet(AUTO);
}

#[test]
fn c2_the_config_status_waits_only_for_the_next_start() {
    let finish = (Action::Finish, "menu-to-dev-1".to_owned());
    let status = (Action::WriteConfigStatus, AUTO.to_owned());
    let executed = |suspended: bool| {
        let fixture = Fixture::automatic_with(|spec| spec.suspend = Some(suspended));
        fixture.settle(AUTO);
        promotion(AUTO, 1).in_progress().into(&fixture);
        fixture.write_record("menu-to-dev-1");
        fixture
    };
    let fixture = executed(false);
    assert_eq!(fixture.steps(AUTO), [finish.clone(), status.clone()]);
    promotion(AUTO, 2).into(&fixture);
    assert_eq!(fixture.steps(AUTO), std::slice::from_ref(&finish), "the next one starts in the next decision");

    let fixture = executed(true);
    promotion(AUTO, 2).into(&fixture);
    assert_eq!(fixture.steps(AUTO), [finish, status.clone()], "nothing starts");

    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:00Z").into(&fixture);
    promotion(AUTO, 2).into(&fixture);
    assert_eq!(fixture.steps(AUTO), [status], "it outlives this reconcile (P40)");
}

#[test]
fn p7_a_duplicate_does_not_supersede_an_approved_promotion() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).of("menu:1").gated().approved().into(&fixture);
    promotion(AUTO, 2).of("menu:1").gated().into(&fixture);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.vector("dev").as_str()), (Phase::Succeeded, "menu:1"));
}

#[test]
fn p26_the_promotion_in_the_record_is_named_as_successor() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 4).failed("PromotionMislaid").into(&fixture);
    promotion(AUTO, 5).failed("PromotionMislaid").into(&fixture);
    fixture.write_record("menu-to-dev-5");
    promotion(AUTO, 3).into(&fixture);
    fixture.settle(AUTO);
    let superseded = fixture.promotion("menu-to-dev-3");
    assert_eq!(superseded.status.as_ref().unwrap().superseded_by.as_deref(), Some("menu-to-dev-5"));
}
