//! Clean-up: the cap, the TTL and their exemptions (section 10).

use konfidence_types::{VectorPromotion, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{AUTO, Fixture, GATED, PROJECT, at, noon, promotion};
use crate::kernel::End;
use crate::store::Verb;

fn left(fixture: &Fixture) -> Vec<i64> {
    let mut left: Vec<_> = fixture.promotions().iter().map(|promotion| promotion.spec.sequence).collect();
    left.sort_unstable();
    left
}

#[test]
fn p43_the_oldest_terminal_ones_beyond_the_cap_are_deleted() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 3);
    for number in 1..=7 {
        fixture.publish(&format!("menu:{number}"));
        fixture.settle(AUTO);
    }
    assert_eq!(left(&fixture), [5, 6, 7]);
}

#[test]
fn p43_live_ones_are_neither_counted_nor_deleted() {
    let fixture = Fixture::gated_with(|spec| spec.keep_last_promotions = 1);
    for number in 1..=5 {
        fixture.set_vector("dev", &format!("menu:{number}"));
        fixture.settle(GATED);
    }
    fixture.approve("dev-to-test-2");
    fixture.settle(GATED);
    assert_eq!(left(&fixture), [2, 3, 4, 5]);
}

#[test]
fn p43_the_newest_terminal_and_newest_succeeded_are_kept() {
    for (cap, kept) in [(1, vec![3, 6]), (2, vec![3, 6]), (3, vec![3, 5, 6]), (4, vec![3, 4, 5, 6])] {
        let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = cap);
        fixture.settle(AUTO);
        for sequence in 1..=6 {
            let stored = promotion(AUTO, sequence);
            if sequence <= 3 { stored.succeeded() } else { stored.failed("PromotionSuperseded") }.into(&fixture);
        }
        fixture.settle(AUTO);
        assert_eq!(left(&fixture), kept, "cap {cap}");
    }
}

#[test]
fn p43_unapproved_candidates_displace_only_each_other() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 3);
    fixture.settle(AUTO);
    promotion(AUTO, 1).succeeded().into(&fixture);
    promotion(AUTO, 2).gated().failed("PromotionRejected").into(&fixture);
    promotion(AUTO, 3).gated().failed("PromotionSuperseded").approved().into(&fixture);
    promotion(AUTO, 4).gated().succeeded().approved().into(&fixture);
    for sequence in 5..=15 {
        promotion(AUTO, sequence).gated().failed("PromotionSuperseded").into(&fixture);
    }
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [2, 3, 4, 14, 15]);
    fixture.assert_quiet(AUTO);
}

#[test]
fn p43_a_cap_of_zero_keeps_nothing() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [0_i64; 0]);
    fixture.assert_quiet(AUTO);
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert_eq!((left(&fixture).len(), fixture.vector("dev").as_str()), (0, "menu:2"));
}

#[test]
fn p43_without_a_config_there_is_no_cap() {
    let fixture = Fixture::empty();
    for sequence in 1..=20 {
        promotion("absent", sequence).succeeded().into(&fixture);
    }
    fixture.settle("absent");
    assert_eq!(left(&fixture).len(), 20);
}

#[test]
fn p43_the_last_rejection_or_failure_survives_a_cap_of_zero() {
    for reason in ["PromotionRejected", "PromotionFailed"] {
        let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
        fixture.settle(AUTO);
        fixture.publish("menu:1");
        promotion(AUTO, 1).failed(reason).expiring_after("1s").into(&fixture);
        fixture.wait(20);
        fixture.settle(AUTO);
        assert_eq!(left(&fixture), [1], "{reason}");
    }
}

#[test]
fn p44_a_promotion_is_deleted_exactly_when_its_ttl_expires() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).succeeded().expiring_after("90s").into(&fixture);
    promotion(AUTO, 2).succeeded().expiring_after("1h").into(&fixture);
    fixture.wait(89);
    let outcome = fixture.settle(AUTO);
    assert_eq!((left(&fixture), outcome.wake_up), (vec![1, 2], Some(at("12:01:30"))));
    fixture.wait(1);
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [2]);
}

#[test]
fn p44_an_aggressive_ttl_cannot_erase_the_audit_trail() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).succeeded().expiring_after("1s").into(&fixture);
    promotion(AUTO, 2).succeeded().expiring_after("1s").into(&fixture);
    promotion(AUTO, 3).failed("PromotionSuperseded").expiring_after("1s").into(&fixture);
    fixture.wait(86_400);
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [2, 3]);
    fixture.assert_quiet(AUTO);
}

#[test]
fn p44_a_ttl_set_later_counts_from_the_last_transition() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).ended("True", "PromotionSucceeded", noon()).into(&fixture);
    promotion(AUTO, 2).succeeded().into(&fixture);
    fixture.wait(3600);
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [1, 2]);
    fixture.edit::<VectorPromotion>(PROJECT, "menu-to-dev-1", json!({"spec": {"ttlAfterFinished": "30m"}}));
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [2]);
}

