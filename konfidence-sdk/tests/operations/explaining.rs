//! Explanations of configs and promotions (P48).

use jiff::Timestamp;
use konfidence_sdk::kernel::Fact;
use konfidence_sdk::store::{ObjectStore, Precondition, Verb};
use konfidence_sdk::types::{SourceRef, TargetRef};
use konfidence_sdk_sim::internal::fixture::{InterceptedStore, patch};
use serde_json::{Value, json};

use crate::operations::fixture::{Fixture, config, noon, promotion_key, stage, succeeded};

fn at(time: &str) -> Option<Timestamp> {
    format!("2026-03-01T{time}Z").parse().map(Some).unwrap()
}

fn first<'a>(fact: &'a Fact, topic: &'static str) -> &'a Fact {
    fact.about(topic).next().unwrap_or_else(|| panic!("no {topic} in {fact}"))
}

/// Returns reason and details of the fact about drift.
fn drift(fact: &Fact) -> (&'static str, Value) {
    let drift = first(fact, "drift");
    (drift.reason, json!(drift.details))
}

fn waits(promotion: &Fact) -> Vec<&'static str> {
    promotion.about("wait").map(|wait| wait.reason).collect()
}

fn running_on(stage: &str) -> Value {
    let mut status = succeeded("False", "PromotionRunning");
    status["promotedStageRef"] = json!({"kind": "Stage", "namespace": "bakery-eu", "name": stage});
    status
}

#[tokio::test]
async fn p48_a_config_is_explained_as_text_without_a_write() {
    let fixture = Fixture::gated().await;
    assert_eq!(
        fixture.explain("dev-to-test").await.to_string(),
        "config bakery/dev-to-test promotes from Stage eu/dev (vector menu:1) to Stage eu/test (no vector) after approval
  drift: dev-to-test-1 carries the source's vector
  promotion bakery/dev-to-test-1 (vector menu:1 to Stage eu/test) is Waiting
    waits for approval: `konfidence approve dev-to-test-1 -n bakery`
  next: nothing, until something changes"
    );
    fixture.stage_has("dev", "menu:2");
    assert_eq!(first(&fixture.explain("dev-to-test").await, "next").text, "next: dev-to-test-2 is created");
    assert_eq!((fixture.store.writes(), fixture.events.take()), (Vec::new(), Vec::new()));
}

#[tokio::test]
async fn p48_a_suspended_config_is_explained_as_data() {
    let fixture = Fixture::gated().await;
    fixture.change_config("dev-to-test", json!({"spec": {"suspend": true}}));
    let data = json!(fixture.explain("dev-to-test").await);
    let flow = json!({
        "source": "Stage eu/dev", "sourceVector": "menu:1", "target": "Stage eu/test",
        "requiresApproval": true, "suspended": true, "live": 1,
    });
    assert_eq!(data["details"], flow);
    assert_eq!(data["facts"][0]["reason"], "Suspended");
    assert_eq!(data["facts"][1]["object"]["apiVersion"], "konfidence.cloud/v1alpha1");
    let approve = json!({"operation": "Approve", "namespace": "bakery", "promotion": "dev-to-test-1"});
    let waits = json!([
        {"topic": "wait", "state": "Blocked", "reason": "Approval", "text": "waits for approval", "remedies": [approve]},
        {"topic": "wait", "state": "Blocked", "reason": "Resume", "text": "waits until the config is resumed"},
    ]);
    assert_eq!(data["facts"][1]["facts"], waits);
}

