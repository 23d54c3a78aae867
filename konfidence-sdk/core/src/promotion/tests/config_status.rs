//! The mirrors in the config's status (section 9).

use konfidence_types::{VectorPromotion, annotation};

use super::fixture::{AUTO, Fixture, GATED, PROJECT, promotion};
use crate::promotion::conditions_of;

fn mirrors(fixture: &Fixture, config: &str) -> (Option<String>, Option<String>) {
    let status = fixture.stored_config(config).status.clone().unwrap_or_default();
    let reason = |conditions: &[konfidence_types::Condition]| conditions.last().map(|last| last.reason.clone());
    (reason(&status.last_promotion_conditions), reason(&status.last_successful_promotion_conditions))
}

#[test]
fn p40_p41_the_acting_and_the_last_succeeded_are_mirrored() {
    let fixture = Fixture::promoted("menu:1");
    let status = fixture.stored_config(AUTO).status.clone().unwrap();
    let done = fixture.promotion("menu-to-dev-1");
    assert_eq!(status.last_promotion_conditions, conditions_of(&done));
    assert_eq!(status.last_successful_promotion_conditions, conditions_of(&done));
    assert_eq!(status.sequence, Some(1));
}

#[test]
fn p40_a_newer_waiting_one_never_blanks_the_last_result() {
    let fixture = Fixture::awaiting_approval("menu:1");
    assert_eq!(mirrors(&fixture, GATED), (Some("WaitingForApproval".into()), None));
    fixture.approve("dev-to-test-1");
    fixture.settle(GATED);
    fixture.set_vector("dev", "menu:2");
    fixture.settle(GATED);
    assert_eq!(mirrors(&fixture, GATED), (Some("PromotionSucceeded".into()), Some("PromotionSucceeded".into())));
}

#[test]
fn p42_the_mirrors_do_not_depend_on_the_order_of_events() {
    let status = |order: &[i64]| {
        let fixture = Fixture::initialised();
        for sequence in order {
            promotion(AUTO, *sequence).succeeded().into(&fixture);
            fixture.settle(AUTO);
        }
        let conditions = fixture.stored_config(AUTO).status.clone().unwrap();
        (conditions.sequence, conditions.last_promotion_conditions, conditions.last_successful_promotion_conditions)
    };
    assert_eq!(status(&[1, 2, 3]), status(&[3, 1, 2]));
}

#[test]
fn p40_p42_a_waiting_promotion_keeps_a_cleaned_up_result() {
    let fixture = Fixture::gated_with(|spec| spec.keep_last_promotions = 0);
    fixture.set_vector("dev", "menu:1");
    fixture.settle(GATED);
    fixture.approve("dev-to-test-1");
    fixture.settle(GATED);
    fixture.set_vector("dev", "menu:2");
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 1, "the finished one is gone");
    assert_eq!(mirrors(&fixture, GATED).0.as_deref(), Some("PromotionSucceeded"));
    fixture.assert_quiet(GATED);
}

#[test]
fn p42_the_result_of_a_deleted_promotion_stays_mirrored() {
    let fixture = Fixture::promoted("menu:1");
    let before = mirrors(&fixture, AUTO);
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-1");
    fixture.settle(AUTO);
    assert_eq!(mirrors(&fixture, AUTO), before);
}

#[test]
fn p40_an_execution_is_mirrored_before_a_higher_terminal_one() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:00Z").into(&fixture);
    promotion(AUTO, 2).failed("PromotionRejected").into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(mirrors(&fixture, AUTO).0.as_deref(), Some("PromotionRunning"));
}

#[test]
fn p42_a_deleted_execution_is_no_longer_mirrored() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:00Z").into(&fixture);
    fixture.settle(AUTO);
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-1");
    fixture.settle(AUTO);
    assert_eq!(mirrors(&fixture, AUTO).0, None, "no promotion is left");
    promotion(AUTO, 2).gated().into(&fixture);
    promotion(AUTO, 3).blocked().to("eu", "nowhere").into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(mirrors(&fixture, AUTO).0.as_deref(), Some("PromotionTargetUnresolved"));
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-3");
    fixture.settle(AUTO);
    assert_eq!(mirrors(&fixture, AUTO).0.as_deref(), Some("WaitingForApproval"), "one that waits is left");
    fixture.assert_quiet(AUTO);
}
