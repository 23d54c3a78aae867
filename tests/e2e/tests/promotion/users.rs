//! Section 11: events, explanations, metrics and manual intervention.

use std::sync::Arc;

use jiff::SignedDuration;
use konfidence_kube::events::PostedEvents;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::{Key, StoreError};
use konfidence_types::{SourceRef, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, annotation};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::json;

use crate::cases;
use crate::fixture::{Fixture, until};

cases!(
    p47_each_transition_is_an_event_once,
    p47_an_approval_emits_its_own_event,
    p48_a_config_is_explained_from_what_is_stored,
    p49_metrics_report_states_transitions_and_writes,
    p50_noise_on_every_object_costs_no_write,
    p51_corrections_of_a_contested_stage_are_paced,
    p52_a_manual_vector_stays_until_it_is_released,
    p52_a_new_source_vector_ends_a_hold,
    a_manifest_that_is_applied_again_leaves_the_vector_alone,
    no_vector_has_control_characters,
);

/// Section 1: `spec.vector` is optional, because promotion writes it.
async fn a_manifest_that_is_applied_again_leaves_the_vector_alone(fixture: &Fixture) {
    let stages: Api<Stage> = Api::namespaced(fixture.server.admin.clone(), &fixture.managed());
    let manifest = json!({
        "apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage", "metadata": {"name": "dev"}, "spec": {},
    });
    let apply =
        async || stages.patch("dev", &PatchParams::apply("gitops").force(), &Patch::Apply(&manifest)).await.unwrap();
    assert_eq!(apply().await.spec.vector, "");
    fixture.template("menu").await;
    fixture.config("menu-to-dev", SourceRef::template("menu"), "dev", |_| {}).await;
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    let promoted = stages.get("dev").await.unwrap();
    let applied = apply().await;
    assert_eq!(applied.spec.vector, "menu:1");
    assert_eq!(applied.resource_version(), promoted.resource_version(), "nothing was written");
}

/// Section 1: vectors have no control characters.
async fn no_vector_has_control_characters(fixture: &Fixture) {
    fixture.stage("dev").await;
    for vector in ["menu:1\n", "\u{1b}[2Jmenu:1", "menu:\u{7f}1", "menu:\u{9b}1"] {
        let written = fixture.try_change::<Stage>(&fixture.managed(), "dev", json!({"spec": {"vector": vector}})).await;
        assert!(matches!(written, Err(StoreError::Invalid { .. })), "{vector:?}: {written:?}");
    }
    fixture.change::<Stage>(&fixture.managed(), "dev", json!({"spec": {"vector": "bäckerei//menü:1"}})).await;
}

async fn p47_each_transition_is_an_event_once(fixture: &Fixture) {
    fixture.candidates(2).await;
    fixture.await_events("menu-to-dev", &["PromotionCreated"; 2]).await;
    fixture.approve("menu-to-dev-2").await.unwrap();
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded"]).await;
    // A promotion that ends within one pass has no start event.
    fixture.await_events("menu-to-dev-2", &["PromotionSucceeded"]).await;
    fixture.await_events("menu-to-dev-1", &["PromotionSuperseded"]).await;
    fixture.await_events("menu-to-dev", &["PromotionCreated"; 2]).await;
    fixture.stop().await;
    fixture.start().await;
    fixture.rest().await;
    assert_eq!(fixture.events("menu-to-dev-1").await, ["PromotionSuperseded"], "a restart emits nothing again");
}

async fn p47_an_approval_emits_its_own_event(fixture: &Fixture) {
    fixture.candidates(1).await;
    let client = fixture.user_wire.client(&fixture.server.approver);
    let (events, posting) =
        PostedEvents::start(client, Arc::new(fixture.clock.clone()), "bakery.example/tool", "approver");
    let key = fixture.key("menu-to-dev-1");
    fixture.operations().with_events(events).approve(&key, "approver").await.unwrap();
    posting.await.unwrap();
    assert!(fixture.events("menu-to-dev-1").await.contains(&"PromotionApproved".to_owned()));
}

async fn p48_a_config_is_explained_from_what_is_stored(fixture: &Fixture) {
    fixture.candidates(2).await;
    fixture.rest().await;
    let key: Key<VectorPromotionConfig> = Key::new(&fixture.project, "menu-to-dev");
    let reported =
        Promotions::over(fixture.admin.clone()).with_clock(fixture.clock.clone()).explain(&key).await.unwrap();
    assert_eq!(reported.about("promotion").count(), 2);
    assert_eq!(reported.about("next").next().unwrap().details.get("steps"), None);
    let text = reported.to_string();
    assert!(text.contains("menu-to-dev-2") && text.contains("approv"), "{text}");
}