#[tokio::test]
async fn p48_queue_place_next_steps_and_successor_are_reported() {
    let fixture = Fixture::gated().await;
    fixture.stage_has("dev", "menu:2");
    fixture.settle("dev-to-test").await;
    let newer = fixture.explain_promotion("dev-to-test-2").await;
    assert_eq!(
        newer.to_string(),
        "promotion bakery/dev-to-test-2 (vector menu:2 to Stage eu/test) is Waiting\n  \
         waits for approval: `konfidence approve dev-to-test-2 -n bakery`\n  \
         place 1 of 2, newest first\n  its start supersedes dev-to-test-1"
    );
    assert_eq!(json!(first(&newer, "place").details), json!({"position": 1, "length": 2}));
    let flow = fixture.explain("dev-to-test").await;
    assert_eq!(drift(&flow), ("Pinned", json!({"promotion": "dev-to-test-2"})));
    assert_eq!((flow.about("promotion").count(), first(&flow, "next").until), (2, None));

    fixture.approve("dev-to-test-2", "anna").await.unwrap();
    let newer = fixture.explain_promotion("dev-to-test-2").await;
    assert_eq!((waits(&newer), newer.until), (vec![], Some(noon())));
    assert_eq!(first(&newer, "next").details["steps"], json!(["starts", "writes its Stage", "succeeds"]));
    let older = fixture.explain_promotion("dev-to-test-1").await;
    assert_eq!(older.details["supersededBy"], "dev-to-test-2");
    assert_eq!(first(&older, "next").text, "next: it is superseded");

    fixture.settle("dev-to-test").await;
    let older = fixture.explain_promotion("dev-to-test-1").await;
    assert_eq!(older.details["supersededBy"], "dev-to-test-2");
    assert_eq!((older.reason, older.facts), ("Superseded", Vec::new()));
}

#[tokio::test]
async fn p48_waiting_for_an_execution_names_it_and_its_deadline() {
    let fixture = Fixture::gated().await;
    fixture.insert_promotion("running", "dev-to-test", 0, "menu:0", false, running_on("test"));
    fixture.approve("dev-to-test-1", "anna").await.unwrap();
    fixture.memory().delete(&stage("test"), &Precondition::NONE).await.unwrap();
    fixture.advance("10s".parse().unwrap());
    assert_eq!(
        first(&fixture.explain_promotion("dev-to-test-1").await, "wait").text,
        "waits for the end of running, in progress since 2026-03-01T12:00:00Z, retired at 2026-03-01T12:05:00Z"
    );
    let running = fixture.explain_promotion("running").await;
    assert_eq!((waits(&running), running.until), (vec!["Target"], at("12:05:00")));
    assert_eq!(first(&running, "wait").text, "waits for its target: Stage bakery-eu/test does not exist");
}

#[tokio::test]
async fn p48_a_missing_target_or_source_is_named() {
    let fixture = Fixture::gated().await;
    fixture.memory().delete(&stage("test"), &Precondition::NONE).await.unwrap();
    fixture.approve("dev-to-test-1", "anna").await.unwrap();
    fixture.config("x-to-dev", SourceRef::template("nothing"), TargetRef::stage("eu", "dev")).await;
    let target = "Stage test does not exist in namespace bakery-eu";
    let source = "source VectorTemplate nothing does not exist in namespace bakery";
    for (config, missing) in [("dev-to-test", target), ("x-to-dev", source)] {
        fixture.settle(config).await;
        let flow = fixture.explain(config).await;
        assert!(drift(&flow).0 == "Unresolved" && first(&flow, "drift").text.contains(missing), "{flow}");
    }
    let blocked = fixture.explain_promotion("dev-to-test-1").await;
    assert_eq!((blocked.reason, waits(&blocked)), ("Blocked", vec!["Target"]));
    assert!(first(&blocked, "wait").text.ends_with(target), "{blocked}");
}

#[tokio::test]
async fn p37_p48_a_back_off_reports_attempt_time_and_refusal() {
    let refusal = "cannot be retired yet: the API server refuses the fence on its Stage: no";
    for (attempts, noted, elapsed, resumed, reason, until) in [
        (1, "12:00:30", "31s", "once", "Attempt", "12:00:38"),
        (2, "12:00:30", "40s", "2 times", "Attempt", "12:00:46"),
        (5, "12:05:50", "6m", "5 times", "Fence", "12:06:20"),
    ] {
        let fixture = Fixture::gated().await;
        let mut status = running_on("test");
        status["conditions"][0]["message"] = json!(refusal);
        let approved = json!({
            "type": "Approved", "status": "True", "reason": "ManuallyApproved", "message": "approved by anna",
            "lastTransitionTime": "2026-03-01T12:00:00Z",
        });
        status["conditions"].as_array_mut().unwrap().push(approved);
        fixture.set_status("dev-to-test-1", status);
        let annotations = json!({"konfidence.cloud/attempt": format!("{attempts}@2026-03-01T{noted}Z")});
        patch(fixture.memory(), &promotion_key("dev-to-test-1"), json!({"metadata": {"annotations": annotations}}));
        fixture.advance(elapsed.parse().unwrap());
        let running = fixture.explain_promotion("dev-to-test-1").await;
        assert_eq!((waits(&running), running.until), (vec![reason], at(until)));
        assert_eq!(running.details["attempts"], attempts);
        assert!(first(&running, "wait").text.contains(&format!("attempt {} ", attempts + 1)), "{running}");
        assert!(running.text.ends_with(&format!("resumed {resumed}: {refusal}")), "{running}");
        assert_eq!(fixture.explain("dev-to-test").await.to_string().matches(refusal).count(), 1);
    }
}

