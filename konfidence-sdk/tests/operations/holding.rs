//! Holds through `promote` and `retry`, and their release (P52).

use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::store::ObjectStore;
use konfidence_sdk::types::condition;
use serde_json::json;

use crate::operations::fixture::{Fixture, config};

/// Returns a fixture whose source is at `menu:2` and in which anna has rolled dev back to `menu:1`.
async fn rolled_back() -> Fixture {
    let fixture = Fixture::automatic().await;
    fixture.template_has("menu:2");
    fixture.settle("menu-to-dev").await;
    assert_eq!(fixture.vector_of("dev").await, "menu:2");
    fixture.promote("menu-to-dev", "menu:1", "anna").await.unwrap();
    fixture.settle("menu-to-dev").await;
    fixture.forget();
    fixture
}

async fn ready_message(fixture: &Fixture, of: &str) -> String {
    let config = fixture.memory().get(&config(of)).await.unwrap().unwrap();
    condition(&config.status.as_ref().unwrap().conditions, "Ready").unwrap().message.clone()
}

#[tokio::test]
async fn p52_a_rollback_by_hand_is_not_undone_by_automation() {
    let fixture = rolled_back().await;
    for _ in 0..10 {
        fixture.advance("1h".parse().unwrap());
        fixture.settle("menu-to-dev").await;
    }
    assert_eq!(fixture.vector_of("dev").await, "menu:1");
    assert_eq!(fixture.promotions().await.len(), 3);
    let message = ready_message(&fixture, "menu-to-dev").await;
    assert!(message.contains("held by anna with promotion menu-to-dev-3 against vector menu:2"), "{message}");
    let created = fixture.promotion("menu-to-dev-3").await;
    let overrules = &created.metadata.annotations.as_ref().unwrap()["konfidence.cloud/overrules"];
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(overrules).unwrap(),
        json!({"vector": "menu:2", "by": "anna"})
    );
}

#[tokio::test]
async fn p52_a_hold_is_reported_while_its_promotion_still_waits() {
    let fixture = Fixture::gated().await;
    fixture.approve("dev-to-test-1", "anna").await.unwrap();
    fixture.settle("dev-to-test").await;
    let both = (fixture.vector_of("dev").await, fixture.vector_of("test").await);
    assert_eq!(both.0, both.1, "there is no drift");
    fixture.promote("dev-to-test", "menu:0", "anna").await.unwrap();
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.state("dev-to-test-2").await, "Waiting");
    let message = ready_message(&fixture, "dev-to-test").await;
    assert!(message.contains("held by anna with promotion dev-to-test-2 against vector"), "{message}");
    let explanation = fixture.explain("dev-to-test").await.to_string();
    assert!(explanation.contains("held by anna"), "{explanation}");
}

#[tokio::test]
async fn p52_a_new_source_vector_ends_the_hold() {
    let fixture = rolled_back().await;
    fixture.template_has("menu:3");
    let refused = fixture.release("menu-to-dev", "bert").await.unwrap_err();
    assert!(matches!(refused, Refusal::NothingHeld { .. }), "{refused}");
    assert!(refused.to_string().contains("overruled vector menu:2, and the source has menu:3"), "{refused}");
    fixture.settle("menu-to-dev").await;
    assert_eq!(fixture.vector_of("dev").await, "menu:3");
}

#[tokio::test]
async fn p52_a_release_names_the_promotion_and_resumes_drift() {
    let fixture = rolled_back().await;
    let released = fixture.release("menu-to-dev", "bert").await.unwrap();
    let held = fixture.promotion("menu-to-dev-3").await;
    let annotations = released.metadata.annotations.as_ref().unwrap();
    assert_eq!(Some(&annotations["konfidence.cloud/released"]), held.metadata.uid.as_ref());
    assert_eq!(fixture.store.writes().len(), 1);
    fixture.settle("menu-to-dev").await;
    assert_eq!(fixture.vector_of("dev").await, "menu:2");
}

#[tokio::test]
async fn p52_a_hold_can_be_released_while_the_config_is_suspended() {
    let fixture = rolled_back().await;
    fixture.change_config("menu-to-dev", json!({"spec": {"suspend": true}}));
    fixture.release("menu-to-dev", "bert").await.unwrap();
}

#[tokio::test]
async fn p52_promoting_the_sources_vector_is_no_hold() {
    let fixture = Fixture::automatic().await;
    fixture.template_has("menu:2");
    let created = fixture.promote("menu-to-dev", "menu:2", "anna").await.unwrap();
    assert_eq!(created.metadata.annotations.as_ref().unwrap().get("konfidence.cloud/overrules"), None);
    fixture.settle("menu-to-dev").await;
    assert_eq!(fixture.promotions().await, ["menu-to-dev-1", "menu-to-dev-2"]);
    assert_eq!(fixture.vector_of("dev").await, "menu:2");
}

#[tokio::test]
async fn p52_retrying_an_outdated_vector_is_a_hold() {
    let fixture = Fixture::gated().await;
    fixture.reject("dev-to-test-1", "anna", "").await.unwrap();
    fixture.stage_has("dev", "menu:2");
    let created = fixture.retry("dev-to-test-1", "bert").await.unwrap();
    assert_eq!(
        created.metadata.annotations.as_ref().unwrap()["konfidence.cloud/overrules"],
        r#"{"vector":"menu:2","by":"bert"}"#
    );
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.promotions().await, ["dev-to-test-1", "dev-to-test-2"]);
    assert_eq!(fixture.state("dev-to-test-2").await, "Waiting", "the gate is the config's");
}
