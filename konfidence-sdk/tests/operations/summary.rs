//! The summary of a flow, and the operations that depend on what a user saw of it.

use konfidence_sdk::promotion::Asked;
use konfidence_sdk::store::Verb;
use konfidence_sdk::types::condition;
use konfidence_sdk_core::promotion::{FlowState, FlowSummary, Inbox, Refusal, Snapshot, load};
use konfidence_sdk_sim::internal::fixture::InterceptedStore;
use serde_json::json;

use crate::operations::fixture::{Fixture, config, promotion_key, succeeded};

const FLOW: &str = "dev-to-test";

async fn summary(fixture: &Fixture) -> FlowSummary {
    FlowSummary::of(&load(fixture.memory(), &Inbox::default(), &config(FLOW)).await.unwrap()).unwrap()
}

#[tokio::test]
async fn w8_candidates_come_newest_first_and_supersede_the_rest() {
    let fixture = Fixture::gated().await;
    fixture.stage_has("dev", "menu:2");
    fixture.settle(FLOW).await;
    fixture.approve("dev-to-test-1", "anna").await.unwrap();

    let flow = summary(&fixture).await;
    assert_eq!(flow.candidates.iter().map(|it| it.spec.sequence).collect::<Vec<_>>(), [2, 1]);
    assert_eq!((flow.waiting, flow.source_vector.as_deref()), (1, Some("menu:2")));
    assert_eq!([flow.would_supersede(0), flow.would_supersede(1)], [vec!["dev-to-test-1"], vec![]]);
}

#[tokio::test]
async fn w9_a_flow_has_the_first_state_that_fits() {
    let fixture = Fixture::gated().await;
    let is = async |state| assert_eq!(summary(&fixture).await.state, state);
    is(FlowState::Waiting).await;
    fixture.client().suspend(&config(FLOW)).await.unwrap();
    is(FlowState::Suspended).await;
    fixture.client().resume(&config(FLOW)).await.unwrap();
    fixture.approve("dev-to-test-1", "anna").await.unwrap();
    is(FlowState::Ready).await;
    fixture.settle(FLOW).await;
    is(FlowState::InSync).await;

    fixture.promote(FLOW, "menu:0", "anna").await.unwrap();
    fixture.approve("dev-to-test-2", "anna").await.unwrap();
    fixture.settle(FLOW).await;
    is(FlowState::Held).await;
    fixture.release(FLOW, "anna").await.unwrap();
    is(FlowState::Differs).await;
    fixture.settle(FLOW).await;
    for (reason, state) in [
        ("PromotionTargetUnresolved", FlowState::Blocked),
        ("PromotionRunning", FlowState::InProgress),
        ("PromotionTimedOut", FlowState::Failed),
        ("PromotionRejected", FlowState::Differs),
    ] {
        let fixture = Fixture::gated().await;
        fixture.set_status("dev-to-test-1", succeeded("False", reason));
        assert_eq!(summary(&fixture).await.state, state, "{reason}");
    }

    fixture.reject("dev-to-test-3", "anna", "").await.unwrap();
    fixture.stage_has("dev", "");
    is(FlowState::Idle).await;
    fixture.change_config(FLOW, json!({"spec": {"target": {"name": "nowhere"}}}));
    is(FlowState::NotReady).await;
}

#[tokio::test]
async fn w21_the_precondition_is_checked_before_each_attempt() {
    let fixture = Fixture::gated().await;
    let other = fixture.client();
    let racing = InterceptedStore::racing(fixture.memory(), Verb::Create, move |_| {
        let first = move || futures::executor::block_on(other.promote(&config(FLOW), "menu:0", "anna")).map(drop);
        std::thread::spawn(first).join().unwrap().unwrap();
    });
    let is_unchanged = |flow: &Snapshot| flow.highest_sequence() == 1;
    let second = fixture.over(racing).promote(&config(FLOW), "menu:0", Asked::by("anna").only_if(&is_unchanged)).await;
    assert!(matches!(second, Err(Refusal::Changed { .. })), "{second:?}");
    assert_eq!(fixture.promotions().await, ["dev-to-test-1", "dev-to-test-2"]);

    fixture.reject("dev-to-test-1", "anna", "").await.unwrap();
    let retried =
        fixture.client().retry(&promotion_key("dev-to-test-1"), Asked::by("anna").only_if(&is_unchanged)).await;
    assert!(matches!(retried, Err(Refusal::Changed { .. })), "{retried:?}");
    let released = fixture.client().release(&config(FLOW), Asked::by("anna").only_if(&is_unchanged)).await;
    assert!(matches!(released, Err(Refusal::Changed { .. })), "{released:?}");
}

#[tokio::test]
async fn w115_a_comment_is_appended_to_the_approval() {
    let fixture = Fixture::gated().await;
    let key = promotion_key("dev-to-test-1");
    let approved = fixture.client().approve(&key, Asked::by("anna").comment("tasted it")).await.unwrap();
    let approved = condition(&approved.status.as_ref().unwrap().conditions, "Approved").unwrap();
    assert_eq!(approved.message, "vector menu:1 is approved by anna: tasted it");
}