#[tokio::test]
async fn p48_a_hold_names_its_user_and_the_overruled_vector() {
    let fixture = Fixture::automatic().await;
    fixture.template_has("menu:2");
    fixture.promote("menu-to-dev", "menu:0", "anna").await.unwrap();
    fixture.settle("menu-to-dev").await;
    let held = ("Held", json!({"promotion": "menu-to-dev-2", "by": "anna", "vector": "menu:2"}));
    let flow = fixture.explain("menu-to-dev").await;
    assert_eq!(drift(&flow), held);
    assert_eq!(flow.to_string().matches("held by anna").count(), 1, "{flow}");
    assert_eq!(drift(&fixture.explain_promotion("menu-to-dev-2").await), held);
}

#[tokio::test]
async fn p38_p48_a_delay_after_a_failure_reports_its_end() {
    let fixture = Fixture::gated().await;
    fixture.set_status("dev-to-test-1", succeeded("False", "PromotionFailed"));
    // The config's status is written first.
    for next in ["12:00:00", "12:01:00"] {
        let flow = fixture.explain("dev-to-test").await;
        assert_eq!(drift(&flow), ("Delayed", json!({"promotion": "dev-to-test-1", "failures": 1})));
        assert_eq!((first(&flow, "drift").until, first(&flow, "next").until), (at("12:01:00"), at(next)));
        fixture.settle("dev-to-test").await;
    }
    let text = fixture.explain("dev-to-test").await.to_string();
    assert!(text.ends_with("nothing before 2026-03-01T12:01:00Z, unless something changes"), "{text}");
}

#[tokio::test]
async fn p51_p48_a_contested_target_reports_the_next_correction() {
    let fixture = Fixture::automatic().await;
    fixture.stage_has("dev", "mine");
    fixture.settle("menu-to-dev").await;
    fixture.stage_has("dev", "mine");
    let flow = fixture.explain("menu-to-dev").await;
    assert_eq!(drift(&flow), ("Contested", json!({"corrections": 1})));
    assert_eq!(first(&flow, "drift").until, at("12:01:00"));
}

#[tokio::test]
async fn p18_p48_a_rejection_names_its_user() {
    let fixture = Fixture::gated().await;
    fixture.reject("dev-to-test-1", "anna", "no prices on it").await.unwrap();
    let rejected = ("Rejected", json!({"promotion": "dev-to-test-1", "by": "anna"}));
    assert_eq!(drift(&fixture.explain("dev-to-test").await), rejected);
    let promotion = fixture.explain_promotion("dev-to-test-1").await;
    assert_eq!(drift(&promotion), rejected);
    assert!(promotion.text.contains("PromotionRejected: vector menu:1 is rejected by anna: no prices"), "{promotion}");
}

#[tokio::test]
async fn p48_drift_is_explained_at_each_step_of_a_new_flow() {
    let fixture = Fixture::new();
    fixture.config("menu-to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev")).await;
    let flow = fixture.explain("menu-to-dev").await;
    assert_eq!(drift(&flow).0, "NotInitialised");
    assert_eq!(first(&flow, "check").text, "first read live: the highest sequence that a promotion of this name holds");
    fixture.settle("menu-to-dev").await;
    assert_eq!(drift(&fixture.explain("menu-to-dev").await).0, "SourceEmpty");
    fixture.template_has("menu:1");
    let created = ("Create", json!({"promotion": "menu-to-dev-1", "vector": "menu:1"}));
    assert_eq!(drift(&fixture.explain("menu-to-dev").await), created);
    fixture.settle("menu-to-dev").await;
    let flow = fixture.explain("menu-to-dev").await;
    assert_eq!((drift(&flow).0, first(&flow, "next").until), ("NoDrift", None));
    assert_eq!(first(&flow, "last").reason, "Succeeded");
    assert_eq!(first(&flow, "last").details["message"], "Stage bakery-eu/dev carries vector menu:1");
}

