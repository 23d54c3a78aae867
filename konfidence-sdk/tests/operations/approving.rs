//! Approval, also in races with other writers (P15 to P17, P20).

use futures::FutureExt;
use konfidence_sdk::promotion::{Promotions, Refusal};
use konfidence_sdk::store::{Fault, MemoryStore, ObjectStore, Precondition, StoreError, Verb};
use konfidence_sdk::types::{VectorPromotion, condition};
use konfidence_sdk_sim::internal::fixture::{InterceptedStore, patch};
use serde_json::{Value, json};

use crate::operations::fixture::{Fixture, config, noon, promotion_key, stage, succeeded};

fn approve_at_once(store: &MemoryStore, by: &str) {
    let key = promotion_key("dev-to-test-1");
    Promotions::over(store.clone()).with_clock(noon()).approve(&key, by).now_or_never().unwrap().unwrap();
}

#[tokio::test]
async fn p15_approval_is_one_conditional_status_write() {
    let fixture = Fixture::gated().await;
    fixture.clock.advance("1500ms".parse().unwrap());
    let approved = fixture.approve("dev-to-test-1", "anna").await.unwrap();

    let writes: Vec<_> = fixture.store.writes().iter().map(ToString::to_string).collect();
    assert_eq!(writes, ["PatchStatus VectorPromotion bakery dev-to-test-1"]);
    let status = approved.status.as_ref().unwrap();
    let gate = condition(&status.conditions, "Approved").unwrap();
    assert_eq!((&*gate.status, &*gate.reason), ("True", "ManuallyApproved"));
    assert_eq!(status.state.as_deref(), Some("Ready"));
    assert_eq!(
        serde_json::to_value(&status.approval).unwrap(),
        json!({"approvedBy": "anna", "approvedAt": "2026-03-01T12:00:01Z"})
    );
    assert_eq!(gate.last_transition_time.0.to_string(), "2026-03-01T12:00:01Z");
}

#[tokio::test]
async fn p47_approval_emits_an_event_that_names_the_vector() {
    let fixture = Fixture::gated().await;
    fixture.approve("dev-to-test-1", "anna").await.unwrap();
    let events = fixture.events.take();
    let [event] = &events[..] else { panic!("{events:?}") };
    assert_eq!((event.reason, &*event.regarding.name), ("PromotionApproved", "dev-to-test-1"));
    assert_eq!(event.note, "vector menu:1 is approved by anna");
}

#[tokio::test]
async fn p16_exactly_one_of_two_concurrent_approvers_succeeds() {
    let fixture = Fixture::gated().await;
    let racing = InterceptedStore::racing(fixture.memory(), Verb::PatchStatus, |memory| {
        approve_at_once(memory, "bert");
    });
    let anna = fixture.over(racing).approve(&promotion_key("dev-to-test-1"), "anna").await;
    assert!(matches!(anna, Err(Refusal::AlreadyApproved { approval: Some(by), .. }) if by.approved_by == "bert"));
    assert_eq!(fixture.events.reasons(), Vec::<&str>::new());
    let status = fixture.promotion("dev-to-test-1").await.status.clone().unwrap();
    assert_eq!(status.approval.unwrap().approved_by, "bert");
}

#[tokio::test]
async fn p16_a_conflict_with_the_controller_is_retried() {
    let fixture = Fixture::new();
    fixture.insert_promotion("dev-to-test-1", "dev-to-test", 1, "menu:1", true, Value::Null);
    let racing = InterceptedStore::racing(fixture.memory(), Verb::PatchStatus, |memory| {
        let controller = Promotions::over(memory.clone()).with_clock(noon());
        assert_eq!(controller.reconcile(&config("dev-to-test")).now_or_never().unwrap().unwrap().steps, 1);
    });
    let key = promotion_key("dev-to-test-1");
    let approved = fixture.over(racing).approve(&key, "anna").await.unwrap();
    assert_eq!(approved.status.as_ref().unwrap().conditions.len(), 1);
    assert_eq!(fixture.events.reasons(), ["PromotionApproved"]);
}

#[tokio::test]
async fn p16_p22_a_concurrently_superseded_promotion_is_refused() {
    let fixture = Fixture::gated().await;
    let racing = InterceptedStore::racing(fixture.memory(), Verb::PatchStatus, |memory| {
        let key = promotion_key("dev-to-test-1");
        patch(memory, &key, json!({"status": succeeded("False", "PromotionSuperseded")}));
    });
    let key = promotion_key("dev-to-test-1");
    let refused = fixture.over(racing).approve(&key, "anna").await.unwrap_err();
    assert!(matches!(refused, Refusal::Superseded { by: None, .. }), "{refused}");
    assert_eq!(fixture.promotion("dev-to-test-1").await.status.as_ref().unwrap().approval, None);
}

#[tokio::test]
async fn p16_a_concurrently_deleted_promotion_is_not_found() {
    let fixture = Fixture::gated().await;
    let racing = InterceptedStore::racing(fixture.memory(), Verb::PatchStatus, |memory| {
        let key = promotion_key("dev-to-test-1");
        memory.delete(&key, &Precondition::NONE).now_or_never().unwrap().unwrap();
    });
    let key = promotion_key("dev-to-test-1");
    let refused = fixture.over(racing).approve(&key, "anna").await.unwrap_err();
    assert!(matches!(refused, Refusal::PromotionNotFound { .. }), "{refused}");
}

