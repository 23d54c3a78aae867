//! Section 7: execution, refused writes and deadlines.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use e2e::{Call, Fault};
use http::StatusCode;
use jiff::SignedDuration;
use konfidence_types::{SourceRef, Stage, VectorPromotionConfig, annotation};
use kube::ResourceExt;
use serde_json::{Value, json};

use crate::cases;
use crate::fixture::{Fixture, succeeded, until};

cases!(
    p23_every_write_names_the_version_that_it_was_decided_on,
    p32_an_unresolved_target_blocks_and_supersedes_nothing,
    p33_a_block_is_reported_once_and_ends_with_its_cause,
    p34_writes_are_start_stage_result_and_nothing_else,
    p35_a_stage_that_has_the_vector_gets_the_record_only,
    p36_a_refusal_fails_with_the_servers_message,
    p36_what_fails_for_a_while_is_resumed,
    p37_p38_the_deadline_fences_and_the_retry_waits,
    p38_a_new_vector_does_not_wait_for_the_delay,
    p39_what_runs_when_a_config_is_suspended_finishes,
    s5_a_stage_that_is_gone_ends_in_a_failure,
);

fn puts_a_vector(call: &Call) -> bool {
    call.verb == "patch" && call.resource == "stages" && call.body.pointer("/spec/vector").is_some()
}

async fn p23_every_write_names_the_version_that_it_was_decided_on(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.keep_last_promotions = 1).await;
    for n in 1..=4 {
        fixture.assemble(&format!("menu:{n}")).await;
        fixture.await_vector("dev", &format!("menu:{n}")).await;
    }
    fixture.rest().await;
    let calls = fixture.calls();
    let writes = calls.iter().filter(|call| call.group == "konfidence.cloud" && call.writes());
    for call in writes.clone() {
        let version = match call.verb {
            "create" => continue,
            "delete" => call.body.pointer("/preconditions/resourceVersion"),
            _ => call.body.pointer("/metadata/resourceVersion"),
        };
        assert!(version.and_then(Value::as_str).is_some_and(|version| !version.is_empty()), "{call:?}");
    }
    assert!(writes.filter(|call| call.verb == "delete").count() >= 2);
}

async fn p32_an_unresolved_target_blocks_and_supersedes_nothing(fixture: &Fixture) {
    fixture.candidates(2).await;
    fixture.delete::<Stage>(&fixture.managed(), "dev").await;
    fixture.await_reason("menu-to-dev", "StageNotFound").await;
    fixture.approve("menu-to-dev-2").await.unwrap();
    fixture.await_states("menu-to-dev", &["Waiting", "Blocked"]).await;
    let result = succeeded(&*fixture.promotion("menu-to-dev-2").await);
    assert_eq!((result.status.as_str(), result.reason.as_str()), ("False", "PromotionTargetUnresolved"));
    assert!(result.message.contains("Stage dev") && result.message.contains(&fixture.managed()), "{}", result.message);
    // A lower one does not overtake it, although its own target resolves.
    fixture.stage("test").await;
    fixture.rest().await;
    assert_eq!(fixture.states("menu-to-dev").await, ["Waiting", "Blocked"]);
}

async fn p33_a_block_is_reported_once_and_ends_with_its_cause(fixture: &Fixture) {
    fixture.by_hand("missing", 1, "menu:1").await;
    fixture.await_states("missing", &["Blocked"]).await;
    fixture.rest().await;
    fixture.wire.clear();
    fixture.stage("prod").await;
    fixture.rest().await;
    assert_eq!(fixture.writes(), Vec::<String>::new(), "it does not spin, nor is it written again");
    fixture.stage("dev").await;
    fixture.await_states("missing", &["Succeeded"]).await;
    fixture.await_events("missing-1", &["PromotionBlocked", "PromotionSucceeded"]).await;
}