#[tokio::test]
async fn p48_a_view_behind_a_live_read_is_reported_as_stale() {
    let fixture = Fixture::gated().await;
    fixture.memory().delete(&promotion_key("dev-to-test-1"), &Precondition::NONE).await.unwrap();
    assert_eq!(first(&fixture.explain("dev-to-test").await, "check").reason, "Agrees");
    let racing = InterceptedStore::racing(fixture.memory(), Verb::GetLive, |memory| {
        patch(memory, &stage("dev"), json!({"spec": {"vector": "menu:2"}}));
    });
    let flow = fixture.over(racing).explain(&config("dev-to-test")).await.unwrap();
    assert_eq!((drift(&flow).0, first(&flow, "check").reason), ("StaleView", "Differs"));
    assert!(first(&flow, "check").text.contains("config, source, target and promotions"), "{flow}");
}

#[tokio::test]
async fn p48_an_unreadable_object_is_named_as_the_obstacle() {
    let fixture = Fixture::gated().await;
    fixture.unreadable_promotion();
    let flow = fixture.explain("dev-to-test").await;
    assert_eq!((drift(&flow).0, waits(first(&flow, "promotion"))), ("Unreadable", vec!["Unreadable"]));
    assert_eq!(flow.to_string().matches("VectorPromotion bakery/broken").count(), 2, "{flow}");
}

#[tokio::test]
async fn r10_p48_a_taken_name_is_reported() {
    let fixture = Fixture::automatic().await;
    fixture.insert_promotion("menu-to-dev-2", "another", 1, "bread:1", true, Value::Null);
    fixture.template_has("menu:2");
    assert_eq!(drift(&fixture.explain("menu-to-dev").await), ("NameTaken", json!({"sequence": 2})));
}

#[tokio::test]
async fn p48_a_queued_promotion_names_its_future_successor() {
    let fixture = Fixture::new();
    fixture.insert_promotion("one", "loose", 1, "menu:1", false, running_on("gone"));
    fixture.insert_promotion("two", "loose", 2, "menu:2", false, Value::Null);
    fixture.insert_promotion("three", "loose", 3, "menu:3", false, Value::Null);
    let two = fixture.explain_promotion("two").await;
    assert_eq!((waits(&two), &two.details["supersededBy"]), (vec!["InProgress", "Newer"], &json!("three")));
    assert_eq!(drift(&fixture.explain("loose").await).0, "NoConfig");
}

#[tokio::test]
async fn p12_p31_p48_a_promotion_that_never_starts_reports_why() {
    let fixture = Fixture::gated().await;
    fixture.insert_promotion("guess", "dev-to-test", 0, "menu:0", false, succeeded("Unknown", "WhoKnows"));
    fixture.delete_slowly(&promotion_key("dev-to-test-1")).await;
    fixture.leftover(&Value::Null);
    for (name, reason) in [("guess", "UnknownResult"), ("dev-to-test-1", "Deletion"), ("leftover", "Owner")] {
        assert_eq!(waits(&fixture.explain_promotion(name).await), [reason]);
    }

    let fixture = Fixture::gated().await;
    fixture.delete_slowly(&config("dev-to-test")).await;
    let flow = fixture.explain("dev-to-test").await;
    assert_eq!((drift(&flow).0, waits(first(&flow, "promotion"))), ("ConfigDeleting", vec!["ConfigDeletion"]));
}

#[tokio::test]
async fn p48_a_long_list_is_short_as_text_and_complete_as_data() {
    let fixture = Fixture::gated().await;
    for number in 1..=30 {
        fixture.promote("dev-to-test", &format!("menu:{number}"), "anna").await.unwrap();
    }
    let newest = fixture.explain_promotion("dev-to-test-31").await;
    let supersedes = first(&newest, "supersedes");
    assert_eq!(supersedes.details["promotions"].as_array().unwrap().len(), 30);
    assert!(supersedes.text.ends_with("dev-to-test-9, and 21 more"), "{newest}");
}