#[test]
fn p44_promotions_without_a_config_have_no_exemption() {
    let fixture = Fixture::empty();
    promotion("absent", 1).succeeded().expiring_after("1s").into(&fixture);
    fixture.wait(1);
    fixture.settle("absent");
    assert_eq!(left(&fixture), [0_i64; 0]);
}

#[test]
fn p45_deleting_the_config_deletes_its_promotions() {
    let fixture = Fixture::promoted("menu:1");
    assert!(fixture.promotion("menu-to-dev-1").finalizers().is_empty());
    assert!(fixture.stored_config(AUTO).finalizers().is_empty());
    fixture.delete::<VectorPromotionConfig>(PROJECT, AUTO);
    fixture.memory().engine().collect_garbage();
    assert_eq!(left(&fixture), [0_i64; 0]);
}

#[test]
fn p46_bulk_clean_up_needs_a_bounded_number_of_reads() {
    let fixture = Fixture::initialised();
    for sequence in 1..=1010 {
        promotion(AUTO, sequence).succeeded().into(&fixture);
    }
    fixture.store.inner().take();
    fixture.settle(AUTO);
    let requests = fixture.store.inner().take();
    let deletes = requests.iter().filter(|request| request.verb == Verb::Delete).count();
    let reads = requests.iter().filter(|request| !request.verb.is_write()).count();
    assert_eq!(deletes, 1000);
    assert!(reads <= 20, "{reads} reads");
    assert_eq!(left(&fixture).len(), 10);
}

#[test]
fn p46_not_found_is_success() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1);
    fixture.settle(AUTO);
    for sequence in 1..=3 {
        promotion(AUTO, sequence).succeeded().into(&fixture);
    }
    fixture.settle_config_only();
    fixture.store.fail_next::<VectorPromotion>(Verb::Delete, crate::store::Fault::NotFound);
    let plan = fixture.plan(AUTO);
    let applied = fixture.apply(&plan.steps);
    assert!(matches!(applied.end, End::Whole), "{applied:?}");
    assert_eq!(applied.done + applied.failures.len(), plan.steps.len());
    assert_eq!(left(&fixture).len(), 2, "the plan went on to the second");
}

#[test]
fn r14_nothing_above_the_stored_number_is_deleted() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
    fixture.settle(AUTO);
    promotion(AUTO, 5).succeeded().into(&fixture);
    fixture.store.fail_next::<VectorPromotionConfig>(Verb::PatchStatus, crate::store::Fault::Unavailable);
    assert!(fixture.try_settle(AUTO).is_err());
    assert_eq!(left(&fixture), [5], "its number is not stored yet");
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [0_i64; 0]);
    assert_eq!(fixture.stored_config(AUTO).status.as_ref().unwrap().sequence, Some(5));
}

#[test]
fn p51_a_correction_survives_clean_up_while_it_counts() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    fixture.set_vector("dev", "by-hand:1");
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [2]);
    assert_eq!(fixture.annotation("menu-to-dev-2", annotation::CORRECTIONS).as_deref(), Some("1"));
    fixture.wait(3600);
    let outcome = fixture.settle(AUTO);
    assert_eq!((left(&fixture), outcome.wake_up), (vec![2], Some(at("13:00:01"))));
    fixture.wait(1);
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [0_i64; 0], "it no longer counts");
}

#[test]
fn p44_a_hold_survives_any_clean_up() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    promotion(AUTO, 2)
        .of("menu:1")
        .annotated(annotation::OVERRULES, r#"{"vector":"menu:2","by":"ada"}"#)
        .expiring_after("1s")
        .into(&fixture);
    fixture.settle(AUTO);
    fixture.wait(100_000);
    fixture.settle(AUTO);
    assert_eq!((left(&fixture), fixture.vector("dev").as_str()), (vec![2], "menu:1"));
    fixture.publish("menu:3");
    fixture.settle(AUTO);
    assert_eq!((left(&fixture), fixture.vector("dev").as_str()), (vec![], "menu:3"));
}

/// The correction is neither the newest terminal nor the newest succeeded promotion. Without a wake-up it would stay
/// until the next change, and a resync at rest would write (S6).
#[test]
fn p51_p43_a_correction_is_deleted_when_its_count_expires() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1);
    fixture.settle(AUTO);
    promotion(AUTO, 1).annotated(annotation::CORRECTIONS, "1").succeeded().into(&fixture);
    promotion(AUTO, 2).to("eu", "test").succeeded().into(&fixture);
    let outcome = fixture.settle(AUTO);
    assert_eq!((left(&fixture), outcome.wake_up), (vec![1, 2], Some(at("13:00:01"))));
    fixture.wait(3601);
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [2]);
    fixture.assert_quiet(AUTO);
}

#[test]
fn p43_p44_an_unexpired_promotion_counts_towards_the_cap() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 3);
    fixture.settle(AUTO);
    for sequence in 1..=5 {
        promotion(AUTO, sequence).succeeded().expiring_after("1h").into(&fixture);
    }
    fixture.settle(AUTO);
    assert_eq!(left(&fixture), [3, 4, 5]);
}