async fn p49_metrics_report_states_transitions_and_writes(fixture: &Fixture) {
    fixture.candidates(2).await;
    fixture.approve("menu-to-dev-2").await.unwrap();
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded"]).await;
    fixture.assemble("menu:3").await;
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded", "Waiting"]).await;
    fixture.rest().await;
    let text = fixture.metrics().text().unwrap();
    // On the real server there may be promotions that other tests left.
    for line in [
        "konfidence_promotion_transitions_total{reason=\"PromotionSuperseded\"} 1",
        "konfidence_promotion_transitions_total{reason=\"PromotionSucceeded\"} 1",
        "konfidence_approval_wait_seconds_count 1",
    ] {
        assert!(text.contains(line), "{line}:\n{text}");
    }
    for word in ["konfidence_promotions{state=\"Waiting\"}", "konfidence_reconciles_total", "konfidence_write"] {
        assert!(text.contains(word), "{word}:\n{text}");
    }
    assert!(!text.contains("menu-to-dev"), "names are no labels");
}

async fn p50_noise_on_every_object_costs_no_write(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    fixture.rest().await;
    fixture.wire.clear();
    for n in 0..10 {
        let noise = json!({"metadata": {"annotations": {"bakery.example/noise": n.to_string()}}});
        fixture.change::<Stage>(&fixture.managed(), "dev", noise.clone()).await;
        fixture.change::<VectorTemplate>(&fixture.project, "menu", noise.clone()).await;
        fixture.change::<VectorPromotion>(&fixture.project, "menu-to-dev-1", noise).await;
        fixture.nudge("menu-to-dev").await;
    }
    fixture.rest().await;
    assert_eq!(fixture.writes(), Vec::<String>::new());
}

async fn p51_corrections_of_a_contested_stage_are_paced(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    let by_hand = async || {
        let vector = json!({"spec": {"vector": "by-hand:1"}});
        fixture.change::<Stage>(&fixture.managed(), "dev", vector).await;
    };
    by_hand().await;
    fixture.await_vector("dev", "menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"; 2]).await;
    by_hand().await;
    fixture.rest().await;
    assert_eq!(fixture.vector("dev").await, "by-hand:1", "the second one waits a minute");
    fixture.advance("menu-to-dev", SignedDuration::from_secs(61)).await;
    fixture.await_vector("dev", "menu:1").await;
    until("it is said", async || fixture.events("menu-to-dev").await.contains(&"TargetContested".to_owned())).await;
}

async fn p52_a_manual_vector_stays_until_it_is_released(fixture: &Fixture) {
    fixture.automatic().await;
    for n in 1..=2 {
        fixture.assemble(&format!("menu:{n}")).await;
        fixture.await_vector("dev", &format!("menu:{n}")).await;
    }
    fixture.await_states("menu-to-dev", &["Succeeded"; 2]).await;
    let made = fixture.promote("menu-to-dev", "menu:1").await.unwrap();
    assert!(made.annotations()[annotation::OVERRULES].contains("menu:2"));
    fixture.await_states("menu-to-dev", &["Succeeded"; 3]).await;
    assert_eq!(fixture.vector("dev").await, "menu:1");
    fixture.nudge("menu-to-dev").await;
    until("it says who holds it", async || {
        let (reason, message) = fixture.ready("menu-to-dev").await;
        reason == "TargetResolved" && message.contains("approver") && message.contains("menu:2")
    })
    .await;
    fixture.rest().await;
    assert_eq!(fixture.vector("dev").await, "menu:1");
    let key = Key::new(&fixture.project, "menu-to-dev");
    fixture.operations().release(&key, "approver").await.unwrap();
    fixture.await_vector("dev", "menu:2").await;
}

async fn p52_a_new_source_vector_ends_a_hold(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.assemble("menu:2").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    fixture.promote("menu-to-dev", "menu:1").await.unwrap();
    fixture.await_vector("dev", "menu:1").await;
    fixture.assemble("menu:3").await;
    fixture.await_vector("dev", "menu:3").await;
    until("nobody holds it", async || !fixture.ready("menu-to-dev").await.1.contains("approver")).await;
}