async fn p34_writes_are_start_stage_result_and_nothing_else(fixture: &Fixture) {
    fixture.automatic().await;
    let own = json!({
        "metadata": {
            "labels": {"team": "bread"}, "annotations": {"bakery.example/note": "fresh"},
            "finalizers": ["bakery.example/hold"],
        },
    });
    let before = fixture.change::<Stage>(&fixture.managed(), "dev", own).await;
    fixture.refresh_caches().await;
    fixture.wire.clear();
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    fixture.rest().await;
    assert_eq!(
        fixture.writes()[1..4],
        [
            "patch vectorpromotions/status menu-to-dev-1",
            "patch stages dev",
            "patch vectorpromotions/status menu-to-dev-1",
        ]
    );
    let stage = fixture.get::<Stage>(&fixture.managed(), "dev").await;
    assert_eq!(stage.labels(), before.labels());
    assert_eq!(stage.finalizers(), before.finalizers());
    assert_eq!(stage.annotations()["bakery.example/note"], "fresh");
    let promotion = fixture.promotion("menu-to-dev-1").await;
    assert_eq!(stage.annotations()[annotation::PROMOTED_BY], format!("{}/menu-to-dev-1", fixture.project));
    let record: Value = serde_json::from_str(&stage.annotations()[annotation::PROMOTIONS]).unwrap();
    let record = &record["menu-to-dev"];
    assert_eq!((&record["sequence"], record["promotion"].as_str()), (&json!(1), promotion.metadata.uid.as_deref()));
    let written = promotion.status.as_ref().unwrap().promoted_stage_ref.clone().unwrap();
    assert_eq!((written.namespace, written.name), (fixture.managed(), "dev".to_owned()));
    fixture.change::<Stage>(&fixture.managed(), "dev", json!({"metadata": {"finalizers": null}})).await;
}

async fn p35_a_stage_that_has_the_vector_gets_the_record_only(fixture: &Fixture) {
    fixture.stage("dev").await;
    fixture.change::<Stage>(&fixture.managed(), "dev", json!({"spec": {"vector": "menu:1"}})).await;
    fixture.refresh_caches().await;
    fixture.wire.clear();
    fixture.by_hand("missing", 1, "menu:1").await;
    fixture.await_states("missing", &["Succeeded"]).await;
    let calls = fixture.calls();
    let stages: Vec<_> = calls.iter().filter(|call| call.writes() && call.resource == "stages").collect();
    let [record] = stages.as_slice() else { panic!("{stages:?}") };
    assert!(record.body.get("spec").is_none(), "{:?}", record.body);
}

async fn p36_a_refusal_fails_with_the_servers_message(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.disturb_stage_writes(Fault::Refused(StatusCode::FORBIDDEN));
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Failed"]).await;
    let failed = fixture.promotion("menu-to-dev-1").await;
    let result = succeeded(&failed);
    assert_eq!(result.reason, "PromotionFailed");
    assert!(result.message.contains("injected: 403"), "{}", result.message);
    assert!(failed.status.as_ref().unwrap().promoted_stage_ref.is_none());
    assert_eq!(fixture.vector("dev").await, "");
}

async fn p36_what_fails_for_a_while_is_resumed(fixture: &Fixture) {
    fixture.automatic().await;
    let tries = Arc::new(AtomicUsize::new(0));
    let counted = tries.clone();
    fixture.wire.inject(move |call| {
        let fails = puts_a_vector(call) && counted.fetch_add(1, Ordering::SeqCst) < 3;
        fails.then_some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE))
    });
    fixture.assemble("menu:1").await;
    until("it has been tried twice", async || tries.load(Ordering::SeqCst) >= 2).await;
    // The first resumption is at once, the next 8 s after it, doubling.
    until("it has succeeded", async || {
        fixture.advance("menu-to-dev", SignedDuration::from_secs(10)).await;
        fixture.rest().await;
        fixture.states("menu-to-dev").await == ["Succeeded"]
    })
    .await;
    assert_eq!(tries.load(Ordering::SeqCst), 4);
    let attempt = fixture.promotion("menu-to-dev-1").await.annotations()[annotation::ATTEMPT].clone();
    assert!(attempt.starts_with("3@"), "{attempt}");
    assert_eq!(fixture.vector("dev").await, "menu:1");
}