#[tokio::test]
async fn p16_a_controller_that_loses_to_an_approver_starts_it() {
    let fixture = Fixture::new();
    fixture.insert_promotion("dev-to-test-1", "dev-to-test", 1, "menu:1", true, Value::Null);
    let racing = InterceptedStore::racing(fixture.memory(), Verb::PatchStatus, |memory| {
        approve_at_once(memory, "anna");
    });
    let key = config("dev-to-test");
    fixture.over(racing).reconcile(&key).await.unwrap();
    assert_eq!(fixture.state("dev-to-test-1").await, "Succeeded");
    assert_eq!(fixture.vector_of("test").await, "menu:1");
}

#[tokio::test]
async fn p16_approval_gives_up_after_sixteen_conflicts() {
    let fixture = Fixture::gated().await;
    for _ in 0..100 {
        fixture.store.inner().fail_next::<VectorPromotion>(Verb::PatchStatus, Fault::Conflict);
    }
    let refused = fixture.approve("dev-to-test-1", "anna").await.unwrap_err();
    assert!(matches!(refused, Refusal::Store(StoreError::Conflict { .. })), "{refused}");
    assert_eq!(fixture.store.count(Verb::PatchStatus, "VectorPromotion"), 16);
    assert_eq!(fixture.events.reasons(), Vec::<&str>::new());
}

#[tokio::test]
async fn p16_an_approval_with_a_lost_response_is_found_on_retry() {
    let fixture = Fixture::gated().await;
    fixture.store.inner().fail_next::<VectorPromotion>(Verb::PatchStatus, Fault::AnswerLost);
    let lost = fixture.approve("dev-to-test-1", "anna").await.unwrap_err();
    assert!(matches!(lost, Refusal::Store(StoreError::Unavailable { .. })), "{lost}");
    let again = fixture.approve("dev-to-test-1", "anna").await.unwrap_err();
    assert!(matches!(again, Refusal::AlreadyApproved { .. }), "{again}");
}

#[tokio::test]
async fn p17_approval_works_before_the_first_reconcile() {
    let fixture = Fixture::new();
    fixture.insert_promotion("early", "dev-to-test", 1, "menu:1", true, Value::Null);
    fixture.approve("early", "anna").await.unwrap();
    assert_eq!(fixture.state("early").await, "Ready");
}

#[tokio::test]
async fn p20_an_approved_one_still_waits_for_its_target() {
    let fixture = Fixture::new();
    fixture.insert_promotion("lost", "dev-to-test", 1, "menu:1", true, Value::Null);
    fixture.memory().delete(&stage("test"), &Precondition::NONE).await.unwrap();
    fixture.approve("lost", "anna").await.unwrap();
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.state("lost").await, "Blocked");
}

#[tokio::test]
async fn p20_an_approved_one_still_waits_for_the_one_in_progress() {
    let fixture = Fixture::gated().await;
    fixture.insert_promotion("running", "dev-to-test", 0, "menu:0", false, succeeded("False", "PromotionRunning"));
    // Its Stage is gone, so it stays in progress until its deadline.
    let gone = json!({"promotedStageRef": {"kind": "Stage", "namespace": "bakery-eu", "name": "gone"}});
    fixture.set_status("running", gone);
    fixture.approve("dev-to-test-1", "anna").await.unwrap();
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.state("dev-to-test-1").await, "Ready");
    assert_eq!(fixture.vector_of("test").await, "");
}

#[tokio::test]
async fn p20_p26_approving_an_older_promotion_keeps_newer_ones() {
    let fixture = Fixture::gated().await;
    fixture.stage_has("dev", "menu:2");
    fixture.settle("dev-to-test").await;
    fixture.stage_has("dev", "menu:3");
    fixture.settle("dev-to-test").await;
    fixture.approve("dev-to-test-2", "anna").await.unwrap();
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.state("dev-to-test-1").await, "Superseded");
    assert_eq!(fixture.state("dev-to-test-2").await, "Succeeded");
    assert_eq!(fixture.state("dev-to-test-3").await, "Waiting");
    let refused = fixture.approve("dev-to-test-1", "anna").await.unwrap_err();
    assert!(matches!(&refused, Refusal::Superseded { by: Some(by), .. } if by == "dev-to-test-2"), "{refused}");
    fixture.approve("dev-to-test-3", "anna").await.unwrap();
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.vector_of("test").await, "menu:3");
}

#[test]
fn every_operation_returns_a_send_future() {
    fn is_send<T: Send>(_: &T) {}
    let (promotions, key, config) = (Promotions::over(MemoryStore::new()), promotion_key("a"), config("b"));
    is_send(&promotions.approve(&key, "anna"));
    is_send(&promotions.reject(&key, "anna", ""));
    is_send(&promotions.retry(&key, "anna"));
    is_send(&promotions.promote(&config, "menu:1", "anna"));
    is_send(&promotions.release(&config, "anna"));
    is_send(&promotions.suspend(&config));
    is_send(&promotions.resume(&config));
    is_send(&promotions.explain(&config));
    is_send(&promotions.explain_promotion(&key));
}