async fn p37_p38_the_deadline_fences_and_the_retry_waits(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.wire.inject(|call| puts_a_vector(call).then_some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE)));
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["InProgress"]).await;
    fixture.advance("menu-to-dev", SignedDuration::from_secs(301)).await;
    fixture.await_states("menu-to-dev", &["Failed"]).await;
    let retired = fixture.promotion("menu-to-dev-1").await;
    assert_eq!(succeeded(&retired).reason, "PromotionTimedOut");
    assert!(retired.status.as_ref().unwrap().promoted_stage_ref.is_none());
    let fence = fixture.get::<Stage>(&fixture.managed(), "dev").await.annotations()[annotation::FENCED].clone();
    assert!(fence.starts_with(&format!("{}@", retired.uid().unwrap())), "{fence}");

    fixture.wire.clear_faults();
    fixture.nudge("menu-to-dev").await;
    fixture.rest().await;
    assert_eq!(fixture.states("menu-to-dev").await, ["Failed"], "P38: not before a minute has passed");
    assert_eq!(fixture.vector("dev").await, "");
    fixture.advance("menu-to-dev", SignedDuration::from_secs(61)).await;
    fixture.await_states("menu-to-dev", &["Failed", "Succeeded"]).await;
    assert_eq!(fixture.promotion("menu-to-dev-2").await.annotations()[annotation::FAILURES], "1");
}

async fn p38_a_new_vector_does_not_wait_for_the_delay(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.disturb_stage_writes(Fault::Refused(StatusCode::FORBIDDEN));
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Failed"]).await;
    fixture.wire.clear_faults();
    fixture.assemble("menu:2").await;
    fixture.await_states("menu-to-dev", &["Failed", "Succeeded"]).await;
    // Nor does a user's request.
    fixture.disturb_stage_writes(Fault::Refused(StatusCode::FORBIDDEN));
    fixture.assemble("menu:3").await;
    fixture.await_states("menu-to-dev", &["Failed", "Succeeded", "Failed"]).await;
    fixture.wire.clear_faults();
    fixture.retry("menu-to-dev-3").await.unwrap();
    fixture.await_states("menu-to-dev", &["Failed", "Succeeded", "Failed", "Succeeded"]).await;
}

async fn p39_what_runs_when_a_config_is_suspended_finishes(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.disturb_stage_writes(Fault::Held);
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["InProgress"]).await;
    let suspended = json!({"spec": {"suspend": true}});
    fixture.change::<VectorPromotionConfig>(&fixture.project, "menu-to-dev", suspended).await;
    fixture.wire.clear_faults();
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    fixture.by_hand("menu-to-dev", 5, "menu:5").await;
    fixture.rest().await;
    assert_eq!(fixture.vector("dev").await, "menu:1", "and nothing else starts");
}

async fn s5_a_stage_that_is_gone_ends_in_a_failure(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.stage("test").await;
    fixture.config("menu-to-test", SourceRef::template("menu"), "test", |_| {}).await;
    fixture.await_reason("menu-to-test", "TargetResolved").await;
    fixture.wire.inject(|call| {
        (puts_a_vector(call) && call.name == "dev").then_some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE))
    });
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["InProgress"]).await;
    fixture.await_states("menu-to-test", &["Succeeded"]).await;
    fixture.delete::<Stage>(&fixture.managed(), "dev").await;
    fixture.await_reason("menu-to-dev", "StageNotFound").await;
    fixture.advance("menu-to-dev", SignedDuration::from_secs(301)).await;
    fixture.await_states("menu-to-dev", &["Failed"]).await;
    // S2: a terminal promotion does not write a recreated Stage either.
    fixture.wire.clear_faults();
    fixture.wire.clear();
    let recreated = fixture.stage("dev").await;
    fixture.rest().await;
    assert_eq!(fixture.get::<Stage>(&fixture.managed(), "dev").await, recreated);
}
